// Shares the memory between confined clients and all others. Pure; one thread.
//
// A *tenant* is a prefix, with all clients that are confined to it. It may grow only while it holds
// less than four times what is still free. One tenant therefore stops at about three quarters of a
// limit, the largest of several stops first, and all stop before the limit is reached. This rule
// applies to the memory limit, and again to the share of watches. Data and leases are the same on
// every member. Connections, sessions and watches count at the member that serves them. The free
// memory is that of the fullest voter.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "proto/ids.h"
#include "server/replica/config.h"
#include "server/replica/confinement.h"
#include "server/state/state.h"
#include "server/zab/memory_space.h"

namespace topod::replica {

struct ExceededShare {
  std::string prefix;
  bool is_of_watches = false;  // Only new watches are refused.
  size_t held_bytes = 0;       // of that share
};

class Tenant {
 public:
  Tenant(const ReplicaConfig& config, const state::State& state, const std::string& prefix)
      : config_(config), state_(state), confinement_(prefix) {}

  // ---- counting ------------------------------------------------------------------------------
  void connection_opened(ConnectionId id) { watch_bytes_of_.try_emplace(id); }
  void connection_closed(ConnectionId id);
  // Counts a session that has lost its connection, until `forget_session`.
  void count_session() { ++disconnected_sessions_; }
  void forget_session() { --disconnected_sessions_; }
  void set_watch_bytes(ConnectionId id, size_t bytes);
  // Counts the watches of all connections again, because events and cancellations end watches.
  template <class BytesOf>
  void recount_watches(const BytesOf& bytes_of) {
    for (auto& [id, bytes] : watch_bytes_of_) set_watch_bytes(id, bytes_of(id));
  }
  // Returns an estimate of all its memory at this member.
  [[nodiscard]] size_t held_bytes() const;

  // ---- admission -----------------------------------------------------------------------------
  // Leases and locks are admitted somewhat longer than data. Updates and deletes always are.
  [[nodiscard]] bool admits(zab::MemoryNeed need) const;
  // A tenant with few connections may always open another, for example to delete its data.
  [[nodiscard]] bool admits_connection() const;
  [[nodiscard]] bool admits_watch() const;
  // Returns the share that this tenant has used up, if any. A very small tenant is never reported.
  [[nodiscard]] std::optional<ExceededShare> exceeded_share() const;

 private:
  [[nodiscard]] size_t session_bytes() const;

  const ReplicaConfig& config_;
  const state::State& state_;
  const Confinement confinement_;
  std::map<ConnectionId, size_t> watch_bytes_of_;  // has every open connection
  size_t watch_bytes_ = 0;
  size_t disconnected_sessions_ = 0;
};

class Tenants {
 public:
  Tenants(const ReplicaConfig& config, const state::State& state)
      : config_(config), state_(state) {}

  // Returns the tenant of a prefix. It lives as long as this object.
  [[nodiscard]] Tenant& of(const std::string& prefix) {
    return tenants_.try_emplace(prefix, config_, state_, prefix).first->second;
  }
  template <class BytesOf>
  void recount_watches(const BytesOf& bytes_of) {
    for (auto& [prefix, tenant] : tenants_) tenant.recount_watches(bytes_of);
  }
  [[nodiscard]] std::vector<ExceededShare> exceeding() const;

  // Takes the prefixes in the list of clients.
  void set_listed(const std::set<std::string>& prefixes);
  [[nodiscard]] bool is_listed(const std::string& prefix) const {
    return listed_.contains(Confinement(prefix).lease_mark());
  }
  // Takes the names in the list of clients, by the ids of their certificates.
  void set_names(std::map<ClientId, std::string> names) { names_ = std::move(names); }
  // Returns the listed name of the client that has this certificate, or an empty text.
  [[nodiscard]] std::string name_of(ClientId client) const;
  // Returns the listed prefix that a lease belongs to, or an empty text.
  [[nodiscard]] std::string prefix_of(SessionId lease) const;

 private:
  const ReplicaConfig& config_;
  const state::State& state_;
  std::map<std::string, Tenant> tenants_;   // those that have connected to this member
  std::map<uint32_t, std::string> listed_;  // by the marks of their leases
  std::map<ClientId, std::string> names_;
};

}  // namespace topod::replica
