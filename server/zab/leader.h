// A leader in one epoch: discovery, synchronisation, broadcast (phases 1 to 3 of Zab: Junqueira,
// Reed, Serafini, DSN 2011). Each epoch has its own object; it is over when `failed` is not empty.
//
// Discovery: once a quorum follows, the leader chooses an epoch above all that they have accepted.
// Each follower promises it and describes its history. One with a better history than the leader's
// does not count, and its log is left alone until a quorum of others has promised; without them the
// leader gives up.
// Synchronisation: followers' logs are made equal to the leader's, until a quorum has it on disk.
// Broadcast: proposals go in one order to everybody who has promised the epoch. Each learner has a
// cursor, so that it misses nothing between its synchronisation and the present. A proposal is
// committed once a quorum has it on disk; the leader counts itself only after its own flush.
//
// Observers and servers that may not vote (yet) are sent only what is committed, and never count.
// Pure; one thread.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/base/moment.h"
#include "proto/base/mutants.h"
#include "proto/ids.h"
#include "proto/peer.pb.h"
#include "server/zab/leader_transfer.h"
#include "server/zab/learner.h"
#include "server/zab/parts.h"
#include "server/zab/peers.h"
#include "server/zab/reconfiguration.h"

namespace topod::entry {
class Entry;
}

namespace topod::zab {

class Leader {
 public:
  enum class Phase { kGathering, kPromising, kSynchronising, kEstablished };

  // `committed`: the last zxid known to be committed from earlier epochs. `accepted`: the highest
  // epoch that another server is known to have accepted; the new one will be above it.
  Leader(const Parts& parts, Zxid committed, Epoch accepted, Moment now);

  [[nodiscard]] Phase phase() const { return phase_; }
  [[nodiscard]] bool established() const { return phase_ == Phase::kEstablished; }
  // The server takes requests once it has applied this zxid. `set_barrier` fixes it at the commit
  // point of the established leader, and it is empty until then.
  [[nodiscard]] std::optional<Zxid> barrier() const { return barrier_; }
  void set_barrier() { barrier_ = committed_; }
  // Why it no longer leads; empty while it does.
  [[nodiscard]] const std::string& failed() const { return failed_; }
  [[nodiscard]] Epoch epoch() const { return epoch_; }
  [[nodiscard]] Zxid committed() const { return committed_; }
  // No server has applied more than this. It exceeds `committed` where a follower has been offered
  // to commit by its own fsync.
  [[nodiscard]] Zxid maybe_committed() const { return std::max(committed_, offered_); }
  [[nodiscard]] const Learners& learners() const { return learners_; }
  [[nodiscard]] int64_t began_ms() const { return began_ms_; }
  struct ProposalBytes {
    int64_t last = -1;  // none yet in this epoch
    int64_t min = -1;
    int64_t max = -1;
  };
  [[nodiscard]] const ProposalBytes& proposal_bytes() const { return proposal_bytes_; }

  // ---- inputs; false: protocol violation, the caller closes the link ---------------------------
  void follower_info(ServerId server, LinkId link, const InstanceId& instance,
                     const peer::FollowerInfo& info, Moment now);
  bool ack_epoch(ServerId server, const peer::AckEpoch& ack);
  bool ack_new_leader(ServerId server, const peer::AckNewLeader& ack);
  bool ack(ServerId server, Zxid zxid);
  void heartbeat_reply(ServerId server, const peer::HeartbeatReply& reply, Moment now);
  void peer_alive(ServerId server, int64_t now_ms);
  // This server has stood still for so long, which is no silence of the learners.
  void forgive(int64_t paused_ms, int64_t now_ms);
  void peer_gone(ServerId server);
  void history_read(ServerId server, std::vector<HistoryEntry>& entries, bool gone);
  void snapshot_sent(ServerId server, Zxid zxid, bool ok);
  void tick(Moment now);

  // Gives the entry the next zxid and asks for it to be logged. Established only.
  void propose(const entry::Entry& entry);
  [[nodiscard]] bool may_propose() const { return established() && failed_.empty(); }
  // Whether that server's requests may be appended.
  [[nodiscard]] bool accepts_from(ServerId server) const;

  // Sends a heartbeat at the end of this turn and returns its token. Once a quorum has answered
  // it or a later one (`confirmed`), this server was still the leader after this call.
  // The sync request of a learner, `asker`, is itself that learner's confirmation.
  int64_t ask_confirmation(std::optional<ServerId> asker = {});
  [[nodiscard]] bool confirmed(int64_t token, std::optional<ServerId> asker = {}) const;
  [[nodiscard]] bool has_heard_quorum_since(int64_t since_ms) const;
  // Steps down if it has heard no quorum for twice this time, and then returns true. That is later
  // than its followers would leave, because only they can elect another leader.
  [[nodiscard]] bool check_quorum(int64_t timeout_ms, int64_t now_ms);
  // When the last heartbeat that a quorum has answered was sent, as of the last tick; 0: none.
  [[nodiscard]] int64_t contact_ms() const { return contact_ms_; }
  // Heartbeats that no quorum had answered at the last tick.
  [[nodiscard]] size_t unconfirmed_heartbeats() const { return tokens_sent_.size(); }

  [[nodiscard]] LeaderTransfer& transfer() { return transfer_; }
  [[nodiscard]] ProposalTimes& proposal_times() { return proposal_times_; }
  [[nodiscard]] Reconfiguration& reconfiguration() { return reconfiguration_; }
  [[nodiscard]] const Reconfiguration& reconfiguration() const { return reconfiguration_; }
  // A quorum follows, and those of it who have disk space are none; `has_space`: this server.
  [[nodiscard]] bool lacks_disk_space(const Peers& peers, bool has_space, Moment now) const;

  // The end of a turn. `advance`: what has become durable, promised and acknowledged takes effect.
  // `send`: sends what is due. `holds_back`: nothing more is committed for now.
  void advance(bool holds_back);
  void send(bool holds_back, Moment now);

 private:
  void choose_epoch();
  void send_epoch(Learner& learner);
  [[nodiscard]] bool has_quorum_with_looking(int64_t now_ms) const;
  void begin_synchronising();
  void establish();
  void commit();
  void bring_up_to_date(Learner& learner);
  void look_at_learners();
  [[nodiscard]] bool may_touch_log_of(const Learner& learner) const;
  [[nodiscard]] bool is_sending_snapshot() const;
  void plan(Learner& learner);
  void send_snapshot(Learner& learner);
  [[nodiscard]] Zxid new_leader_at(const Learner& learner) const;
  [[nodiscard]] bool window_is_full(const Learner& learner) const;
  [[nodiscard]] Zxid send_limit(const Learner& learner) const;
  bool stream(Learner& learner);
  void send_proposals(Learner& learner, size_t from);
  void send_commits();
  void offer_commit(Learner& learner);
  void heartbeat(Moment now);
  void note_contact();
  peer::Message& send_to(LinkId link) { return parts_.output.send_to(link); }
  void drop(ServerId server, std::string reason);
  [[nodiscard]] bool quorum_linked() const;
  // Whether those of whom this holds are a quorum of every configuration in force here. This server
  // counts only where it is a voter.
  template <class Holds>
  [[nodiscard]] bool quorum(bool self, const Holds& holds) const {
    bool takes_a_vote = MUTANT(LeaverCountsItself) && parts_.membership.has_left();
    return parts_.membership.in_force().reached([&](const Voter& voter) {
      if (voter.id == parts_.config.self) return self && voter.speaks_from(parts_.config.instance);
      const auto learner = learners_.find(voter.id);
      return (learner != learners_.end() && voter.speaks_from(learner->second.instance) &&
              holds(learner->second)) ||
             std::exchange(takes_a_vote, false);
    });
  }

  Parts parts_;
  Phase phase_ = Phase::kGathering;
  std::string failed_;
  Epoch epoch_;
  uint64_t epoch_record_ = 0;
  uint64_t current_epoch_record_ = 0;
  Zxid committed_;
  Zxid offered_;
  Epoch known_accepted_;
  Zxid initial_end_;
  std::optional<Zxid> barrier_;
  int64_t counter_ = 0;  // of the last zxid proposed in this epoch
  int64_t began_ms_;
  ProposalBytes proposal_bytes_;
  Learners learners_;
  Reconfiguration reconfiguration_;
  LeaderTransfer transfer_{parts_, *this};
  ProposalTimes proposal_times_;
  int64_t token_ = 0;
  std::deque<std::pair<int64_t, int64_t>> tokens_sent_;  // not confirmed yet; with their times
  int64_t contact_ms_ = 0;
  int64_t had_quorum_ms_ = 0;  // the last `check_quorum` that found one
  bool confirm_ = false;
  int64_t next_heartbeat_ms_ = 0;
};

}  // namespace topod::zab
