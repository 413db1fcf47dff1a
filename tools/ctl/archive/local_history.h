// Finds the history of a server on this machine, and asks the server how far it is valid.
#pragma once

#include <string>

#include "tools/ctl/archive/replay.h"
#include "tools/ctl/cli/context.h"
#include "tools/ctl/cli/result.h"

namespace topod::ctl {

// An empty `data_dir` means the local server, which must be the one that topoctl connects to.
[[nodiscard]] Result<HistorySource> open_history(Context& context, std::string data_dir);

// The dataDir of the server that --topod-config names, or of the usual local server.
[[nodiscard]] Result<std::string> local_data_dir(Context& context);

// Parses the value of an option such as --at.
[[nodiscard]] Result<HistoryPoint> point_of_option(const char* option, const std::string& text);

}  // namespace topod::ctl
