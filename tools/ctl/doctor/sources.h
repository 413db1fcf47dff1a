// Where records come from: the members, or files. Blocking; any thread.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/doctor/records.h"
#include "tools/ctl/reports/fetch.h"

namespace topod::ctl::doctor {

// What they have recorded since that moment of our clock, as `topoctl record` prints it and
// `read_records` reads it: a record for each, in their order. They are asked all at once; those
// that were silent in `members` not again, but the server of this machine has its files read.
[[nodiscard]] std::string ask_past(const std::vector<MemberReport>& members, int64_t since_ms,
                                   const Asking& asking);

// Each is a file of `topoctl record`, a server's file `record`, or its dataDir.
[[nodiscard]] Result<std::vector<Record>> load_records(const std::vector<std::string>& paths);

}  // namespace topod::ctl::doctor
