// Metrics of a member's part in its ensemble, and of its disk.
#include "server/admin/metrics.h"

namespace topod::admin {

namespace {

using prometheus::MetricType;

// From one record to those of the largest batch.
constexpr MetricFamilies::Range kRecords{0, 10, 1};
constexpr MetricFamilies::Range kBytes{8, 24, 1};

std::string name_of(zab::Learner::Sync sync) {
  using Sync = zab::Learner::Sync;
  switch (sync) {
    case Sync::kNone: break;
    case Sync::kDifference: return "difference";
    case Sync::kTruncation: return "truncation";
    case Sync::kSnapshot: return "snapshot";
  }
  return "none";
}

void add_role(const Stats& stats, MetricFamilies& families) {
  families.family("topod_role", MetricType::Gauge,
                  "Role of this server in the ensemble: 1 for its current role, 0 for the others.");
  for (const Role role : kRoles) {
    families.add(role == stats.role ? 1 : 0, {{"role", std::string(name_of(role))}});
  }
  families.gauge("topod_serving",
                 "1 if this server is in sync with a leader and serves clients, otherwise 0.",
                 stats.is_serving ? 1 : 0);
  families.gauge("topod_votes", "1 if this server counts toward the quorum, otherwise 0.",
                 stats.votes ? 1 : 0);
  families.gauge("topod_diverged",
                 "1 if this server's data has diverged from that of the majority, otherwise 0.",
                 stats.has_diverged ? 1 : 0);
  families.gauge(
      "topod_file_differs",
      "1 if the configuration file lists other members than the stored membership, otherwise 0.",
      stats.file_differs ? 1 : 0);
  families.gauge("topod_server_id", "Id of this server, from its myid file.", stats.server.value());
  families.gauge(
      "topod_leader_id",
      "Id of the current leader. Without a leader it is 0, or -1 if a member has the id 0.",
      static_cast<double>(stats.leader));
  families.gauge("topod_epoch", "Current Zab epoch, which increases with each new leadership.",
                 static_cast<double>(stats.epoch.value()));
  families.gauge("topod_quorum_voters", "Number of voting members in the ensemble.",
                 number(stats.quorum_size));
  families.gauge("topod_available_voters",
                 "Voters that are in sync with this leader, or connected to this other member, "
                 "including the server itself.",
                 number(stats.available_voters));
}

void add_broadcast(const Stats& stats, MetricFamilies& families) {
  families.counter("topod_elections_total",
                   "Number of times that this server became leader or follower.",
                   number(stats.elections.count));
  families.family(
      "topod_election_duration_seconds", MetricType::Histogram,
      "Duration of the periods in which this server had no leader that accepted requests.");
  families.add(stats.elections.durations_us, kSeconds);
  families.counter("topod_digest_mismatches_total",
                   "Number of state digest mismatches detected between servers.",
                   number(stats.digest_mismatches));
  families.counter("topod_proposals_total", "Transactions that this server proposed as leader.",
                   number(stats.broadcast.proposals));
  families.counter("topod_applied_total", "Committed transactions applied by this server.",
                   number(stats.applying.applied));
  families.family("topod_proposal_duration_seconds", MetricType::Histogram,
                  "Time from a proposal by this leader until a quorum has fsynced it.");
  families.add(stats.broadcast.proposal_us, kSeconds);
  families.family(
      "topod_commit_duration_seconds", MetricType::Histogram,
      "Time from the leader's timestamp on a transaction until this server applies it.");
  families.add(stats.applying.propagation_us, kSeconds);
  families.family("topod_syncs_total", MetricType::Counter,
                  "Follower synchronizations performed by this leader, by kind.");
  families.add(number(stats.broadcast.difference_syncs), {{"kind", "difference"}});
  families.add(number(stats.broadcast.truncating_syncs), {{"kind", "truncation"}});
  families.add(number(stats.broadcast.snapshot_syncs), {{"kind", "snapshot"}});
  families.gauge("topod_pending_reads",
                 "Linearizable reads waiting for a quorum to confirm this leader.",
                 number(stats.pending_syncs));
}

void add_failovers(const Stats& stats, MetricFamilies& families) {
  const auto seconds = [](int64_t ms) { return static_cast<double>(ms) / 1000; };
  families.counter("topod_leader_suspicions_total",
                   "Number of times that this server found its leader silent.",
                   number(stats.elections.suspicions));
  families.counter("topod_leader_evictions_total",
                   "Number of times that this server left a silent leader, or stepped down as "
                   "leader because it heard no quorum.",
                   number(stats.elections.evictions));
  families.counter("topod_leader_transfers_total",
                   "Number of times that this server transferred its leadership.",
                   number(stats.elections.transfers));
  const zab::OutageStats& past = stats.elections.outages;
  const int64_t current_ms = current_outage_ms(stats);
  families.counter("topod_write_outage_seconds_total",
                   "Time in which this server could get nothing committed, since it first served.",
                   seconds(past.total_ms + current_ms));
  families.gauge("topod_current_write_outage_seconds",
                 "Time since this server could last get writes committed; 0 if it can now.",
                 seconds(current_ms));
  families.gauge("topod_last_write_outage_seconds",
                 "Length of the current write outage, or else of the last one.",
                 seconds(stats.outage_since_ms ? current_ms : past.last_ms));
  const int64_t ago_ms =
      stats.now.monotonic_ms() - stats.outage_since_ms.value_or(past.last_began_ms);
  families.gauge("topod_last_write_outage_start_time_seconds",
                 "Unix time at which the current or last write outage began; 0 if there was none.",
                 stats.outage_since_ms || past.count > 0 ? seconds(stats.now.wall_ms - ago_ms) : 0);
}

void add_learners(const std::vector<LearnerStats>& learners, MetricFamilies& families) {
  const auto label = [](const LearnerStats& learner) {
    return std::to_string(learner.server.value());
  };
  families.family(
      "topod_follower_lag_seconds", MetricType::Gauge,
      "Age of the oldest committed transaction that a follower lacks; 0 if it has all.");
  for (const LearnerStats& learner : learners) {
    families.add(static_cast<double>(learner.lag_ms) / 1000, {{"server", label(learner)}});
  }
  families.family("topod_follower_lag_transactions", MetricType::Gauge,
                  "Transactions of this leader that a follower has not yet written to disk.");
  for (const LearnerStats& learner : learners) {
    families.add(static_cast<double>(learner.lag_transactions), {{"server", label(learner)}});
  }
  families.family("topod_follower_unacknowledged_bytes", MetricType::Gauge,
                  "Bytes sent to a follower and not yet acknowledged.");
  for (const LearnerStats& learner : learners) {
    families.add(number(learner.unacknowledged_bytes), {{"server", label(learner)}});
  }
  families.family("topod_follower_synchronised", MetricType::Gauge,
                  "1 if a follower is in sync with this leader, otherwise 0, labelled with how it "
                  "was synchronized.");
  for (const LearnerStats& learner : learners) {
    families.add(learner.is_synchronised ? 1 : 0,
                 {{"server", label(learner)}, {"kind", name_of(learner.sync)}});
  }
}

void add_peers(const Stats& stats, MetricFamilies& families) {
  const auto each = [&](std::string name, MetricType type, std::string_view help, auto value) {
    families.family(std::move(name), type, help);
    for (const loop::PeerStats& peer : stats.peers) {
      families.add(value(peer), {{"server", std::to_string(peer.server.value())}});
    }
  };
  each("topod_peer_linked", MetricType::Gauge,
       "1 if the peer connection to a member is up, otherwise 0.", [](const loop::PeerStats& peer) {
         return peer.state == loop::PeerState::kLinked ? 1.0 : 0.0;
       });
  each("topod_peer_round_trip_seconds", MetricType::Gauge,
       "Round trip to a member over the peer connection; 0 if it is not known.",
       [](const loop::PeerStats& peer) { return static_cast<double>(peer.round_trip_us) * 1e-6; });
  each("topod_peer_links_total", MetricType::Counter, "Peer connections established with a member.",
       [](const loop::PeerStats& peer) { return number(peer.links); });
  each("topod_peer_received_bytes_total", MetricType::Counter,
       "Bytes received from a member over the peer connection.",
       [](const loop::PeerStats& peer) { return number(peer.bytes_received); });
  each("topod_peer_sent_bytes_total", MetricType::Counter,
       "Bytes sent to a member over the peer connection.",
       [](const loop::PeerStats& peer) { return number(peer.bytes_sent); });
  each("topod_peer_queued_bytes", MetricType::Gauge, "Bytes queued for sending to a member.",
       [](const loop::PeerStats& peer) { return number(peer.queued_bytes); });
}

}  // namespace

void add_ensemble_metrics(const Stats& stats, MetricFamilies& families) {
  add_role(stats, families);
  add_broadcast(stats, families);
  add_failovers(stats, families);
  if (stats.leading) add_learners(stats.leading->learners, families);
  add_peers(stats, families);
}

void add_storage_metrics(const Stats& stats, const TreeMetrics& tree, MetricFamilies& families) {
  families.family("topod_log_flush_duration_seconds", MetricType::Histogram,
                  "Time to write and fsync one batch of records to the transaction log.");
  families.add(stats.flushes.duration_us, kSeconds);
  families.family("topod_log_batch_records", MetricType::Histogram,
                  "Records per fsync of the transaction log.");
  families.add(stats.flushes.records, kRecords);
  families.family("topod_log_batch_bytes", MetricType::Histogram,
                  "Bytes per fsync of the transaction log.");
  families.add(stats.flushes.bytes, kBytes);
  families.gauge("topod_log_queued_bytes",
                 "Bytes of transaction log records that are not yet on disk.",
                 number(stats.log_queued_bytes));
  families.gauge("topod_no_disk_space",
                 "1 if writes are refused because a disk is full, otherwise 0.",
                 stats.disk_space != zab::DiskSpace::kEnough ? 1 : 0);
  families.family("topod_checkpoint_duration_seconds", MetricType::Histogram,
                  "Time to write one checkpoint to the on-disk database.");
  families.add(stats.checkpoint_us, kSeconds);
  families.gauge("topod_checkpoint_age_seconds",
                 "Age of the oldest change that is not yet checkpointed.",
                 static_cast<double>(stats.store.checkpoint_age_ms) * 1e-3);
  families.gauge("topod_checkpoint_pending_changes",
                 "Number of changes that are not yet checkpointed.",
                 number(tree.checkpoint_pending_changes));
  families.gauge("topod_checkpoint_pending_bytes",
                 "Bytes of changes that are not yet checkpointed.",
                 number(tree.checkpoint_pending_bytes));
  families.gauge("topod_store_used_bytes",
                 "Size of the on-disk database (LMDB), including free pages.",
                 number(stats.store.used_bytes));
  families.gauge("topod_store_map_bytes",
                 "Size that the on-disk database can reach before its memory map must grow.",
                 number(stats.store.map_bytes));
}

}  // namespace topod::admin
