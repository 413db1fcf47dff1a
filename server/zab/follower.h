// The follower's side of discovery, synchronisation and broadcast. Each object follows one leader
// over one link; when `failed` is not empty, it is done and its link is closed.
//
// It acknowledges only what is on disk: the epoch; the initial history together with the epoch that
// makes it current (one atomic step in Zab, here because both are in the same log); each proposal.
// Pure; one thread.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/base/moment.h"
#include "proto/base/mutants.h"
#include "proto/ids.h"
#include "proto/peer.pb.h"
#include "server/zab/parts.h"

namespace topod::zab {

// A whole tree from the leader, stored and checked, waiting to become this server's state.
struct Snapshot {
  Zxid zxid;
  uint64_t generation = 0;
  std::string digest;
};

class Follower {
 public:
  // `wants_snapshot`: this server's own state cannot be trusted.
  Follower(const Parts& parts, ServerId leader, LinkId link, bool wants_snapshot, Moment now);

  [[nodiscard]] ServerId leader() const { return leader_; }
  // 0: not known yet.
  [[nodiscard]] Epoch epoch() const { return epoch_; }
  [[nodiscard]] LinkId link() const { return link_; }
  [[nodiscard]] const std::string& failed() const { return failed_; }
  [[nodiscard]] int64_t began_ms() const { return began_ms_; }
  // Returns this server's lag, as the leader's last heartbeat has reported it.
  [[nodiscard]] int64_t lag_ms() const { return lag_ms_; }
  [[nodiscard]] const char* phase_name() const;
  // The leader has sent UP_TO_DATE: what it commits may be served.
  [[nodiscard]] bool up_to_date() const { return phase_ == Phase::kUpToDate; }
  // How much of this server's log the leader has committed; 0 until the log is known to be a prefix
  // of the leader's.
  [[nodiscard]] Zxid committed() const {
    const bool is_prefix = matched_ || MUTANT(CommitBeforeMatch);
    return is_prefix && !is_receiving_ && !snapshot_ ? committed_ : Zxid(0);
  }
  // Requests may be forwarded once this is applied.
  [[nodiscard]] Zxid barrier() const { return barrier_; }
  // Equal zxids do not prove equal entries: a voter with a reverted disk can help to use an epoch
  // twice. This server therefore serves only after its state has had the leader's digest.
  [[nodiscard]] peer::StateCheck state_check() const { return state_check_; }
  // Call whenever the applied state has changed.
  void note_state();
  // When this server sent the last reply that the leader has confirmed, by its own clock.
  [[nodiscard]] int64_t contact_us() const { return contact_us_; }

  // When the leader last sent anything, not counting the time in which this server stood still.
  [[nodiscard]] int64_t last_contact_ms() const { return last_contact_ms_; }
  void set_last_contact(int64_t ms) { last_contact_ms_ = ms; }

  // False: protocol violation; the caller closes the link.
  bool message(peer::Message& message);
  // False: protocol violation; the caller closes the link.
  bool snapshot_received(Snapshot snapshot);
  // A received tree whose installation is on disk: it must become the state now.
  [[nodiscard]] std::optional<Snapshot> take_installed();
  // The records that install a tree are in the log: it takes effect whatever the leader does.
  [[nodiscard]] bool is_installing() const { return installing_; }

  void tick(Moment now);
  // Tells the leader what has become durable here. `holds_back`: new proposals have to wait.
  void acknowledge(bool holds_back);
  // The reply to the leader's last heartbeat, to be completed and to be the last message of the
  // turn; null: none is due.
  [[nodiscard]] peer::HeartbeatReply* heartbeat_reply(Moment now);

 private:
  enum class Phase { kInfoSent, kEpochPending, kSyncing, kNewLeaderPending, kSynced, kUpToDate };

  bool new_epoch(const peer::NewEpoch& message);
  bool truncate(const peer::Truncate& message);
  bool propose(peer::Propose& message);
  bool append(peer::Proposed& proposed);
  void hear_committed(Zxid zxid);
  bool new_leader(const peer::NewLeader& message);
  bool log_snapshot();
  bool up_to_date(const peer::UpToDate& message);
  void check_state();
  void heartbeat(const peer::Heartbeat& message);
  void fail(std::string reason);
  peer::Message& send_to_leader() { return parts_.output.send_to(link_); }

  Parts parts_;
  ServerId leader_;
  LinkId link_;
  Phase phase_ = Phase::kInfoSent;
  std::string failed_;
  Epoch epoch_;
  bool promised_ = false;
  uint64_t epoch_record_ = 0;
  uint64_t new_leader_record_ = 0;
  Zxid committed_;
  Zxid offered_;  // committed as far as it is on this server's disk
  Zxid barrier_;
  Zxid acked_;
  bool matched_ = false;  // this log is a prefix of the leader's

  peer::StateCheck state_check_ = peer::STATE_UNCHECKED;
  std::optional<peer::Digest> leader_state_;
  // Digests are kept until the check, because this server may apply entries before the leader.
  std::deque<std::pair<Zxid, uint64_t>> digests_;

  bool is_receiving_ = false;  // a snapshot has begun to arrive and is not whole yet
  bool new_leader_waits_ = false;
  std::optional<Snapshot> snapshot_;
  std::vector<peer::Proposed> after_snapshot_;
  bool installing_ = false;

  int64_t began_ms_;
  int64_t last_contact_ms_;
  int64_t contact_us_ = 0;
  int64_t lag_ms_ = 0;
  int64_t echo_token_ = 0;  // of the last heartbeat
  bool is_reply_due_ = false;
};

}  // namespace topod::zab
