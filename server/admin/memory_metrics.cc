// The metrics of the memory limit.
#include "server/admin/metrics.h"

namespace topod::admin {

void add_memory_metrics(const Stats& stats, MetricFamilies& families) {
  const loop::MemoryStats& memory = stats.memory;
  families.family("topod_memory_used_bytes", prometheus::MetricType::Gauge,
                  "Memory that counts against the limit, by what holds it.");
  for (const auto& [kind, bytes] : memory.use.parts()) {
    families.add(number(bytes), {{"kind", std::string(kind)}});
  }
  families.gauge("topod_memory_limit_bytes",
                 "Used memory at which writes that add data are refused; 0 if there is no cap.",
                 number(memory.limit_bytes()));
  families.gauge(
      "topod_memory_cap_bytes",
      "Memory cap of the process, from maxMemoryBytes or the system; 0 if there is none.",
      number(memory.cap.bytes));
  families.gauge(
      "topod_memory_full",
      "Whether this server has reached its memory limit. If it votes, all members refuse "
      "writes that add data.",
      memory.own != zab::MemorySpace::kEnough ? 1 : 0);
}

}  // namespace topod::admin
