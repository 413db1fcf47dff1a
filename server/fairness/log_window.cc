#include "server/fairness/log_window.h"

#include <algorithm>
#include <utility>

#include "proto/base/mutants.h"

namespace topod::fairness {

namespace {
// The margins of the delay while several clients write, and while only one does.
constexpr int64_t kSharedMarginUs = 1'500;
constexpr int64_t kLoneMarginUs = 16'000;
constexpr int64_t kSharedForUs = 1'000'000;
// Without a measurement under load, the window assumes that a small write takes this long.
constexpr int64_t kAssumedWriteUs = 25;
constexpr int64_t kFarOffFactor = 8;
constexpr int64_t kProbePeriodMs = 10'000;
// The first probes may still wait behind the entries of other members. Probing also lasts long
// enough for a lagging member to drain its window, so that its probes find an empty log as well.
constexpr int kProbesMin = 2;
constexpr int64_t kProbingMinUs = 50'000;
}  // namespace

void LogWindow::admitted(const Entry& entry) {
  work_ += entry.work;
  last_number_ = entry.number;
}

void LogWindow::applied(const Entry& entry, int64_t now_us) {
  if (entry.number <= measures_after_) return;
  const int64_t delay_us = now_us - entry.admitted_us;
  base_us_ = std::min(base_us_, delay_us);
  if (!probes_) {
    if (entry.number > round_after_) end_round(delay_us, now_us);
    return;
  }
  if (entry.number <= probes_->after) return;
  if (++probes_->count == 1) probes_->began_us = entry.admitted_us;
  // The delay of a heavy entry is mostly its own work.
  if (entry.work <= kLightWork) probes_->shortest_us = std::min(probes_->shortest_us, delay_us);
  if (probes_->count < kProbesMin || now_us - probes_->began_us < kProbingMinUs) return;
  if (probes_->shortest_us != kUnknownUs) base_us_ = probes_->shortest_us;
  probes_.reset();
}

void LogWindow::end_round(int64_t delay_us, int64_t now_us) {
  round_after_ = last_number_;
  const bool was_full = std::exchange(is_round_full_, false);
  // The first entry after the probes has found an empty log, which says nothing about the window.
  if (std::exchange(follows_probes_, false)) return;
  // A write that arrives during an fsync waits for two, however short the queue is.
  const int64_t allowed_us =
      2 * base_us_ + (now_us < shared_until_us_ ? kSharedMarginUs : kLoneMarginUs);
  const auto assumed = static_cast<uint64_t>(allowed_us / kAssumedWriteUs);
  if (!was_full && (delay_us <= allowed_us || work_ == 0)) {
    size_ = std::min(std::max(assumed, size_ - size_ / 8), size_max_);
    return;
  }
  // The unused part of the window has not caused the delay.
  if (!was_full) size_ = std::min(size_, work_ + kSizeMin);
  if (MUTANT(WindowIgnoresDelay)) delay_us = 0;
  const uint64_t fitting = size_ * static_cast<uint64_t>(allowed_us) /
                           static_cast<uint64_t>(std::max(delay_us, allowed_us / 3));
  // Going only half the way evens out single slow fsyncs, but a round with a long queue takes long.
  const bool is_far_off = delay_us > kFarOffFactor * allowed_us;
  size_ = std::min(is_far_off ? fitting + kSizeMin : (size_ + fitting + kSizeMin) / 2, size_max_);
}

void LogWindow::note_log_time(int64_t time_ms) {
  const int64_t period = time_ms / kProbePeriodMs;
  if (std::exchange(period_, period) == period) return;
  if (!std::exchange(is_period_full_, false)) return;
  probes_ = Probes{.after = last_number_};
  follows_probes_ = true;
}

void LogWindow::note_writer(ClientId client, int64_t now_us) {
  if (last_writer_ && last_writer_ != client && now_us - wrote_us_ < kSharedForUs) {
    shared_until_us_ = now_us + kSharedForUs;
  }
  last_writer_ = client;
  wrote_us_ = now_us;
}

void LogWindow::leader_changed(uint64_t last_number) {
  size_ = std::min(kFirstSize, size_max_);
  base_us_ = kUnknownUs;
  measures_after_ = last_number;
  period_ = 0;  // If the window was in use, the next entry begins a probe.
}

}  // namespace topod::fairness
