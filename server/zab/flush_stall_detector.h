// Detects that log records do not become durable. Pure. Times are monotonic, in milliseconds.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "proto/limits.h"

namespace topod::zab {

class FlushStallDetector {
 public:
  void appended(int64_t now_ms) {
    if (pending_since_ms_ < 0) pending_since_ms_ = now_ms;
  }
  // Records have become durable; `all`: none waits any more.
  void durable(bool all, int64_t now_ms) {
    const bool was_slow = pending_since_ms_ >= 0 && now_ms - pending_since_ms_ > kSlowFlushMs;
    slow_in_a_row_ = was_slow ? std::min(slow_in_a_row_ + 1, kSlowFlushes) : 0;
    pending_since_ms_ = all ? -1 : now_ms;
  }
  // This server has stood still for so long, which says nothing about its disk.
  void forgive(int64_t stalled_ms) {
    if (stalled_ms > kSlowFlushMs / 2) slow_in_a_row_ = 0;
  }
  [[nodiscard]] bool is_slow() const { return slow_in_a_row_ == kSlowFlushes; }
  void tick(int64_t now_ms) {
    const int64_t last_ms = std::exchange(ticked_ms_, now_ms);
    // Not twice in a row: a server that is always late must notice a hanging disk, too.
    stood_still_ = !stood_still_ && last_ms >= 0 && now_ms - last_ms > limits::kStallMs;
  }
  // Records have waited for longer than this.
  [[nodiscard]] bool is_stalled(int64_t limit_ms, int64_t now_ms) const {
    return !stood_still_ && pending_since_ms_ >= 0 && now_ms - pending_since_ms_ > limit_ms;
  }

 private:
  static constexpr int64_t kSlowFlushMs = 500;
  static constexpr int kSlowFlushes = 3;

  int slow_in_a_row_ = 0;
  int64_t pending_since_ms_ = -1;  // -1: nothing waits
  int64_t ticked_ms_ = -1;
  bool stood_still_ = false;  // before the last tick: what the disk has done may not be known yet
};

}  // namespace topod::zab
