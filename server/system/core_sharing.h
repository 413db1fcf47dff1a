// Lets other threads run between the turns of a busy event loop. Loop thread only.
//
// A write passes the WAL thread, and on a small machine other members, too. The kernel would let
// each of them wait for a whole time slice of this loop, which is several milliseconds. Where the
// loop has a core to itself, yielding returns at once.
#pragma once

#include <sched.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <utility>

#include "server/system/clock.h"

namespace topod::system {

class CoreSharing {
 public:
  explicit CoreSharing(const Clock& clock, std::function<void()> yield = sched_yield)
      : clock_(clock), yield_(std::move(yield)) {}

  // Takes the number of TLS handshakes since the start. The loop does not yield during a storm of
  // handshakes, because their threads would keep the core for a whole time slice.
  void note_handshakes(uint64_t handshakes, int64_t now_us) {
    const auto added = static_cast<int64_t>(handshakes - std::exchange(handshakes_, handshakes));
    storm_end_us_ =
        std::min(std::max(storm_end_us_, now_us) + added * kHandshakeUs, now_us + kStormTailUs);
  }

  // Call after each turn, with its times in monotonic microseconds.
  void turn_ended(int64_t began_us, int64_t now_us, bool has_more_work, size_t writes_in_flight) {
    if (!is_busy_) due_us_ = began_us + kRunUs;
    is_busy_ = has_more_work;
    if (!has_more_work || now_us < due_us_ || writes_in_flight > kFewWrites) return;
    if (now_us < storm_end_us_) return;
    yield_();
    // The loop then runs for a part of the time that it was away, so a busy neighbor cannot starve
    // it. With the whole time, two members on one core would keep giving each other long slices.
    const int64_t back_us = clock_.now().monotonic_us;
    due_us_ = back_us + std::max((back_us - now_us) / 3, kRunUs);
  }

 private:
  static constexpr int64_t kRunUs = 200;
  // More writes wait for each other rather than for a core, and yielding would only slow them down.
  static constexpr size_t kFewWrites = 128;
  // Each handshake adds this time to the suspension of yielding.
  static constexpr int64_t kHandshakeUs = 10'000;
  // Yielding resumes at most this long after the last handshake.
  static constexpr int64_t kStormTailUs = 200'000;

  const Clock& clock_;
  const std::function<void()> yield_;
  uint64_t handshakes_ = 0;
  int64_t storm_end_us_ = 0;
  int64_t due_us_ = 0;
  bool is_busy_ = false;
};

}  // namespace topod::system
