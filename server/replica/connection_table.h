// The connections of clients, by id. Their addresses stay the same. Pure; one thread.
#pragma once

#include <map>
#include <unordered_map>

#include "proto/base/check.h"
#include "proto/ids.h"
#include "server/replica/connection.h"

namespace topod::replica {

class ConnectionTable {
 public:
  Connection& add(ConnectionId id) {
    const auto [it, inserted] = connections_.try_emplace(id);
    CHECK(inserted);
    it->second.id = id;
    by_id_.emplace(id, &it->second);
    return it->second;
  }
  void remove(ConnectionId id) {
    last_found_ = nullptr;
    by_id_.erase(id);
    connections_.erase(id);
  }
  // Null: there is none.
  [[nodiscard]] Connection* find(ConnectionId id) {
    if (last_found_ != nullptr && last_found_->id == id) return last_found_;
    const auto it = connections_.find(id);
    return last_found_ = it == connections_.end() ? nullptr : &it->second;
  }
  [[nodiscard]] const Connection* find(ConnectionId id) const {
    if (last_found_ != nullptr && last_found_->id == id) return last_found_;
    const auto it = connections_.find(id);
    return it == connections_.end() ? nullptr : &it->second;
  }
  // In ascending order.
  [[nodiscard]] const std::map<ConnectionId, Connection*>& by_id() const { return by_id_; }

 private:
  std::unordered_map<ConnectionId, Connection> connections_;  // looked up, never iterated
  std::map<ConnectionId, Connection*> by_id_;
  Connection* last_found_ = nullptr;  // requests come in runs, and each asks for it twice
};

}  // namespace topod::replica
