// The page that Prometheus reads: /metrics, compressed if the client accepts that. The query
// `zookeeper=false` leaves out ZooKeeper's metric names. Any thread; see Metrics for what is asked
// of the loop.
#pragma once

#include <prometheus/counter.h>
#include <prometheus/registry.h>
#include <prometheus/summary.h>

#include "server/admin/metrics.h"
#include "server/admin/reader.h"
#include "server/http/answer.h"
#include "server/http/request.h"

namespace topod::admin {

inline constexpr const char* kNoMetricsIfConfined =
    "a certificate that is confined to a prefix gets no metrics: use one from `topoctl client NAME "
    "--read-only`";

class MetricsPage {
 public:
  explicit MetricsPage(Metrics::Ask ask);

  // A reader without a login gets no series that names a client or a path.
  [[nodiscard]] http::Answer answer(const http::Request& request, const Reader& reader = {});

 private:
  Metrics metrics_;
  // What the page tells of itself, under the names that prometheus-cpp's own server has for it.
  prometheus::Registry scrapes_;
  prometheus::Counter& bytes_sent_;
  prometheus::Counter& count_;
  prometheus::Summary& durations_us_;
};

}  // namespace topod::admin
