// Lets other threads run between the turns of a busy event loop. Loop thread only.
//
// A write passes the WAL thread, and on a small machine other members, too. The kernel would let
// each of them wait for a whole time slice of this loop, which is several milliseconds. Where the
// loop has a core to itself, yielding returns at once.
#pragma once

#include <sched.h>

#include <algorithm>
#include <cstdint>

#include "server/system/clock.h"

namespace topod::system {

class CoreSharing {
 public:
  explicit CoreSharing(const Clock& clock) : clock_(clock) {}

  // Call after each turn, with its times in monotonic microseconds.
  void turn_ended(int64_t began_us, int64_t now_us, bool has_more_work) {
    if (!is_busy_) due_us_ = began_us + kRunUs;
    is_busy_ = has_more_work;
    if (!has_more_work || now_us < due_us_) return;
    sched_yield();
    // The loop then runs for at least as long as it was away, so a busy neighbor cannot starve it.
    const int64_t back_us = clock_.now().monotonic_us;
    due_us_ = back_us + std::max(back_us - now_us, kRunUs);
  }

 private:
  static constexpr int64_t kRunUs = 200;

  const Clock& clock_;
  int64_t due_us_ = 0;
  bool is_busy_ = false;
};

}  // namespace topod::system
