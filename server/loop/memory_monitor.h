// Counts the server's memory after each turn, applies the budget (memory_budget.h), and logs when
// refusals begin and end. Loop thread only. It makes no system call.
#pragma once

#include <cstddef>
#include <cstdint>

#include "server/config/config.h"
#include "server/loop/interfaces.h"
#include "server/loop/memory_budget.h"
#include "server/replica/replica.h"
#include "server/zab/memory_space.h"

namespace topod::loop {

struct MemoryStats {
  config::MemoryCap cap;
  size_t usable_bytes = 0;  // 0: there is no cap
  MemoryUse use;
  zab::MemorySpace own = zab::MemorySpace::kEnough;
  // What writes find here. It is worse than `own` if another voter has less memory.
  zab::MemorySpace space = zab::MemorySpace::kEnough;

  // Writes that add data are refused at this count. 0: there is no cap.
  [[nodiscard]] size_t limit_bytes() const { return usable_bytes / 100 * kMemoryFullPercent; }
};

struct CheckpointMemory {
  size_t bytes = 0;  // of changes that are not in the stored tree yet
  size_t page_bytes = 0;
};

// Takes constant time.
[[nodiscard]] MemoryUse count_memory(const replica::Replica& replica, const ClientPortStats& port,
                                     CheckpointMemory checkpoint, size_t usable_bytes);

class MemoryMonitor {
 public:
  // Call at the start, and after the configuration was read again.
  void set_cap(const config::Config& config);
  // Tells the replica what it may admit, and returns how much the next checkpoint may take.
  [[nodiscard]] size_t look(replica::Replica& replica, const ClientPortStats& port,
                            CheckpointMemory checkpoint, size_t resident_bytes, int64_t now_ms);
  [[nodiscard]] const MemoryStats& stats() const { return stats_; }

 private:
  void log_change(zab::MemorySpace own_before, zab::MemorySpace before) const;
  void log_tenants(const replica::Tenants& tenants, int64_t now_ms);
  void log_watches(int64_t now_ms);

  MemoryStats stats_;
  int64_t next_tenant_check_ms_ = 0;
  int64_t next_watch_warning_ms_ = 0;
};

}  // namespace topod::loop
