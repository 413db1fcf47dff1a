#include "server/replica/write_times.h"

#include <algorithm>

namespace topod::replica {

namespace {
// After a start, whatever the wall clock says, everything has this long to live, or all its time.
constexpr int64_t kLifeAfterStartMs = 3'600'000;
}  // namespace

void WriteTimes::note(Zxid applied, Moment now) {
  const int64_t now_ms = now.monotonic_ms();
  if (samples_.size() == 0) wall_at_first_ms_ = now.wall_ms;
  samples_.note(applied, now_ms);
  // A clock that is set back was ahead: a machine may start before it has asked for the time.
  wall_at_first_ms_ = std::min(wall_at_first_ms_, now.wall_ms - (now_ms - samples_.front().at_ms));
}

bool WriteTimes::has_passed(int64_t time_ms, Zxid written, int64_t stamp_ms, Moment now) const {
  const auto* const seen = samples_.find(written);
  if (seen == nullptr) return false;
  const int64_t seen_for_ms = now.monotonic_ms() - seen->at_ms;
  if (seen != &samples_.front()) return seen_for_ms > time_ms;
  const int64_t before_ms = wall_at_first_ms_ - stamp_ms;
  return seen_for_ms >
         std::clamp(time_ms - before_ms, std::min(time_ms, kLifeAfterStartMs), time_ms);
}

}  // namespace topod::replica
