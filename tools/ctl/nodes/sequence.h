// The numbers of sequential names. A znode counts the children that it has ever had, and the next
// sequential one is named by that count. No request sets it; creating a child raises it, whatever
// becomes of the child. One thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// Beyond so many a count is left alone: it would be gigabytes of log and minutes.
inline constexpr int64_t kCountedUpMax = 1'000'000;
inline constexpr const char* kTooFarToCount = "that is too far to count";

// Raises the count of `path` to `wanted` by children that are removed in the transaction that
// creates them, so that nobody sees one. Others may create meanwhile: their children count as well.
// Returns where the count stands and why, if it is still lower.
struct LowCount {
  int64_t count = 0;
  std::string why;
};
[[nodiscard]] Result<std::optional<LowCount>> count_up(Znodes& znodes, const std::string& path,
                                                       int64_t wanted);

// The same as one transaction, where that suffices: for who raises many counts at once.
[[nodiscard]] std::optional<client::Request> counting_request(const std::string& path,
                                                              int64_t count, int64_t wanted);

}  // namespace topod::ctl
