// Deadlines in buckets of one tick: touching a session is O(1) and expiry looks at one bucket.
// A deadline is rounded up, so a session lives between its timeout and timeout + tick after the
// last touch (the rule of ZooKeeper's ExpiryQueue). Volatile: only the leader has one, and it
// starts with full timeouts after an election. Pure; times are monotonic milliseconds.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <unordered_map>
#include <vector>

#include "proto/ids.h"

namespace topod::state {

class ExpiryBuckets {
 public:
  explicit ExpiryBuckets(int64_t tick_ms);

  void touch(SessionId session, int64_t now_ms, int64_t timeout_ms) {
    set_deadline(session, bucket_of(now_ms + timeout_ms));
  }
  // It is not rounded.
  void set_deadline(SessionId session, int64_t deadline_ms);
  void remove(SessionId session);
  // Moves every deadline by the time in which this process did not run.
  void shift(int64_t by_ms);
  // Its deadline is no later than if it were touched now.
  void limit(SessionId session, int64_t now_ms, int64_t timeout_ms);
  // Until its deadline; 0: there is none.
  [[nodiscard]] int64_t left_ms(SessionId session, int64_t now_ms) const {
    const auto deadline = deadlines_.find(session);
    return deadline == deadlines_.end() ? 0 : std::max<int64_t>(deadline->second - now_ms, 0);
  }
  // Takes out the sessions whose deadline has passed, in ascending order.
  std::vector<SessionId> take_expired(int64_t now_ms);
  [[nodiscard]] size_t size() const { return deadlines_.size(); }
  // Deadline -> sessions, for the `dump` word.
  [[nodiscard]] const std::map<int64_t, std::set<SessionId>>& buckets() const { return buckets_; }

 private:
  [[nodiscard]] int64_t bucket_of(int64_t deadline_ms) const;

  int64_t tick_ms_;
  std::unordered_map<SessionId, int64_t> deadlines_;  // looked up, never iterated
  std::map<int64_t, std::set<SessionId>> buckets_;
};

}  // namespace topod::state
