#include "server/admin/metrics.h"

#include <chrono>

#include "proto/base/escape.h"
#include "server/config/version.h"

namespace topod::admin {

namespace {

using prometheus::MetricType;

constexpr const char* kCompiler =
#if defined(__clang__)
    "clang " __clang_version__;
#else
    "gcc " __VERSION__;
#endif

void add_operations(const replica::RequestStats& requests, MetricFamilies& families) {
  // Of the operations that were asked at least once.
  const auto each = [&](std::string name, MetricType type, std::string_view help, auto add) {
    families.family(std::move(name), type, help);
    for (size_t place = 0; place < replica::RequestStats::kOperations; ++place) {
      if (requests.latency_us[place].count() == 0) continue;
      add(place, std::string(name_of(replica::RequestStats::operation_at(place))));
    }
  };
  each("topod_requests_total", MetricType::Counter, "Client requests answered, by operation.",
       [&](size_t place, const std::string& operation) {
         families.add(number(requests.latency_us[place].count()), {{"operation", operation}});
       });
  each("topod_request_errors_total", MetricType::Counter,
       "Client requests answered with an error, by operation.",
       [&](size_t place, const std::string& operation) {
         families.add(number(requests.errors[place]), {{"operation", operation}});
       });
  each("topod_request_duration_seconds", MetricType::Histogram,
       "Time from the event-loop iteration that read a client request until its reply, by "
       "operation.",
       [&](size_t place, const std::string& operation) {
         families.add(requests.latency_us[place], kSeconds, {{"operation", operation}});
       });
}

void add_errors(const MetricsView& view, MetricFamilies& families) {
  families.family("topod_request_errors_by_code_total", MetricType::Counter,
                  "ZooKeeper API requests answered with an error, by error code.");
  const auto& errors = view.stats.requests.errors_by_code;
  for (size_t negated = 1; negated < errors.size(); ++negated) {
    const auto code = static_cast<ErrorCode>(-static_cast<int32_t>(negated));
    // Prometheus cannot see the first increase of a series that did not exist before.
    const bool is_common = code == ErrorCode::kNoNode || code == ErrorCode::kNodeExists ||
                           code == ErrorCode::kBadVersion || code == ErrorCode::kNoAuth ||
                           code == ErrorCode::kQuotaExceeded || code == ErrorCode::kSystemError;
    if (errors[negated] == 0 && !is_common) continue;
    families.add(number(errors[negated]), {{"code", std::string(name_of(code))}});
  }
  families.counter("topod_denied_requests_total",
                   "Requests of either API that were answered with NoAuth or PermissionDenied.",
                   number(view.failures.denied));
  families.counter("topod_oversized_requests_total",
                   "Requests of either API that were refused for exceeding jute.maxbuffer.",
                   number(view.failures.oversized));
  families.counter("topod_duplicate_server_refusals_total",
                   "Peer connections refused because another process has the same server id.",
                   number(view.failures.clones));
}

void add_refusals(const MetricsView& view, MetricFamilies& families) {
  families.family("topod_refusals_total", MetricType::Counter,
                  "Connections, sessions, watches and peers that were refused, by reason.");
  std::map<std::string, uint64_t> counts = refusal_counts(view.stats);
  counts.insert(view.rejections.begin(), view.rejections.end());
  for (const char* limit : {"maxCnxns", "maxClientCnxns"}) counts.try_emplace(limit);
  for (const auto& [reason, count] : counts) families.add(number(count), {{"reason", reason}});
  families.family("topod_client_failures", MetricType::Gauge,
                  "Refusals, lost sessions and large replies of the last ten minutes, by reason, "
                  "for the clients that had the most. The path is that of the latest one.");
  for (const ClientFailures& one : view.recent_failures) {
    families.add(
        number(one.count),
        {{"reason", one.reason}, {"client", escaped(one.client)}, {"path", escaped(one.path)}});
  }
}

void add_writers(const WriterRates& writers, MetricFamilies& families) {
  families.family("topod_client_written_bytes_per_second", MetricType::Gauge,
                  "Bytes of writes in the last minute, for the three clients that had the most, if "
                  "they had a mebibyte.");
  for (const auto& [client, rate] : writers.bytes)
    families.add(rate, {{"client", escaped(client)}});
  families.family("topod_client_failed_writes_per_second", MetricType::Gauge,
                  "Failed writes in the last minute, for the three clients that had the most, if "
                  "they had 100. A connection counts only while most of its writes fail.");
  for (const auto& [client, rate] : writers.failed)
    families.add(rate, {{"client", escaped(client)}});
}

void add_clients(const Stats& stats, MetricFamilies& families) {
  families.gauge("topod_connections", "Open client connections.", number(stats.connections));
  families.counter("topod_connections_accepted_total", "Client connections accepted.",
                   number(stats.port.accepted));
  families.counter("topod_delayed_requests_total",
                   "Client requests delayed by the rate limit maxRequestsPerSecondPerAddress.",
                   number(stats.port.delayed_requests));
  families.counter("topod_received_bytes_total", "Bytes received from clients.",
                   number(stats.port.bytes_received));
  families.counter("topod_sent_bytes_total", "Bytes sent to clients.",
                   number(stats.port.bytes_sent));
  families.gauge("topod_unsent_bytes",
                 "Bytes of replies and watch events that clients have not read yet.",
                 number(stats.port.unsent_bytes));
  families.gauge("topod_outstanding_requests",
                 "Client requests waiting for the transaction log or behind other requests.",
                 number(stats.outstanding_requests));
  families.gauge(
      "topod_outstanding_bytes",
      "Bytes of client requests waiting for the transaction log or behind other requests.",
      number(stats.outstanding_bytes));
  families.gauge("topod_in_flight_requests",
                 "Transactions not yet applied, plus requests not yet forwarded to a leader.",
                 number(stats.requests_in_flight));
  families.gauge("topod_sessions", "Open sessions in the whole ensemble.", number(stats.sessions));
  families.counter("topod_sessions_established_total", "Sessions opened or resumed on this server.",
                   number(stats.requests.sessions_begun));
  families.counter(
      "topod_sessions_lost_total",
      "Sessions, and etcd leases with a lock, that expired while this server was the leader.",
      number(stats.requests.sessions_expired));
  families.gauge("topod_watches", "Watches registered by this server's ZooKeeper and etcd clients.",
                 number(stats.watches));
  families.counter("topod_watch_events_total", "Watch events sent to ZooKeeper and etcd clients.",
                   number(stats.clients.notifications + stats.etcd_watch_events));
}

void add_loads(const std::vector<LoadMetrics>& loads, const std::string& by,
               const std::string& label, MetricFamilies& families) {
  families.family("topod_" + by + "_requests_total", MetricType::Counter,
                  "Client requests by " + label + ", estimated by sampling one in sixteen.");
  for (const LoadMetrics& load : loads) families.add(number(load.requests), {{label, load.name}});
  families.family("topod_" + by + "_received_bytes_total", MetricType::Counter,
                  "Bytes of client requests by " + label + ".");
  for (const LoadMetrics& load : loads) families.add(number(load.bytes), {{label, load.name}});
}

void add_lock_counts(const std::vector<LockMetrics>& locks, MetricFamilies& families) {
  families.family("topod_lock_wait_seconds", MetricType::Histogram,
                  "Time that clients waited before they acquired a lock. Reported by the leader.");
  for (const LockMetrics& lock : locks) families.add(lock.wait_us, kSeconds, {{"path", lock.path}});
  families.family("topod_lock_hold_seconds", MetricType::Histogram,
                  "Time that locks were held, observed on release. Reported by the leader.");
  for (const LockMetrics& lock : locks) families.add(lock.hold_us, kSeconds, {{"path", lock.path}});
  families.family("topod_lock_ends_total", MetricType::Counter,
                  "Finished lock attempts by outcome: released, lost with the session, or given_up "
                  "while waiting. Reported by the leader.");
  for (const LockMetrics& lock : locks) {
    families.add(number(lock.released), {{"path", lock.path}, {"end", "released"}});
    families.add(number(lock.lost), {{"path", lock.path}, {"end", "lost"}});
    families.add(number(lock.given_up), {{"path", lock.path}, {"end", "given_up"}});
  }
}

void add_locks_now(const std::vector<LockMetrics>& locks, MetricFamilies& families) {
  const auto gauges = [&](std::string name, std::string_view help, auto value) {
    families.family(std::move(name), MetricType::Gauge, help);
    for (const LockMetrics& lock : locks) families.add(value(lock), {{"path", lock.path}});
  };
  gauges("topod_lock_holders", "Current lock holders and election leaders. Reported by the leader.",
         [](const LockMetrics& lock) { return number(lock.holders); });
  gauges("topod_lock_waiters",
         "Clients currently waiting for a lock or an election. Reported by the leader.",
         [](const LockMetrics& lock) { return number(lock.waiters); });
  gauges("topod_lock_longest_wait_seconds",
         "Longest current wait for a lock in or below a directory named locks. Reported by the "
         "leader.",
         [](const LockMetrics& lock) { return static_cast<double>(lock.longest_wait_us) * 1e-6; });
  gauges(
      "topod_lock_longest_hold_seconds",
      "Longest current hold of a lock in or below a directory named locks. Reported by the leader.",
      [](const LockMetrics& lock) { return static_cast<double>(lock.longest_hold_us) * 1e-6; });
}

}  // namespace

Histogram latencies_us(const Stats& stats, bool (*is_meant)(OpCode)) {
  Histogram all;
  for (size_t place = 1; place < replica::RequestStats::kOperations; ++place) {
    if (is_meant(replica::RequestStats::operation_at(place)))
      all += stats.requests.latency_us[place];
  }
  return all;
}

Histogram write_latencies_us(const Stats& stats) {
  return latencies_us(stats, is_write) += stats.etcd_writes_us;
}

const char* refusal_of(replica::CloseReason reason) {
  using replica::CloseReason;
  switch (reason) {
    case CloseReason::kNone:
    case CloseReason::kClosedByClient: return nullptr;
    case CloseReason::kMalformedConnect: return "malformed_connect";
    case CloseReason::kMalformedRequest: return "malformed_request";
    case CloseReason::kZxidAhead: return "client_ahead";
    case CloseReason::kSessionRefused: return "session_unknown";
    case CloseReason::kSessionMoved: return "session_moved";
    case CloseReason::kSessionExpired: return "session_expired";
    case CloseReason::kUnknownOperation: return "unknown_operation";
    case CloseReason::kAuthenticationFailed: return "authentication_failed";
    case CloseReason::kAuthenticationRequired: return "authentication_required";
    case CloseReason::kNoLogSpace: return "no_disk_space";
    case CloseReason::kNoMemory: return "no_memory";
    case CloseReason::kTooMuchUnsent: return "too_much_unsent";
    case CloseReason::kNoQuorum: return "no_quorum";
    case CloseReason::kDiverged: return "diverged";
    case CloseReason::kReadOnlyEnds: return "read_only_ends";
    case CloseReason::kSnapshotInstalled: return "snapshot_installed";
  }
  return nullptr;
}

std::map<std::string, uint64_t> refusal_counts(const Stats& stats) {
  std::map<std::string, uint64_t> counts = {
      {"bad_frame", stats.port.bad_frames},
      {"no_session_in_time", stats.port.sessionless_closed},
      {"slow_reader", stats.port.slow_readers_closed},
      {"too_many_watches", stats.watches_refused},
      {"write_without_disk_space", stats.requests.writes_without_room},
      {"write_without_memory", stats.requests.writes_without_memory},
      {"peer", stats.refused_peers.count}};
  const auto& closed = stats.requests.closed;
  for (size_t i = 0; i < closed.size(); ++i) {
    const char* reason = refusal_of(static_cast<replica::CloseReason>(i));
    if (reason != nullptr) counts[reason] = closed[i];
  }
  return counts;
}

void add_server_metrics(const MetricsView& view, MetricFamilies& families) {
  const Stats& stats = view.stats;
  families.gauge("topod_uptime_seconds", "Time since this server started.",
                 static_cast<double>(stats.uptime_ms) * 1e-3);
  families.gauge("topod_restart_would_fail",
                 "1 if the configuration, secret, key or data files are unusable as they are now, "
                 "otherwise 0.",
                 stats.would_fail_to_restart ? 1 : 0);
  families.family("topod_cluster_info", MetricType::Gauge,
                  "The id of this server's ensemble, and its name if it belongs to a deployment, "
                  "in the labels. The value is always 1.");
  families.add(1, {{"ensemble_id", ensemble_id_of(stats)},
                   {"cluster_name", stats.cluster.full_name()},
                   {"cluster_id", stats.cluster.id}});
  add_operations(stats.requests, families);
  families.family("topod_write_duration_seconds", MetricType::Histogram,
                  "Time that this server took to answer the writes of ZooKeeper and etcd clients.");
  families.add(write_latencies_us(stats), kSeconds);
  families.counter("topod_loop_stalled_seconds_total",
                   "Time in which the event loop was due, but its thread did not run.",
                   static_cast<double>(view.stalled_ms) * 1e-3);
  families.counter("topod_loop_pauses_total",
                   "Stalls of the event loop that lasted a second or more.", number(view.pauses));
  add_errors(view, families);
  add_refusals(view, families);
  add_writers(view.writers, families);
  add_clients(stats, families);
  families.gauge("topod_znodes", "Number of znodes in the tree.", number(stats.znodes));
  families.gauge("topod_ephemeral_znodes", "Number of ephemeral znodes in the tree.",
                 number(stats.ephemerals));
  families.gauge("topod_data_bytes", "Total size of znode names and data.",
                 number(stats.data_bytes));
  families.gauge("topod_zxid", "Zxid of the last transaction that this server applied.",
                 static_cast<double>(stats.applied.value()));
  add_loads(view.by_address, "client", "address", families);
  families.family("topod_client_connections", MetricType::Gauge,
                  "Open client connections, by address.");
  for (const LoadMetrics& load : view.by_address) {
    families.add(number(load.connections), {{"address", load.name}});
  }
  families.family("topod_client_leases", MetricType::Gauge,
                  "Leases that connected etcd clients keep alive, by address.");
  for (const auto& [address, count] : view.leases_by_address) {
    families.add(number(count), {{"address", address}});
  }
  add_loads(view.by_path, "path", "path", families);
  add_lock_counts(view.locks, families);
  add_locks_now(view.locks, families);
  families.family("topod_lock_long_wait_seconds", MetricType::Gauge,
                  "The ten longest current lock waits of a minute or more, by the lock's full "
                  "path. Elections and groups are left out. Reported by the leader.");
  for (const LockWait& wait : view.long_lock_waits) {
    families.add(static_cast<double>(wait.wait_us) * 1e-6, {{"path", wait.path}});
  }
  families.family("topod_lock_abandoned", MetricType::Gauge,
                  "For up to ten Vitess locks that will not expire soon: 1 if this server has no "
                  "sign that the holder is alive. A lock is abandoned if no member reports 0.");
  for (const auto& [path, is_abandoned] : view.lasting_locks) {
    families.add(is_abandoned ? 1 : 0, {{"path", path}});
  }
  families.counter(
      "topod_lock_contenders_not_followed_total",
      "Lock contenders left out of the lock metrics because there were too many to track.",
      number(view.locks_not_followed));
}

std::vector<prometheus::MetricFamily> Metrics::collect(Names names) const {
  const auto began = std::chrono::steady_clock::now();
  const std::optional<MetricsView> view = ask_();
  const std::chrono::duration<double> waited = std::chrono::steady_clock::now() - began;
  MetricFamilies families;
  families.family("topod_build_info", MetricType::Gauge,
                  "Build information of this topod binary, in the labels. The value is always 1.");
  families.add(1, {{"version", std::string(config::topod_version())}, {"compiler", kCompiler}});
  families.gauge("topod_loop_answered",
                 "1 if the event loop answered this scrape in time, otherwise 0.", view ? 1 : 0);
  families.gauge("topod_loop_answer_seconds", "Time that this scrape waited for the event loop.",
                 waited.count());
  const ProcessStats process = read_process();
  add_process_metrics(process, families);
  if (!view) return families.take();
  add_server_metrics(*view, families);
  add_tls_metrics(view->stats, families);
  add_etcd_metrics(view->stats, families);
  add_memory_metrics(view->stats, families);
  add_ensemble_metrics(view->stats, families);
  add_storage_metrics(view->stats, view->tree, families);
  add_disk_metrics(*view, families);
  if (names == Names::kAll) add_zookeeper_metrics(*view, process.open_files, families);
  return families.take();
}

}  // namespace topod::admin
