#include "tools/ctl/proxy/metrics.h"

#include <utility>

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
    : searching(gauge(registry, {{"cell", cell}}, "topod_proxy_searching",
                      "1 while the proxy needs a member with a quorum and has none.")),
      connections(
          gauge(registry, {{"cell", cell}}, "topod_proxy_connections", "Open client connections.")),
      refused_connections(
          counter(registry, {{"cell", cell}}, "topod_proxy_refused_connections_total",
                  "Connections refused for their user, their protocol or their number.")),
      member_changes(counter(registry, {{"cell", cell}}, "topod_proxy_member_changes_total",
                             "Changes of the member in use.")),
      stalls(counter(
          registry, {{"cell", cell}}, "topod_proxy_stalls_total",
          "Times that no sign of a quorum arrived from the member in use for about a second.")),
      sessions_resumed(counter(registry, {{"cell", cell}}, "topod_proxy_sessions_resumed_total",
                               "ZooKeeper sessions resumed while their clients stayed connected.")),
      sessions_disconnected(counter(registry, {{"cell", cell}},
                                    "topod_proxy_sessions_disconnected_total",
                                    "ZooKeeper clients that the proxy had to disconnect, except "
                                    "those that can never move from a member that stops cleanly.")),
      writes_applied(writes(registry, cell, "applied")),
      writes_resent(writes(registry, cell, "resent")),
      writes_unknown(writes(registry, cell, "unknown")) {}

void ProcessMetrics::set_listening(const std::map<std::string, int>& open_ports) {
  auto& family = prometheus::BuildGauge()
                     .Name("topod_proxy_listening")
                     .Help("Open ports of this ensemble; 0 if the proxy cannot serve it.")
                     .Register(registry_);
  for (const auto& [cell, series] : std::exchange(listening_, {})) {
    if (!open_ports.contains(cell)) family.Remove(series);
  }
  for (const auto& [cell, count] : open_ports) {
    listening_[cell] = &family.Add({{"cell", cell}});
    listening_[cell]->Set(count);
  }
}

void ProcessMetrics::set_restart_would_fail(bool would_fail) {
  gauge(registry_, {}, "topod_proxy_restart_would_fail",
        "1 if the proxy's certificate files are unusable or refused, otherwise 0.")
      .Set(would_fail ? 1 : 0);
}

void ProcessMetrics::set_certificate_expiry(int64_t left_s) {
  gauge(registry_, {}, "topod_proxy_certificate_expiry_seconds",
        "Time until the proxy's certificate or its CA expires; negative once it has expired.")
      .Set(static_cast<double>(left_s));
}

}  // namespace topod::ctl::proxy
