// Where the zxids of a new tree begin. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "proto/ids.h"

namespace topod::recovery {

// After which an ensemble begins that is founded at this time: above all transactions of any that
// was founded here earlier, so that clients which live on find no server behind what they have
// seen. The epoch is the number of days since 2026, the counter begins with the time of the day.
// That leaves room for millions of elections, and until 2048 floating-point numbers hold zxids
// exactly.
[[nodiscard]] inline Zxid founding_zxid(int64_t wall_ms) {
  constexpr int64_t kBeginMs = 1'767'225'600'000;  // 2026-01-01
  constexpr int64_t kDayMs = 86'400'000;
  constexpr int64_t kDaysMax = kEpochMax / 8;  // for a clock that is far off
  constexpr int64_t kZxidsPerMs = 2'048;       // more than any server can write
  static_assert(kDayMs * kZxidsPerMs < kZxidCounterMax / 3, "the first epoch must last, too");
  const int64_t time_ms = std::clamp(wall_ms - kBeginMs, kDayMs, kDaysMax * kDayMs);
  return make_zxid(Epoch(static_cast<uint32_t>(time_ms / kDayMs)), time_ms % kDayMs * kZxidsPerMs);
}

}  // namespace topod::recovery
