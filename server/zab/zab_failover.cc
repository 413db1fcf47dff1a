// The replacement of a leader that is silent (failure_detector.h) or steps down
// (leader_transfer.h), and the rules for a slow disk.
#include <algorithm>
#include <limits>
#include <utility>

#include "proto/base/mutants.h"
#include "server/zab/zab.h"

namespace topod::zab {

// ---- a silent leader -------------------------------------------------------------------------

void Zab::peer_alive(ServerId server, Moment now) {
  now_ = now;
  if (leader_) leader_->peer_alive(server, now.monotonic_ms());
  if (!follower_ || follower_->leader() != server) return;
  follower_->set_last_contact(now.monotonic_ms());
  if (!peers_.at(server).is_current() && !MUTANT(OldLeaderForgotten)) {
    old_leader_gone_ms_ = now.monotonic_ms() + config_.sync_limit_ms;
  }
  if (outages_.is_silent()) update_suspicion();
}

void Zab::detect_failures(int64_t paused_ms) {
  const int64_t now_ms = now_.monotonic_ms();
  if (follower_) {
    follower_->set_last_contact(std::min(follower_->last_contact_ms() + paused_ms, now_ms));
    update_suspicion();
  }
  if (leader_) {
    leader_->forgive(paused_ms, now_ms);
    const int64_t timeout_ms = detector_.timeout_ms(config_.heartbeat_ms(), now_ms);
    const int64_t base_ms = detector_.base_timeout_ms(config_.heartbeat_ms());
    // The outage begins when this leader would have stepped down without the doubling.
    if (leader_->established() && (timeout_ms > base_ms || outages_.is_silent())) {
      outages_.set_silent(!leader_->has_heard_quorum_since(now_ms - 2 * base_ms), true, now_);
    }
    if (leader_->check_quorum(timeout_ms, now_ms)) {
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
  const int64_t silent_ms = now_ms - follower_->last_contact_ms();
  const int64_t period_ms = leader->second.notification.heartbeat_ms();
  outages_.set_silent(silent_ms > detector_.base_timeout_ms(period_ms), follower_->up_to_date(),
                      now_);
  const bool suspects = silent_ms > detector_.timeout_ms(period_ms, now_ms);
  if (!detector_.set_suspects(suspects, now_ms)) return;
  status_changed_ = true;
  if (suspects) ++elections_.suspicions;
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
  const auto later = later_leader();
  if (!later) return {};
  return name_of(follower_->leader()) + " is unresponsive, and " + name_of(*later) + " leads";
}

std::optional<ServerId> Zab::later_leader() const {
  for (const auto& [server, peer] : peers_) {
    if (server != follower_->leader() && peer.notification.established() &&
        Epoch(peer.notification.leader_epoch()) > promises().accepted_epoch &&
        bootstrap_.shares_ensemble(server)) {
      return server;
    }
  }
  return std::nullopt;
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
  const bool has_waited = now_ms - outages_.election_began_ms() > FailureDetector::kSilenceMs;
  lacks_pre_votes_ = (lacks_pre_votes_ || has_waited) && !detector_.has_pre_votes(now_ms);
  if (is_eligible() != election_.is_eligible()) look(last_change_);
}

// ---- distances -------------------------------------------------------------------------------

void Zab::set_round_trip(LinkId link, int64_t round_trip_us) {
  const auto server = server_of(link);
  if (!server) return;
  Peer& peer = peers_.at(*server);
  const uint32_t before = peer.distance();
  peer.round_trip_us = round_trip_us;
  status_changed_ |= follower_ && peer.distance() != before;
  if (role_ == Role::kLooking) election_.set_distance(distance(), now_.monotonic_ms());
}

// The round trip to the nearest quorum, in steps; 0 if no quorum is linked. A slow disk ranks last.
uint32_t Zab::distance() const {
  if (flushes_.is_slow()) return std::numeric_limits<uint32_t>::max();
  std::optional<uint32_t> nearest;
  for (const auto& [server, peer] : peers_) {
    const uint32_t steps = peer.distance();
    const bool is_enough = membership_.in_force().reached([&](const Voter& voter) {
      const auto other = peers_.find(voter.id);
      return voter.id == config_.self ||
             (other != peers_.end() && !is_closing(other->second.link) &&
              other->second.distance() <= steps);
    });
    if (is_enough) nearest = std::min(nearest.value_or(steps), steps);
  }
  return nearest.value_or(0);
}

uint32_t Zab::farthest_voter() const {
  uint32_t farthest = 0;
  for (const auto& [server, peer] : peers_) {
    if (membership_.is_voter(server)) farthest = std::max(farthest, peer.distance());
  }
  return farthest;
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
    const Learners& learners = leader_->learners();
    if (successor && learners.contains(*successor) &&
        lag_ms(learners.at(*successor)) > limits::kMemberLagMs) {
      return MoveVerdict::kSuccessorLags;
    }
    leader_->transfer().begin(successor, "an operator has moved the leader", now.monotonic_ms());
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
  constexpr const char* kWhy = "this server is about to stop";
  if (leader_ && leader_->transfer().begin_for_stop(kWhy, now.monotonic_ms())) return;
  if (role_ != Role::kFollowing) look(kWhy);
}

void Zab::finish_transfer() {
  auto result = leader_->transfer().take_result(now_.monotonic_ms());
  if (!result || (!result->successor && !stopping_)) return;
  if (result->successor) {
    ++elections_.transfers;
    election_.prefer(*result->successor, now_.monotonic_ms());
    result->why += ", and " + name_of(*result->successor) + " takes over";
  }
  look(std::move(result->why), result->successor);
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
  if (leader_ && leader_->transfer().is_in_progress()) return false;
  const bool could_go_on = others_are_quorum([](const Peer& peer) {
    return peer.notification.eligible() || peer.notification.role() != peer::Notification::LOOKING;
  });
  if (!membership_.counts(config_.self, config_.instance)) return true;
  if (!could_go_on) return now_.monotonic_ms() >= relinked_ms_;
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

  const int64_t now_ms = now_.monotonic_ms();
  if (leader_ &&
      leader_->transfer().is_due_for_slow_disk(flushes_, is_behind ? awake_ms : 0, now_ms)) {
    leader_->transfer().begin(std::nullopt,
                              flushes_.is_stalled() ? kNotDurable : "this server's fsyncs are slow",
                              now_ms);
  }

  if (role_ == Role::kLooking || !flushes_.is_stalled()) return;
  if (MUTANT(ResignsWithAllDisks) && leader_) return look(kNotDurable);
  if (leader() && !is_behind) return;
  const bool hands_over = leader_ && leader_->transfer().best_successor(now_ms);
  const bool stalls_alone = flushes_.slow_ms() > FlushStallDetector::kStalledMs && !hands_over &&
                            others_have_fast_disks() && !MUTANT(StalledMemberStays);
  if (!stalls_alone && flushes_.waited_ms() <= config_.sync_limit_ms) return;
  if (follower_) {
    if (follower_->is_installing()) return;
    output_.peers_closed.push_back({follower_->link(), kNotDurable});
  }
  look(kNotDurable);
}

bool Zab::others_have_fast_disks() const {
  return membership_.in_force().reached([&](const Voter& voter) {
    const auto peer = peers_.find(voter.id);
    return peer != peers_.end() && peer->second.detects_failures() &&
           !peer->second.notification.has_slow_disk();
  });
}

}  // namespace topod::zab
