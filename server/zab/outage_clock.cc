#include "server/zab/outage_clock.h"

#include <utility>

#include "server/zab/failure_detector.h"

namespace topod::zab {

void OutageClock::end_election(Moment now) {
  stats_.last_us = now.monotonic_us - election_began_us_;
  stats_.durations_us.add(stats_.last_us);
  end_outage(now);
}

void OutageClock::begin_outage(Moment now) {
  if (outage_since_ms_) return;
  const int64_t now_ms = now.monotonic_ms();
  const OutageStats& outages = stats_.outages;
  const int64_t ready_us = election_began_us_ + stats_.last_us;
  const int64_t contact_ms =
      std::max(std::max(contact_us_, ready_us) / 1000, outages.last_began_ms + outages.last_ms);
  outage_since_ms_ = now_ms - contact_ms >= FailureDetector::kSilenceMs ? contact_ms : now_ms;
}

void OutageClock::set_silent(bool is_silent, bool is_ready, Moment now) {
  if (std::exchange(is_silent_, is_silent) == is_silent) return;
  if (is_silent) {
    begin_outage(now);
  } else if (is_ready) {
    end_outage(now);
  }
}

void OutageClock::end_outage(Moment now) {
  if (!outage_since_ms_) return;
  OutageStats& outages = stats_.outages;
  ++outages.count;
  outages.last_began_ms = *std::exchange(outage_since_ms_, std::nullopt);
  outages.last_ms = now.monotonic_ms() - outages.last_began_ms;
  outages.total_ms += outages.last_ms;
}

}  // namespace topod::zab
