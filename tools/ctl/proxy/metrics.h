// The Prometheus metrics of the proxy. Any thread.
#pragma once

#include <prometheus/counter.h>
#include <prometheus/gauge.h>
#include <prometheus/registry.h>

#include <string>

namespace topod::ctl::proxy {

// The metrics of one ensemble. They are never removed from the registry.
struct ClusterMetrics {
  ClusterMetrics(prometheus::Registry& registry, const std::string& cell);

  prometheus::Gauge& listening;
  prometheus::Gauge& searching;
  prometheus::Gauge& connections;
  prometheus::Counter& refused_connections;
  prometheus::Counter& member_changes;
  prometheus::Counter& sessions_resumed;
  prometheus::Counter& sessions_disconnected;
  prometheus::Counter& writes_applied;
  prometheus::Counter& writes_resent;
  prometheus::Counter& writes_unknown;
};

}  // namespace topod::ctl::proxy
