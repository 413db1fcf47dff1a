#include "server/zab/leader_transfer.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "proto/base/mutants.h"
#include "server/zab/failure_detector.h"
#include "server/zab/leader.h"

namespace topod::zab {

namespace {
// A successor that cannot take over within this time is given up.
constexpr int64_t kTransferMs = 1'000;
// A stopping leader waits this long, plus a round trip. An election is faster than a longer wait.
constexpr int64_t kStopTransferMs = 250;
}  // namespace

void LeaderTransfer::begin(std::optional<ServerId> successor, std::string why, int64_t now_ms) {
  if (!leader_.barrier() || attempt_) return;
  attempt_ = {successor, std::move(why), now_ms + kTransferMs, leader_.ask_confirmation(),
              parts_.history.last_zxid()};
}

bool LeaderTransfer::begin_for_stop(std::string why, int64_t now_ms) {
  is_stopping_ = true;
  const auto best = best_successor(now_ms);
  if (!leader_.barrier() || !best) return false;
  begin(std::nullopt, std::move(why), now_ms);
  if (MUTANT(StopAwaitsBacklog)) return true;
  const int64_t round_trip_ms = parts_.peers.at(*best).round_trip_us / 1000;
  attempt_->deadline_ms = std::min(attempt_->deadline_ms, now_ms + kStopTransferMs + round_trip_ms);
  return true;
}

std::optional<LeaderTransfer::Result> LeaderTransfer::take_result(int64_t now_ms) {
  if (!attempt_) return std::nullopt;
  const Learners& learners = leader_.learners();
  const auto successor = attempt_->successor ? attempt_->successor : best_successor(now_ms);
  const auto learner = successor ? learners.find(*successor) : learners.end();
  const bool is_ready = learner != learners.end() && can_succeed(learner->second, now_ms) &&
                        learner->second.confirmed_token >= attempt_->token &&
                        learner->second.acked >= attempt_->zxid &&
                        learner->second.cursor == parts_.history.last_zxid();
  if (!is_ready && now_ms < attempt_->deadline_ms) return std::nullopt;
  Result result{is_ready ? successor : std::nullopt, std::move(attempt_->why)};
  attempt_.reset();
  return result;
}

bool LeaderTransfer::can_succeed(const Learner& learner, int64_t now_ms) const {
  const peer::Notification& status = parts_.peers.at(learner.server).notification;
  return learner.votes && learner.phase == Learner::Phase::kUpToDate &&
         learner.state_check == peer::STATE_EQUAL &&
         status.role() == peer::Notification::FOLLOWING && status.eligible() &&
         now_ms - learner.last_contact_ms <= FailureDetector::kSilenceMs;
}

std::optional<ServerId> LeaderTransfer::best_successor(int64_t now_ms) const {
  const bool prefers_centre = is_stopping_ && !MUTANT(NearestSucceeds) &&
                              std::ranges::all_of(leader_.learners(), [&](const auto& one) {
                                return !can_succeed(one.second, now_ms) ||
                                       parts_.peers.at(one.first).notification.has_farthest();
                              });
  const auto rank_of = [&](const Learner& learner) {
    const Peer& peer = parts_.peers.at(learner.server);
    const peer::Notification& status = peer.notification;
    std::pair<int64_t, int64_t> centrality;
    if (prefers_centre) centrality = {-int64_t{status.distance()}, -int64_t{status.farthest()}};
    return std::tuple(!status.no_space(), !status.has_slow_disk(), learner.is_in_sync, centrality,
                      -int64_t{peer.distance()}, learner.server);
  };
  const Learner* best = nullptr;
  for (const auto& [server, learner] : leader_.learners()) {
    if (can_succeed(learner, now_ms) && (best == nullptr || rank_of(learner) > rank_of(*best))) {
      best = &learner;
    }
  }
  return best != nullptr ? std::optional(best->server) : std::nullopt;
}

bool LeaderTransfer::has_successor_with_space() const {
  return std::ranges::any_of(leader_.learners(), [&](const auto& one) {
    const Learner& learner = one.second;
    return learner.votes && learner.phase == Learner::Phase::kUpToDate &&
           learner.cursor == parts_.history.last_zxid() &&
           !parts_.peers.at(one.first).notification.no_space();
  });
}

// The wait gives the followers time to try their own disks, and to report them.
bool LeaderTransfer::is_due_for_slow_disk(const FlushStallDetector& flushes, int64_t delayed_ms,
                                          int64_t now_ms) {
  const bool is_slowest =
      flushes.is_slow() && followers_have_fast_disks(flushes.is_stalled(), now_ms);
  delayed_ms_ = is_slowest ? delayed_ms_ + delayed_ms : 0;
  return delayed_ms_ > FlushStallDetector::kStalledMs;
}

bool LeaderTransfer::followers_have_fast_disks(bool is_stalled, int64_t now_ms) const {
  return parts_.membership.in_force().reached([&](const Voter& voter) {
    const auto learner = leader_.learners().find(voter.id);
    if (learner == leader_.learners().end() || learner->second.phase < Learner::Phase::kActive ||
        now_ms - learner->second.last_contact_ms > FailureDetector::kSilenceMs) {
      return false;
    }
    // Earlier versions know no successor, and would elect this server while it is a candidate.
    const Peer& peer = parts_.peers.at(voter.id);
    return peer.detects_failures() ? !peer.notification.has_slow_disk() : is_stalled;
  });
}

}  // namespace topod::zab
