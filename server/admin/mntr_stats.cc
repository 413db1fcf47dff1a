#include "server/admin/mntr_stats.h"

#include <algorithm>
#include <set>
#include <type_traits>

#include "server/admin/text.h"

namespace topod::admin {
namespace {

using Metric = MntrMetric::Metric;

class MntrList {
 public:
  void gauge(std::string name, const char* help, auto value) {
    add(std::move(name), value, Metric::kGauge, help);
  }
  void counter(std::string name, const char* help, auto value) {
    add(std::move(name), value, Metric::kCounter, help);
  }
  void ours(std::string name, auto value) { add(std::move(name), value, Metric::kNone, ""); }

  std::vector<MntrMetric> take() { return std::move(list_); }

 private:
  void add(std::string name, auto value, Metric metric, const char* help) {
    using Shown = std::conditional_t<std::is_floating_point_v<decltype(value)>, double, int64_t>;
    list_.push_back({std::move(name), static_cast<Shown>(value), metric, help});
  }

  std::vector<MntrMetric> list_;
};

// A line has the expiry, 1 for an old CA, the number of connections, the address and the client.
void add_presented(const CertificateStats& port, std::vector<MntrMetric>& list) {
  if (port.presented == nullptr) return;
  list.push_back({"tls_presented", static_cast<int64_t>(port.presented->size())});
  size_t lines = 0;
  for (const tls::Presented* one : notable_presented(port)) {
    list.push_back({"tls_presented_" + std::to_string(++lines),
                    std::to_string(one->until_s) + (one->has_old_ca ? " 1 " : " 0 ") +
                        std::to_string(one->connections) + " " + one->address + " " + one->client});
  }
}

void add_leader(const LeaderStats& leader, uint64_t pending_syncs, MntrList& list) {
  const auto count = [&](auto is_counted) {
    return std::count_if(leader.learners.begin(), leader.learners.end(), is_counted);
  };
  using Learner = LearnerStats;
  list.gauge("leader_uptime", "Time since this server became the leader, in milliseconds.",
             leader.uptime_ms);
  list.gauge("learners", "Followers and observers connected to this leader.",
             leader.learners.size());
  list.ours("followers", count([](const Learner& one) { return !one.observes; }));
  list.gauge(
      "synced_followers", "Voting followers that are in sync with this leader.",
      count([](const Learner& one) { return one.is_synchronised && !one.observes && one.votes; }));
  list.gauge(
      "synced_non_voting_followers", "Non-voting followers that are in sync with this leader.",
      count([](const Learner& one) { return one.is_synchronised && !one.observes && !one.votes; }));
  list.gauge("synced_observers", "Observers that are in sync with this leader.",
             count([](const Learner& one) { return one.is_synchronised && one.observes; }));
  list.gauge("pending_syncs", "Linearizable reads waiting for a quorum to confirm this leader.",
             pending_syncs);
  for (const Learner& one : leader.learners) {
    const std::string id = std::to_string(one.server.value());
    list.ours("learner_lag_" + id, one.lag_transactions);
    // topoctl 0.2.0 reads every key that starts with "learner_lag_" as a number of transactions.
    list.ours("learner_behind_ms_" + id, one.lag_ms);
    list.ours("learner_unacked_bytes_" + id, one.unacknowledged_bytes);
  }
}

void add_ensemble(const Stats& stats, MntrList& list) {
  list.gauge("quorum_size", "Number of voting members in the ensemble.", stats.quorum_size);
  list.ours("state_zxid", stats.applied.value());
  list.ours("state_digest", shown_digest(stats));
  if (stats.role == Role::kStandalone) return;
  list.ours("election_count", stats.elections.count);
  list.ours("last_election_time", stats.elections.last_us / 1000);
  list.ours("suspicion_count", stats.elections.suspicions);
  list.ours("eviction_count", stats.elections.evictions);
  list.ours("write_outage_ms", stats.elections.outages.total_ms + current_outage_ms(stats));
  list.ours("current_write_outage_ms", current_outage_ms(stats));
  list.counter("digest_mismatches_count", "State digest mismatches detected between servers.",
               stats.digest_mismatches);
  list.ours("dropped_commits_count", stats.dropped_commits);
  list.ours("linked_peers",
            std::count_if(stats.peers.begin(), stats.peers.end(), [](const loop::PeerStats& peer) {
              return peer.state == loop::PeerState::kLinked;
            }));
  for (const loop::PeerStats& peer : stats.peers) {
    if (peer.state != loop::PeerState::kLinked || peer.round_trip_us == 0) continue;
    list.ours("peer_round_trip_us_" + std::to_string(peer.server.value()), peer.round_trip_us);
  }
  list.ours("refused_peers", stats.refused_peers.count);
  list.ours("votes", stats.votes);
  list.ours("members_changing", stats.members_change);
  if (stats.leading) add_leader(*stats.leading, stats.pending_syncs, list);
}

// "leading - broadcast" and the like.
std::string peer_state_of(const Stats& stats) {
  if (stats.phase == "election") return "looking";
  const char* part = stats.leading ? "leading" : stats.observes ? "observing" : "following";
  return std::string(part) + " - " + std::string(stats.phase);
}

void add_summary(const Summary& summary, std::vector<MntrMetric>& list) {
  const Histogram& values = summary.values;
  const auto count = static_cast<int64_t>(values.count());
  const double sum = static_cast<double>(values.sum()) / static_cast<double>(summary.unit);
  const auto add = [&](const char* prefix, auto value) {
    list.push_back({std::string(prefix).append(summary.name), value});
  };
  add("avg_", count == 0 ? 0 : sum / static_cast<double>(count));
  add("min_", values.min() / summary.unit);
  add("max_", values.max() / summary.unit);
  add("cnt_", count);
  add("sum_", values.sum() / summary.unit);
  if (!summary.is_advanced) return;
  add("p50_", values.quantile(0.5) / summary.unit);
  add("p95_", values.quantile(0.95) / summary.unit);
  add("p99_", values.quantile(0.99) / summary.unit);
  add("p999_", values.quantile(0.999) / summary.unit);
}

std::string written(const std::variant<int64_t, double, std::string>& value) {
  if (const auto* number = std::get_if<int64_t>(&value)) return std::to_string(*number);
  if (const auto* average = std::get_if<double>(&value)) return average_text(*average);
  return std::get<std::string>(value);
}

}  // namespace

size_t old_ca_connections(const CertificateStats& port) {
  size_t count = 0;
  if (port.presented == nullptr) return count;
  for (const tls::Presented& one : *port.presented) count += one.has_old_ca ? one.connections : 0;
  return count;
}

std::vector<const tls::Presented*> notable_presented(const CertificateStats& port) {
  constexpr size_t kOfEachKindMax = 20;
  std::vector<const tls::Presented*> notable;
  size_t old = 0;
  std::set<std::string_view> clients;
  for (const tls::Presented& one : *port.presented) {
    const bool is_early = clients.size() < kOfEachKindMax && clients.insert(one.client).second;
    if ((one.has_old_ca && ++old <= kOfEachKindMax) || is_early) notable.push_back(&one);
  }
  return notable;
}

std::vector<MntrMetric> server_stats(const Stats& stats, const MachineStats* machine) {
  MntrList list;
  const LatencyMs latency = in_ms(stats.clients.latency);
  list.gauge("avg_latency", "Mean latency of client requests, in milliseconds.", latency.average);
  list.gauge("min_latency", "Minimum latency of client requests, in milliseconds.", latency.min);
  list.gauge("max_latency", "Maximum latency of client requests, in milliseconds.", latency.max);
  list.gauge("packets_received", "Packets received from clients.", stats.clients.received);
  list.gauge("packets_sent", "Packets sent to clients.", stats.clients.sent);
  list.gauge("num_alive_connections", "Open client connections.", stats.connections);
  list.gauge("outstanding_requests", "Client requests received and not yet answered.",
             stats.outstanding_requests);
  list.gauge("znode_count", "Number of znodes in the tree.", stats.znodes);
  if (stats.leading) {
    const zab::Leader::ProposalBytes& bytes = stats.leading->proposal_bytes;
    list.gauge("last_proposal_size", "Size of this leader's latest proposal, in bytes.",
               bytes.last);
    list.gauge("min_proposal_size", "Size of this leader's smallest proposal, in bytes.",
               bytes.min);
    list.gauge("max_proposal_size", "Size of this leader's largest proposal, in bytes.", bytes.max);
  }
  list.gauge("watch_count", "Watches registered by this server's clients.", stats.watches);
  list.gauge("ephemerals_count", "Number of ephemeral znodes in the tree.", stats.ephemerals);
  list.gauge("approximate_data_size", "Total size of znode names and data, in bytes.",
             stats.data_bytes);
  list.gauge("max_file_descriptor_count",
             "Maximum number of file descriptors that the process may open.", stats.open_files_max);
  list.gauge("global_sessions", "Open sessions in the whole ensemble.", stats.sessions);
  list.gauge("local_sessions", "Open sessions that only this server knows.", stats.local_sessions);
  list.gauge("non_mtls_local_conn_count",
             "Local connections without TLS. Always 0: they are counted as remote.", 0);
  list.gauge("non_mtls_remote_conn_count", "Open client connections without TLS.",
             stats.connections - stats.port.secure_connections);
  list.gauge("outstanding_tls_handshake", "TLS handshakes with clients that are in progress.",
             stats.port.shaking_hands);
  list.gauge("connection_drop_probability",
             "Probability that connection throttling drops a client. Always 0.", 0.0);
  list.gauge("last_client_response_size", "Size of the latest reply to a client, in bytes.",
             stats.clients.last_reply_bytes);
  list.gauge("max_client_response_size", "Size of the largest reply to a client, in bytes.",
             stats.clients.max_reply_bytes);
  list.gauge("min_client_response_size", "Size of the smallest reply to a client, in bytes.",
             stats.clients.min_reply_bytes);
  list.gauge("auth_failed_count", "Failed client authentication attempts.",
             stats.clients.auth_failures);
  for (const CertificateStats& one : stats.certificates) {
    if (one.expiry.certificate_s == 0) continue;  // a peer port that has only a secret
    const int64_t now_s = stats.now.wall_ms / 1'000;
    list.ours("tls_certificate_expiry_seconds_" + one.port, one.expiry.certificate_s - now_s);
    if (one.rotation) {
      list.ours("tls_old_cas", one.rotation->old_cas);
      list.ours("tls_retired_cas", one.rotation->retired_cas);
      list.ours("tls_old_ca_connections", old_ca_connections(one));
      list.ours("tls_revocations_checksum", one.revocation_sum);
    }
    if (one.expiry.list_s == 0) continue;
    list.ours("tls_revocation_list_expiry_seconds_" + one.port, one.expiry.list_s - now_s);
    list.ours("tls_revocation_list_lifetime_seconds_" + one.port, one.expiry.list_lifetime_s);
  }
  // For tools that compare the members' clocks and free disk space.
  list.ours("wall_clock", stats.now.wall_ms);
  if (machine != nullptr) {
    if (const auto& disk = machine->data_disk) {
      list.ours("data_disk_free_bytes", disk->free_bytes);
      list.ours("data_disk_total_bytes", disk->total_bytes);
    }
    if (const auto& disk = machine->log_disk) {
      list.ours("log_disk_free_bytes", disk->free_bytes);
      list.ours("log_disk_total_bytes", disk->total_bytes);
    }
    if (machine->free_inodes) list.ours("disk_free_inodes", *machine->free_inodes);
    list.ours("quarantined_bytes", machine->damaged_bytes);
    list.ours("data_directory_remounted", machine->is_remounted);
    list.ours("log_directory_lost", machine->is_log_missing);
    list.ours("data_files_unusable", machine->are_files_unusable);
  }
  // For want of it: all writes but deletes, and new sessions too.
  list.ours("writes_refused", stats.disk_space != zab::DiskSpace::kEnough);
  list.ours("sessions_refused", stats.disk_space == zab::DiskSpace::kNone);
  list.ours("data_directory_lost", stats.has_lost_data_directory);
  list.ours("compaction_frees_bytes", stats.compaction.frees_bytes);
  list.ours("compaction_needs_bytes", stats.compaction.needs_bytes);
  list.ours("history_retain_ms", stats.history.retain_ms);
  list.ours("history_begin_ms", stats.history.begin_ms);
  list.ours("history_bytes", stats.history.bytes);
  list.ours("history_failures", stats.history.failures);
  list.ours("history_lacks_space", stats.history.lacks_space);
  list.ours("memory_limit_bytes", stats.memory.limit_bytes());
  list.ours("memory_used_bytes", stats.memory.use.total());
  for (const auto& [kind, bytes] : stats.memory.use.parts()) {
    list.ours("memory_used_bytes_" + std::string(kind), bytes);
  }
  list.ours("memory_full", stats.memory.own != zab::MemorySpace::kEnough);
  // Also if the memory of another voter is full.
  list.ours("memory_refuses_writes", stats.memory.space != zab::MemorySpace::kEnough);
  list.gauge("uptime", "Time since this server started, in milliseconds.", stats.uptime_ms);
  add_ensemble(stats, list);
  list.counter("connection_request_count", "Client connections accepted.", stats.port.accepted);
  list.counter("connection_rejected", "Client connections refused because of a limit.",
               stats.port.rejected);
  list.counter("connection_drop_count", "Client connections that the client closed first.",
               stats.port.dropped);
  list.counter("bytes_received_count", "Bytes received from clients.", stats.port.bytes_received);
  list.counter("response_bytes", "Bytes sent to clients.", stats.port.bytes_sent);
  list.counter("large_requests_rejected",
               "Client requests rejected for an invalid or excessive length.",
               stats.port.bad_frames);
  list.counter("sessionless_connections_expired",
               "Client connections closed for not opening a session in time.",
               stats.port.sessionless_closed);
  list.ours("slow_readers_closed", stats.port.slow_readers_closed);
  list.ours("etcd_connections", stats.port.etcd.connections);
  list.ours("etcd_leases", stats.leases);
  list.ours("enforces_quota", stats.enforces_quota);
  list.ours("soft_quota_exceeded", stats.soft_quota_excesses);
  list.ours("watches_refused", stats.watches_refused);
  list.ours("watch_events_sent", stats.clients.notifications + stats.etcd_watch_events);
  list.counter("unrecoverable_error_count",
               "Unrecoverable errors. Always 0: the first one ends the process.", 0);
  list.counter("stale_sessions_expired", "Sessions that expired while this server was the leader.",
               stats.requests.sessions_expired);
  list.counter("connection_revalidate_count",
               "Requests of this server's clients to resume a session.",
               stats.requests.sessions_claimed);
  list.counter("revalidate_count", "Sessions that resumed on a follower of this leader.",
               stats.applying.sessions_claimed);
  list.counter("looking_count", "Leader elections that this server completed.",
               stats.elections.count);
  list.counter("proposal_count", "Transactions that this server proposed as leader.",
               stats.broadcast.proposals);
  list.counter("commit_count", "Committed transactions applied by this server.",
               stats.applying.applied);
  list.counter("learner_commit_received_count", "Commits that this server received from a leader.",
               stats.broadcast.commits_received);
  list.counter("diff_count",
               "Follower synchronizations that this leader served from its transaction log.",
               stats.broadcast.difference_syncs + stats.broadcast.truncating_syncs);
  list.counter("snap_count", "Follower synchronizations that this leader served with a snapshot.",
               stats.broadcast.snapshot_syncs);
  if (machine != nullptr) list.ours("open_file_descriptor_count", machine->open_files);
  return list.take();
}

std::vector<MntrMetric> mntr_stats(std::string_view version, const Stats& stats,
                                   const MachineStats& machine,
                                   const std::vector<NamespaceQuota>& quotas) {
  std::vector<MntrMetric> list = {{"version", std::string(version)},
                                  {"server_state", std::string(mode_of(stats))}};
  if (stats.role != Role::kStandalone) list.push_back({"peer_state", peer_state_of(stats)});
  if (stats.ensemble != EnsembleId()) list.push_back({"ensemble_id", ensemble_id_of(stats)});
  if (!stats.cluster.empty()) {
    list.push_back({"cluster_name", stats.cluster.full_name()});
    list.push_back({"cluster_id", stats.cluster.id});
  }
  for (const CertificateStats& one : stats.certificates) {
    if (one.rotation) list.push_back({"tls_ca", one.rotation->ca});
  }
  for (MntrMetric& metric : server_stats(stats, &machine)) list.push_back(std::move(metric));
  for (const NamespaceQuota& quota : quotas) {
    for (const auto& [name, help, value] : stats_of(quota)) {
      list.push_back({quota.name + "_" + name, value});
    }
    if (quota.fullest_percent > 0) {
      list.push_back({quota.name + "_quota_fullest_percent", quota.fullest_percent});
    }
    if (quota.is_unenforced) list.push_back({quota.name + "_quota_unenforced", int64_t{1}});
  }
  for (const Summary& summary : summaries_of(stats)) add_summary(summary, list);
  return list;
}

std::array<QuotaMetric, 4> stats_of(const NamespaceQuota& quota) {
  return {{{"quota_count_limit_per_namespace", "Znode count quota, by top-level namespace.",
            quota.count_limit},
           {"quota_bytes_limit_per_namespace", "Byte quota, by top-level namespace.",
            quota.bytes_limit},
           {"quota_count_usage_per_namespace",
            "Znodes counted against a quota, by top-level namespace.", quota.count_usage},
           {"quota_bytes_usage_per_namespace",
            "Bytes counted against a quota, by top-level namespace.", quota.bytes_usage}}};
}

std::vector<Summary> summaries_of(const Stats& stats) {
  Histogram reads;
  Histogram updates;
  for (size_t place = 0; place < replica::RequestStats::kOperations; ++place) {
    const OpCode op = replica::RequestStats::operation_at(place);
    (is_write(op) ? updates : reads) += stats.requests.latency_us[place];
  }
  const auto once = [](int64_t value) {
    Histogram values;
    values.add(value);
    return values;
  };
  const auto& [created, deleted, changed, children] = stats.requests.watchers;
  const StartStats& start = stats.start;
  constexpr int64_t kMs = 1'000;
  return {
      {"readlatency", "Latency of read requests, in milliseconds.", reads, kMs, true},
      {"updatelatency", "Latency of write requests, in milliseconds.", updates, kMs, true},
      {"proposal_latency", "Time from a proposal until a quorum has it on disk, in milliseconds.",
       stats.broadcast.proposal_us, kMs, true},
      {"quorum_ack_latency",
       "Time from a proposal until a quorum acknowledges it, in milliseconds.",
       stats.broadcast.proposal_us, kMs, true},
      {"propagation_latency", "Time from a proposal until this server applies it, in milliseconds.",
       stats.applying.propagation_us, kMs, true},
      {"fsynctime", "Time to write and fsync a batch of the transaction log, in milliseconds.",
       stats.flushes.duration_us, kMs},
      {"snapshottime", "Time to write one checkpoint, in milliseconds.", stats.checkpoint_us, kMs},
      {"election_time", "Duration of leader elections, in milliseconds.",
       stats.elections.durations_us, kMs},
      {"sync_processor_batch_size", "Records per fsync of the transaction log.",
       stats.flushes.records},
      {"node_created_watch_count", "Watches triggered per znode creation.", created},
      {"node_deleted_watch_count", "Watches triggered per znode deletion.", deleted},
      {"node_changed_watch_count", "Watches triggered per change of a znode's data.", changed},
      {"node_children_watch_count", "Watches triggered per change of a znode's children.",
       children},
      {.name = "dbinittime",
       .help = "Time to load the database and replay the log at startup, in milliseconds.",
       .values = once(start.tree_ms + start.replay_ms),
       .lasts = true},
      {.name = "startup_txns_loaded",
       .help = "Transactions replayed from the log at startup.",
       .values = once(static_cast<int64_t>(start.replayed)),
       .lasts = true}};
}

std::vector<MntrMetric> lines_for_reader(std::vector<MntrMetric> list, const Stats& stats,
                                         bool is_operator) {
  std::erase_if(list, [&](const MntrMetric& line) {
    if (is_operator) return false;
    // topoctl 0.2.0 would take a server with an ensemble id but no cluster id for a foreign one.
    if (line.name == "ensemble_id") return !stats.cluster.empty();
    return line.name == "cluster_name" || line.name == "cluster_id" || line.name == "tls_ca";
  });
  for (const CertificateStats& port : stats.certificates) {
    if (is_operator) add_presented(port, list);
  }
  // topoctl 0.2.0 compares the members' ids as text, and an older member's is hexadecimal.
  const auto id = std::ranges::find(list, "ensemble_id", &MntrMetric::name);
  if (id != list.end() && !stats.has_older_member) {
    id->value = static_cast<int64_t>(stats.ensemble.value());
  }
  return list;
}

std::string mntr_text(const std::vector<MntrMetric>& list) {
  std::string text;
  for (const MntrMetric& metric : list) {
    text.append("zk_").append(metric.name).append("\t").append(written(metric.value)).append("\n");
  }
  return text;
}

}  // namespace topod::admin
