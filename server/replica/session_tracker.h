// Finds sessions that have expired. It only proposes entries; their evaluation checks again whether
// that still holds. Volatile: a new leader gives every session its full timeout. Pure; times in
// milliseconds of the monotonic clock.
#pragma once

#include <cstdint>
#include <vector>

#include "proto/base/moment.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "server/replica/config.h"
#include "server/state/expiry.h"
#include "server/state/state.h"

namespace topod::replica {

class SessionTracker {
 public:
  explicit SessionTracker(const ReplicaConfig& config);

  // This server leads now: gives every session its full timeout. Until then, and after `stop`,
  // nothing is tracked. The timeouts of ZooKeeper sessions do not begin before `not_before_ms`.
  void start(const state::State& state, Moment now, int64_t not_before_ms = 0);
  void stop();
  [[nodiscard]] bool is_active() const { return is_active_; }
  void touch(SessionId session, int32_t timeout_ms, Moment now);
  // It may be a lease.
  void touch(const state::Session& session, Moment now);
  void forget(SessionId session);
  [[nodiscard]] size_t size() const { return buckets_.size(); }
  [[nodiscard]] const state::ExpiryBuckets& buckets() const { return buckets_; }

  // How long a lease lives at least if it is not renewed any more.
  [[nodiscard]] int64_t left_ms(SessionId lease, Moment now) const;
  // Added to the timeout of a session: other servers report its activity only with their next
  // heartbeat reply. A lease needs none of it, for its renewals go to the leader by themselves.
  [[nodiscard]] int64_t report_ms() const { return report_ms_; }
  // Called about every tick/4. Appends the entries that are due.
  void tick(const state::State& state, Moment now, std::vector<entry::Entry>& due);

 private:
  // When the timeout of a session that is active now begins.
  [[nodiscard]] int64_t counts_from_ms(Moment now) const;
  void expire(const state::State& state, Moment now, std::vector<entry::Entry>& due);

  const ReplicaConfig& config_;
  state::ExpiryBuckets buckets_;
  int64_t report_ms_;
  int64_t not_before_ms_ = 0;
  int64_t last_tick_ms_ = -1;
  int64_t shifted_in_a_row_ms_ = 0;
  bool is_active_ = false;
};

}  // namespace topod::replica
