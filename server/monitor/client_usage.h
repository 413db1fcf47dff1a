// How much each client has used this server during a period: one sketch for each measure. A client
// is an address with its authenticated identity. A plain value of bounded size.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "server/admin/metrics_view.h"
#include "server/monitor/failures.h"
#include "server/monitor/heavy_writers.h"
#include "server/record/recorder_store.h"
#include "server/record/sketch.h"

namespace topod::monitor {

struct ClientUsage {
  // From kSessions on: what is held at the end of the time. The others are sums over it.
  enum Measure : uint8_t {
    kRequests,  // tagged with their operation, as `replica::Usage` numbers them
    kBytes,
    kNew,
    kLeft,
    kRefused,
    kZnodes,
    kSessions,  // tagged with their ids
    kWatches,
    kLocks,
    kMeasures
  };
  // Only the greatest one is kept: so there is no threshold to set, and no flood.
  struct Peak {
    int64_t value = 0;
    int32_t op = 0;
    std::string who = {};
  };

  std::array<record::Sketch, kMeasures> sketches;
  record::Sketch path_requests;
  record::Sketch path_bytes;
  Peak slowest_us;
  Peak largest_bytes;
  Failures failures;
  HeavyWriters writers;
  std::vector<admin::LockWait> lock_waits;  // the longest ones at the end of the period

  [[nodiscard]] uint64_t total(Measure measure) const { return sketches[measure].total(); }
  // It goes on with a later time.
  void add(const ClientUsage& later);
  // The first so many of each measure, each with all its stats; and the other fields.
  void write(size_t count, record::Json& line) const;
};

// Of an operation as `replica::Usage` numbers it.
[[nodiscard]] std::string_view name_of_op(int64_t op);

// Rounded up, so that what has happened is never 0.
[[nodiscard]] constexpr int64_t whole_ms(int64_t us) { return (us + 999) / 1'000; }

}  // namespace topod::monitor
