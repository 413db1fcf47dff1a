// Gathers the values of the metrics from the parts of a running server. Only copies numbers, since
// the loop waits meanwhile. Loop thread only.
#pragma once

#include "server/admin/metrics_view.h"
#include "server/loop/event_loop.h"
#include "server/loop/tree_adapter.h"
#include "server/monitor/meters.h"
#include "server/monitor/recorder.h"

namespace topod::monitor {

struct MetricsSource {
  const admin::AdminSource& administration;
  const loop::EventLoop& loop;
  const loop::TreeAdapter& tree;
  const Meters& meters;
  const Recorder& recorder;

  [[nodiscard]] admin::MetricsView view() const;
};

}  // namespace topod::monitor
