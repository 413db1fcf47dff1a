// Detects that log records become durable slowly or not at all. Pure; times in milliseconds.
#pragma once

#include <algorithm>
#include <cstdint>

namespace topod::zab {

class FlushStallDetector {
 public:
  // A server whose fsync has taken this long is no candidate.
  static constexpr int64_t kStalledMs = 1'500;

  void appended() { is_pending_ = true; }
  // Records have become durable; `all`: none waits any more.
  void durable(bool all) {
    was_slow_ = waited_ms_ > kSlowFlushMs;
    waited_ms_ = 0;
    is_pending_ = !all;
  }
  // The time since the last tick, without the time in which this server stood still.
  void tick(int64_t awake_ms) {
    if (is_pending_) waited_ms_ += awake_ms;
  }
  // The current fsync or the last one is slow.
  [[nodiscard]] bool is_slow() const { return was_slow_ || waited_ms_ > kSlowFlushMs; }
  [[nodiscard]] bool is_stalled() const { return waited_ms_ > kStalledMs; }
  [[nodiscard]] int64_t waited_ms() const { return waited_ms_; }
  [[nodiscard]] int64_t slow_ms() const { return std::max<int64_t>(waited_ms_ - kSlowFlushMs, 0); }

 private:
  static constexpr int64_t kSlowFlushMs = 500;

  bool is_pending_ = false;
  bool was_slow_ = false;
  int64_t waited_ms_ = 0;
};

}  // namespace topod::zab
