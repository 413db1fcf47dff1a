// The metrics that have a name in ZooKeeper 3.9 and mean the same here, under that name: without a
// prefix, counters without _total, times in milliseconds. For dashboards and alerts that exist.
#include <algorithm>
#include <utility>

#include "server/admin/metrics.h"
#include "server/admin/mntr_stats.h"

namespace topod::admin {

namespace {

using prometheus::MetricType;

void add_quotas(const std::vector<NamespaceQuota>& quotas, MetricFamilies& families) {
  const auto names = stats_of({});
  for (size_t i = 0; i < names.size(); ++i) {
    families.family(names[i].name, MetricType::Gauge, names[i].help);
    for (const NamespaceQuota& quota : quotas) {
      families.add(static_cast<double>(stats_of(quota)[i].value), {{"key", quota.name}});
    }
  }
}

// With ZooKeeper's quantiles.
void add_summary(const Summary& summary, const Histogram& recent, MetricFamilies& families) {
  const auto in_unit = [&](int64_t value) {
    return static_cast<double>(value) / static_cast<double>(summary.unit);
  };
  families.family(std::string(summary.name), MetricType::Summary, summary.help);
  MetricFamilies::Summary shown{summary.values.count(), in_unit(summary.values.sum()), {}};
  for (const double part : {0.5, 0.9, 0.99}) {
    shown.quantiles.push_back({part, in_unit(recent.quantile(part))});
    if (!summary.is_advanced) break;  // the median only
  }
  families.add(std::move(shown));
}

void add_traffic(const MetricsView& view, const char* name, const char* help,
                 Histogram NamespaceMetrics::* bytes, MetricFamilies& families) {
  families.family(name, MetricType::Summary, help);
  for (const auto& [key, one] : view.by_namespace) {
    const Histogram& all = one.*bytes;
    if (all.count() == 0) continue;
    Histogram now = all;
    const auto earlier = view.a_minute_ago.by_namespace.find(key);
    // It has less than it had where an idle prefix has lost its place.
    if (earlier != view.a_minute_ago.by_namespace.end() &&
        (earlier->second.*bytes).count() <= all.count()) {
      now -= earlier->second.*bytes;
    }
    families.add({.count = all.count() * one.weight,
                  .sum = static_cast<double>(all.sum() * one.weight),
                  .quantiles = {{0.5, static_cast<double>(now.quantile(0.5))}}},
                 {{"key", key}});
  }
}

}  // namespace

void add_zookeeper_metrics(const MetricsView& view, uint64_t open_files, MetricFamilies& families) {
  for (const MntrMetric& metric : server_stats(view.stats, nullptr)) {
    const auto* whole = std::get_if<int64_t>(&metric.value);
    const double value =
        whole != nullptr ? static_cast<double>(*whole) : std::get<double>(metric.value);
    const char* help = metric.help;
    if (metric.metric == MntrMetric::Metric::kGauge) families.gauge(metric.name, help, value);
    if (metric.metric == MntrMetric::Metric::kCounter) families.counter(metric.name, help, value);
  }
  add_quotas(view.quotas, families);
  families.gauge("open_file_descriptor_count", "Open file descriptors of the process.",
                 number(open_files));
  const auto earlier = summaries_of(view.a_minute_ago.stats);
  for (const Summary& summary : summaries_of(view.stats)) {
    Histogram recent = summary.values;
    const auto before = std::ranges::find(earlier, summary.name, &Summary::name);
    if (!summary.lasts && before != earlier.end()) recent -= before->values;
    add_summary(summary, recent, families);
  }
  add_traffic(view, "read_per_namespace",
              "Estimated bytes read by clients, by top-level namespace.",
              &NamespaceMetrics::read_bytes, families);
  add_traffic(view, "write_per_namespace",
              "Estimated bytes written by clients, by top-level namespace.",
              &NamespaceMetrics::written_bytes, families);
}

}  // namespace topod::admin
