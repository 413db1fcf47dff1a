// Measures what a quiet client experiences while others load the server. The client has one request
// outstanding at a time, so its longest wait bounds the longest turn of the server's event loop.
#pragma once

#include <string>

#include <tl/expected.hpp>

#include "tools/bench/histogram.h"
#include "tools/bench/options.h"

namespace topod::bench {

struct QuietResult {
  Histogram read_waits;
  Histogram write_waits;
  // The number of entries that were ordered between a read and the write that followed it.
  Histogram entries_before_write;
  // The most processor time that the main thread of `server_pid` used between two replies to
  // reads. Unlike a wait, it does not grow when the server has to share its core.
  Nanoseconds server_cpu_max = 0;
};

// Runs for `options.seconds` or until it is interrupted. `options.root` exists as an ephemeral
// znode while it measures.
[[nodiscard]] tl::expected<QuietResult, std::string> run_quiet_client(const Options& options);

}  // namespace topod::bench
