// A server of an ensemble, without any I/O: inputs in, `Output` out. It joins agreement
// (server/zab) and state (server/state), and serves the clients that are connected to it.
//
// The driver (server/loop, or a simulator) takes what is ready, calls the inputs, carries out
// `output()` in the order that output.h gives, and ends the turn with `finish_turn`. Same inputs
// give the same outputs, byte for byte: no clock, thread, random number or address of anything
// takes part. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/histogram.h"
#include "proto/base/moment.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "proto/peer.pb.h"
#include "server/replica/config.h"
#include "server/replica/etcd/clients.h"
#include "server/replica/forwarding.h"
#include "server/replica/heaviest_entry.h"
#include "server/replica/leader_moves.h"
#include "server/replica/member_addresses.h"
#include "server/replica/member_changes.h"
#include "server/replica/output.h"
#include "server/replica/reaper.h"
#include "server/replica/session_tracker.h"
#include "server/replica/state_comparison.h"
#include "server/replica/syncs.h"
#include "server/replica/write_times.h"
#include "server/replica/zk/clients.h"
#include "server/state/evaluate.h"
#include "server/state/state.h"
#include "server/zab/zab.h"

namespace topod::replica {

// A whole tree from another member, stored and checked.
struct ReceivedSnapshot : zab::Snapshot {
  std::unique_ptr<state::State> state;
  // Set instead of `state` if two states do not fit into memory. It is called once the old state
  // has been freed.
  std::function<state::State()> load = {};
};

struct ApplyStats {
  uint64_t applied = 0;
  // From the leader's time in an entry until it is applied here; as exact as the clocks agree.
  Histogram propagation_us;
  uint64_t sessions_claimed = 0;  // leading: by clients that have come to its followers
};

class Replica {
 public:
  // `state` is the checkpoint's; `incarnation` a fresh random number of this run.
  Replica(ReplicaConfig config, state::State state, Incarnation incarnation);
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // ---- start: what the log holds beyond the checkpoint, in order ------------------------------
  // Evaluates an entry that is known to be committed. False: it cannot be decoded, or raises the
  // feature level beyond what is known; nothing changed.
  [[nodiscard]] bool replay(Zxid zxid, std::string_view entry_bytes);
  // Then `prepare`, and `restore` for each remaining entry: these may or may not be committed.
  void prepare(zab::Restored restored);
  void restore(Zxid zxid, Zxid predecessor, std::string_view entry_bytes);
  void start(Moment now);

  // ---- inputs --------------------------------------------------------------------------------
  void open_connection(ConnectionId id, std::string_view address, uint16_t port,
                       const state::Secret& fresh_secret, Moment now);
  // Identities that the client has proved before its first frame.
  void client_proved(ConnectionId id, std::vector<state::AuthId> ids);
  // The connection uses TLS. This follows `client_proved`.
  void client_secured(ConnectionId id);
  void frame(ConnectionId id, std::string_view bytes, Moment now);
  // To a step of `Output::logins`. It may come after the connection has closed.
  void login_answered(LoginAnswer answer, Moment now);
  void connection_closed(ConnectionId id);
  // So much of what was sent on this connection is not with the kernel. `client_drained` must
  // follow.
  void client_unsent(ConnectionId id, size_t bytes);
  // Call once per turn. Returns true if long requests remain.
  [[nodiscard]] bool resume_long_requests(Moment now) {
    applied_work_ = 0;
    return clients_.resume_long_requests(now);
  }
  // Called again and again from inside long work on the state. It must not call the replica's
  // inputs.
  void set_progress_listener(std::function<void()> listener) {
    progress_listener_ = std::move(listener);
    state_.work.set_listener(progress_listener_);
  }
  // Everything that was sent on this connection is with the kernel. Needed after `client_unsent`
  // and where `ClientOutput::holds_answers` was set.
  void client_drained(ConnectionId id, Moment now);
  // The client lives, though the driver does not read its requests at the moment.
  void client_alive(ConnectionId id, Moment now);
  // For the inputs of etcd's clients.
  [[nodiscard]] EtcdClients& etcd(Moment now) {
    now_ = now;
    return etcd_;
  }
  // Log records of this run up to this number are on disk.
  void durable(uint64_t record_number, Moment now);
  void tick(Moment now);
  // Who may log in by digest from now on. Connections keep the ids that they have proved.
  void set_digest_users(state::DigestUsers users) {
    config_.authentication.digest_users = std::move(users);
  }
  // The same of those who work on this machine.
  void set_operator_keys(std::vector<std::string> keys) {
    config_.authentication.operator_keys = std::move(keys);
  }
  // What this server's disks have left.
  void set_disk_space(zab::DiskSpace space) { zab_.set_disk_space(space); }
  void set_memory(const MemoryAllowance& memory) {
    config_.memory = memory;
    zab_.set_memory_space(memory.space);
  }

  void peer_connected(LinkId link, ServerId server, const InstanceId& instance, Moment now);
  // False: protocol violation; the caller closes the link.
  [[nodiscard]] bool peer_message(LinkId link, peer::Message& message, Moment now);
  // A large message to or from this peer has made progress.
  void peer_alive(LinkId link, Moment now);
  void set_round_trip(LinkId link, int64_t us) { zab_.set_round_trip(link, us); }
  void peer_disconnected(LinkId link, Moment now);
  void history_read(LinkId link, std::vector<zab::HistoryEntry> entries, bool gone, Moment now);
  void snapshot_sent(LinkId link, Zxid zxid, bool ok, Moment now);
  // False: it is no longer wanted; the caller removes the tree.
  [[nodiscard]] bool snapshot_received(LinkId link, ReceivedSnapshot snapshot, Moment now);
  // The tree received on this link is becoming the state, whatever happens to the link.
  [[nodiscard]] bool is_installing(LinkId link) const;
  // This server is about to stop: gives up leading, so that another server takes over.
  void hand_over(Moment now);
  [[nodiscard]] zab::MoveVerdict move_leader(std::optional<ServerId> successor, Moment now) {
    now_ = now;
    return zab_.request_leader_move(successor, now);
  }

  // ---- outputs -------------------------------------------------------------------------------
  Output& output();
  // What changed in the state since the last turn; the driver takes the after-images.
  [[nodiscard]] state::Changes& changes() { return state_.changes; }
  void finish_turn();

  // ---- for the driver's decisions and the administrator --------------------------------------
  [[nodiscard]] bool serving() const { return forwarding_.is_serving(); }
  // This server has been without a leader for longer than an election takes.
  [[nodiscard]] bool misses_leader() const;
  // When this server stopped serving or began to suspect its leader. Nothing: it has a leader.
  [[nodiscard]] std::optional<int64_t> leaderless_since_ms() const;
  [[nodiscard]] const zab::Zab& zab() const { return zab_; }
  [[nodiscard]] const state::State& state() const { return state_; }
  [[nodiscard]] const Clients& clients() const { return clients_; }
  [[nodiscard]] Clients& clients() { return clients_; }
  [[nodiscard]] const EtcdClients& etcd() const { return etcd_; }
  [[nodiscard]] const MemberChanges& member_changes() const { return member_changes_; }
  [[nodiscard]] const MemberAddresses& member_addresses() const { return member_addresses_; }
  [[nodiscard]] const PublishedMembers& published() const { return config_.published; }
  [[nodiscard]] const SessionTracker& tracker() const { return tracker_; }
  [[nodiscard]] const StateComparison& comparison() const { return comparison_; }
  [[nodiscard]] const ApplyStats& stats() const { return stats_; }
  // Since the last call.
  [[nodiscard]] HeaviestEntry take_heaviest_entry() {
    const HeaviestEntry entry = std::exchange(heaviest_, {});
    const HeaviestEntry txn = etcd_.take_heaviest_txn();
    return txn.work > entry.work ? txn : entry;
  }
  // Leading: syncs that wait for a quorum to confirm it.
  [[nodiscard]] size_t pending_syncs() const { return syncs_.pending(); }
  // Entries proposed and not applied yet, and requests not given to a leader.
  [[nodiscard]] size_t in_flight() const { return zab_.history().unapplied() + forwarding_.size(); }

 private:
  // Of other servers' clients
  [[nodiscard]] bool forwarded(ServerId server, const peer::Forward& message);
  template <class Message>
  void take_touches(const Message& message);
  void note_activity(SessionId id);
  void hear_addresses(LinkId link, ServerId server, const peer::Founded& status);

  void follow_leader();
  void become_ready_if_due();
  void check_founding();
  void begin_serving();
  void propose_due();
  void take_sync_reply(const peer::SyncReply& reply);
  void answer_syncs();
  void apply_committed();
  void confirm_change();
  void apply(const zab::Proposal& proposal);
  void evaluate(Zxid zxid);
  void evaluate_expiry(Zxid zxid);
  void audit(Zxid zxid);
  void install();
  void set_diverged(const std::string& why, bool drops_commits = false);
  [[nodiscard]] zab::AppliedMembership applied_membership();

  ReplicaConfig config_;
  state::State state_;
  Output output_;
  zab::Zab zab_;
  MemberAddresses member_addresses_{config_, state_};
  MemberChanges member_changes_;
  Forwarding forwarding_;
  Syncs syncs_;
  SessionTracker tracker_;
  WriteTimes write_times_;
  Reaper reaper_;
  StateComparison comparison_;
  LeaderMoves leader_moves_{config_, state_, zab_, output_.audited};
  Clients clients_;
  EtcdClients etcd_;

  std::unique_ptr<state::State> received_;  // a snapshot's, until it is installed
  std::function<state::State()> load_received_;
  uint64_t searches_ = 0;                // as of the last `follow_leader`
  std::optional<int64_t> suspected_ms_;  // since when, as of the last tick
  int64_t leaderless_ms_ = 0;            // since when not serving
  std::optional<int64_t> first_ready_ms_;
  bool awaits_confirmation_ = false;  // of the last configuration that was applied
  Moment now_;
  ApplyStats stats_;
  uint64_t applied_work_ = 0;  // in this turn
  std::function<void()> progress_listener_;
  HeaviestEntry heaviest_;

  entry::Entry parsed_;
  state::Effects effects_;
  std::vector<entry::Entry> due_;
};

}  // namespace topod::replica
