// Figures under the names that ZooKeeper gives them, with a few of our own, in the order of the
// lines of mntr. /commands/monitor shows all of them too, /metrics those that are metrics in
// ZooKeeper. Pure.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "proto/base/histogram.h"
#include "server/admin/figures.h"
#include "server/admin/view.h"

namespace topod::admin {

struct MntrFigure {
  enum class Metric { kNone, kGauge, kCounter };  // what it is in ZooKeeper's metrics
  std::string name;                               // without "zk_"
  std::variant<int64_t, double, std::string> value;
  Metric metric = Metric::kNone;
};
// Those that are one number for the server; without `machine`, only what is known without it.
[[nodiscard]] std::vector<MntrFigure> server_figures(const Figures& figures,
                                                     const MachineFigures* machine);
// All that mntr shows.
[[nodiscard]] std::vector<MntrFigure> mntr_figures(std::string_view version, const Figures& figures,
                                                   const MachineFigures& machine,
                                                   const std::vector<NamespaceQuota>& quotas);

// Under their names, without that of the namespace.
[[nodiscard]] std::array<std::pair<const char*, int64_t>, 4> figures_of(
    const NamespaceQuota& quota);

// What was measured since the start.
struct Summary {
  std::string_view name;
  Histogram values;
  int64_t unit = 1;          // of what is shown, in the histogram's
  bool is_advanced = false;  // as ZooKeeper calls those that have all the percentiles
  bool lasts = false;        // of the start: its quantiles are not of the last minutes
};
// Latencies and how long the disk, elections and the start took, in milliseconds; log records per
// flush; clients per watch event; transactions that the start replayed.
[[nodiscard]] std::vector<Summary> summaries_of(const Figures& figures);

}  // namespace topod::admin
