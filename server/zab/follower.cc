#include "server/zab/follower.h"

#include <algorithm>

#include "proto/base/check.h"
#include "proto/base/mutants.h"

namespace topod::zab {

namespace {
// A follower that gets further ahead of its leader while it joins must join again.
constexpr size_t kJoiningDigestsMax = 262'144;
}  // namespace

Follower::Follower(const Parts& parts, ServerId leader, LinkId link, bool wants_snapshot,
                   Moment now)
    : parts_(parts),
      leader_(leader),
      link_(link),
      began_ms_(now.monotonic_ms()),
      last_contact_ms_(now.monotonic_ms()) {
  peer::FollowerInfo& info = *send_to_leader().mutable_follower_info();
  info.set_accepted_epoch(parts_.journal.promises().accepted_epoch.value());
  info.set_current_epoch(parts_.journal.promises().current_epoch.value());
  info.set_feature_level(parts_.config.feature_level);
  info.set_round(parts_.peers.at(leader).notification.round());
  info.set_wants_snapshot(wants_snapshot);
  for (const PeerConfig& member : parts_.config.members) {
    if (member.id == parts_.config.self) info.set_lines(member.lines);
  }
  note_state();
}

const char* Follower::phase_name() const {
  switch (phase_) {
    case Phase::kInfoSent: return "awaiting NewEpoch";
    case Phase::kEpochPending: return "logging the epoch";
    case Phase::kSyncing: return is_receiving_ ? "receiving a snapshot" : "awaiting NewLeader";
    case Phase::kNewLeaderPending: return "logging NewLeader";
    case Phase::kSynced: return "awaiting UpToDate";
    case Phase::kUpToDate: break;
  }
  return "broadcast";
}

bool Follower::message(peer::Message& message) {
  switch (message.kind_case()) {
    case peer::Message::kNewEpoch: return new_epoch(message.new_epoch());
    case peer::Message::kTruncate: return truncate(message.truncate());
    case peer::Message::kSnapshotBegin:
      if (phase_ != Phase::kSyncing || matched_ || is_receiving_ || snapshot_) return false;
      is_receiving_ = true;
      return true;
    case peer::Message::kPropose: return propose(*message.mutable_propose());
    case peer::Message::kNewLeader: return new_leader(message.new_leader());
    case peer::Message::kUpToDate: return up_to_date(message.up_to_date());
    case peer::Message::kCommit:
      hear_committed(Zxid(message.commit().zxid()));
      offered_ = std::max(offered_, Zxid(message.commit().offered()));
      return matched_ || MUTANT(CommitBeforeMatch);
    case peer::Message::kHeartbeat: heartbeat(message.heartbeat()); return true;
    default: return false;
  }
}

// ---- discovery ------------------------------------------------------------------------------

bool Follower::new_epoch(const peer::NewEpoch& message) {
  const Epoch epoch(message.epoch());
  if (phase_ != Phase::kInfoSent || epoch.value() > kEpochMax) return false;
  const Epoch accepted = parts_.journal.promises().accepted_epoch;
  // The promise of a later epoch still holds: the leader counts nothing that its guest says.
  const Epoch least = message.as_guest() ? parts_.journal.promises().current_epoch : accepted;
  if (epoch < least) {
    fail("its epoch is older than one accepted here");
    return true;
  }
  // An epoch that was accepted before may have been promised to another leader, or to this one on
  // an earlier link: this server may follow, but its promise must not count again.
  promised_ = epoch > accepted;
  epoch_record_ = promised_ ? parts_.journal.accept_epoch(epoch) : parts_.journal.appended();
  epoch_ = epoch;
  if (MUTANT(EpochBeforeHistory)) parts_.journal.set_current_epoch(epoch);
  phase_ = Phase::kEpochPending;
  return true;
}

// ---- synchronisation ------------------------------------------------------------------------

bool Follower::truncate(const peer::Truncate& message) {
  const Zxid last(message.zxid());
  if (phase_ != Phase::kSyncing || matched_ || is_receiving_ || snapshot_) return false;
  if (last < parts_.history.applied_zxid() || last >= parts_.history.last_zxid()) return false;
  if (!MUTANT(TruncationNotLogged)) parts_.journal.truncate(last);
  parts_.history.truncate(last);
  parts_.membership.truncated(last);
  matched_ = true;
  return true;
}

bool Follower::propose(peer::Propose& message) {
  if (phase_ < Phase::kSyncing) return false;
  for (peer::Proposed& proposed : *message.mutable_entries()) {
    if (is_receiving_ || (snapshot_ && !installing_)) {
      after_snapshot_.push_back(std::move(proposed));
    } else if (!append(proposed)) {
      return false;
    }
  }
  hear_committed(Zxid(message.committed()));
  return true;
}

void Follower::hear_committed(Zxid zxid) {
  if (zxid <= committed_) return;
  // What was committed before this server followed is not counted.
  if (phase_ == Phase::kUpToDate) {
    const bool same_epoch = epoch_of(zxid) == epoch_of(committed_);
    parts_.stats.commits_received +=
        same_epoch ? static_cast<uint64_t>(counter_of(zxid) - counter_of(committed_)) : 1;
  }
  committed_ = zxid;
}

bool Follower::append(peer::Proposed& proposed) {
  History& history = parts_.history;
  const Zxid zxid(proposed.zxid());
  if (zxid <= history.last_zxid() || Zxid(proposed.predecessor()) != history.last_zxid()) {
    return false;  // a gap or a duplicate: an ordered link has neither
  }
  matched_ = true;
  Proposal& proposal = history.append(zxid, parts_.journal.next_number());
  proposal.bytes = std::move(*proposed.mutable_entry());
  parts_.journal.transaction(proposal);
  parts_.membership.appended(zxid, proposal.bytes);
  return true;
}

bool Follower::snapshot_received(Snapshot snapshot) {
  if (!is_receiving_) return false;
  is_receiving_ = false;
  snapshot_ = std::move(snapshot);
  if (!new_leader_waits_) return true;
  peer::NewLeader message;
  message.set_epoch(epoch_.value());
  if (!new_leader(message)) fail("its history does not go on where its snapshot ends");
  return failed_.empty();
}

// The received tree and the history above it are logged together with the epoch that ends the
// synchronisation. Nothing is logged earlier, so nothing has to be undone if it fails.
bool Follower::log_snapshot() {
  Zxid before = snapshot_->zxid;
  for (const peer::Proposed& proposed : after_snapshot_) {
    if (Zxid(proposed.predecessor()) != before || Zxid(proposed.zxid()) <= before) return false;
    before = Zxid(proposed.zxid());
  }
  installing_ = true;
  digests_.clear();
  parts_.journal.install(snapshot_->zxid, snapshot_->generation, snapshot_->digest);
  parts_.history.restart(snapshot_->zxid);
  parts_.membership.truncated(Zxid(0));
  for (peer::Proposed& proposed : after_snapshot_) CHECK(append(proposed));
  after_snapshot_.clear();
  return true;
}

bool Follower::new_leader(const peer::NewLeader& message) {
  if (phase_ != Phase::kSyncing || Epoch(message.epoch()) != epoch_) return false;
  if (is_receiving_) {
    new_leader_waits_ = true;
    return true;
  }
  if (snapshot_ && !log_snapshot()) return false;
  matched_ = true;
  new_leader_record_ = parts_.journal.set_current_epoch(epoch_);
  phase_ = Phase::kNewLeaderPending;
  return true;
}

std::optional<Snapshot> Follower::take_installed() {
  if (!installing_ || !parts_.journal.is_durable(new_leader_record_)) return std::nullopt;
  installing_ = false;
  auto installed = std::move(snapshot_);
  snapshot_.reset();
  return installed;
}

bool Follower::up_to_date(const peer::UpToDate& message) {
  if (phase_ != Phase::kSynced) return false;
  phase_ = Phase::kUpToDate;
  committed_ = std::max(committed_, Zxid(message.committed()));
  const bool waits = !MUTANT(DuplicateForwards) && !MUTANT(RepeatedRequestCounts);
  if (waits) barrier_ = Zxid(message.barrier());
  if (message.has_state() && waits && !MUTANT(StateUnchecked)) leader_state_ = message.state();
  check_state();
  return true;
}

void Follower::note_state() {
  if (state_check_ != peer::STATE_UNCHECKED) return;
  digests_.emplace_back(parts_.history.applied_zxid(), parts_.membership.applied_digest());
  if (digests_.size() > kJoiningDigestsMax) digests_.pop_front();
  if (up_to_date()) check_state();
}

void Follower::check_state() {
  bool is_equal = true;  // a leader of an earlier version sends no digest
  if (leader_state_) {
    const std::pair expected(Zxid(leader_state_->zxid()), leader_state_->low());
    if (digests_.empty() || digests_.back().first < expected.first) return;
    if (digests_.front().first > expected.first) {
      return fail("this server has applied too much to compare its state with the leader's");
    }
    is_equal = std::ranges::binary_search(digests_, expected);
  }
  state_check_ = is_equal ? peer::STATE_EQUAL : peer::STATE_DIFFERENT;
  is_reply_due_ = true;
  digests_.clear();
}

// ---- staying --------------------------------------------------------------------------------

void Follower::heartbeat(const peer::Heartbeat& message) {
  echo_token_ = message.token();
  lag_ms_ = message.lag_ms();
  is_reply_due_ = true;
  contact_us_ = std::max(contact_us_, message.echo_us());
}

void Follower::tick(Moment now) {
  if (phase_ < Phase::kSyncing && now.monotonic_ms() - began_ms_ > parts_.config.init_limit_ms) {
    fail("no epoch came from " + name_of(leader_) + " within initLimit");
  }
}

void Follower::acknowledge(bool holds_back) {
  if (!failed_.empty()) return;
  const Journal& journal = parts_.journal;
  if (phase_ == Phase::kEpochPending &&
      (journal.is_durable(epoch_record_) || MUTANT(PromiseBeforeFlush))) {
    phase_ = Phase::kSyncing;
    peer::AckEpoch& ack = *send_to_leader().mutable_ack_epoch();
    ack.set_epoch(epoch_.value());
    ack.set_promised(promised_);
    ack.set_current_epoch(journal.promises().current_epoch.value());
    ack.set_last_zxid(parts_.history.last_zxid().value());
    ack.set_applied_zxid(parts_.history.applied_zxid().value());
    ack.set_is_unconfirmed(parts_.membership.applied().is_unconfirmed());
    for (const EpochEnd& end : parts_.history.ends()) {
      peer::EpochEnd& row = *ack.add_ends();
      row.set_epoch(end.epoch.value());
      row.set_counter(end.counter);
    }
  }
  if (!matched_) return;
  const Zxid durable =
      MUTANT(AckBeforeFlush) ? parts_.history.last_zxid() : parts_.history.durable_zxid();
  if (phase_ == Phase::kNewLeaderPending &&
      (journal.is_durable(new_leader_record_) || MUTANT(NewLeaderAckBeforeFlush))) {
    phase_ = Phase::kSynced;
    peer::AckNewLeader& ack = *send_to_leader().mutable_ack_new_leader();
    ack.set_epoch(epoch_.value());
    ack.set_zxid(durable.value());
    acked_ = durable;
  } else if (durable > acked_ && phase_ != Phase::kNewLeaderPending && !holds_back) {
    send_to_leader().mutable_ack()->set_zxid(durable.value());
    acked_ = durable;
  }
  if (phase_ == Phase::kUpToDate) hear_committed(std::min(offered_, acked_));
}

peer::HeartbeatReply* Follower::heartbeat_reply(Moment now) {
  if (!std::exchange(is_reply_due_, false) || !failed_.empty()) return nullptr;
  peer::HeartbeatReply& reply = *send_to_leader().mutable_heartbeat_reply();
  reply.set_epoch(parts_.journal.promises().accepted_epoch.value());
  reply.set_echo_token(echo_token_);
  reply.set_sent_us(now.monotonic_us);
  reply.set_state_check(state_check_);
  return &reply;
}

void Follower::fail(std::string reason) {
  if (failed_.empty()) failed_ = std::move(reason);
}

}  // namespace topod::zab
