// The metrics for Prometheus: our own (topod_*), those under ZooKeeper's names for existing
// dashboards, and the process' (process_*).
//
// `Metrics::Collect` runs on a thread of the HTTP server's. It asks the loop for plain values and
// waits a moment for them. If the loop does not answer, there is topod_loop_answered 0 and only
// what does not need the loop.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <vector>

#include <prometheus/collectable.h>

#include "server/admin/metric_families.h"
#include "server/admin/metrics_view.h"

namespace topod::admin {

class Metrics final : public prometheus::Collectable {
 public:
  // Safe from any thread; nothing: the loop did not answer in time.
  using Ask = std::function<std::optional<MetricsView>()>;

  explicit Metrics(Ask ask) : ask_(std::move(ask)) {}

  enum class Names { kAll, kWithoutZooKeepers };
  [[nodiscard]] std::vector<prometheus::MetricFamily> collect(Names names) const;
  [[nodiscard]] std::vector<prometheus::MetricFamily> Collect() const override {
    return collect(Names::kAll);
  }

 private:
  Ask ask_;
};

// metrics.cc
void add_server_metrics(const MetricsView& view, MetricFamilies& families);
// ensemble_metrics.cc
void add_ensemble_metrics(const Stats& stats, MetricFamilies& families);
void add_storage_metrics(const Stats& stats, const TreeMetrics& tree, MetricFamilies& families);
// disk_metrics.cc
void add_disk_metrics(const MetricsView& view, MetricFamilies& families);
// tls_metrics.cc
void add_tls_metrics(const Stats& stats, MetricFamilies& families);
// etcd_metrics.cc
void add_etcd_metrics(const Stats& stats, MetricFamilies& families);
// memory_metrics.cc
void add_memory_metrics(const Stats& stats, MetricFamilies& families);
// zookeeper_metrics.cc
void add_zookeeper_metrics(const MetricsView& view, uint64_t open_files, MetricFamilies& families);

// process_metrics.cc. Read from the system, not for the loop.
struct ProcessStats {
  double cpu_seconds = 0;
  double resident_bytes = 0;
  double virtual_bytes = 0;
  double start_seconds = 0;  // since 1970
  uint64_t threads = 0;
  uint64_t open_files = 0;
  uint64_t open_files_max = 0;
};
[[nodiscard]] ProcessStats read_process();
void add_process_metrics(const ProcessStats& process, MetricFamilies& families);

}  // namespace topod::admin
