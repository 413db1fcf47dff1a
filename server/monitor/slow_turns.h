// Logs a turn of the event loop that takes more than 100 ms, with the request that caused it. The
// processor time of the loop's thread tells a busy loop from one that was not allowed to run.
// Loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <utility>

#include "server/loop/slowest_request.h"
#include "server/replica/heaviest_entry.h"
#include "server/replica/replica.h"

namespace topod::monitor {

// Whether a thread that got this much processor time was working, rather than paused. A loaded
// machine gives a working thread only a part of a core.
[[nodiscard]] constexpr bool was_busy(int64_t elapsed, int64_t cpu) { return 4 * cpu >= elapsed; }

class SlowTurns {
 public:
  static constexpr int64_t kSlowTurnMs = 100;

  // `read_cpu_us` returns the processor time of the loop's thread.
  SlowTurns(const replica::Replica& replica, std::function<int64_t()> read_cpu_us)
      : replica_(replica), read_cpu_us_(std::move(read_cpu_us)), cpu_us_(read_cpu_us_()) {}

  // Times are monotonic.
  void turn_ended(int64_t began_us, int64_t now_us, const loop::SlowestRequest& request,
                  const replica::HeaviestEntry& entry);

 private:
  const replica::Replica& replica_;
  std::function<int64_t()> read_cpu_us_;
  int64_t cpu_us_;
  int64_t cpu_read_us_ = 0;  // when `cpu_us_` was read
};

}  // namespace topod::monitor
