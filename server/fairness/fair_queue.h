// A queue of work for each connection. `FairOrder` chooses the connection, and the work of one
// connection keeps its order. Pure; one thread.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <utility>

#include "proto/ids.h"
#include "server/fairness/fair_order.h"

namespace topod::fairness {

template <class Item>
class FairQueue {
 public:
  struct Taken {
    Requester requester;
    Item item;
  };

  void push_back(const Requester& requester, Item item) {
    queue_of(requester).push_back(std::move(item));
  }
  // Returns unfinished work to the front of its connection's queue.
  void push_front(const Requester& requester, Item item) {
    queue_of(requester).push_front(std::move(item));
  }
  // Removes the first item of the next connection. The caller must `charge` that connection.
  [[nodiscard]] std::optional<Taken> take() { return pop(order_.take()); }
  // Likewise, but passes over the connections that fail the test.
  template <class Test>
  [[nodiscard]] std::optional<Taken> take_if(const Test& may_go) {
    return pop(order_.take_if(may_go));
  }
  void charge(ConnectionId id, uint64_t units) { order_.charge(id, units); }
  void charge(ConnectionId id, uint64_t client_units, uint64_t connection_units) {
    order_.charge(id, client_units, connection_units);
  }

  // The items of a paused connection are not taken.
  void set_paused(const Requester& requester, bool is_paused) {
    if (is_paused) {
      paused_.insert(requester.connection);
      order_.withdraw(requester.connection);
    } else if (paused_.erase(requester.connection) > 0 && contains(requester.connection)) {
      order_.add(requester);
    }
  }
  [[nodiscard]] bool is_paused(ConnectionId id) const { return paused_.contains(id); }

  // Removes the first item of the connection that passes the test.
  template <class Test>
  void erase_first(ConnectionId id, const Test& matches) {
    const auto queue = queues_.find(id);
    if (queue == queues_.end()) return;
    const auto found = std::find_if(queue->second.begin(), queue->second.end(), matches);
    if (found != queue->second.end()) erase(queue, found);
  }
  // Forgets a connection that has closed, and returns its items.
  std::list<Item> remove(ConnectionId id) {
    order_.remove(id);
    paused_.erase(id);
    auto queue = queues_.extract(id);
    if (!queue) return {};
    size_ -= queue.mapped().size();
    return std::move(queue.mapped());
  }
  // Removes and returns all items. Paused connections stay paused.
  std::list<Item> clear() {
    std::list<Item> all;
    for (auto& [id, queue] : queues_) all.splice(all.end(), queue);
    queues_.clear();
    order_ = {};
    size_ = 0;
    return all;
  }

  [[nodiscard]] bool contains(ConnectionId id) const { return queues_.contains(id); }
  // Returns true if `take` would return an item.
  [[nodiscard]] bool has_ready() const { return !order_.empty(); }
  [[nodiscard]] size_t size() const { return size_; }

 private:
  using Queues = std::map<ConnectionId, std::list<Item>>;

  std::list<Item>& queue_of(const Requester& requester) {
    ++size_;
    const auto [queue, is_new] = queues_.try_emplace(requester.connection);
    if (is_new && !is_paused(requester.connection)) order_.add(requester);
    return queue->second;
  }
  std::optional<Taken> pop(const std::optional<Requester>& next) {
    if (!next) return std::nullopt;
    const auto queue = queues_.find(next->connection);
    Taken taken{*next, std::move(queue->second.front())};
    if (queue->second.size() > 1) order_.add(*next);
    erase(queue, queue->second.begin());
    return taken;
  }
  void erase(typename Queues::iterator queue, typename std::list<Item>::iterator item) {
    --size_;
    queue->second.erase(item);
    if (!queue->second.empty()) return;
    order_.withdraw(queue->first);
    queues_.erase(queue);
  }

  FairOrder order_;
  Queues queues_;  // none of them is empty
  std::set<ConnectionId> paused_;
  size_t size_ = 0;
};

}  // namespace topod::fairness
