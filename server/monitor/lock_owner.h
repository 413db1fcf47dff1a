// What one server knows about the owner of an etcd lock key.
//
// Vitess locks a workflow with a lease of 24 hours, which a live client renews only every eight
// hours. The connection that granted or last renewed the lease is therefore the only sign of life.
// Only one member has that connection, so a lock is abandoned if it seems so to every member.
#pragma once

#include <cstdint>
#include <optional>

#include "proto/base/moment.h"
#include "server/monitor/lock_tracker.h"
#include "server/replica/replica.h"

namespace topod::monitor {

struct LockOwner {
  int64_t ttl_ms = 0;
  // The time until the lease expires. Only the leader knows it, and other members have -1.
  int64_t left_ms = -1;
  // The time since this server last renewed the lease, or the age of the key if that is less.
  int64_t idle_ms = 0;
  // The connection of the last grant or renewal at this server, while it is open.
  std::optional<ConnectionId> connection;
  // The key holds a Vitess lock that will not expire soon: it is permanent, or it has a long lease
  // and is no longer new.
  bool is_lasting = false;
  bool seems_abandoned = false;
};

[[nodiscard]] LockOwner owner_of_lock(const replica::Replica& replica,
                                      const LockTracker::EtcdKey& key, Moment now);

}  // namespace topod::monitor
