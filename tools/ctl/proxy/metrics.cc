#include "tools/ctl/proxy/metrics.h"

namespace topod::ctl::proxy {

namespace {

prometheus::Gauge& gauge(prometheus::Registry& registry, const prometheus::Labels& labels,
                         const char* name, const char* help) {
  return prometheus::BuildGauge().Name(name).Help(help).Register(registry).Add(labels);
}

prometheus::Counter& counter(prometheus::Registry& registry, const prometheus::Labels& labels,
                             const char* name, const char* help) {
  return prometheus::BuildCounter().Name(name).Help(help).Register(registry).Add(labels);
}

prometheus::Counter& writes(prometheus::Registry& registry, const std::string& cell,
                            const char* outcome) {
  return counter(registry, {{"cell", cell}, {"outcome", outcome}},
                 "topod_proxy_unanswered_writes_total",
                 "ZooKeeper writes whose connection broke before the reply.");
}

}  // namespace

ClusterMetrics::ClusterMetrics(prometheus::Registry& registry, const std::string& cell)
    : listening(gauge(registry, {{"cell", cell}}, "topod_proxy_listening",
                      "Open ports of this ensemble.")),
      searching(gauge(registry, {{"cell", cell}}, "topod_proxy_searching",
                      "1 while the proxy needs a member with a quorum and has none.")),
      connections(
          gauge(registry, {{"cell", cell}}, "topod_proxy_connections", "Open client connections.")),
      refused_connections(
          counter(registry, {{"cell", cell}}, "topod_proxy_refused_connections_total",
                  "Connections refused for their user, their protocol or their number.")),
      member_changes(counter(registry, {{"cell", cell}}, "topod_proxy_member_changes_total",
                             "Changes of the member in use.")),
      sessions_resumed(counter(registry, {{"cell", cell}}, "topod_proxy_sessions_resumed_total",
                               "ZooKeeper sessions resumed while their clients stayed connected.")),
      sessions_disconnected(counter(registry, {{"cell", cell}},
                                    "topod_proxy_sessions_disconnected_total",
                                    "ZooKeeper clients that the proxy had to disconnect.")),
      writes_applied(writes(registry, cell, "applied")),
      writes_resent(writes(registry, cell, "resent")),
      writes_unknown(writes(registry, cell, "unknown")) {}

}  // namespace topod::ctl::proxy
