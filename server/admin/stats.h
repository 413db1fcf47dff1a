// What a running server tells about itself in numbers and states. server/monitor reads it on the
// loop, once for each question; srvr, stat, mntr, /commands and /metrics only print it. Counters
// are copied as the parts of the server keep them.
//
// A plain value, for any thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/histogram.h"
#include "proto/base/moment.h"
#include "proto/ids.h"
#include "server/loop/history_stats.h"
#include "server/loop/interfaces.h"
#include "server/loop/memory_monitor.h"
#include "server/loop/peer_stats.h"
#include "server/replica/replica.h"
#include "server/state/cluster_identity.h"
#include "server/tls/expiry.h"

namespace topod::admin {

// A leader has an established quorum; a standalone server is a quorum of one.
enum class Role { kLooking, kStandalone, kLeader, kFollower, kObserver };
inline constexpr Role kRoles[] = {Role::kLooking, Role::kStandalone, Role::kLeader, Role::kFollower,
                                  Role::kObserver};
[[nodiscard]] std::string_view name_of(Role role);

// A follower or observer, as its leader sees it.
struct LearnerStats {
  ServerId server;
  int64_t lag_transactions = 0;  // of this leader's, not acknowledged
  int64_t lag_ms = 0;            // the age of the oldest committed entry that it lacks
  uint64_t unacknowledged_bytes = 0;
  bool observes = false;
  bool votes = false;
  bool is_synchronised = false;
  zab::Learner::Sync sync = zab::Learner::Sync::kNone;
};

struct LeaderStats {
  int64_t uptime_ms = 0;
  zab::Leader::ProposalBytes proposal_bytes;
  std::vector<LearnerStats> learners;
};

// What this start has loaded.
struct StartStats {
  int64_t tree_ms = 0;
  int64_t replay_ms = 0;
  uint64_t replayed = 0;  // transactions
};

// The files of a port that speaks TLS.
struct CertificateStats {
  std::string port;  // "client", "quorum", "metrics" or "status"
  tls::Expiry expiry = {};
  bool is_outdated = false;  // its files have changed, and what they hold cannot be used
  std::optional<tls::Rotation> rotation = {};
  // When the certificates from `topoctl client` expire, by client, in seconds since 1970. Shared,
  // because stats are copied often. Null on other ports than the client port.
  std::shared_ptr<const std::map<std::string, int64_t>> client_expiry_s = {};
  // The certificates of the connected clients, ordered by expiry. Null on other ports.
  std::shared_ptr<const std::vector<tls::Presented>> presented = {};
  int64_t revocation_sum = 0;  // see join::ClientList
};

struct Stats {
  Moment now;
  int64_t uptime_ms = 0;
  uint64_t open_files_max = 0;
  bool is_stopping = false;
  bool would_fail_to_restart = false;  // its configuration, key or data files are unusable
  StartStats start;

  // ---- the ensemble --------------------------------------------------------------------------
  ServerId server;
  EnsembleId ensemble;             // 0: this server has not joined one yet
  state::ClusterIdentity cluster;  // empty outside a deployment
  bool has_older_member = false;   // a member runs a version before 0.3.0
  Role role = Role::kStandalone;
  bool observes = false;      // as the configuration says
  std::string_view phase;     // "election", "discovery", "synchronization", "broadcast"
  bool is_serving = false;    // up to date with a leader
  bool is_read_only = false;  // without a leader, serves what clients may read then
  bool votes = false;
  bool file_differs = false;    // in the members from the data, which count
  bool awaits_answers = false;  // it was alone, and its file names other voters now
  bool awaits_data = false;     // its data directory is empty, and beginsEmpty is false
  bool is_given_up = false;     // another ensemble has gone on in the place of its own
  bool has_diverged = false;
  bool members_change = false;  // this is not finished
  int64_t leader = 0;           // nobody's id: none
  Epoch epoch;
  uint64_t quorum_size = 0;
  // With this server. A leader counts those in sync with it, the others those that are connected.
  uint64_t available_voters = 0;
  std::string last_change;    // why it last lost its leader or its followers; empty: never
  uint64_t state_digest = 0;  // the low half
  uint64_t digest_mismatches = 0;
  uint64_t dropped_commits = 0;  // times that this server had to drop committed entries
  uint64_t pending_syncs = 0;
  zab::ElectionStats elections;
  std::optional<int64_t> outage_since_ms;  // monotonic: nothing could be committed since then
  int64_t pending_flush_ms = 0;            // The WAL has waited so long for its current fsync.
  zab::BroadcastStats broadcast;
  replica::ApplyStats applying;
  std::optional<LeaderStats> leading;  // of a member that leads, or is about to
  std::vector<loop::PeerStats> peers;
  loop::RefusalStats refused_peers;

  // ---- clients -------------------------------------------------------------------------------
  uint64_t connections = 0;  // with the one that asks
  uint64_t outstanding_requests = 0;
  uint64_t outstanding_bytes = 0;
  uint64_t requests_in_flight = 0;
  loop::ClientPortStats port;
  bool is_at_connection_limit = false;
  replica::ClientStats clients;
  replica::RequestStats requests;
  Histogram etcd_writes_us;
  uint64_t watches = 0;
  uint64_t etcd_watch_events = 0;
  uint64_t watches_refused = 0;
  std::vector<CertificateStats> certificates;

  // ---- the state -----------------------------------------------------------------------------
  Zxid applied;
  Zxid newest;  // applied; of a server that does not serve, the last one in its log
  uint64_t znodes = 0;
  uint64_t ephemerals = 0;
  uint64_t data_bytes = 0;
  uint64_t sessions = 0;
  uint64_t local_sessions = 0;  // known to this server alone
  uint64_t leases = 0;
  bool enforces_quota = false;  // for every client, and not only for confined ones
  uint64_t soft_quota_excesses = 0;
  loop::MemoryStats memory;

  // ---- disks ---------------------------------------------------------------------------------
  zab::DiskSpace disk_space = zab::DiskSpace::kEnough;
  uint64_t rejected_snapshot_bytes = 0;  // The leader's tree did not fit on the disk.
  bool is_fuller_than_others = false;    // it refuses writes that another member accepts
  bool has_lost_data_directory = false;  // it was deleted while the server ran
  loop::FlushStats flushes;
  uint64_t log_queued_bytes = 0;
  Histogram checkpoint_us;
  std::optional<loop::StoredCheckpoint> last_checkpoint;  // of this run
  loop::DueCompaction compaction;
  loop::StoreUse store = {};
  loop::HistoryStats history;
};

// As the server log prints it; empty if the server has none yet.
[[nodiscard]] std::string ensemble_id_of(const Stats& stats);
// Returns the label of a close in metrics and records, or null if it is not a refusal.
[[nodiscard]] const char* refusal_of(replica::CloseReason reason);
// The counters of refused connections, sessions, watches, writes and peers, by reason. Limits on
// the number of connections are not included.
[[nodiscard]] std::map<std::string, uint64_t> refusal_counts(const Stats& stats);
// The latencies of some ZooKeeper operations together, and those of the writes of both protocols.
[[nodiscard]] Histogram latencies_us(const Stats& stats, bool (*is_meant)(OpCode));
[[nodiscard]] Histogram write_latencies_us(const Stats& stats);

// This server leads an established quorum.
[[nodiscard]] inline bool leads(const Stats& stats) { return stats.leader == stats.server.value(); }
// 0: this server can get writes committed.
[[nodiscard]] inline int64_t current_outage_ms(const Stats& stats) {
  return stats.outage_since_ms ? stats.now.monotonic_ms() - *stats.outage_since_ms : 0;
}
[[nodiscard]] inline bool is_wal_stalled(const Stats& stats) {
  return stats.pending_flush_ms > limits::kMemberLagMs && stats.disk_space != zab::DiskSpace::kNone;
}
// The digest has fewer bits here, so that its value is exact in JSON.
[[nodiscard]] inline int64_t shown_digest(const Stats& stats) {
  return static_cast<int64_t>(stats.state_digest >> 16);
}
// Clients can at least read here.
[[nodiscard]] inline bool serves_clients(const Stats& stats) {
  return stats.is_serving || stats.is_read_only;
}

}  // namespace topod::admin
