// Detects that log records do not become durable. Pure. Times are monotonic, in milliseconds.
#pragma once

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
  void durable(bool all, int64_t now_ms) { pending_since_ms_ = all ? -1 : now_ms; }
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
  int64_t pending_since_ms_ = -1;  // -1: nothing waits
  int64_t ticked_ms_ = -1;
  bool stood_still_ = false;  // before the last tick: what the disk has done may not be known yet
};

}  // namespace topod::zab
