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
  families.family("topod_role", MetricType::Gauge, "1 for the role that this server has.");
  for (const Role role : kRoles) {
    families.add(role == stats.role ? 1 : 0, {{"role", std::string(name_of(role))}});
  }
  families.gauge("topod_serving", "Whether this server is up to date with a leader and serves.",
                 stats.is_serving ? 1 : 0);
  families.gauge("topod_votes", "Whether this server counts for a quorum.", stats.votes ? 1 : 0);
  families.gauge("topod_diverged", "Whether its state differs from that of the majority.",
                 stats.has_diverged ? 1 : 0);
  families.gauge("topod_file_differs", "Whether its file names other members than its data.",
                 stats.file_differs ? 1 : 0);
  families.gauge("topod_server_id", "As myid says.", stats.server.value());
  families.gauge("topod_leader_id",
                 "Whom it follows, itself perhaps; 0, or -1 where a server has that id: nobody.",
                 static_cast<double>(stats.leader));
  families.gauge("topod_epoch", "Number of the leader's reign.",
                 static_cast<double>(stats.epoch.value()));
  families.gauge("topod_quorum_voters", "Servers that vote.", number(stats.quorum_size));
}

void add_broadcast(const Stats& stats, MetricFamilies& families) {
  families.counter("topod_elections_total", "Times that it began to lead or to follow.",
                   number(stats.elections.count));
  families.family("topod_election_duration_seconds", MetricType::Histogram,
                  "How long it was without a leader that takes requests.");
  families.add(stats.elections.durations_us, kSeconds);
  families.counter("topod_digest_mismatches_total", "States found to differ between servers.",
                   number(stats.digest_mismatches));
  families.counter("topod_proposals_total", "Transactions proposed as leader.",
                   number(stats.broadcast.proposals));
  families.counter("topod_applied_total", "Transactions applied.", number(stats.applying.applied));
  families.family("topod_proposal_duration_seconds", MetricType::Histogram,
                  "From a proposal of this leader until a quorum has it on disk.");
  families.add(stats.broadcast.proposal_us, kSeconds);
  families.family("topod_commit_duration_seconds", MetricType::Histogram,
                  "From the leader's time in a transaction until it is applied here.");
  families.add(stats.applying.propagation_us, kSeconds);
  families.family("topod_syncs_total", MetricType::Counter,
                  "Followers that this leader has brought to its log, by kind.");
  families.add(number(stats.broadcast.difference_syncs), {{"kind", "difference"}});
  families.add(number(stats.broadcast.truncating_syncs), {{"kind", "truncation"}});
  families.add(number(stats.broadcast.snapshot_syncs), {{"kind", "snapshot"}});
  families.gauge("topod_pending_reads",
                 "Linearizable reads that wait for a quorum to confirm this leader.",
                 number(stats.pending_syncs));
}

void add_learners(const std::vector<LearnerStats>& learners, MetricFamilies& families) {
  const auto label = [](const LearnerStats& learner) {
    return std::to_string(learner.server.value());
  };
  families.family("topod_follower_lag_transactions", MetricType::Gauge,
                  "Transactions of this leader that a follower has not on its disk.");
  for (const LearnerStats& learner : learners) {
    families.add(static_cast<double>(learner.lag_transactions), {{"server", label(learner)}});
  }
  families.family("topod_follower_unacknowledged_bytes", MetricType::Gauge,
                  "Sent to a follower and not acknowledged.");
  for (const LearnerStats& learner : learners) {
    families.add(number(learner.unacknowledged_bytes), {{"server", label(learner)}});
  }
  families.family(
      "topod_follower_synchronised", MetricType::Gauge,
      "Whether a follower is up to date with this leader, and how it was brought there.");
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
  each("topod_peer_linked", MetricType::Gauge, "Whether there is a link to that member.",
       [](const loop::PeerStats& peer) {
         return peer.state == loop::PeerState::kLinked ? 1.0 : 0.0;
       });
  each("topod_peer_links_total", MetricType::Counter, "Links made to that member.",
       [](const loop::PeerStats& peer) { return number(peer.links); });
  each("topod_peer_received_bytes_total", MetricType::Counter, "Received from that member.",
       [](const loop::PeerStats& peer) { return number(peer.bytes_received); });
  each("topod_peer_sent_bytes_total", MetricType::Counter, "Sent to that member.",
       [](const loop::PeerStats& peer) { return number(peer.bytes_sent); });
  each("topod_peer_queued_bytes", MetricType::Gauge, "Waiting to be sent to that member.",
       [](const loop::PeerStats& peer) { return number(peer.queued_bytes); });
}

}  // namespace

void add_ensemble_metrics(const Stats& stats, MetricFamilies& families) {
  add_role(stats, families);
  add_broadcast(stats, families);
  if (stats.leading) add_learners(stats.leading->learners, families);
  add_peers(stats, families);
}

void add_storage_metrics(const Stats& stats, const TreeMetrics& tree, MetricFamilies& families) {
  families.family("topod_log_flush_duration_seconds", MetricType::Histogram,
                  "Writing a batch of records to the log, until it is on the disk.");
  families.add(stats.flushes.duration_us, kSeconds);
  families.family("topod_log_batch_records", MetricType::Histogram, "Records of one flush.");
  families.add(stats.flushes.records, kRecords);
  families.family("topod_log_batch_bytes", MetricType::Histogram, "Bytes of one flush.");
  families.add(stats.flushes.bytes, kBytes);
  families.gauge("topod_log_queued_bytes", "Records not on the disk yet.",
                 number(stats.log_queued_bytes));
  families.gauge("topod_no_disk_space", "Whether writes are refused for want of disk space.",
                 stats.disk_space != zab::DiskSpace::kEnough ? 1 : 0);
  families.family("topod_checkpoint_duration_seconds", MetricType::Histogram,
                  "Bringing the tree at rest up to date.");
  families.add(stats.checkpoint_us, kSeconds);
  families.gauge("topod_checkpoint_age_seconds",
                 "For how long the oldest change waits that the tree at rest does not have.",
                 static_cast<double>(tree.checkpoint_age_ms) * 1e-3);
  families.gauge("topod_checkpoint_pending_changes", "Changes that no checkpoint holds yet.",
                 number(tree.checkpoint_pending_changes));
  families.gauge("topod_checkpoint_pending_bytes", "The same in bytes.",
                 number(tree.checkpoint_pending_bytes));
  families.gauge("topod_store_used_bytes", "Of the tree at rest (LMDB), free pages included.",
                 number(tree.used_bytes));
  families.gauge("topod_store_map_bytes", "How far it may grow before its map is made larger.",
                 number(tree.map_bytes));
}

}  // namespace topod::admin
