// Builds metric families in Prometheus' sense, one metric after the other. Of one thread.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <vector>

#include <prometheus/metric_family.h>

#include "proto/base/histogram.h"

namespace topod::admin {

using MetricLabels = std::initializer_list<prometheus::ClientMetric::Label>;

// Prometheus knows no other numbers: exact up to 2^53.
[[nodiscard]] constexpr double number(uint64_t value) { return static_cast<double>(value); }

class MetricFamilies {
 public:
  // Begins a family; the metrics that follow are its own. A family without a metric is left out.
  void family(std::string name, prometheus::MetricType type, std::string_view help);
  void add(double value, MetricLabels labels = {});
  // Shows only the buckets from first to last, the range of interest; greater values count for
  // +Inf. `unit`: one of the histogram's units in units of the metric.
  struct Range {
    size_t first = 0;
    size_t last = Histogram::kBuckets - 2;
    double unit = 1;
  };
  void add(const Histogram& histogram, const Range& range, MetricLabels labels = {});
  // Count and sum are of everything since the start, quantiles of the recent past.
  struct Summary {
    uint64_t count = 0;
    double sum = 0;
    std::vector<prometheus::ClientMetric::Quantile> quantiles;
  };
  void add(Summary summary, MetricLabels labels = {});

  // A family with one metric.
  void gauge(std::string name, std::string_view help, double value);
  void counter(std::string name, std::string_view help, double value);

  [[nodiscard]] std::vector<prometheus::MetricFamily> take();

 private:
  prometheus::ClientMetric& metric(MetricLabels labels);

  std::vector<prometheus::MetricFamily> families_;
};

// Times in microseconds from 32 us to 16 s, in seconds.
inline constexpr MetricFamilies::Range kSeconds{5, 24, 1e-6};

}  // namespace topod::admin
