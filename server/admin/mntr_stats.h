// Stats under the names that ZooKeeper gives them, with a few of our own, in the order of the
// lines of mntr. /commands/monitor shows all of them too, /metrics those that are metrics in
// ZooKeeper. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "proto/base/histogram.h"
#include "server/admin/stats.h"
#include "server/admin/view.h"

namespace topod::admin {

struct MntrMetric {
  enum class Metric { kNone, kGauge, kCounter };  // what it is in ZooKeeper's metrics
  std::string name;                               // without "zk_"
  std::variant<int64_t, double, std::string> value;
  Metric metric = Metric::kNone;
  const char* help = "";
};
// Those that are one number for the server; without `machine`, only what is known without it.
[[nodiscard]] std::vector<MntrMetric> server_stats(const Stats& stats, const MachineStats* machine);
// All that mntr shows.
[[nodiscard]] std::vector<MntrMetric> mntr_stats(std::string_view version, const Stats& stats,
                                                 const MachineStats& machine,
                                                 const std::vector<NamespaceQuota>& quotas);

// Monitoring agents expect a number in every line of mntr that ZooKeeper has no text in, but
// topoctl 0.2.0 reads the ensemble's identity there. Only an operator therefore gets the lines with
// text.
[[nodiscard]] std::vector<MntrMetric> lines_for_reader(std::vector<MntrMetric> list,
                                                       const Stats& stats, bool is_operator);

[[nodiscard]] size_t old_ca_connections(const CertificateStats& port);
// Returns the client certificates that expire first, and the first of those from an old CA.
[[nodiscard]] std::vector<const tls::Presented*> notable_presented(const CertificateStats& port);

struct QuotaMetric {
  const char* name;  // without the namespace
  const char* help;
  int64_t value;
};
[[nodiscard]] std::array<QuotaMetric, 4> stats_of(const NamespaceQuota& quota);

// What was measured since the start.
struct Summary {
  std::string_view name;
  const char* help;
  Histogram values;
  int64_t unit = 1;          // of what is shown, in the histogram's
  bool is_advanced = false;  // as ZooKeeper calls those that have all the percentiles
  bool lasts = false;        // of the start: its quantiles are not of the last minutes
};
// Latencies and how long the disk, elections and the start took, in milliseconds; log records per
// flush; clients per watch event; transactions that the start replayed.
[[nodiscard]] std::vector<Summary> summaries_of(const Stats& stats);

}  // namespace topod::admin
