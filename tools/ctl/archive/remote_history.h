// Downloads the part of a member's history that a question needs. The result reaches every write
// that was acknowledged before the call.
#pragma once

#include "tools/ctl/archive/history_source.h"

namespace topod::ctl {

// Asks the servers of the context in turn. If no history reaches back to the point, the result is
// the longest one.
[[nodiscard]] Result<HistorySource> download_history(const Target& target, const HistoryNeed& need);

}  // namespace topod::ctl
