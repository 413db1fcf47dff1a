// What monitoring shows of etcd's clients, on servers that serve them.
#include "server/admin/metrics.h"

namespace topod::admin {

using prometheus::MetricType;

void add_etcd_metrics(const Stats& stats, MetricFamilies& families) {
  const loop::EtcdStats& etcd = stats.port.etcd;
  if (!etcd.is_served) return;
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
