// One server's part in the agreement of its ensemble: which entries are in the log, in which order,
// and which of them are committed. What entries mean is decided above it, in server/replica.
//
// A server looks for a leader (election.h), leads (leader.h) or follows (follower.h). A single
// server is a quorum of one and takes the same steps without waiting for anybody. Inputs in,
// `Output` out; same inputs give the same outputs, byte for byte. Pure; one thread.
#pragma once

#include <cstdint>
#include <map>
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
#include "server/zab/disk_space.h"
#include "server/zab/election.h"
#include "server/zab/failure_detector.h"
#include "server/zab/flush_stall_detector.h"
#include "server/zab/follower.h"
#include "server/zab/history.h"
#include "server/zab/journal.h"
#include "server/zab/leader.h"
#include "server/zab/membership.h"
#include "server/zab/memory_space.h"
#include "server/zab/output.h"
#include "server/zab/parts.h"
#include "server/zab/peers.h"

namespace topod::zab {

enum class Role { kLooking, kFollowing, kLeading };

// Whether a request for a leader transfer is being tried.
enum class MoveVerdict : uint8_t {
  kAccepted,
  kNoLeader,
  kOldLeader,    // the leader is an earlier version
  kNoSuccessor,  // the named server does not vote, or there is no other voter
};

class Zab {
 public:
  Zab(const Config& config, Output& output);

  // ---- start -----------------------------------------------------------------------------------
  void prepare(Restored restored, AppliedMembership applied_membership);
  // For each entry of the log that may or may not be committed.
  void restore(Zxid zxid, Zxid predecessor, std::string_view entry_bytes);
  void start(Moment now);

  // ---- inputs ----------------------------------------------------------------------------------
  // Log records of this run up to this number are on disk.
  void durable(uint64_t record_number, Moment now);
  void tick(Moment now);
  // What this server's disks have left.
  void set_disk_space(DiskSpace space);
  // What this server's memory has left.
  void set_memory_space(MemorySpace space);
  void peer_connected(LinkId link, ServerId server, const InstanceId& instance, Moment now);
  // False: protocol violation; the caller closes the link.
  [[nodiscard]] bool peer_message(ServerId server, peer::Message& message, Moment now);
  // Something other than its status has arrived from the peer, perhaps only part of a message.
  void peer_alive(ServerId server, Moment now);
  void set_round_trip(LinkId link, int64_t round_trip_us);
  void peer_disconnected(ServerId server, Moment now);
  void history_read(LinkId link, std::vector<HistoryEntry> entries, bool gone, Moment now);
  void snapshot_sent(LinkId link, Zxid zxid, bool ok, Moment now);
  // False: it is no longer wanted.
  [[nodiscard]] bool snapshot_received(LinkId link, Snapshot snapshot, Moment now);
  // This server is about to stop: it transfers its leadership and is no candidate any more.
  void hand_over(Moment now);
  // Asks the leader, perhaps this server, to step down in favour of this voter or else the nearest
  // one. The leader gives up after a second if the successor cannot take over.
  [[nodiscard]] MoveVerdict request_leader_move(std::optional<ServerId> successor, Moment now);
  // The leader has been suspected for so long that this server's clients had better go elsewhere.
  void abandon_leader();
  // The state differs from that of the majority. The log is still good for voting, but the state
  // must not be served, not even after a restart: this server waits for a snapshot.
  void set_diverged(std::string why, Moment now);

  // ---- entries ---------------------------------------------------------------------------------
  // This server leads, and can order entries.
  [[nodiscard]] bool may_propose() const { return leader_ && leader_->may_propose(); }
  void propose(const entry::Entry& entry, Moment now);
  // The next entry that is committed and on this server's disk; null: none. `applied` follows.
  [[nodiscard]] const Proposal* next_committed() const;
  void applied(uint64_t digest);
  // Committed entries were left for the next turn, so one must follow. Until they are applied,
  // nothing more is acknowledged or committed, which bounds their number.
  [[nodiscard]] bool has_backlog() const { return holds_back_ || next_committed() != nullptr; }
  // The last entry has changed more of this than `applied` tells.
  void set_applied_membership(AppliedMembership applied_membership);
  // Appends entries that the members' state calls for: admissions, a higher feature level.
  void add_due(std::vector<entry::Entry>& due) const { leader_->reconfiguration().add_due(due); }

  // ---- the end of a turn, in this order --------------------------------------------------------
  // A snapshot whose installation is on disk: the caller replaces the state, then calls
  // `state_replaced`.
  [[nodiscard]] std::optional<Snapshot> take_installed();
  void state_replaced(AppliedMembership applied_membership);
  // Changes roles, and finds out what is committed.
  void advance(Moment now);
  // Sends what is due, after committed entries were applied and new ones proposed.
  void send();
  // Following: the reply to the leader's last heartbeat, to be completed, as the last message of
  // this turn; null: none is due.
  [[nodiscard]] peer::HeartbeatReply* heartbeat_reply();
  void finish_turn() { journal_.finish_turn(); }

  // ---- who leads -------------------------------------------------------------------------------
  [[nodiscard]] Role role() const { return role_; }
  // The leader that it is up to date with, perhaps itself.
  [[nodiscard]] std::optional<ServerId> leader() const;
  // Requests may be given to that leader once this is applied; nothing: there is none yet.
  [[nodiscard]] std::optional<Zxid> barrier() const;
  // They are: the election is over, for its stats.
  void note_ready();
  // How often this server has begun to look for a leader: what it knew of the last one is over.
  [[nodiscard]] uint64_t searches() const { return searches_; }
  // Why this server last changed its role.
  [[nodiscard]] const std::string& last_change() const { return last_change_; }
  [[nodiscard]] const Leader* leading() const { return leader_.get(); }
  [[nodiscard]] Leader* leading() { return leader_.get(); }
  [[nodiscard]] const Follower* following() const { return follower_.get(); }
  [[nodiscard]] bool follows(LinkId link) const { return follower_ && follower_->link() == link; }
  // When a leader with a quorum (perhaps this server) last heard from this server.
  [[nodiscard]] int64_t contact_us() const { return contact_us_; }
  // A leader of an earlier version keeps the sessions of its followers alive even without a quorum.
  // By this time it has stepped down.
  [[nodiscard]] int64_t old_leader_gone_ms() const { return old_leader_gone_ms_; }

  [[nodiscard]] std::optional<int64_t> suspects_since_ms() const {
    return detector_.suspects_since_ms();
  }
  // Since then this server could get nothing committed.
  [[nodiscard]] std::optional<int64_t> outage_since_ms() const { return outage_since_ms_; }
  // This server leads, and has heard from a quorum just now.
  [[nodiscard]] bool hears_quorum() const;
  // The others have a leader and a quorum without this server, or could not have one anyway.
  [[nodiscard]] bool may_stop() const;

  // ---- peers -----------------------------------------------------------------------------------
  [[nodiscard]] std::optional<ServerId> server_of(LinkId link) const {
    return zab::server_of(peers_, link);
  }
  [[nodiscard]] const Peers& peers() const { return peers_; }
  [[nodiscard]] bool is_linked(ServerId server) const { return peers_.contains(server); }
  // A new message to be filled in; null: there is no link.
  [[nodiscard]] peer::Message* send_to(ServerId server);
  [[nodiscard]] peer::Message* send_to_leader() {
    return follower_ && follower_->failed().empty() ? send_to(follower_->leader()) : nullptr;
  }

  [[nodiscard]] const Membership& membership() const { return membership_; }
  [[nodiscard]] const Bootstrap& bootstrap() const { return bootstrap_; }
  // Server lines beyond the applied state: from the log, and from the linked peers.
  [[nodiscard]] std::vector<std::string_view> server_lines() const;
  // Changes whenever the voters or their addresses may have changed.
  [[nodiscard]] uint64_t members_revision() const {
    return membership_.revision() + bootstrap_.peer_line_changes();
  }
  [[nodiscard]] const History& history() const { return history_; }
  [[nodiscard]] const Promises& promises() const { return journal_.promises(); }
  // For checkpoints.
  [[nodiscard]] Promises durable_promises() const { return journal_.durable_promises(); }
  [[nodiscard]] bool diverged() const { return diverged_; }
  // What writes here find. The disks of a quorum count: no write lasts without them, and what they
  // have room for a follower hands on, though its own disk is full.
  [[nodiscard]] DiskSpace disk_space() const {
    if (quorum_lacks_space_) return std::max(disk_space_, DiskSpace::kReserve);
    const bool hands_on =
        follower_ && follower_->up_to_date() && disk_space_ == DiskSpace::kReserve;
    return hands_on ? DiskSpace::kEnough : disk_space_;
  }
  // Every member holds all data, so the voter with the least memory decides for all.
  [[nodiscard]] MemorySpace memory_space() const {
    return std::max(memory_space_, voters_memory_space_);
  }
  [[nodiscard]] const ElectionStats& elections() const { return elections_; }
  [[nodiscard]] const BroadcastStats& broadcast() const { return stats_; }

 private:
  // zab.cc: entries and disks
  void look_at_disks();
  void look_at_memory();
  void note_committed();
  [[nodiscard]] bool has_space() const { return disk_space_ == DiskSpace::kEnough; }

  // zab_roles.cc
  bool change_role();
  void look(std::string why);
  void begin_leading();
  void follow(ServerId server);
  [[nodiscard]] std::optional<ServerId> whom_to_follow() const;
  [[nodiscard]] bool has_ended(const peer::Notification& leader) const;
  [[nodiscard]] bool is_eligible() const;
  void tick_leader();
  [[nodiscard]] bool another_has_space() const;
  [[nodiscard]] Parts parts();

  // zab_failover.cc
  void detect_failures(int64_t paused_ms);
  void update_suspicion();
  [[nodiscard]] std::string why_evict() const;
  void leave_leader(std::string why);
  void update_candidacy();
  [[nodiscard]] uint32_t distance() const;
  [[nodiscard]] bool can_succeed(const Learner& learner) const;
  [[nodiscard]] std::optional<ServerId> nearest_successor() const;
  void begin_transfer(std::optional<ServerId> successor, std::string why);
  void finish_transfer();
  void watch_disk(int64_t awake_ms);
  [[nodiscard]] bool others_have_fast_disks() const;
  void begin_outage();
  void end_outage();

  // zab_peers.cc
  [[nodiscard]] bool is_closing(LinkId link) const;
  [[nodiscard]] bool on_follower_info(ServerId server, const peer::FollowerInfo& info);
  void on_notification(ServerId server, const peer::Notification& notification);
  void on_peer_status(ServerId server, const peer::Founded& peer_status);
  void notify(LinkId link);
  void notify_all();

  const Config& config_;
  Output& output_;
  Journal journal_;
  History history_;
  Membership membership_;
  Bootstrap bootstrap_;
  Election election_;
  Role role_ = Role::kLooking;
  std::unique_ptr<Leader> leader_;      // while leading
  std::unique_ptr<Follower> follower_;  // while following
  uint64_t followed_round_ = 0;         // of the election that its leader has won
  Peers peers_;
  FailureDetector detector_{config_, membership_.in_force(), peers_};
  bool lacks_pre_votes_ = false;  // while looking: this server votes, but is no candidate
  struct Transfer {
    std::optional<ServerId> successor;  // none: the nearest
    std::string why;
    int64_t deadline_ms = 0;
    int64_t token = 0;  // of a heartbeat that the successor must have answered
    Zxid zxid;          // the successor must have acknowledged this
  };
  std::optional<Transfer> transfer_;   // while leading
  std::optional<ServerId> successor_;  // named in the notification after a transfer
  std::optional<int64_t> outage_since_ms_;
  bool holds_back_ = false;  // this turn began with entries that were left to apply
  bool was_established_ = false;
  Zxid ready_at_;  // leading: the barrier
  // The highest epoch accepted by any server that wanted to follow this one. If this server stops
  // leading because of it, its next epoch is above it even if that server connects late again.
  Epoch highest_peer_epoch_;
  bool status_changed_ = false;  // the peers must be sent a notification
  bool stopping_ = false;
  bool diverged_ = false;

  Zxid committed_;              // as far as this server knows, from any leader
  Zxid applicable_;             // committed and on this server's disk, as of this turn
  Zxid logged_committed_;       // watermark in the log
  bool log_watermark_ = false;  // log it in this turn even if nothing else is logged
  FlushStallDetector flushes_;
  int64_t outpaced_ms_ = 0;  // leading: for so long only its own slow disk has delayed its clients
  DiskSpace disk_space_ = DiskSpace::kEnough;
  bool quorum_lacks_space_ = false;  // as the leader, perhaps this server, has found
  MemorySpace memory_space_ = MemorySpace::kEnough;
  MemorySpace voters_memory_space_ = MemorySpace::kEnough;  // the worst that the leader knows

  Moment now_;
  uint64_t searches_ = 0;
  int64_t looking_since_us_ = 0;
  int64_t contact_us_ = 0;
  int64_t old_leader_gone_ms_ = 0;
  std::string last_change_;
  ElectionStats elections_;
  BroadcastStats stats_;
  ProposalTimes proposal_times_;
};

}  // namespace topod::zab
