// The metrics that have a name in ZooKeeper 3.9 and mean the same here, under that name: without a
// prefix, counters without _total, times in milliseconds. For dashboards and alerts that exist.
#include <algorithm>
#include <string_view>
#include <utility>

#include "server/admin/metrics.h"
#include "server/admin/mntr_stats.h"

namespace topod::admin {

namespace {

using prometheus::MetricType;

constexpr std::pair<std::string_view, const char*> kHelpTexts[] = {
    {"avg_latency", "Mean latency of client requests, in milliseconds."},
    {"min_latency", "Minimum latency of client requests, in milliseconds."},
    {"max_latency", "Maximum latency of client requests, in milliseconds."},
    {"packets_received", "Packets received from clients."},
    {"packets_sent", "Packets sent to clients."},
    {"num_alive_connections", "Open client connections."},
    {"outstanding_requests", "Client requests received and not yet answered."},
    {"znode_count", "Number of znodes in the tree."},
    {"last_proposal_size", "Size of this leader's latest proposal, in bytes."},
    {"min_proposal_size", "Size of this leader's smallest proposal, in bytes."},
    {"max_proposal_size", "Size of this leader's largest proposal, in bytes."},
    {"watch_count", "Watches registered by this server's clients."},
    {"ephemerals_count", "Number of ephemeral znodes in the tree."},
    {"approximate_data_size", "Total size of znode names and data, in bytes."},
    {"open_file_descriptor_count", "Open file descriptors of the process."},
    {"max_file_descriptor_count", "Maximum number of file descriptors that the process may open."},
    {"global_sessions", "Open sessions in the whole ensemble."},
    {"local_sessions", "Open sessions that only this server knows."},
    {"non_mtls_local_conn_count",
     "Local connections without TLS. Always 0: they are counted as remote."},
    {"non_mtls_remote_conn_count", "Open client connections without TLS."},
    {"outstanding_tls_handshake", "TLS handshakes with clients that are in progress."},
    {"connection_drop_probability",
     "Probability that connection throttling drops a client. Always 0."},
    {"last_client_response_size", "Size of the latest reply to a client, in bytes."},
    {"max_client_response_size", "Size of the largest reply to a client, in bytes."},
    {"min_client_response_size", "Size of the smallest reply to a client, in bytes."},
    {"auth_failed_count", "Failed client authentication attempts."},
    {"uptime", "Time since this server started, in milliseconds."},
    {"quorum_size", "Number of voting members in the ensemble."},
    {"digest_mismatches_count", "State digest mismatches detected between servers."},
    {"leader_uptime", "Time since this server became the leader, in milliseconds."},
    {"learners", "Followers and observers connected to this leader."},
    {"synced_followers", "Voting followers that are in sync with this leader."},
    {"synced_non_voting_followers", "Non-voting followers that are in sync with this leader."},
    {"synced_observers", "Observers that are in sync with this leader."},
    {"pending_syncs", "Linearizable reads waiting for a quorum to confirm this leader."},
    {"connection_request_count", "Client connections accepted."},
    {"connection_rejected", "Client connections refused because of a limit."},
    {"connection_drop_count", "Client connections that the client closed first."},
    {"bytes_received_count", "Bytes received from clients."},
    {"response_bytes", "Bytes sent to clients."},
    {"large_requests_rejected", "Client requests rejected for an invalid or excessive length."},
    {"sessionless_connections_expired",
     "Client connections closed for not opening a session in time."},
    {"unrecoverable_error_count",
     "Unrecoverable errors. Always 0: the first one ends the process."},
    {"stale_sessions_expired", "Sessions that expired while this server was the leader."},
    {"connection_revalidate_count", "Requests of this server's clients to resume a session."},
    {"revalidate_count", "Sessions that resumed on a follower of this leader."},
    {"looking_count", "Leader elections that this server completed."},
    {"proposal_count", "Transactions that this server proposed as leader."},
    {"commit_count", "Committed transactions applied by this server."},
    {"learner_commit_received_count", "Commits that this server received from a leader."},
    {"diff_count", "Follower synchronizations that this leader served from its transaction log."},
    {"snap_count", "Follower synchronizations that this leader served with a snapshot."},
    {"quota_count_limit_per_namespace", "Znode count quota, by top-level namespace."},
    {"quota_bytes_limit_per_namespace", "Byte quota, by top-level namespace."},
    {"quota_count_usage_per_namespace", "Znodes counted against a quota, by top-level namespace."},
    {"quota_bytes_usage_per_namespace", "Bytes counted against a quota, by top-level namespace."},
    {"read_per_namespace", "Estimated bytes read by clients, by top-level namespace."},
    {"write_per_namespace", "Estimated bytes written by clients, by top-level namespace."},
    {"readlatency", "Latency of read requests, in milliseconds."},
    {"updatelatency", "Latency of write requests, in milliseconds."},
    {"proposal_latency", "Time from a proposal until a quorum has it on disk, in milliseconds."},
    {"quorum_ack_latency", "Time from a proposal until a quorum acknowledges it, in milliseconds."},
    {"propagation_latency", "Time from a proposal until this server applies it, in milliseconds."},
    {"fsynctime", "Time to write and fsync a batch of the transaction log, in milliseconds."},
    {"snapshottime", "Time to write one checkpoint, in milliseconds."},
    {"election_time", "Duration of leader elections, in milliseconds."},
    {"sync_processor_batch_size", "Records per fsync of the transaction log."},
    {"node_created_watch_count", "Watches triggered per znode creation."},
    {"node_deleted_watch_count", "Watches triggered per znode deletion."},
    {"node_changed_watch_count", "Watches triggered per change of a znode's data."},
    {"node_children_watch_count", "Watches triggered per change of a znode's children."},
    {"dbinittime", "Time to load the database and replay the log at startup, in milliseconds."},
    {"startup_txns_loaded", "Transactions replayed from the log at startup."},
};

// Empty if the table lacks the metric, which the unit test of the metrics reports.
const char* help_of(std::string_view name) {
  for (const auto& [metric, help] : kHelpTexts) {
    if (metric == name) return help;
  }
  return "";
}

void add_quotas(const std::vector<NamespaceQuota>& quotas, MetricFamilies& families) {
  const auto names = stats_of({});
  for (size_t i = 0; i < names.size(); ++i) {
    families.family(names[i].first, MetricType::Gauge, help_of(names[i].first));
    for (const NamespaceQuota& quota : quotas) {
      families.add(static_cast<double>(stats_of(quota)[i].second), {{"key", quota.name}});
    }
  }
}

// With ZooKeeper's quantiles.
void add_summary(const Summary& summary, const Histogram& recent, MetricFamilies& families) {
  const auto in_unit = [&](int64_t value) {
    return static_cast<double>(value) / static_cast<double>(summary.unit);
  };
  families.family(std::string(summary.name), MetricType::Summary, help_of(summary.name));
  MetricFamilies::Summary shown{summary.values.count(), in_unit(summary.values.sum()), {}};
  for (const double part : {0.5, 0.9, 0.99}) {
    shown.quantiles.push_back({part, in_unit(recent.quantile(part))});
    if (!summary.is_advanced) break;  // the median only
  }
  families.add(std::move(shown));
}

void add_traffic(const MetricsView& view, const char* name, Histogram NamespaceMetrics::*bytes,
                 MetricFamilies& families) {
  families.family(name, MetricType::Summary, help_of(name));
  for (const auto& [key, one] : view.by_namespace) {
    const Histogram& all = one.*bytes;
    if (all.count() == 0) continue;
    Histogram now = all;
    const auto earlier = view.a_minute_ago.by_namespace.find(key);
    // It has less than it had where an idle prefix has lost its place.
    if (earlier != view.a_minute_ago.by_namespace.end() &&
        (earlier->second.*bytes).count() <= all.count()) {
      now -= earlier->second.*bytes;
    }
    families.add({.count = all.count() * one.weight,
                  .sum = static_cast<double>(all.sum() * one.weight),
                  .quantiles = {{0.5, static_cast<double>(now.quantile(0.5))}}},
                 {{"key", key}});
  }
}

}  // namespace

void add_zookeeper_metrics(const MetricsView& view, uint64_t open_files, MetricFamilies& families) {
  for (const MntrMetric& metric : server_stats(view.stats, nullptr)) {
    const auto* whole = std::get_if<int64_t>(&metric.value);
    const double value =
        whole != nullptr ? static_cast<double>(*whole) : std::get<double>(metric.value);
    const char* help = help_of(metric.name);
    if (metric.metric == MntrMetric::Metric::kGauge) families.gauge(metric.name, help, value);
    if (metric.metric == MntrMetric::Metric::kCounter) families.counter(metric.name, help, value);
  }
  add_quotas(view.quotas, families);
  families.gauge("open_file_descriptor_count", help_of("open_file_descriptor_count"),
                 number(open_files));
  const auto earlier = summaries_of(view.a_minute_ago.stats);
  for (const Summary& summary : summaries_of(view.stats)) {
    Histogram recent = summary.values;
    const auto before = std::ranges::find(earlier, summary.name, &Summary::name);
    if (!summary.lasts && before != earlier.end()) recent -= before->values;
    add_summary(summary, recent, families);
  }
  add_traffic(view, "read_per_namespace", &NamespaceMetrics::read_bytes, families);
  add_traffic(view, "write_per_namespace", &NamespaceMetrics::written_bytes, families);
}

}  // namespace topod::admin
