#include "server/monitor/lock_owner.h"

#include <algorithm>

namespace topod::monitor {

namespace {

// Vitess's other locks expire after this time, which is less than a command waits for a lock.
constexpr int64_t kDisconnectedIdleMaxMs = 30'000;
// The connection stays open if the holder hangs, or if its release failed. Leases that are no
// longer than this are left to expire.
constexpr int64_t kConnectedIdleMaxMs = 600'000;

}  // namespace

LockOwner owner_of_lock(const replica::Replica& replica, const LockTracker::EtcdKey& key,
                        Moment now) {
  LockOwner owner;
  owner.idle_ms = std::max<int64_t>(now.wall_ms - key.created_ms, 0);
  const state::Session* const lease = replica.state().sessions.find(key.lease);
  if (lease == nullptr) {
    owner.is_lasting = owner.seems_abandoned = key.holds_vitess_lock && key.lease == SessionId{};
    return owner;
  }
  owner.ttl_ms = state::lifetime_ms(*lease);
  if (replica.tracker().is_active()) {
    owner.left_ms = std::min(replica.tracker().left_ms(key.lease, now), owner.ttl_ms);
  }
  owner.is_lasting = key.holds_vitess_lock && owner.ttl_ms > kConnectedIdleMaxMs &&
                     owner.idle_ms >= kDisconnectedIdleMaxMs;
  const auto& renewals = replica.etcd().renewals();
  if (const auto found = renewals.find(key.lease); found != renewals.end()) {
    const auto& [connection, renewed_ms, user, is_keep_alive] = found->second;
    owner.idle_ms = std::min(owner.idle_ms, now.monotonic_ms() - renewed_ms);
    if (replica.etcd().find(connection) != nullptr) owner.connection = connection;
  }
  owner.seems_abandoned =
      owner.is_lasting &&
      owner.idle_ms >= (owner.connection ? kConnectedIdleMaxMs : kDisconnectedIdleMaxMs);
  return owner;
}

}  // namespace topod::monitor
