// What monitoring shows of etcd's clients, on servers that serve them.
#include "server/admin/metrics.h"

namespace topod::admin {

using prometheus::MetricType;

void add_etcd_metrics(const Stats& stats, MetricFamilies& families) {
  const loop::EtcdStats& etcd = stats.port.etcd;
  if (!etcd.is_served) return;
  // Under etcd's names, as on the client port for a client without a certificate.
  const bool has_leader = stats.role != Role::kLooking;
  families.gauge("etcd_server_has_leader", "1 if this server knows a leader, otherwise 0.",
                 has_leader ? 1 : 0);
  families.gauge("etcd_server_is_leader", "1 if this server is the leader, otherwise 0.",
                 has_leader && leads(stats) ? 1 : 0);
  families.gauge("etcd_mvcc_db_total_size_in_bytes", "Size of the data of all znodes.",
                 number(stats.data_bytes));
  families.gauge("topod_etcd_connections", "Open client connections that use the etcd API.",
                 number(etcd.connections));
  families.family("topod_etcd_calls_total", MetricType::Counter,
                  "Completed etcd API calls, by method and status.");
  for (const auto& [call, count] : etcd.calls) {
    families.add(number(count),
                 {{"method", std::string(call.first)}, {"code", std::string(call.second)}});
  }
}

}  // namespace topod::admin
