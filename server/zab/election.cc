#include "server/zab/election.h"

#include <algorithm>
#include <tuple>
#include <utility>

#include "proto/base/mutants.h"
#include "proto/limits.h"

namespace topod::zab {

void Election::look(const Credentials& mine, Part part, int64_t now_ms) {
  mine_ = mine;
  part_ = part;
  looking_ = true;
  began_ms_ = now_ms;
  ++round_;
  for (const auto& [id, peer] : peers_) round_ = std::max(round_, peer.round);
  vote_.reset();
  think_anew(now_ms);
  status_changed_ = true;
  choose(now_ms);
}

void Election::prefer(ServerId successor, int64_t now_ms) {
  if (MUTANT(SuccessorIgnored)) return;
  successor_ = successor;
  preferred_ms_ = now_ms;
  if (looking_) choose(now_ms);
}

void Election::note_evicted(ServerId leader, int64_t now_ms) {
  if (MUTANT(EvictedLeaderWins)) return;
  evicted_ = leader;
  evicted_ms_ = now_ms;
  choose(now_ms);
}

bool Election::is_evicted(ServerId server, int64_t now_ms) const {
  return server == evicted_ && server != successor_ &&
         now_ms - evicted_ms_ <= limits::kElectionPatienceMs;
}

void Election::set_distance(uint32_t distance, int64_t now_ms) {
  if (!looking_ || std::exchange(mine_.distance, distance) == distance) return;
  status_changed_ = true;
  choose(now_ms);
}

void Election::think_anew(int64_t now_ms) {
  doubts_.clear();
  voted_ms_ = now_ms;
}

void Election::on_notification(ServerId id, const InstanceId& instance,
                               const peer::Notification& notification, int64_t now_ms) {
  const bool is_new = !peers_.contains(id);
  Peer& peer = peers_[id];
  peer.leads = notification.role() == peer::Notification::LEADING;
  peer.round = notification.role() == peer::Notification::LOOKING ? notification.round() : 0;
  peer.vote.reset();
  if (notification.has_vote()) peer.vote = ServerId(notification.vote());
  peer.credentials = {Epoch(notification.current_epoch()), Zxid(notification.last_zxid()),
                      !notification.no_space(), notification.distance(), id};
  peer.states_distance = notification.heartbeat_ms() != 0;
  peer.has_slow_disk = notification.has_slow_disk();
  peer.eligible = notification.eligible();
  peer.instance = instance;
  if (!looking_) return;
  if (is_new) think_anew(now_ms);  // with its vote, a candidate passed over may win
  const bool takes_part = peer.eligible || quorums_.names(id, instance);
  if (takes_part && peer.round > round_) {
    round_ = peer.round;
    began_ms_ = now_ms;
    vote_.reset();
    think_anew(now_ms);
    status_changed_ = true;
  }
  choose(now_ms);
}

void Election::peer_gone(ServerId peer, int64_t now_ms) {
  peers_.erase(peer);
  doubts_.erase(peer);
  if (looking_) choose(now_ms);
}

void Election::tick(int64_t now_ms) {
  if (!looking_) return;
  if (vote_ && vote_ != self_) {
    Doubt& doubt = doubts_.try_emplace(*vote_, Doubt{limits::kElectionPatienceMs}).first->second;
    if (now_ms - voted_ms_ > doubt.patience_ms) {
      // It does not win: probably the others cannot reach it.
      doubt.passed_over_until_ms = now_ms + doubt.patience_ms;
      doubt.patience_ms = std::min(2 * doubt.patience_ms, limits::kElectionPatienceMaxMs);
    }
  }
  choose(now_ms);
}

bool Election::is_passed_over(ServerId server, int64_t now_ms) const {
  if (is_evicted(server, now_ms)) return true;
  const auto doubt = doubts_.find(server);
  return doubt != doubts_.end() && now_ms < doubt->second.passed_over_until_ms;
}

// This server's promise would end the epoch of such a leader, and every other that it helps to
// begin: one that may not lead itself leaves the choice to the others. Who has left may have a
// better history and still be needed by those who do not know that this is committed: its promise
// tells them. It tells nothing to those who have not heard of that change, and cannot lead.
bool Election::is_behind(const Credentials& other) const {
  if (part_ == Part::kGuest) return other.last_zxid < mine_.last_zxid;
  if (MUTANT(BetterHistoryIgnored) || MUTANT(BetterHistoryCut) || MUTANT(ElectionIgnoresEpoch)) {
    return false;
  }
  return std::pair(other.current_epoch, other.last_zxid) <
         std::pair(mine_.current_epoch, mine_.last_zxid);
}

// The successor may not have heard of the election yet, so it needs no notification of this round.
bool Election::may_succeed(int64_t now_ms) const {
  if (!successor_ || now_ms - preferred_ms_ > limits::kElectionPatienceMs) return false;
  if (successor_ == self_) return is_eligible();
  const auto peer = peers_.find(*successor_);
  if (peer == peers_.end()) return false;
  return peer->second.round != round_ ||
         (peer->second.eligible && !is_behind(peer->second.credentials));
}

std::optional<ServerId> Election::best_candidate(int64_t now_ms) const {
  // All voters must rank alike, and earlier versions know no distance.
  const bool uses_distance =
      std::ranges::all_of(peers_, [](const auto& one) { return one.second.states_distance; });
  const auto rank_of = [&](const Credentials& one) {
    return std::tuple(MUTANT(ElectionIgnoresEpoch) ? Epoch() : one.current_epoch, one.last_zxid,
                      one.has_space, uses_distance ? -int64_t{one.distance} : 0, one.id);
  };
  std::optional<Credentials> best;
  if (is_eligible()) best = mine_;
  for (const auto& [id, peer] : peers_) {
    // A server that leads but is not established yet is still a candidate.
    const bool stands = peer.round == round_ || peer.leads;
    if (!stands || !peer.eligible || is_passed_over(id, now_ms)) continue;
    if (is_behind(peer.credentials)) continue;
    if (!best || rank_of(peer.credentials) > rank_of(*best)) best = peer.credentials;
  }
  return best ? std::optional(best->id) : std::nullopt;
}

void Election::choose(int64_t now_ms) {
  if (part_ == Part::kNone) return;
  const auto vote = may_succeed(now_ms) ? successor_ : best_candidate(now_ms);
  if (vote == vote_) return;
  vote_ = vote;
  voted_ms_ = now_ms;
  status_changed_ = true;
}

bool Election::supports_me(const Voter& voter) const {
  if (voter.id == self_) return voter.speaks_from(instance_) && vote_ == self_;
  const auto peer = peers_.find(voter.id);
  return peer != peers_.end() && voter.speaks_from(peer->second.instance) &&
         peer->second.round == round_ && peer->second.vote == self_;
}

// A voter with a better history cannot follow this server, and needs a round trip to become a
// candidate. A quorum that depends on a slow disk would meanwhile begin an epoch that stalls.
bool Election::awaits_better_candidate(int64_t now_ms) const {
  if (now_ms - began_ms_ >= limits::kElectionPatienceMs / 2 || MUTANT(SlowVoteDecides)) {
    return false;
  }
  const auto is_fast_supporter = [&](const Voter& voter) {
    return supports_me(voter) && (voter.id == self_ || !peers_.at(voter.id).has_slow_disk);
  };
  const auto is_better = [&](const auto& one) {
    const auto& [id, peer] = one;
    return peer.round != 0 && !peer.has_slow_disk && quorums_.names(id, peer.instance) &&
           std::pair(peer.credentials.current_epoch, peer.credentials.last_zxid) >
               std::pair(mine_.current_epoch, mine_.last_zxid);
  };
  return !quorums_.reached(is_fast_supporter) && std::ranges::any_of(peers_, is_better);
}

bool Election::won(int64_t now_ms) const {
  if (!looking_ || !is_eligible()) return false;
  if (!quorums_.reached([&](const Voter& voter) { return supports_me(voter); })) return false;
  if (awaits_better_candidate(now_ms)) return false;
  // Linked peers that have not voted in this round may have a better history: wait a moment.
  const bool all_spoke = std::all_of(peers_.begin(), peers_.end(), [&](const auto& one) {
    const auto& [id, peer] = one;
    return peer.round == round_ || peer.round == 0 || !quorums_.names(id, peer.instance);
  });
  return all_spoke || now_ms - began_ms_ >= limits::kElectionSettleMs;
}

bool Election::take_status_changed() {
  const bool changed = status_changed_;
  status_changed_ = false;
  return changed;
}

}  // namespace topod::zab
