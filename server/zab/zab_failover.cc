// Replacing a leader that is silent (failure_detector.h), and transferring the leadership.
//
// For a transfer, the leader steps down once the successor has answered a heartbeat, has caught up
// and has been sent the whole log, and names it. That notification does not overtake entries, so
// the successor has an equal history when it arrives.
#include <algorithm>
#include <limits>
#include <tuple>
#include <utility>

#include "proto/base/mutants.h"
#include "server/zab/zab.h"

namespace topod::zab {

namespace {
// A successor that cannot take over within this time is given up.
constexpr int64_t kTransferMs = 1'000;
constexpr int64_t kDistanceStepUs = 5'000;

uint32_t steps_of(int64_t round_trip_us) {
  return static_cast<uint32_t>((round_trip_us + kDistanceStepUs / 2) / kDistanceStepUs);
}
}  // namespace

// ---- a silent leader -------------------------------------------------------------------------

void Zab::peer_alive(ServerId server, Moment now) {
  now_ = now;
  if (leader_) leader_->peer_alive(server, now.monotonic_ms());
  if (!follower_ || follower_->leader() != server) return;
  follower_->set_last_contact(now.monotonic_ms());
  if (!peers_.at(server).is_current() && !MUTANT(OldLeaderForgotten)) {
    old_leader_gone_ms_ = now.monotonic_ms() + config_.sync_limit_ms;
  }
  if (suspects_since_ms()) update_suspicion();
}

void Zab::detect_failures(int64_t paused_ms) {
  const int64_t now_ms = now_.monotonic_ms();
  if (follower_) {
    follower_->set_last_contact(std::min(follower_->last_contact_ms() + paused_ms, now_ms));
    update_suspicion();
  }
  if (leader_) {
    leader_->forgive(paused_ms, now_ms);
    if (leader_->check_quorum(detector_.timeout_ms(config_.heartbeat_ms(), now_ms), now_ms)) {
      detector_.note_eviction(now_ms);
      ++elections_.evictions;
      lacks_pre_votes_ = !MUTANT(CandidateWithoutQuorum);
      look(leader_->failed());
    }
  }
  const bool repeats = role_ == Role::kLooking || suspects_since_ms();
  if (repeats && detector_.take_repeat_due(now_ms)) status_changed_ = true;
}

void Zab::update_suspicion() {
  const auto leader = peers_.find(follower_->leader());
  if (leader == peers_.end()) return;
  const int64_t now_ms = now_.monotonic_ms();
  const bool suspects = now_ms - follower_->last_contact_ms() >
                        detector_.timeout_ms(leader->second.notification.heartbeat_ms(), now_ms);
  if (!detector_.set_suspects(suspects, now_ms)) return;
  status_changed_ = true;
  if (suspects) {
    ++elections_.suspicions;
    begin_outage();
  } else if (follower_->up_to_date()) {
    end_outage();
  }
}

// Why this follower must leave its leader now. Empty: it stays.
std::string Zab::why_evict() const {
  if (!suspects_since_ms()) return {};
  const int64_t now_ms = now_.monotonic_ms();
  if (detector_.has_pre_votes(now_ms) || detector_.is_pre_vote_reported(now_ms) ||
      MUTANT(LeavesAlone)) {
    return "a quorum finds " + name_of(follower_->leader()) + " unresponsive";
  }
  // The others may have finished their election before this server began to suspect.
  for (const auto& [server, peer] : peers_) {
    if (server != follower_->leader() && peer.notification.established() &&
        Epoch(peer.notification.leader_epoch()) > promises().accepted_epoch &&
        bootstrap_.shares_ensemble(server)) {
      return name_of(follower_->leader()) + " is unresponsive, and " + name_of(server) + " leads";
    }
  }
  return {};
}

void Zab::leave_leader(std::string why) {
  output_.peers_closed.push_back({follower_->link(), why});
  // The link is reported as closed in a later turn. Until then its last status must not count.
  if (const auto leader = peers_.find(follower_->leader()); leader != peers_.end()) {
    leader->second.notification.Clear();
  }
  election_.peer_gone(follower_->leader(), now_.monotonic_ms());
  lacks_pre_votes_ =
      !detector_.has_pre_votes(now_.monotonic_ms()) && !MUTANT(CandidateWithoutQuorum);
  look(std::move(why));
}

void Zab::abandon_leader() {
  if (!suspects_since_ms() || follower_->is_installing()) return;
  leave_leader(name_of(follower_->leader()) + " has been unresponsive for failoverHoldMs");
}

bool Zab::hears_quorum() const {
  return leader_ &&
         leader_->has_heard_quorum_since(now_.monotonic_ms() - FailureDetector::kSilenceMs);
}

// A candidate that hears no quorum cannot win, and would keep the votes of those who hear it.
void Zab::update_candidacy() {
  if (role_ != Role::kLooking || MUTANT(CandidateWithoutQuorum)) return;
  const int64_t now_ms = now_.monotonic_ms();
  const bool has_waited = now_ms - looking_since_us_ / 1000 > FailureDetector::kSilenceMs;
  lacks_pre_votes_ = (lacks_pre_votes_ || has_waited) && !detector_.has_pre_votes(now_ms);
  if (is_eligible() != election_.is_eligible()) look(last_change_);
}

// ---- distances -------------------------------------------------------------------------------

void Zab::set_round_trip(LinkId link, int64_t round_trip_us) {
  const auto server = server_of(link);
  if (!server) return;
  peers_.at(*server).round_trip_us = round_trip_us;
  if (role_ == Role::kLooking) election_.set_distance(distance(), now_.monotonic_ms());
}

// The round trip to the nearest quorum, in steps; 0 if no quorum is linked. A slow disk ranks last.
uint32_t Zab::distance() const {
  if (flushes_.is_slow()) return std::numeric_limits<uint32_t>::max();
  std::optional<uint32_t> nearest;
  for (const auto& [server, peer] : peers_) {
    const uint32_t steps = steps_of(peer.round_trip_us);
    const bool is_enough = membership_.in_force().reached([&](const Voter& voter) {
      const auto other = peers_.find(voter.id);
      return voter.id == config_.self ||
             (other != peers_.end() && !is_closing(other->second.link) &&
              steps_of(other->second.round_trip_us) <= steps);
    });
    if (is_enough) nearest = std::min(nearest.value_or(steps), steps);
  }
  return nearest.value_or(0);
}

// ---- leader transfer -------------------------------------------------------------------------

MoveVerdict Zab::request_leader_move(std::optional<ServerId> successor, Moment now) {
  now_ = now;
  const auto current = leader();
  if (!current || (follower_ && !peers_.contains(*current))) return MoveVerdict::kNoLeader;
  if (successor ? !membership_.is_voter(*successor) : membership_.voters().size() < 2) {
    return MoveVerdict::kNoSuccessor;
  }
  if (successor == current) return MoveVerdict::kAccepted;
  if (leader_) {
    begin_transfer(successor, "an operator has moved the leader");
    return MoveVerdict::kAccepted;
  }
  if (!peers_.at(*current).detects_failures()) return MoveVerdict::kOldLeader;
  peer::MoveLeader& request = *send_to(*current)->mutable_move_leader();
  if (successor) request.set_successor(successor->value());
  return MoveVerdict::kAccepted;
}

void Zab::hand_over(Moment now) {
  now_ = now;
  stopping_ = true;
  status_changed_ = true;
  if (was_established_ && nearest_successor()) {
    begin_transfer(std::nullopt, "this server is about to stop");
  } else if (role_ != Role::kFollowing) {
    look("this server is about to stop");
  }
}

bool Zab::can_succeed(const Learner& learner) const {
  const peer::Notification& status = peers_.at(learner.server).notification;
  return learner.votes && learner.phase == Learner::Phase::kUpToDate &&
         learner.state_check == peer::STATE_EQUAL &&
         status.role() == peer::Notification::FOLLOWING && status.eligible() &&
         now_.monotonic_ms() - learner.last_contact_ms <= FailureDetector::kSilenceMs;
}

std::optional<ServerId> Zab::nearest_successor() const {
  const auto rank_of = [&](const Learner& learner) {
    const Peer& peer = peers_.at(learner.server);
    return std::tuple(!peer.notification.no_space(), !peer.notification.has_slow_disk(),
                      learner.is_in_sync, -int64_t{steps_of(peer.round_trip_us)}, learner.server);
  };
  const Learner* best = nullptr;
  for (const auto& [server, learner] : leader_->learners()) {
    if (can_succeed(learner) && (best == nullptr || rank_of(learner) > rank_of(*best))) {
      best = &learner;
    }
  }
  return best != nullptr ? std::optional(best->server) : std::nullopt;
}

void Zab::begin_transfer(std::optional<ServerId> successor, std::string why) {
  if (!was_established_ || transfer_) return;
  transfer_ = {successor, std::move(why), now_.monotonic_ms() + kTransferMs,
               leader_->ask_confirmation(), history_.last_zxid()};
}

// Call after the proposals of the turn have been sent.
void Zab::finish_transfer() {
  const auto successor = transfer_->successor ? transfer_->successor : nearest_successor();
  const auto learner = successor ? leader_->learners().find(*successor) : leader_->learners().end();
  const bool is_ready = learner != leader_->learners().end() && can_succeed(learner->second) &&
                        learner->second.confirmed_token >= transfer_->token &&
                        learner->second.acked >= transfer_->zxid &&
                        learner->second.cursor == history_.last_zxid();
  if (!is_ready && now_.monotonic_ms() < transfer_->deadline_ms) return;
  std::string why = std::move(transfer_->why);
  transfer_.reset();
  if (!is_ready && !stopping_) return;
  if (is_ready) {
    ++elections_.transfers;
    election_.prefer(*successor, now_.monotonic_ms());
    why += ", and " + name_of(*successor) + " takes over";
  }
  look(std::move(why));
  if (is_ready) successor_ = successor;
  notify_all();
}

bool Zab::may_stop() const {
  const auto others_are_quorum = [&](const auto& holds) {
    return membership_.in_force().reached([&](const Voter& voter) {
      const auto peer = peers_.find(voter.id);
      return peer != peers_.end() && voter.speaks_from(peer->second.instance) &&
             holds(peer->second);
    });
  };
  if (transfer_) return false;
  const bool could_go_on = others_are_quorum([](const Peer& peer) {
    return peer.notification.eligible() || peer.notification.role() != peer::Notification::LOOKING;
  });
  if (!could_go_on || !membership_.counts(config_.self, config_.instance)) return true;
  return follower_ && follower_->up_to_date() && others_are_quorum([&](const Peer& peer) {
           // Earlier versions do not report when they have synchronised.
           return peer.notification.role() != peer::Notification::LOOKING &&
                  (Epoch(peer.notification.current_epoch()) == follower_->epoch() ||
                   !peer.detects_failures());
         });
}

// ---- a slow disk -----------------------------------------------------------------------------

// A server gives up its role for its disk only if the others do better. When all disks stall, no
// election could succeed, and clients would lose their connections for nothing.
void Zab::watch_disk(int64_t awake_ms) {
  constexpr const char* kNotDurable = "the log does not become durable";
  const bool was_slow = flushes_.is_slow();
  flushes_.tick(awake_ms);
  status_changed_ |= was_slow != flushes_.is_slow();
  const bool is_behind = committed_ > history_.durable_zxid();

  // The wait gives the followers time to try their own disks, and to report them.
  if (!leader_ || !flushes_.is_slow() || !others_have_fast_disks()) {
    outpaced_ms_ = 0;
  } else if (is_behind) {
    outpaced_ms_ += awake_ms;
  }
  if (outpaced_ms_ > FlushStallDetector::kStalledMs) {
    begin_transfer(std::nullopt,
                   flushes_.is_stalled() ? kNotDurable : "this server's fsyncs are slow");
  }

  if (role_ == Role::kLooking || !flushes_.is_stalled()) return;
  if (MUTANT(ResignsWithAllDisks) && leader_) return look(kNotDurable);
  if (flushes_.waited_ms() <= config_.sync_limit_ms || (leader() && !is_behind)) return;
  if (follower_) {
    if (follower_->is_installing()) return;
    output_.peers_closed.push_back({follower_->link(), kNotDurable});
  }
  look(kNotDurable);
}

bool Zab::others_have_fast_disks() const {
  return membership_.in_force().reached([&](const Voter& voter) {
    const auto learner = leader_->learners().find(voter.id);
    if (learner == leader_->learners().end() || learner->second.phase < Learner::Phase::kActive ||
        now_.monotonic_ms() - learner->second.last_contact_ms > FailureDetector::kSilenceMs) {
      return false;
    }
    // Earlier versions know no successor, and would elect this server while it is a candidate.
    const Peer& peer = peers_.at(voter.id);
    return peer.detects_failures() ? !peer.notification.has_slow_disk() : flushes_.is_stalled();
  });
}

// ---- outages ---------------------------------------------------------------------------------

// After a silence, the outage began with the last contact and not with its detection.
void Zab::begin_outage() {
  if (outage_since_ms_) return;
  const int64_t now_ms = now_.monotonic_ms();
  const OutageStats& outages = elections_.outages;
  const int64_t ready_us = looking_since_us_ + elections_.last_us;
  const int64_t contact_ms =
      std::max(std::max(contact_us_, ready_us) / 1000, outages.last_began_ms + outages.last_ms);
  outage_since_ms_ = now_ms - contact_ms >= FailureDetector::kSilenceMs ? contact_ms : now_ms;
}

void Zab::end_outage() {
  if (!outage_since_ms_) return;
  OutageStats& outages = elections_.outages;
  ++outages.count;
  outages.last_began_ms = *std::exchange(outage_since_ms_, std::nullopt);
  outages.last_ms = now_.monotonic_ms() - outages.last_began_ms;
  outages.total_ms += outages.last_ms;
}

}  // namespace topod::zab
