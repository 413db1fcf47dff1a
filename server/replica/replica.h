// One server of an ensemble, without any I/O. It joins consensus (server/zab) and the state machine
// (server/state), and serves the clients that are connected to this server.
//
// In each turn, the driver (server/loop, or a simulator) calls the inputs, executes `output()` in
// the order that output.h gives, and calls `finish_turn`. The class is pure: it has no clock,
// thread or random numbers, and equal inputs give equal outputs, byte for byte.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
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

// A snapshot from the leader that has been stored and verified.
struct ReceivedSnapshot : zab::Snapshot {
  std::unique_ptr<state::State> state;
  // This function replaces `state` if two states do not fit into memory. It is called once the old
  // state has been freed.
  std::function<state::State()> load = {};
};

struct ApplyStats {
  uint64_t applied = 0;
  // The time from an entry's timestamp until it is applied here. It includes any clock skew.
  Histogram propagation_us;
  // The leader counts the sessions that clients have resumed at its followers.
  uint64_t sessions_claimed = 0;
};

class Replica {
 public:
  // `state` comes from the last checkpoint. `incarnation` is a random number for this process.
  Replica(ReplicaConfig config, state::State state, Incarnation incarnation);
  Replica(const Replica&) = delete;
  Replica& operator=(const Replica&) = delete;

  // ---- Startup, in this order ------------------------------------------------------------------
  // Applies a committed entry from the log. Returns false, and changes nothing, if the entry cannot
  // be decoded or needs a higher feature level.
  [[nodiscard]] bool replay(Zxid zxid, std::string_view entry_bytes);
  // Takes the promises that were read from the log.
  void prepare(zab::Restored restored);
  // Takes one entry from the end of the log that is not known to be committed.
  void restore(Zxid zxid, Zxid predecessor, std::string_view entry_bytes);
  // Begins the first election.
  void start(Moment now);

  // ---- Inputs from clients ---------------------------------------------------------------------
  // Reports a new ZooKeeper connection. `fresh_secret` is the password if it opens a new session.
  void open_connection(ConnectionId id, std::string_view address, uint16_t port,
                       const state::Secret& fresh_secret, Moment now);
  // Reports the identities that a client has proved before its first frame.
  void client_proved(ConnectionId id, std::vector<state::AuthId> ids);
  // Reports that a connection uses TLS. The driver calls `client_proved` first.
  void client_secured(ConnectionId id);
  // Handles one request of a ZooKeeper client.
  void frame(ConnectionId id, std::string_view bytes, Moment now);
  // Answers a SASL step from `Output::logins`. The connection may have closed meanwhile.
  void login_answered(LoginAnswer answer, Moment now);
  void connection_closed(ConnectionId id);
  // Reports how many bytes for a client the socket has not taken yet. `client_drained` must follow.
  void client_unsent(ConnectionId id, size_t bytes);
  // Renews the turn's budgets and continues long requests. The driver calls it once in each turn.
  // Returns true if long requests remain.
  [[nodiscard]] bool resume_long_requests(Moment now) {
    applied_work_ = 0;
    etcd_.begin_turn(now);
    return clients_.resume_long_requests(now);
  }
  // Sets a function that is called repeatedly during long work on the state. The function must not
  // call any input of the replica.
  void set_progress_listener(std::function<void()> listener) {
    progress_listener_ = std::move(listener);
    state_.work.set_listener(progress_listener_);
  }
  // Reports that the socket has taken all bytes for a client. The call is required after
  // `client_unsent`, and after an output with `ClientOutput::holds_answers`.
  void client_drained(ConnectionId id, Moment now);
  // Keeps a client's session alive while the driver does not read its requests.
  void client_alive(ConnectionId id, Moment now);
  // Returns the object that takes the inputs of etcd clients.
  [[nodiscard]] EtcdClients& etcd(Moment now) {
    now_ = now;
    return etcd_;
  }

  // ---- Inputs from this server -----------------------------------------------------------------
  // Reports that the log records up to this number have been fsynced.
  void durable(uint64_t record_number, Moment now);
  // Checks all timeouts. The driver ticks at least every 100 ms.
  void tick(Moment now);
  // Replaces the users of the digest scheme. Open connections keep their identities.
  void set_digest_users(state::DigestUsers users) {
    config_.authentication.digest_users = std::move(users);
  }
  // Takes the prefixes in the list of clients.
  void set_listed_prefixes(const std::set<std::string>& prefixes) { tenants_.set_listed(prefixes); }
  void set_listed_names(std::map<ClientId, std::string> names) {
    tenants_.set_names(std::move(names));
  }
  // Ends the sessions and leases of a revoked client. The driver has closed its connections.
  void client_revoked(const RevokedClient& revoked) {
    clients_.close_sessions_of(revoked);
    etcd_.revoke_leases_of(revoked);
  }
  // Replaces the keys with which topoctl logs in as an operator on a member's machine.
  void set_operator_keys(std::vector<std::string> keys) {
    config_.authentication.operator_keys = std::move(keys);
  }
  // Reports the free space on this server's disks.
  void set_disk_space(zab::DiskSpace space) { zab_.set_disk_space(space); }
  // Reports what the free memory of this server still admits.
  void set_memory(const MemoryAllowance& memory);
  // Applies the limits that follow from the configuration, at startup and at every reload.
  void set_limits(const ReplicaLimits& limits) {
    static_cast<ReplicaLimits&>(config_) = limits;
    zab_.set_history_window(limits.peer_history_bytes);
    etcd_.limits_changed();
  }

  // ---- Inputs from peers -----------------------------------------------------------------------
  // Reports an authenticated link to a server. `instance` identifies its data directory.
  void peer_connected(LinkId link, ServerId server, const InstanceId& instance, Moment now);
  // Handles a message. Returns false if it violates the protocol; the driver then closes the link.
  [[nodiscard]] bool peer_message(LinkId link, peer::Message& message, Moment now);
  // Reports that a large message to or from this peer has made progress.
  void peer_alive(LinkId link, Moment now);
  void set_round_trip(LinkId link, int64_t us) { zab_.set_round_trip(link, us); }
  void peer_disconnected(LinkId link, Moment now);
  // Answers a `zab::HistoryRead`. `gone` means that the log no longer has the entries.
  void history_read(LinkId link, std::vector<zab::HistoryEntry> entries, bool gone, Moment now);
  // Answers a `zab::SnapshotSend` with the zxid of the snapshot.
  void snapshot_sent(LinkId link, Zxid zxid, bool ok, Moment now);
  // Takes a snapshot. Returns false if it is no longer needed; the driver then removes its files.
  [[nodiscard]] bool snapshot_received(LinkId link, ReceivedSnapshot snapshot, Moment now);
  // Returns true if the snapshot from this link will become the state even if the link closes.
  [[nodiscard]] bool is_installing(LinkId link) const;

  // ---- Inputs from the operator ----------------------------------------------------------------
  // Prepares a shutdown: the server transfers its leadership, and stops being a candidate.
  void hand_over(Moment now);
  // Asks the leader to step down in favour of `successor`, or else of the best follower.
  [[nodiscard]] zab::MoveVerdict move_leader(std::optional<ServerId> successor, Moment now) {
    now_ = now;
    return zab_.request_leader_move(successor, now);
  }

  // ---- The end of a turn, in this order --------------------------------------------------------
  // Applies the committed entries, and returns what the driver must log, send and close.
  Output& output();
  // Returns what has changed in the state. The driver copies it for the checkpoint, and clears it.
  [[nodiscard]] state::Changes& changes() { return state_.changes; }
  // Clears the output.
  void finish_turn();

  // ---- Status ----------------------------------------------------------------------------------
  // Returns true if this server is synchronized with a leader and accepts requests.
  [[nodiscard]] bool serving() const { return forwarding_.is_serving(); }
  // Returns true if this server has been without a leader for longer than an election takes.
  [[nodiscard]] bool misses_leader() const;
  // Returns when this server stopped serving or began to suspect its leader, if either is so.
  [[nodiscard]] std::optional<int64_t> leaderless_since_ms() const;
  [[nodiscard]] const zab::Zab& zab() const { return zab_; }
  [[nodiscard]] const state::State& state() const { return state_; }
  [[nodiscard]] const Clients& clients() const { return clients_; }
  [[nodiscard]] Clients& clients() { return clients_; }
  [[nodiscard]] const EtcdClients& etcd() const { return etcd_; }
  [[nodiscard]] const MemberChanges& member_changes() const { return member_changes_; }
  [[nodiscard]] const MemberAddresses& member_addresses() const { return member_addresses_; }
  [[nodiscard]] const PublishedMembers& published() const { return config_.published; }
  [[nodiscard]] const Tenants& tenants() const { return tenants_; }
  [[nodiscard]] const SessionTracker& tracker() const { return tracker_; }
  [[nodiscard]] const StateComparison& comparison() const { return comparison_; }
  [[nodiscard]] const ApplyStats& stats() const { return stats_; }
  // Returns the entry that has taken the most work since the last call.
  [[nodiscard]] HeaviestEntry take_heaviest_entry() {
    const HeaviestEntry entry = std::exchange(heaviest_, {});
    const HeaviestEntry txn = etcd_.take_heaviest_txn();
    return txn.work > entry.work ? txn : entry;
  }
  // Counts the syncs that wait for a quorum to confirm this server as the leader.
  [[nodiscard]] size_t pending_syncs() const { return syncs_.pending(); }
  // Counts the unapplied entries, and the requests that wait for a leader.
  [[nodiscard]] size_t in_flight() const { return zab_.history().unapplied() + forwarding_.size(); }

 private:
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
  Tenants tenants_{config_, state_};
  Clients clients_;
  EtcdClients etcd_;

  std::unique_ptr<state::State> received_;  // A snapshot waits here for its installation.
  std::function<state::State()> load_received_;
  uint64_t searches_ = 0;                // `follow_leader` last saw this `Zab::searches`.
  std::optional<int64_t> suspected_ms_;  // The last tick saw this start of a suspicion.
  int64_t leaderless_ms_ = 0;            // The server stopped serving at this time.
  std::optional<int64_t> first_ready_ms_;
  bool awaits_confirmation_ = false;  // The last applied configuration has no CONFIRM yet.
  Moment now_;
  ApplyStats stats_;
  uint64_t applied_work_ = 0;  // Applying has taken this much work in the current turn.
  std::function<void()> progress_listener_;
  HeaviestEntry heaviest_;

  entry::Entry parsed_;
  state::Effects effects_;
  std::vector<entry::Entry> due_;
};

}  // namespace topod::replica
