#include "server/zab/failure_detector.h"

#include <algorithm>
#include <utility>

#include "proto/base/mutants.h"

namespace topod::zab {

namespace {

constexpr int64_t kSilentPeriods = 4;
// Of the time between two ticks, at most this much counts as silence. A server that is always late
// still detects a failure in the end.
constexpr int64_t kAwakePerTickMs = 120;
constexpr int64_t kEvictionMemoryMs = 60'000;
// By then syncLimit has closed the link.
constexpr int kDoublingsMax = 8;
// The others may be unable to elect anybody without the leader that was silent.
constexpr int64_t kReplaceableMs = 1'500;

bool is_fresh(const Peer& peer, int64_t now_ms) {
  return now_ms - peer.notified_ms <= FailureDetector::kSilenceMs || MUTANT(StaleSuspicionCounts);
}

}  // namespace

FailureDetector::Elapsed FailureDetector::tick(int64_t now_ms) {
  const int64_t gap_ms = now_ms - std::exchange(ticked_ms_, now_ms).value_or(now_ms);
  const int64_t awake_ms = MUTANT(PauseIsSilence) ? gap_ms : std::min(gap_ms, kAwakePerTickMs);
  return {awake_ms, gap_ms - awake_ms};
}

int64_t FailureDetector::base_timeout_ms(int64_t period_ms) const {
  return period_ms == 0 ? config_.sync_limit_ms : std::max(kSilentPeriods * period_ms, kSilenceMs);
}

int64_t FailureDetector::timeout_ms(int64_t period_ms, int64_t now_ms) const {
  const bool is_recent = period_ms != 0 && now_ms - evicted_ms_ < kEvictionMemoryMs;
  const int doublings = is_recent ? std::clamp(evictions_ - 1, 0, kDoublingsMax) : 0;
  return base_timeout_ms(period_ms) << doublings;
}

void FailureDetector::note_eviction(int64_t now_ms) {
  if (now_ms - std::exchange(evicted_ms_, now_ms) >= kEvictionMemoryMs) evictions_ = 0;
  ++evictions_;
}

bool FailureDetector::set_suspects(bool suspects, int64_t now_ms) {
  if (suspects == suspects_since_ms_.has_value()) return false;
  suspects_since_ms_ = suspects ? std::optional(now_ms) : std::nullopt;
  return true;
}

bool FailureDetector::take_repeat_due(int64_t now_ms) {
  if (now_ms < config_.next_heartbeat_ms(repeated_ms_)) return false;
  repeated_ms_ = now_ms;
  return true;
}

bool FailureDetector::has_pre_votes(int64_t now_ms, std::optional<ServerId> without) const {
  return quorums_.reached([&](const Voter& voter) {
    if (voter.id == without) return false;
    if (voter.id == config_.self) return voter.speaks_from(config_.instance);
    const auto found = peers_.find(voter.id);
    if (found == peers_.end() || !voter.speaks_from(found->second.instance)) return false;
    const Peer& peer = found->second;
    if (peer.detects_failures() && !is_fresh(peer, now_ms)) return false;
    const bool looks =
        peer.notification.role() == peer::Notification::LOOKING && peer.notification.round() > 0;
    return looks || peer.notification.suspects_leader();
  });
}

void FailureDetector::note_silent_leader(ServerId leader, int64_t now_ms) {
  silent_leader_ = leader;
  left_ms_ = now_ms;
}

std::optional<ServerId> FailureDetector::replaceable_leader(int64_t now_ms) const {
  const bool holds = now_ms - left_ms_ <= kReplaceableMs && has_pre_votes(now_ms, silent_leader_);
  return holds ? silent_leader_ : std::nullopt;
}

void FailureDetector::note_elected(ServerId winner) {
  if (winner != silent_leader_ && !MUTANT(EvictionOutlivesWin)) silent_leader_.reset();
}

bool FailureDetector::is_pre_vote_reported(int64_t now_ms) const {
  return std::ranges::any_of(peers_, [&](const auto& one) {
    return one.second.notification.has_pre_votes() && is_fresh(one.second, now_ms);
  });
}

}  // namespace topod::zab
