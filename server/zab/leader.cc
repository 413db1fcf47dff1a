#include "server/zab/leader.h"

#include <algorithm>

#include "proto/base/check.h"
#include "proto/base/mutants.h"
#include "proto/entry.pb.h"
#include "proto/limits.h"
#include "server/zab/failure_detector.h"
#include "server/zab/sync_plan.h"

namespace topod::zab {

namespace {
// A new epoch begins at half of the counter's range: the 2^39 zxids that are left last for years.
constexpr int64_t kCounterOfEpochChange = kZxidCounterMax / 2;
// How long to wait for a quorum of followers. Short, for following needs no disk write.
constexpr int64_t kGatherMs = 1'000;
// By then all members that are linked to a new leader follow it, if they are not far behind.
constexpr int64_t kJoiningMs = 1'000;

std::vector<EpochEnd> ends_of(const peer::AckEpoch& ack) {
  std::vector<EpochEnd> ends;
  for (const peer::EpochEnd& end : ack.ends()) ends.push_back({Epoch(end.epoch()), end.counter()});
  return ends;
}
// The window bounds the learner's log queue, where each entry also has a header.
constexpr size_t kEntryOverheadBytes = 32;
}  // namespace

Leader::Leader(const Parts& parts, Zxid committed, Epoch accepted, Moment now)
    : parts_(parts),
      committed_(std::max(committed, parts.history.applied_zxid())),
      known_accepted_(accepted),
      began_ms_(now.monotonic_ms()),
      reconfiguration_(parts, learners_, committed_, now.monotonic_ms()),
      had_quorum_ms_(now.monotonic_ms()) {
  CHECK(parts_.membership.may_lead());
}

// ---- discovery ------------------------------------------------------------------------------

void Leader::follower_info(ServerId server, LinkId link, const InstanceId& instance,
                           const peer::FollowerInfo& info, Moment now) {
  Learner learner;
  learner.server = server;
  learner.link = link;
  learner.instance = instance;
  learner.feature_level = info.feature_level();
  learner.lines = info.lines();
  learner.votes = parts_.membership.counts(server, instance);
  learner.accepted_epoch = Epoch(info.accepted_epoch());
  learner.wants_snapshot = info.wants_snapshot();
  if (!parts_.peers.at(server).is_current()) learner.state_check = peer::STATE_EQUAL;
  learner.joined_with = Zxid(parts_.peers.at(server).notification.last_zxid());
  learner.barrier = parts_.history.last_zxid();
  learner.last_contact_ms = learner.progress_ms = now.monotonic_ms();
  // A member that has promised a later epoch to another leader needs a higher epoch to follow. A
  // guest must not be able to force an election, so it is served in this epoch, without a vote.
  learner.is_ahead = phase_ != Phase::kGathering && learner.accepted_epoch > epoch_;
  if (learner.is_ahead && (!parts_.membership.is_guest(server) || MUTANT(GuestEndsReign))) {
    failed_ = name_of(server) + " has accepted a later epoch";
    return;
  }
  if (learner.is_ahead) {
    // If the later epoch has a leader, the guest may hold entries that this server lacks. A quorum
    // that still follows this server shows that the epoch was never established.
    const bool can_follow = info.has_current_epoch() && Epoch(info.current_epoch()) <= epoch_;
    if (can_follow && !MUTANT(GuestWaitsForEpoch)) learner.awaited_token = ask_confirmation();
  } else if (phase_ != Phase::kGathering) {
    send_epoch(learner);
  }
  learners_[server] = std::move(learner);
}

void Leader::send_epoch(Learner& learner) {
  learner.phase = Learner::Phase::kEpochSent;
  peer::NewEpoch& message = *send_to(learner.link).mutable_new_epoch();
  message.set_epoch(epoch_.value());
  message.set_as_guest(learner.is_ahead);
}

void Leader::choose_epoch() {
  if (!quorum(true, [](const Learner&) { return true; })) return;
  Epoch highest = std::max(known_accepted_, parts_.journal.promises().accepted_epoch);
  for (const auto& [server, learner] : learners_) {
    highest = std::max(highest, learner.accepted_epoch);
  }
  if (highest == Epoch()) {  // the first epoch of an ensemble
    epoch_ = epoch_of(parts_.config.first_zxid);
    counter_ = counter_of(parts_.config.first_zxid);
  } else {
    epoch_ = Epoch(highest.value() + 1);
  }
  epoch_record_ = parts_.journal.accept_epoch(epoch_);
  phase_ = Phase::kPromising;
  for (auto& [server, learner] : learners_) send_epoch(learner);
}

bool Leader::ack_epoch(ServerId server, const peer::AckEpoch& ack) {
  const auto found = learners_.find(server);
  if (found == learners_.end()) return true;  // from a follower that was already dropped
  if (found->second.phase != Learner::Phase::kEpochSent || Epoch(ack.epoch()) != epoch_) {
    return false;
  }
  Learner& learner = found->second;
  // In this phase `promises.current_epoch` is still the epoch of the leader's history.
  learner.is_better =
      !MUTANT(BetterHistoryIgnored) && !MUTANT(ElectionIgnoresEpoch) &&
      phase_ == Phase::kPromising &&
      std::pair(Epoch(ack.current_epoch()), Zxid(ack.last_zxid())) >
          std::pair(parts_.journal.promises().current_epoch, parts_.history.last_zxid());
  learner.promised = ack.promised() && !learner.is_better;
  if (learner.is_better && MUTANT(BetterHistoryEndsReign)) failed_ = "somebody knows more";
  // What it has applied is committed. If a configuration is among that, the older ones need not be
  // asked any more, and their members may be gone.
  const Zxid shared = common_point(parts_.history.ends(), ends_of(ack));
  if (!MUTANT(PromisesDoNotTell)) {
    committed_ = std::max(committed_, std::min(Zxid(ack.applied_zxid()), shared));
  }
  learner.joined_with = std::max(shared, Zxid(ack.applied_zxid()));
  learner.answer = ack;
  learner.phase = Learner::Phase::kAnswered;
  return true;
}

// A looking voter has a better history, or it would follow. Another election can then succeed
// without the followers whose promises are late.
bool Leader::has_quorum_with_looking(int64_t now_ms) const {
  return parts_.journal.is_durable(epoch_record_) && !MUTANT(PromiseAwaited) &&
         !quorum(true, [](const Learner& learner) { return learner.promised; }) &&
         parts_.membership.in_force().reached([&](const Voter& voter) {
           if (voter.id == parts_.config.self) return true;
           const auto peer = parts_.peers.find(voter.id);
           if (peer == parts_.peers.end() || !voter.speaks_from(peer->second.instance))
             return false;
           const auto learner = learners_.find(voter.id);
           if (learner != learners_.end())
             return learner->second.phase > Learner::Phase::kEpochSent;
           const peer::Notification& status = peer->second.notification;
           return status.role() == peer::Notification::LOOKING && !status.has_slow_disk() &&
                  now_ms - peer->second.notified_ms <= FailureDetector::kSilenceMs;
         });
}

// ---- synchronisation ------------------------------------------------------------------------

// What is new about them since the last turn.
void Leader::look_at_learners() {
  for (auto& [server, learner] : learners_) {
    learner.votes = parts_.membership.counts(server, learner.instance);
    const bool waits = learner.phase == Learner::Phase::kInfo && learner.awaited_token != 0;
    if (waits && confirmed(learner.awaited_token)) send_epoch(learner);
    if (learner.phase == Learner::Phase::kAnswered && may_touch_log_of(learner)) plan(learner);
  }
}

// Until a quorum has promised, it may be this leader whose history lacks something. Whoever does
// not count can wait until the others are served, a guest also until voters have their snapshots.
bool Leader::may_touch_log_of(const Learner& learner) const {
  if (MUTANT(BetterHistoryCut)) return true;
  if (!learner.votes && MUTANT(GuestCut)) return true;
  if (!learner.votes) {
    return established() && !(parts_.membership.is_guest(learner.server) && is_sending_snapshot());
  }
  return phase_ >= Phase::kSynchronising || !learner.is_better;
}

bool Leader::is_sending_snapshot() const {
  return std::any_of(learners_.begin(), learners_.end(),
                     [](const auto& one) { return one.second.votes && one.second.snapshotting; });
}

void Leader::plan(Learner& learner) {
  const peer::AckEpoch& ack = learner.answer;
  const std::vector<EpochEnd> ends = ends_of(ack);
  const History& history = parts_.history;
  const SyncPlan plan =
      plan_sync(history.ends(), std::min(history.log_begin(), history.window_begin()),
                {ends, Zxid(ack.last_zxid()), Zxid(ack.applied_zxid())});
  const bool has_diverged = plan.diverged && !learner.wants_snapshot;
  if (has_diverged && phase_ < Phase::kSynchronising) return;
  const bool loses_commits = has_diverged && (!ack.is_unconfirmed() || MUTANT(TakeoverTailIsLoss));
  learner.phase = Learner::Phase::kSyncing;
  learner.answer.Clear();
  if (loses_commits) {
    // It puts its tree aside and connects again for a snapshot.
    learner.snapshotting = true;
    send_to(learner.link).mutable_diverged();
    return;
  }
  if (plan.kind == SyncPlan::Kind::kSnapshot || learner.wants_snapshot) {
    send_snapshot(learner);
    return;
  }
  learner.sync = plan.truncate ? Learner::Sync::kTruncation : Learner::Sync::kDifference;
  ++(plan.truncate ? parts_.stats.truncating_syncs : parts_.stats.difference_syncs);
  learner.cursor = plan.point;
  if (plan.truncate) send_to(learner.link).mutable_truncate()->set_zxid(plan.point.value());
}

void Leader::send_snapshot(Learner& learner) {
  learner.snapshotting = true;
  learner.sync = Learner::Sync::kSnapshot;
  ++parts_.stats.snapshot_syncs;
  parts_.output.snapshots.push_back({learner.link});
}

void Leader::begin_synchronising() {
  // What followers have told is applied first: it may change who counts.
  if (parts_.history.applied_zxid() < committed_) return;
  if (!quorum(parts_.journal.is_durable(epoch_record_),
              [](const Learner& learner) { return learner.promised; })) {
    // A follower that had already accepted this epoch (from another leader, or on an earlier link)
    // cannot promise it again. If too few are left, only a higher epoch helps.
    if (!quorum(true, [](const Learner& learner) {
          return learner.promised || learner.phase == Learner::Phase::kEpochSent;
        })) {
      failed_ = "too few of those who follow can promise its epoch";
      for (const auto& [server, learner] : learners_) {
        if (learner.is_better) failed_ = name_of(server) + " has a better history";
      }
    }
    return;
  }
  initial_end_ = parts_.history.last_zxid();
  current_epoch_record_ = parts_.journal.set_current_epoch(epoch_);
  phase_ = Phase::kSynchronising;
}

void Leader::establish() {
  if (!quorum(parts_.journal.is_durable(current_epoch_record_), [](const Learner& learner) {
        return learner.phase >= Learner::Phase::kActive || MUTANT(MinorityEstablishes);
      })) {
    return;
  }
  phase_ = Phase::kEstablished;
  committed_ = std::max(committed_, initial_end_);
  reconfiguration_.established(initial_end_);
}

bool Leader::ack_new_leader(ServerId server, const peer::AckNewLeader& ack) {
  const auto found = learners_.find(server);
  if (found == learners_.end()) return true;  // from a follower that was already dropped
  if (found->second.phase != Learner::Phase::kNewLeaderSent || Epoch(ack.epoch()) != epoch_ ||
      Zxid(ack.zxid()) < new_leader_at(found->second)) {
    return false;
  }
  Learner& learner = found->second;
  learner.phase = Learner::Phase::kActive;
  learner.catch_up_to = committed_;
  return this->ack(server, Zxid(ack.zxid()));
}

void Leader::bring_up_to_date(Learner& learner) {
  if (learner.phase != Learner::Phase::kActive || learner.acked < learner.catch_up_to) return;
  // The comparison of the states must cover every entry that the learner had before.
  const bool waits = !MUTANT(DuplicateForwards) && !MUTANT(RepeatedRequestCounts);
  if (waits && parts_.history.applied_zxid() < learner.barrier) return;
  learner.checked_at = parts_.history.applied_zxid();
  learner.phase = Learner::Phase::kUpToDate;
  peer::UpToDate& message = *send_to(learner.link).mutable_up_to_date();
  message.set_committed(committed_.value());
  message.set_barrier(learner.barrier.value());
  message.mutable_state()->set_zxid(learner.checked_at.value());
  message.mutable_state()->set_low(parts_.membership.applied_digest());
  learner.sent_commit = committed_;
}

// ---- broadcast ------------------------------------------------------------------------------

void Leader::propose(const entry::Entry& entry) {
  CHECK(may_propose());
  ++counter_;
  ++parts_.stats.proposals;
  const Zxid zxid = make_zxid(epoch_, counter_);
  Proposal& proposal = parts_.history.append(zxid, parts_.journal.next_number());
  CHECK(entry.SerializeToString(&proposal.bytes));
  const auto bytes = static_cast<int64_t>(proposal.bytes.size());
  const bool is_first = proposal_bytes_.last < 0;
  proposal_bytes_ = {.last = bytes,
                     .min = is_first ? bytes : std::min(proposal_bytes_.min, bytes),
                     .max = std::max(proposal_bytes_.max, bytes)};
  parts_.journal.transaction(proposal);
  // A follower has to look into the bytes of each entry for this.
  const bool is_change = entry.has_admit() || entry.has_configuration() || entry.has_confirm();
  if (is_change) parts_.membership.appended(zxid, proposal.bytes);
  reconfiguration_.proposed(entry, zxid);
  if (counter_ >= kCounterOfEpochChange) failed_ = "the epoch's counter is used up";
}

bool Leader::accepts_from(ServerId server) const {
  const auto learner = learners_.find(server);
  return may_propose() && learner != learners_.end() &&
         learner->second.phase == Learner::Phase::kUpToDate;
}

bool Leader::ack(ServerId server, Zxid zxid) {
  const auto found = learners_.find(server);
  if (found == learners_.end()) return true;  // from a follower that was already dropped
  Learner& learner = found->second;
  if (zxid > learner.cursor || learner.phase < Learner::Phase::kSyncing) return false;
  learner.acked = std::max(learner.acked, zxid);
  while (!learner.unacked.empty() && learner.unacked.front().last <= zxid) {
    learner.unacked_bytes -= learner.unacked.front().bytes;
    learner.unacked.pop_front();
  }
  return true;
}

void Leader::commit() {
  const Zxid mine =
      MUTANT(LeaderCountsItselfAtOnce) ? parts_.history.last_zxid() : parts_.history.durable_zxid();
  const auto is_committed = [&](Zxid zxid) {
    return quorum(mine >= zxid, [&](const Learner& learner) {
      const auto least =
          MUTANT(CommitByUnsynchronised) ? Learner::Phase::kEpochSent : Learner::Phase::kActive;
      return learner.phase >= least && learner.acked >= zxid;
    });
  };
  Zxid best = committed_;
  if (mine > best && is_committed(mine)) best = mine;
  for (const auto& [server, learner] : learners_) {
    if (learner.votes && learner.acked > best && is_committed(learner.acked)) best = learner.acked;
  }
  committed_ = best;
}

void Leader::advance(bool holds_back) {
  if (!failed_.empty()) return;
  look_at_learners();
  if (phase_ == Phase::kGathering) choose_epoch();
  if (phase_ == Phase::kPromising) begin_synchronising();
  if (phase_ == Phase::kSynchronising) establish();
  if (phase_ == Phase::kEstablished && !holds_back) commit();
}

// ---- staying leader -------------------------------------------------------------------------

void Leader::heartbeat(Moment now) {
  next_heartbeat_ms_ = parts_.config.next_heartbeat_ms(now.monotonic_ms());
  confirm_ = false;
  ++token_;
  tokens_sent_.emplace_back(token_, now.monotonic_ms());
  for (auto& [server, learner] : learners_) {
    // The learner serves its sessions for one timeout after the echo. That is safe only if no other
    // leader had begun to count by then.
    for (auto& replies = learner.unechoed; !replies.empty(); replies.pop_front()) {
      if (!confirmed(replies.front().token, server) && !MUTANT(EchoWithoutQuorum)) break;
      learner.echo_us = replies.front().sent_us;
    }
    peer::Heartbeat& heartbeat = *send_to(learner.link).mutable_heartbeat();
    heartbeat.set_token(token_);
    heartbeat.set_lag_ms(learner.lag_ms(parts_.commit_times, now.monotonic_ms()));
    heartbeat.set_echo_us(learner.echo_us);
  }
}

void Leader::heartbeat_reply(ServerId server, const peer::HeartbeatReply& reply, Moment now) {
  const auto found = learners_.find(server);
  if (found == learners_.end()) return;
  Learner& learner = found->second;
  learner.unechoed.push_back({reply.sent_us(), token_ + 1});
  if (learner.phase == Learner::Phase::kUpToDate) learner.state_check = reply.state_check();
  // Heartbeats are closer together than a slow disk may need to stay in sync.
  const bool keeps_up = learner.phase == Learner::Phase::kUpToDate &&
                        learner.state_check == peer::STATE_EQUAL &&
                        learner.acked >= learner.expected;
  if (keeps_up || now.monotonic_ms() - learner.checked_ms >= parts_.config.report_ms()) {
    learner.is_in_sync = keeps_up;
    learner.expected = committed_;
    learner.checked_ms = now.monotonic_ms();
  }
  // It confirms this leader only if it has not accepted a later epoch.
  if (Epoch(reply.epoch()) == epoch_ && reply.echo_token() <= token_) {
    learner.confirmed_token = std::max(learner.confirmed_token, reply.echo_token());
  }
}

void Leader::peer_alive(ServerId server, int64_t now_ms) {
  const auto found = learners_.find(server);
  if (found != learners_.end()) found->second.last_contact_ms = now_ms;
}

void Leader::forgive(int64_t paused_ms, int64_t now_ms) {
  had_quorum_ms_ = std::min(had_quorum_ms_ + paused_ms, now_ms);
  for (auto& [server, learner] : learners_) {
    learner.last_contact_ms = std::min(learner.last_contact_ms + paused_ms, now_ms);
  }
}

int64_t Leader::ask_confirmation(std::optional<ServerId> asker) {
  // With three voters, the asker and this server are a quorum already.
  confirm_ = confirm_ || !asker || !confirmed(token_ + 1, asker);
  return token_ + 1;
}

bool Leader::confirmed(int64_t token, std::optional<ServerId> asker) const {
  if (asker && asker != parts_.config.self && MUTANT(SyncAskerSuffices)) return true;
  return established() && quorum(true, [&](const Learner& learner) {
           return learner.phase >= Learner::Phase::kActive &&
                  (learner.confirmed_token >= token || learner.server == asker);
         });
}

bool Leader::has_heard_quorum_since(int64_t since_ms) const {
  return quorum(true, [&](const Learner& learner) { return learner.last_contact_ms >= since_ms; });
}

bool Leader::check_quorum(int64_t timeout_ms, int64_t now_ms) {
  // Earlier versions are silent while they apply a long entry, so they get all of syncLimit.
  const auto is_heard = [&](const Learner& learner) {
    return now_ms - learner.last_contact_ms <= timeout_ms ||
           !parts_.peers.at(learner.server).detects_failures();
  };
  const bool needs_quorum = MUTANT(DeafNewLeaderStays) ? established() : phase_ > Phase::kGathering;
  if (!needs_quorum || quorum(true, is_heard)) had_quorum_ms_ = now_ms;
  if (now_ms - had_quorum_ms_ <= timeout_ms || !failed_.empty() || MUTANT(DeafLeaderStays)) {
    return false;
  }
  // If they still hear this server, they must not wait for it or vote for it.
  for (const auto& [server, learner] : learners_) {
    if (!is_heard(learner)) parts_.output.peers_closed.push_back({learner.link, "it is silent"});
  }
  failed_ = "no quorum responds";
  return true;
}

void Leader::note_contact() {
  while (!tokens_sent_.empty() && confirmed(tokens_sent_.front().first)) {
    contact_ms_ = tokens_sent_.front().second;
    tokens_sent_.pop_front();
  }
}

bool Leader::quorum_linked() const {
  return quorum(true, [](const Learner&) { return true; });
}

bool Leader::lacks_disk_space(const Peers& peers, bool has_space, Moment now) const {
  const auto follows = [&](const Voter& voter) {
    const auto learner = learners_.find(voter.id);
    return voter.id == parts_.config.self ||
           (learner != learners_.end() && learner->second.phase >= Learner::Phase::kActive);
  };
  // A member that is linked to a new leader is about to follow it.
  const bool is_new = now.monotonic_ms() - began_ms_ < kJoiningMs;
  const auto can_write = [&](const Voter& voter) {
    if (voter.id == parts_.config.self) return has_space;
    const auto peer = peers.find(voter.id);
    return peer != peers.end() && !peer->second.notification.no_space() &&
           (is_new || follows(voter));
  };
  const Quorums& quorums = parts_.membership.in_force();
  return quorums.reached(follows) && !quorums.reached(can_write);
}

void Leader::tick(Moment now) {
  const int64_t now_ms = now.monotonic_ms();
  if (phase_ == Phase::kGathering && now_ms - began_ms_ > kGatherMs) {
    failed_ = "no quorum follows";
  } else if (phase_ == Phase::kPromising && now_ms - began_ms_ > kGatherMs &&
             has_quorum_with_looking(now_ms)) {
    failed_ = "a follower's promise is late, and the other voters are a quorum";
  } else if (!established() && now_ms - began_ms_ > parts_.config.init_limit_ms) {
    failed_ = "no quorum was synchronised within initLimit";
  } else if (established() && failed_.empty()) {
    failed_ = reconfiguration_.why_end();
  }
  std::vector<ServerId> stuck;
  for (auto& [server, learner] : learners_) {
    // An epoch that waits for a snapshot must not be given up: the next leader would have to send
    // it again (ZOOKEEPER-1465).
    if (learner.note_progress(now_ms) && learner.votes) began_ms_ = now_ms;
    if (now_ms - learner.progress_ms > parts_.config.init_limit_ms) stuck.push_back(server);
  }
  for (const ServerId server : stuck) drop(server, "it was not synchronised within initLimit");
  reconfiguration_.tick(now_ms);
  note_contact();
}

void Leader::peer_gone(ServerId server) {
  learners_.erase(server);
  if (phase_ > Phase::kGathering && !quorum_linked()) failed_ = "the quorum is gone";
}

void Leader::drop(ServerId server, std::string reason) {
  const auto found = learners_.find(server);
  if (found == learners_.end()) return;
  parts_.output.peers_closed.push_back({found->second.link, std::move(reason)});
  peer_gone(server);
}

// ---- sending proposals, commits, older history and snapshots --------------------------------

// Voters are sent everything, others only what is committed.
Zxid Leader::send_limit(const Learner& learner) const {
  const Zxid last = parts_.history.last_zxid();
  return learner.votes ? last : std::min(committed_, last);
}

// What a learner must have on disk before it counts: this epoch's initial history, and whatever it
// may have acknowledged earlier in this epoch.
Zxid Leader::new_leader_at(const Learner& learner) const {
  return std::max(initial_end_, learner.barrier);
}

bool Leader::window_is_full(const Learner& learner) const {
  // A learner keeps what follows a snapshot in memory, and acknowledges it only once the snapshot
  // is complete: waiting for acknowledgements would block for ever.
  if (learner.buffers) return false;
  // The next message must fit too. It may exceed kProposeBytes by its headers and its last entry.
  return learner.unacked_bytes + 2 * limits::kProposeBytes >= limits::kPeerWindowBytes;
}

void Leader::send(bool holds_back, Moment now) {
  if (!failed_.empty()) return;
  for (auto& [server, learner] : learners_) {
    if (learner.phase < Learner::Phase::kSyncing || learner.snapshotting) continue;
    while (stream(learner)) {
    }
    // Not before kSynchronising: only then is this leader's initial history final.
    if (learner.phase == Learner::Phase::kSyncing && phase_ >= Phase::kSynchronising &&
        learner.cursor >= new_leader_at(learner)) {
      learner.buffers = false;
      learner.phase = Learner::Phase::kNewLeaderSent;
      send_to(learner.link).mutable_new_leader()->set_epoch(epoch_.value());
    }
    if (established()) bring_up_to_date(learner);
  }
  send_commits();
  for (auto& [server, learner] : learners_) {
    if (!holds_back) offer_commit(learner);
  }
  if (confirm_ || now.monotonic_ms() >= next_heartbeat_ms_) heartbeat(now);
}

// Sends one message of proposals; false if there is nothing to send now.
bool Leader::stream(Learner& learner) {
  if (learner.reading || window_is_full(learner)) return false;
  const Zxid limit = send_limit(learner);
  if (learner.cursor >= limit) return false;
  const History& history = parts_.history;
  if (learner.needs_log(history)) {
    learner.reading = true;
    parts_.output.reads.push_back({learner.link, learner.cursor,
                                   std::min(learner.read_through, limit), limits::kProposeBytes});
    return false;
  }
  send_proposals(learner, history.first_above(learner.cursor));
  return true;
}

void Leader::send_proposals(Learner& learner, size_t from) {
  const std::deque<Proposal>& proposals = parts_.history.proposals();
  const Zxid limit = send_limit(learner);
  // Learners with the same cursor share one message, so that it is serialised once.
  const Zxid before = learner.cursor;
  peer::Propose& propose = *send_to(learner.link).mutable_propose();
  std::vector<LinkId>& links = parts_.output.peers.back().links;
  size_t bytes = 0;
  for (size_t i = from; i < proposals.size() && bytes < limits::kProposeBytes; ++i) {
    const Proposal& proposal = proposals[i];
    if (proposal.zxid > limit) break;
    peer::Proposed& proposed = *propose.add_entries();
    proposed.set_zxid(proposal.zxid.value());
    proposed.set_predecessor(proposal.predecessor.value());
    proposed.set_entry(proposal.bytes);
    bytes += kEntryOverheadBytes + proposal.bytes.size();
    learner.cursor = proposal.zxid;
  }
  propose.set_committed(std::min(committed_, learner.cursor).value());
  const auto sent = [&](Learner& to) {
    to.cursor = learner.cursor;
    to.unacked.push_back({to.cursor, bytes});
    to.unacked_bytes += bytes;
    to.sent_commit = std::max(to.sent_commit, Zxid(propose.committed()));
  };
  sent(learner);
  for (auto& [server, other] : learners_) {
    if (&other == &learner || other.cursor != before || other.votes != learner.votes ||
        other.phase < Learner::Phase::kSyncing || other.snapshotting || other.reading ||
        window_is_full(other)) {
      continue;
    }
    links.push_back(other.link);
    sent(other);
  }
}

void Leader::history_read(ServerId server, std::vector<HistoryEntry>& entries, bool gone) {
  const auto found = learners_.find(server);
  if (found == learners_.end() || !found->second.reading) return;
  Learner& learner = found->second;
  learner.reading = false;
  if (gone) {
    // The log has been trimmed meanwhile; the next sync plan takes that into account.
    parts_.history.set_gone_after(learner.cursor);
    // A learner refuses a snapshot once its log has been truncated or extended on this link.
    const bool is_touched =
        (learner.sync != Learner::Sync::kDifference || !learner.unacked.empty()) &&
        !MUTANT(SnapshotAfterTruncation);
    if (learner.phase != Learner::Phase::kSyncing || learner.acked > Zxid(0) || is_touched) {
      drop(server, "it has fallen behind the history that is kept");
      return;
    }
    send_snapshot(learner);
    return;
  }
  if (entries.empty()) return;
  peer::Propose& propose = *send_to(learner.link).mutable_propose();
  size_t bytes = 0;
  for (HistoryEntry& entry : entries) {
    if (entry.zxid <= learner.cursor || entry.zxid > send_limit(learner)) continue;
    peer::Proposed& proposed = *propose.add_entries();
    proposed.set_zxid(entry.zxid.value());
    proposed.set_predecessor(entry.predecessor.value());
    bytes += kEntryOverheadBytes + entry.bytes.size();
    proposed.set_entry(std::move(entry.bytes));
    learner.cursor = entry.zxid;
  }
  propose.set_committed(std::min(committed_, learner.cursor).value());
  learner.unacked.push_back({learner.cursor, bytes});
  learner.unacked_bytes += bytes;
}

void Leader::snapshot_sent(ServerId server, Zxid zxid, bool ok) {
  const auto found = learners_.find(server);
  if (found == learners_.end() || !found->second.snapshotting) return;
  if (!ok) {
    drop(server, "its snapshot could not be sent");
    return;
  }
  found->second.snapshotting = false;
  found->second.buffers = true;
  found->second.cursor = zxid;
}

// Tells a distant follower how far its own fsync completes a quorum, which saves it the round trip
// for the commit. A quorum then has those entries on disk in this epoch, before any later promise.
void Leader::offer_commit(Learner& learner) {
  // On a fast network the message costs more than it saves.
  constexpr int64_t kDistantUs = 2'000;
  if (learner.phase != Learner::Phase::kUpToDate || !learner.votes) return;
  const Zxid known = std::max(committed_, learner.offered);
  if (learner.cursor <= known || !parts_.membership.is_settled()) return;
  const Peer& peer = parts_.peers.at(learner.server);
  if (peer.round_trip_us <= kDistantUs || !peer.detects_failures()) return;
  const Zxid mine =
      MUTANT(OfferBeforeFlush) ? parts_.history.last_zxid() : parts_.history.durable_zxid();
  Zxid best = known;
  const auto consider = [&](Zxid candidate) {
    const Zxid zxid = std::min(candidate, learner.cursor);
    const auto has_it = [&](const Learner& one) {
      return &one == &learner || (one.phase >= Learner::Phase::kActive && one.acked >= zxid);
    };
    if (zxid > best && quorum(mine >= zxid, has_it)) best = zxid;
  };
  consider(mine);
  for (const auto& [server, other] : learners_) consider(other.acked);
  if (best == known) return;
  learner.offered = best;
  offered_ = std::max(offered_, best);
  send_to(learner.link).mutable_commit()->set_offered(best.value());
}

void Leader::send_commits() {
  PeerSend* message = nullptr;
  for (auto& [server, learner] : learners_) {
    const auto least =
        MUTANT(CommitBeforeMatch) ? Learner::Phase::kEpochSent : Learner::Phase::kActive;
    if (learner.phase < least || learner.sent_commit >= committed_) continue;
    // It may not have been sent all of this yet; the proposals that follow carry the rest.
    const Zxid commit =
        MUTANT(CommitBeforeMatch) ? committed_ : std::min(committed_, learner.cursor);
    if (commit <= learner.sent_commit) continue;
    learner.sent_commit = commit;
    if (message != nullptr && message->message.commit().zxid() == commit.value()) {
      message->links.push_back(learner.link);
    } else {
      send_to(learner.link).mutable_commit()->set_zxid(commit.value());
      message = &parts_.output.peers.back();
    }
  }
}

}  // namespace topod::zab
