// The roles of a server (looking for a leader, leading, following) and the changes between them.
#include <algorithm>
#include <utility>

#include "proto/base/mutants.h"
#include "server/zab/zab.h"

namespace topod::zab {

namespace {
// Most role changes in one turn; the next turn continues.
constexpr int kRoleChangesMax = 8;
// A backlog may delay the news of an election for so long. A successor needs its backlog, and gets
// most of the time for which the voters prefer it.
constexpr int64_t kBacklogMs = 100;
constexpr int64_t kSuccessorBacklogMs = limits::kElectionPatienceMs - kBacklogMs;
constexpr int64_t kRelinkMs = 2'000;
}  // namespace

Parts Zab::parts() {
  return {config_, membership_, journal_, history_, peers_, output_, stats_, commit_times_};
}

std::optional<ServerId> Zab::leader() const {
  if (leader_ && leader_->established()) return config_.self;
  if (follower_ && follower_->up_to_date()) return follower_->leader();
  return std::nullopt;
}

std::optional<Zxid> Zab::barrier() const {
  if (leader_) return leader_->barrier();
  if (!follower_ || follower_->state_check() != peer::STATE_EQUAL) return std::nullopt;
  return follower_->barrier();
}

void Zab::note_ready() {
  outages_.end_election(now_);
  // The notification now has the new epoch, for which a stopping peer waits.
  status_changed_ = true;
}

void Zab::advance(Moment now) {
  now_ = now;
  holds_back_ = next_committed() != nullptr;
  update_candidacy();
  if (bootstrap_.take_status_changed()) {
    for (const auto& [server, peer] : peers_) {
      *output_.send_to(peer.link).mutable_founded() = bootstrap_.status_message();
    }
    if (role_ == Role::kLooking) look(last_change_);
  }
  for (int changes = 0; changes < kRoleChangesMax && change_role(); ++changes) {
  }
  space_.update_memory(leader_.get(), follower_.get());
  status_changed_ |= space_.take_status_changed();
  if (election_.take_status_changed() || status_changed_) {
    status_changed_ = false;
    notify_all();
  }
  if (follower_) follower_->acknowledge(holds_back_);
  note_committed();
}

// Makes one role change; false if none is due.
bool Zab::change_role() {
  if (bootstrap_.is_given_up()) {
    if (role_ == Role::kLooking || (follower_ && follower_->is_installing())) return false;
    look("another ensemble has gone on in the place of this one");
    return true;
  }
  switch (role_) {
    case Role::kLooking: {
      if (const auto silent = detector_.replaceable_leader(now_.monotonic_ms())) {
        election_.note_evicted(*silent, now_.monotonic_ms());
      }
      if (const auto server = whom_to_follow()) {
        follow(*server);
        return true;
      }
      if (!election_.won(now_.monotonic_ms())) return false;
      begin_leading();
      return true;
    }
    case Role::kFollowing: {
      // The installation is in the log and takes effect whatever happens to the leader.
      if (follower_->is_installing()) return false;
      const auto peer = peers_.find(follower_->leader());
      if (peer == peers_.end() || peer->second.link != follower_->link()) {
        // Each new link restarts the clock, so a doubled timeout might never be reached.
        const int64_t silent_ms = now_.monotonic_ms() - follower_->last_contact_ms();
        if (silent_ms > FailureDetector::kSilenceMs && !MUTANT(NewLinkHidesSilence)) {
          detector_.forget_evictions();
          detector_.note_silent_leader(follower_->leader(), now_.monotonic_ms());
        }
        look("the link to " + name_of(follower_->leader()) + " is gone");
        return true;
      }
      if (!follower_->failed().empty()) {
        output_.peers_closed.push_back({follower_->link(), follower_->failed()});
        look(follower_->failed());
        return true;
      }
      if (has_ended(peer->second.notification)) {
        const peer::Notification& last = peer->second.notification;
        if (last.has_successor()) election_.prefer(ServerId(last.successor()), now_.monotonic_ms());
        if (!peer->second.is_current()) old_leader_gone_ms_ = 0;
        look(name_of(follower_->leader()) + " leads no more");
        return true;
      }
      if (std::string why = why_evict(); !why.empty()) {
        detector_.note_eviction(now_.monotonic_ms());
        detector_.note_silent_leader(follower_->leader(), now_.monotonic_ms());
        ++elections_.evictions;
        leave_leader(std::move(why));
        return true;
      }
      // Buffers in the network can keep a deposed leader from falling silent.
      const auto later = follower_->epoch() == Epoch() ? std::nullopt : later_leader();
      if (later && !MUTANT(DeposedLeaderFollowed)) {
        leave_leader(name_of(*later) + " leads in a later epoch");
        return true;
      }
      return false;
    }
    case Role::kLeading: {
      leader_->advance(holds_back_);
      // The promised epoch outranks every longer log, so a member with one can now follow.
      status_changed_ |= promises().current_epoch != told_epoch_ && !MUTANT(NewEpochUntold);
      // Who voted for this server has found a better one meanwhile, and that has a quorum.
      const bool has_rival = leader_->epoch() == Epoch() && whom_to_follow();
      if (has_rival || !leader_->failed().empty()) {
        look(has_rival ? "another server leads" : leader_->failed());
        return true;
      }
      if (!leader_->established() || leader_->barrier()) return false;
      leader_->set_barrier();
      status_changed_ = true;
      outages_.note_contact(now_.monotonic_us);
      return false;
    }
  }
  return false;
}

// Whether the leader that this server follows has given up. The only sign may be that the same
// server has won a later election, and then it knows nothing of those who followed it before.
bool Zab::has_ended(const peer::Notification& leader) const {
  return leader.role() != peer::Notification::LEADING || leader.round() != followed_round_;
}

bool Zab::is_eligible() const {
  // Without log space, records that wait do not become durable, nor would a promise behind them.
  const bool can_promise =
      !flushes_.is_stalled() && (space_.own_disk() != DiskSpace::kNone || journal_.all_durable());
  return membership_.may_lead() && !stopping_ && !diverged_ && can_promise && !lacks_pre_votes_;
}

bool Zab::is_closing(LinkId link) const {
  return std::any_of(output_.peers_closed.begin(), output_.peers_closed.end(),
                     [&](const PeerClose& close) { return close.link == link; });
}

std::optional<ServerId> Zab::whom_to_follow() const {
  if (flushes_.is_stalled()) return std::nullopt;
  for (const auto& [server, peer] : peers_) {
    if (is_closing(peer.link) || peer.notification.role() != peer::Notification::LEADING) continue;
    if (election_.is_evicted(server, now_.monotonic_ms())) continue;
    // One that has just been voted out tells nobody its ensemble: who followed it would have that
    // ensemble's data, and belong nowhere.
    if (!bootstrap_.shares_ensemble(server) && !MUTANT(StrangersFollowed)) continue;
    // A leader that is not established yet is followed only by those who voted for it.
    if (peer.notification.established() || election_.vote() == server) return server;
  }
  return std::nullopt;
}

void Zab::limit_backlogs() {
  if (MUTANT(BacklogOutlivesRole)) return;
  if (follower_) output_.peer_deadlines.push_back({follower_->link(), kBacklogMs});
  if (!leader_) return;
  for (const auto& [server, learner] : leader_->learners()) {
    if (learner.votes && learner.acked < committed_ && !MUTANT(StopAbandonsLaggard)) {
      relinked_ms_ = now_.monotonic_ms() + kRelinkMs;
    }
    if (learner.snapshotting) {
      output_.peers_closed.push_back(
          {learner.link, "this server has stopped leading during a snapshot"});
    } else {
      output_.peer_deadlines.push_back(
          {learner.link, server == successor_ ? kSuccessorBacklogMs : kBacklogMs});
    }
  }
}

void Zab::look(std::string why, std::optional<ServerId> successor) {
  outages_.set_silent(false, /*is_ready=*/false, now_);
  if (leader()) outages_.begin_outage(now_);
  if (role_ != Role::kLooking) outages_.begin_election(now_);
  static_cast<void>(detector_.set_suspects(false, now_.monotonic_ms()));
  successor_ = successor;
  limit_backlogs();
  ++searches_;
  last_change_ = std::move(why);
  role_ = Role::kLooking;
  leader_.reset();
  follower_.reset();
  const bool has_left = membership_.has_left();
  const Election::Part part = !membership_.takes_part() ? Election::Part::kNone
                              : is_eligible()           ? Election::Part::kCandidate
                              : has_left                ? Election::Part::kGuest
                                                        : Election::Part::kVoter;
  const Zxid last = has_left ? membership_.version() : history_.last_zxid();
  election_.look(
      {journal_.promises().current_epoch, last, space_.has_disk_space(), distance(), config_.self},
      part, now_.monotonic_ms());
}

void Zab::begin_leading() {
  detector_.note_elected(config_.self);
  successor_.reset();
  election_.stop();
  role_ = Role::kLeading;
  ++elections_.count;
  status_changed_ = true;
  leader_ = std::make_unique<Leader>(parts(), committed_, highest_peer_epoch_, now_);
}

void Zab::follow(ServerId server) {
  detector_.note_elected(server);
  lacks_pre_votes_ = false;
  successor_.reset();
  election_.stop();
  role_ = Role::kFollowing;
  ++elections_.count;
  status_changed_ = true;
  const Peer& leader = peers_.at(server);
  followed_round_ = leader.notification.round();
  follower_ = std::make_unique<Follower>(parts(), server, leader.link, diverged_, now_);
}

void Zab::set_diverged(std::string why, Moment now) {
  now_ = now;
  diverged_ = true;
  journal_.diverged(history_.applied_zxid());
  if (follower_) output_.peers_closed.push_back({follower_->link(), "the state has diverged"});
  look(std::move(why));
}

// ---- time ------------------------------------------------------------------------------------

void Zab::tick(Moment now) {
  now_ = now;
  const FailureDetector::Elapsed elapsed = detector_.tick(now.monotonic_ms());
  commit_times_.note(committed_, now.monotonic_ms());
  bootstrap_.tick(now.monotonic_ms());
  election_.tick(now.monotonic_ms());
  detect_failures(elapsed.paused_ms);
  if (follower_) follower_->tick(now);
  if (leader_) tick_leader();
  watch_disk(elapsed.awake_ms);
  space_.update_disks(leader_.get(), follower_.get(), now);
  const bool stands_otherwise =
      is_eligible() != election_.is_eligible() || space_.has_disk_space() != election_.has_space();
  if (role_ == Role::kLooking && stands_otherwise) look(last_change_);
  if (follower_) outages_.note_contact(follower_->contact_us());
  if (leader_ && leader_->established()) outages_.note_contact(leader_->contact_ms() * 1000);
}

void Zab::tick_leader() {
  leader_->tick(now_);
  if (!leader_->failed().empty() || space_.has_disk_space()) return;
  if (leader_->transfer().has_successor_with_space()) look("the disk is full");
}

}  // namespace topod::zab
