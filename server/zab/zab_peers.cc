// What the members of an ensemble tell each other.
#include <algorithm>

#include "proto/base/check.h"
#include "proto/base/mutants.h"
#include "server/zab/zab.h"

namespace topod::zab {

namespace {
peer::Notification::Role told_as(Role role) {
  switch (role) {
    case Role::kLooking: return peer::Notification::LOOKING;
    case Role::kFollowing: return peer::Notification::FOLLOWING;
    case Role::kLeading: break;
  }
  return peer::Notification::LEADING;
}

const char* learner_phase_name(Learner::Phase phase) {
  switch (phase) {
    case Learner::Phase::kInfo: return "choosing the epoch";
    case Learner::Phase::kEpochSent: return "awaiting AckEpoch";
    case Learner::Phase::kAnswered: return "awaiting a quorum of promises";
    case Learner::Phase::kSyncing: return "sending the history";
    case Learner::Phase::kNewLeaderSent: return "awaiting AckNewLeader";
    case Learner::Phase::kActive: return "catching up";
    case Learner::Phase::kUpToDate: break;
  }
  return "broadcast";
}
}  // namespace

std::string Zab::describe_phase(ServerId server) const {
  if (follower_)
    return "following " + name_of(follower_->leader()) + ", " + follower_->phase_name();
  if (!leader_) return "election";
  const auto learner = leader_->learners().find(server);
  if (learner == leader_->learners().end()) return "leading, awaiting FollowerInfo";
  return std::string("leading, ") + learner_phase_name(learner->second.phase);
}

peer::Message* Zab::send_to(ServerId server) {
  const auto peer = peers_.find(server);
  return peer == peers_.end() ? nullptr : &output_.send_to(peer->second.link);
}

// ---- inputs ----------------------------------------------------------------------------------

void Zab::peer_connected(LinkId link, ServerId server, const InstanceId& instance, Moment now) {
  now_ = now;
  CHECK(server != config_.self && !peers_.contains(server));
  Peer& peer = peers_[server];
  peer.link = link;
  peer.instance = instance;
  *output_.send_to(link).mutable_founded() = bootstrap_.status_message();
  notify(link);
}

void Zab::peer_disconnected(ServerId server, Moment now) {
  now_ = now;
  peers_.erase(server);
  bootstrap_.peer_gone(server);
  election_.peer_gone(server, now.monotonic_ms());
  if (leader_) leader_->peer_gone(server);
}

bool Zab::peer_message(ServerId server, peer::Message& message, Moment now) {
  now_ = now;
  if (peers_.at(server).is_given_up && !message.has_founded()) return true;
  switch (message.kind_case()) {
    case peer::Message::kFounded: on_peer_status(server, message.founded()); return true;
    case peer::Message::kNotification: on_notification(server, message.notification()); return true;
    case peer::Message::kBusy: return true;
    case peer::Message::kNewEpoch:
    case peer::Message::kTruncate:
    case peer::Message::kSnapshotBegin:
    case peer::Message::kNewLeader:
    case peer::Message::kUpToDate:
    case peer::Message::kPropose:
    case peer::Message::kCommit:
    case peer::Message::kHeartbeat:
      // Late message from a leader we no longer follow; its link is being closed.
      if (!follower_ || follower_->link() != peers_.at(server).link) return true;
      return follower_->message(message);
    default: break;
  }
  if (!leader_) return true;  // to a leader that this server is no longer
  switch (message.kind_case()) {
    case peer::Message::kFollowerInfo: return on_follower_info(server, message.follower_info());
    case peer::Message::kAckEpoch: return leader_->ack_epoch(server, message.ack_epoch());
    case peer::Message::kAckNewLeader:
      return leader_->ack_new_leader(server, message.ack_new_leader());
    case peer::Message::kAck: return leader_->ack(server, Zxid(message.ack().zxid()));
    case peer::Message::kMoveLeader: {
      const peer::MoveLeader& request = message.move_leader();
      if (!leader_->accepts_from(server)) return true;
      static_cast<void>(request_leader_move(
          request.has_successor() ? std::optional(ServerId(request.successor())) : std::nullopt,
          now));
      return true;
    }
    case peer::Message::kHeartbeatReply:
      leader_->heartbeat_reply(server, message.heartbeat_reply(), now);
      return true;
    default: return false;
  }
}

bool Zab::on_follower_info(ServerId server, const peer::FollowerInfo& info) {
  const Peer& peer = peers_.at(server);
  if (is_closing(peer.link)) return true;  // its ensemble is another one
  // The peer follows anew when it hears that this server has won another election.
  if (info.has_round() && info.round() != election_.round() && !MUTANT(StaleFollowerInfo))
    return true;
  if (info.accepted_epoch() >= kEpochMax) return false;
  const uint32_t level = membership_.feature_level();
  if (info.feature_level() < level) {
    output_.peers_closed.push_back(
        {peer.link, "server " + std::to_string(server.value()) + " knows feature level " +
                        std::to_string(info.feature_level()) + ", the ensemble is at level " +
                        std::to_string(level) + ": upgrade that server, or set featureLevelMax"});
    return true;
  }
  highest_peer_epoch_ = std::max(highest_peer_epoch_, Epoch(info.accepted_epoch()));
  history_.keep_window(true);
  leader_->follower_info(server, peer.link, peer.instance, info, now_);
  return true;
}

void Zab::on_peer_status(ServerId server, const peer::Founded& peer_status) {
  Peer& peer = peers_.at(server);
  peer.is_given_up = bootstrap_.succeeds(EnsembleId(peer_status.ensemble()));
  if (peer.is_given_up) {
    peer.notification.Clear();
    election_.peer_gone(server, now_.monotonic_ms());
    return;
  }
  if (const auto objection = bootstrap_.on_peer_status(server, peer_status)) {
    output_.peers_closed.push_back({peer.link, std::string(objection->reason), objection->fault});
    return;
  }
  peer.applied = Zxid(static_cast<int64_t>(peer_status.as_of()));
}

void Zab::on_notification(ServerId server, const peer::Notification& notification) {
  Peer& peer = peers_.at(server);
  const bool had_slow_disk = peer.notification.has_slow_disk();
  peer.notification = notification;
  peer.notified_ms = now_.monotonic_ms();
  election_.on_notification(server, peer.instance, notification, now_.monotonic_ms());
  // The peer needs to know whether this disk is any better, and an idle disk would not show it.
  const bool asks = notification.has_slow_disk() && (!had_slow_disk || leader() == server);
  if (asks && leader() && journal_.all_durable()) {
    journal_.committed(committed_);
    logged_committed_ = committed_;
  }
}

void Zab::history_read(LinkId link, std::vector<HistoryEntry> entries, bool gone, Moment now) {
  now_ = now;
  const auto server = server_of(link);
  if (leader_ && server) leader_->history_read(*server, entries, gone);
}

void Zab::snapshot_sent(LinkId link, Zxid zxid, bool ok, Moment now) {
  now_ = now;
  const auto server = server_of(link);
  if (leader_ && server) leader_->snapshot_sent(*server, zxid, ok);
}

bool Zab::snapshot_received(LinkId link, Snapshot snapshot, Moment now) {
  now_ = now;
  return follower_ && follower_->link() == link &&
         follower_->snapshot_received(std::move(snapshot));
}

// ---- outputs ---------------------------------------------------------------------------------

void Zab::notify(LinkId link) {
  peer::Notification& notification = *output_.send_to(link).mutable_notification();
  notification.set_revision(kPeerRevision);
  notification.set_role(told_as(role_));
  notification.set_round(election_.round());
  // A candidate would wait in vain for a voter whose disk cannot take its promise.
  const bool abstains = flushes_.is_stalled() && !MUTANT(StalledMemberVotes);
  if (const auto vote = election_.vote(); vote && !abstains) notification.set_vote(vote->value());
  notification.set_current_epoch(journal_.promises().current_epoch.value());
  notification.set_last_zxid(history_.last_zxid().value());
  notification.set_eligible(is_eligible());
  notification.set_heartbeat_ms(static_cast<uint32_t>(config_.heartbeat_ms()));
  notification.set_suspects_leader(suspects_since_ms().has_value());
  notification.set_has_slow_disk(flushes_.is_slow());
  if (role_ == Role::kLooking) {
    notification.set_has_pre_votes(detector_.has_pre_votes(now_.monotonic_ms()));
    notification.set_distance(election_.distance());
    if (successor_) notification.set_successor(successor_->value());
  }
  if (follower_) {
    notification.set_distance(distance());
    notification.set_farthest(farthest_voter());
  }
  space_.report_in(notification);
  if (leader_) {
    notification.set_established(leader_->established());
    notification.set_leader_epoch(leader_->epoch().value());
  }
}

void Zab::notify_all() {
  told_epoch_ = promises().current_epoch;
  if (peers_.empty()) return;
  notify(peers_.begin()->second.link);
  PeerSend& send = output_.peers.back();
  send.links.clear();
  for (const auto& [server, peer] : peers_) send.links.push_back(peer.link);
}

}  // namespace topod::zab
