// One server's part in the Zab consensus protocol. It decides which entries are in the log, in
// which order, and which of them are committed. server/replica decides what the entries mean.
//
// A server looks for a leader (election.h), leads (leader.h) or follows (follower.h). A standalone
// server is a quorum of one, and takes the same steps without waiting.
//
// The class is pure: it does no I/O and has no clock, and equal inputs give an equal `Output`.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/moment.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "proto/peer.pb.h"
#include "server/zab/bootstrap.h"
#include "server/zab/broadcast_stats.h"
#include "server/zab/config.h"
#include "server/zab/election.h"
#include "server/zab/failure_detector.h"
#include "server/zab/flush_stall_detector.h"
#include "server/zab/follower.h"
#include "server/zab/history.h"
#include "server/zab/journal.h"
#include "server/zab/leader.h"
#include "server/zab/membership.h"
#include "server/zab/outage_clock.h"
#include "server/zab/output.h"
#include "server/zab/parts.h"
#include "server/zab/peers.h"
#include "server/zab/space_status.h"
#include "server/zab/zxid_times.h"

namespace topod::zab {

enum class Role { kLooking, kFollowing, kLeading };

// The answer to a request for a leader transfer.
enum class MoveVerdict : uint8_t {
  kAccepted,  // The transfer is attempted, and can still time out.
  kNoLeader,
  kOldLeader,    // The leader runs a version without transfers.
  kNoSuccessor,  // The named server does not vote, or there is no other voter.
  kSuccessorLags,
};

class Zab {
 public:
  Zab(const Config& config, Output& output);

  // ---- Startup, in this order ------------------------------------------------------------------
  // Takes the promises that were read from the log, and the members of the applied state.
  void prepare(Restored restored, AppliedMembership applied_membership);
  // Takes one entry from the end of the log that is not known to be committed.
  void restore(Zxid zxid, Zxid predecessor, std::string_view entry_bytes);
  // Begins the first election.
  void start(Moment now);

  // ---- Inputs from this server -----------------------------------------------------------------
  // Reports that the log records up to this number have been fsynced.
  void durable(uint64_t record_number, Moment now);
  // Checks all timeouts. The caller ticks at least every 100 ms.
  void tick(Moment now);
  // Reports the free space on this server's disks.
  void set_disk_space(DiskSpace space) { space_.set_own_disk(space); }
  // Reports the free memory of this server.
  void set_memory_space(MemorySpace space, uint32_t used_percent) {
    space_.set_own_memory(space);
    space_.set_own_memory_percent(used_percent);
  }
  // Sets how many bytes of applied entries stay in memory, from the next applied entry on.
  void set_history_window(size_t bytes) { history_.set_window_bytes(bytes); }
  // Prepares a shutdown: the server transfers its leadership, and stops being a candidate.
  void hand_over(Moment now);
  // Asks the leader, which may be this server, to step down in favour of `successor`, or else of
  // the best follower. The leader stays if the successor cannot take over within a second.
  [[nodiscard]] MoveVerdict request_leader_move(std::optional<ServerId> successor, Moment now);
  // Leaves a suspected leader without a pre-vote, so that the clients move to other members.
  void abandon_leader();
  // Records that this server's state differs from that of the majority. The server still votes, but
  // serves nothing until it has a snapshot, even after a restart.
  void set_diverged(std::string why, Moment now);

  // ---- Inputs from peers -----------------------------------------------------------------------
  // Reports an authenticated link to a server that has no other. `instance` is its data directory.
  void peer_connected(LinkId link, ServerId server, const InstanceId& instance, Moment now);
  void peer_disconnected(ServerId server, Moment now);
  // Handles a message. Returns false if it violates the protocol; the caller then closes the link.
  [[nodiscard]] bool peer_message(ServerId server, peer::Message& message, Moment now);
  // Reports a sign of life: any message or fragment except the peer's status.
  void peer_alive(ServerId server, Moment now);
  // Reports the measured round trip of a link, which ranks candidates and successors.
  void set_round_trip(LinkId link, int64_t round_trip_us);
  // Answers a `HistoryRead`. `gone` means that the log no longer has the entries.
  void history_read(LinkId link, std::vector<HistoryEntry> entries, bool gone, Moment now);
  // Answers a `SnapshotSend` with the zxid of the snapshot.
  void snapshot_sent(LinkId link, Zxid zxid, bool ok, Moment now);
  // Takes a complete snapshot from the leader. Returns false if it is no longer needed.
  [[nodiscard]] bool snapshot_received(LinkId link, Snapshot snapshot, Moment now);

  // ---- Entries ---------------------------------------------------------------------------------
  // Returns true if this server is an established leader that accepts new entries.
  [[nodiscard]] bool may_propose() const { return leader_ && leader_->may_propose(); }
  // Appends an entry to the log with the next zxid. `may_propose` must be true.
  void propose(const entry::Entry& entry, Moment now);
  // Adds to `due` what the leader should propose by itself: admissions and a higher feature level.
  void add_due(std::vector<entry::Entry>& due) const { leader_->reconfiguration().add_due(due); }
  // Returns the next entry to apply, which is committed and on this server's disk, or null.
  [[nodiscard]] const Proposal* next_committed() const;
  // Reports that the entry from `next_committed` has been applied, with the state's new digest.
  void applied(uint64_t digest);
  // Reports the members and the feature level after an entry has changed them.
  void set_applied_membership(AppliedMembership applied_membership);
  // Returns true if committed entries wait to be applied, so that another turn must follow. Nothing
  // more is acknowledged or committed until then, which bounds their number.
  [[nodiscard]] bool has_backlog() const { return holds_back_ || next_committed() != nullptr; }

  // ---- The end of a turn, in this order --------------------------------------------------------
  // Returns a snapshot whose installation is on disk. The caller must make it the state.
  [[nodiscard]] std::optional<Snapshot> take_installed();
  // Reports that the snapshot from `take_installed` has become the state.
  void state_replaced(AppliedMembership applied_membership);
  // Changes the role if necessary, and determines what is committed.
  void advance(Moment now);
  // Sends proposals, commits and heartbeats, after the caller has applied and proposed entries.
  void send();
  // Returns a follower's heartbeat reply, for the caller to complete, or null if none is due.
  [[nodiscard]] peer::HeartbeatReply* heartbeat_reply();
  // Frees the memory that the turn's `Output` refers to.
  void finish_turn() { journal_.finish_turn(); }

  // ---- Roles -----------------------------------------------------------------------------------
  [[nodiscard]] Role role() const { return role_; }
  // Returns the established leader that this server is synchronized with, which may be itself.
  [[nodiscard]] std::optional<ServerId> leader() const;
  // Returns the zxid that this server must apply before it gives requests to the leader. It is
  // empty while there is no leader, and while this server's state is unverified.
  [[nodiscard]] std::optional<Zxid> barrier() const;
  // Reports that this server gives requests to the leader again, which ends the measured outage.
  void note_ready();
  // Counts how often this server has begun to look for a leader. A change means that the last
  // leader is lost.
  [[nodiscard]] uint64_t searches() const { return searches_; }
  // Returns the reason for which this server last began to look for a leader.
  [[nodiscard]] const std::string& last_change() const { return last_change_; }
  // `leading` and `following` return null unless this server has that role.
  [[nodiscard]] const Leader* leading() const { return leader_.get(); }
  [[nodiscard]] Leader* leading() { return leader_.get(); }
  [[nodiscard]] const Follower* following() const { return follower_.get(); }
  // Returns true if this server follows the leader at the other end of the link.
  [[nodiscard]] bool follows(LinkId link) const { return follower_ && follower_->link() == link; }

  // ---- Failures --------------------------------------------------------------------------------
  // Returns when a leader with a quorum, which may be this server, last heard from this server.
  [[nodiscard]] int64_t contact_us() const { return outages_.contact_us(); }
  // Returns the time by which a former leader of an earlier version must have stepped down. Such a
  // leader keeps the sessions of its followers alive even without a quorum.
  [[nodiscard]] int64_t old_leader_gone_ms() const { return old_leader_gone_ms_; }
  // Returns since when this follower finds its leader silent, if it does.
  [[nodiscard]] std::optional<int64_t> suspects_since_ms() const {
    return detector_.suspects_since_ms();
  }
  // Returns since when this server can get nothing committed, if that is so.
  [[nodiscard]] std::optional<int64_t> outage_since_ms() const {
    return outages_.outage_since_ms();
  }
  // Returns the detector that times this server's pending fsync.
  [[nodiscard]] const FlushStallDetector& flushes() const { return flushes_; }
  // Returns true if this server leads, and a quorum is not silent.
  [[nodiscard]] bool hears_quorum() const;
  // Returns true if a stopping server may exit: the others have a leader and a quorum without it,
  // or cannot have one.
  [[nodiscard]] bool may_stop() const;
  // Returns true if this server's state is known to be wrong, until a snapshot has replaced it.
  [[nodiscard]] bool diverged() const { return diverged_; }
  // Returns the disk space that admits or refuses writes, here and on a quorum.
  [[nodiscard]] DiskSpace disk_space() const { return space_.disk_for_writes(follower_.get()); }
  // Returns the memory that admits or refuses writes, which is the least of all voters.
  [[nodiscard]] MemorySpace memory_space() const { return space_.memory_for_writes(); }
  [[nodiscard]] uint32_t fullest_memory_percent() const { return space_.fullest_memory_percent(); }
  // Returns whether this server refuses writes that another member accepts.
  [[nodiscard]] bool is_fuller_than_others() const {
    return space_.is_fuller_than_others(follower_.get());
  }

  // ---- Peers and members -----------------------------------------------------------------------
  // Returns the server at the other end of the link, unless the link is gone.
  [[nodiscard]] std::optional<ServerId> server_of(LinkId link) const {
    return zab::server_of(peers_, link);
  }
  [[nodiscard]] const Peers& peers() const { return peers_; }
  [[nodiscard]] bool is_linked(ServerId server) const { return peers_.contains(server); }
  // Describes this server's role and its protocol phase with that peer, for the server log.
  [[nodiscard]] std::string describe_phase(ServerId server) const;
  // Returns a new message to that server, for the caller to fill in, or null without a link.
  [[nodiscard]] peer::Message* send_to(ServerId server);
  // Returns a new message to the leader, or null unless this server follows one.
  [[nodiscard]] peer::Message* send_to_leader() {
    return follower_ && follower_->failed().empty() ? send_to(follower_->leader()) : nullptr;
  }
  [[nodiscard]] const Membership& membership() const { return membership_; }
  [[nodiscard]] const Bootstrap& bootstrap() const { return bootstrap_; }
  // Returns the server lines that unapplied entries and linked peers name.
  [[nodiscard]] std::vector<std::string_view> server_lines() const;
  // Returns a number that changes whenever the voters or their addresses may have changed.
  [[nodiscard]] uint64_t members_revision() const {
    return membership_.revision() + bootstrap_.peer_line_changes();
  }

  // ---- The log and statistics ------------------------------------------------------------------
  [[nodiscard]] const History& history() const { return history_; }
  // Returns the epochs that this server has logged, including those that are not fsynced yet.
  [[nodiscard]] const Promises& promises() const { return journal_.promises(); }
  // Returns the epochs that are fsynced. A checkpoint may store only these.
  [[nodiscard]] Promises durable_promises() const { return journal_.durable_promises(); }
  // Returns the age of the oldest committed entry that a learner of this leader lacks, or 0. An
  // entry's age counts from when this process learned of its commit.
  [[nodiscard]] int64_t lag_ms(const Learner& learner) const;
  [[nodiscard]] const ElectionStats& elections() const { return elections_; }
  [[nodiscard]] const BroadcastStats& broadcast() const { return stats_; }

 private:
  // zab.cc
  void note_committed();

  // zab_roles.cc
  bool change_role();
  void look(std::string why, std::optional<ServerId> successor = {});
  void limit_backlogs();
  void begin_leading();
  void follow(ServerId server);
  [[nodiscard]] std::optional<ServerId> whom_to_follow() const;
  [[nodiscard]] bool has_ended(const peer::Notification& leader) const;
  [[nodiscard]] bool is_eligible() const;
  [[nodiscard]] bool is_closing(LinkId link) const;
  void tick_leader();
  [[nodiscard]] Parts parts();

  // zab_failover.cc
  void detect_failures(int64_t paused_ms);
  void update_suspicion();
  [[nodiscard]] std::optional<ServerId> later_leader() const;
  [[nodiscard]] std::string why_evict() const;
  void leave_leader(std::string why);
  void update_candidacy();
  [[nodiscard]] uint32_t distance() const;
  [[nodiscard]] uint32_t farthest_voter() const;
  [[nodiscard]] bool others_have_fast_disks() const;
  void finish_transfer();
  void watch_disk(int64_t awake_ms);

  // zab_peers.cc
  [[nodiscard]] bool on_follower_info(ServerId server, const peer::FollowerInfo& info);
  void on_notification(ServerId server, const peer::Notification& notification);
  void on_peer_status(ServerId server, const peer::Founded& peer_status);
  void notify(LinkId link);
  void notify_all();

  const Config& config_;
  Output& output_;
  Moment now_;
  Journal journal_;
  History history_;
  Membership membership_;
  Bootstrap bootstrap_;
  Peers peers_;
  Election election_;
  FailureDetector detector_{config_, membership_.in_force(), peers_};
  FlushStallDetector flushes_;
  SpaceStatus space_{membership_, peers_};
  ElectionStats elections_;
  OutageClock outages_{elections_};
  BroadcastStats stats_;
  ZxidTimes commit_times_;

  Role role_ = Role::kLooking;
  std::unique_ptr<Leader> leader_;
  std::unique_ptr<Follower> follower_;
  uint64_t followed_round_ = 0;        // The followed leader has won this election round.
  bool lacks_pre_votes_ = false;       // This looking server votes, but is no candidate.
  std::optional<ServerId> successor_;  // Notifications name this server after a transfer.
  // The highest epoch accepted by any server that wanted to follow this one. If this server stops
  // leading because of it, its next epoch is above it even if that server connects late again.
  Epoch highest_peer_epoch_;
  uint64_t searches_ = 0;
  std::string last_change_;
  int64_t old_leader_gone_ms_ = 0;
  int64_t relinked_ms_ = 0;      // A link that was closed for its backlog is back by this time.
  bool status_changed_ = false;  // The peers must be sent a notification.
  Epoch told_epoch_;             // The last notification to all peers had this current epoch.
  bool stopping_ = false;
  bool diverged_ = false;

  Zxid committed_;              // Some leader has committed this server's log up to here.
  Zxid applicable_;             // The log is committed and fsynced up to here.
  Zxid logged_committed_;       // The last commit watermark in the log has this zxid.
  bool log_watermark_ = false;  // This turn logs a watermark, even if it logs nothing else.
  bool holds_back_ = false;     // This turn began with committed entries left to apply.
};

}  // namespace topod::zab
