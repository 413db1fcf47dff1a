// Creates the znodes of a run, and deletes them afterwards. An interruption ends either job, unless
// it came before the job began.
//
// options.root may name important data by mistake. topobench therefore marks the root that it
// creates, and touches no other.
#pragma once

#include <string>

#include <tl/expected.hpp>

#include "tools/bench/options.h"

namespace topod::bench {

// Deletes what an earlier run left below options.root, and creates what this run needs.
[[nodiscard]] tl::expected<void, std::string> prepare_znodes(const Options& options);
// Deletes options.root and everything below it.
[[nodiscard]] tl::expected<void, std::string> delete_znodes(const Options& options);

}  // namespace topod::bench
