// What a leader sends to its learners: proposals from each one's cursor on, commits, older history
// and snapshots.
#include <algorithm>

#include "proto/base/mutants.h"
#include "proto/limits.h"
#include "server/zab/leader.h"

namespace topod::zab {

namespace {
// The window bounds the learner's log queue, where each entry also has a header.
constexpr size_t kEntryOverheadBytes = 32;
}  // namespace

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
    if (learner.phase != Learner::Phase::kSyncing || learner.acked > Zxid(0)) {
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
