// Whom the server lines name since they were edited. Operators of ZooKeeper add a server by a line
// in every file and a restart of one server after the other. But the members are those that the
// ensemble has agreed on, and a line alone is no wish: who was removed may still have one. So the
// data directory keeps the ids that the file had before. Runs in the loop's thread.
#pragma once

#include <set>

#include "proto/base/error.h"
#include "proto/ids.h"
#include "server/config/config.h"
#include "server/recovery/startup.h"

namespace topod::recovery {

// A data directory without a list begins with its founders, if it knows no later members; else with
// the file. Before its state is taken out of `data`.
[[nodiscard]] Result<std::set<ServerId>> newly_listed(const config::Config& config,
                                                      const OpenedData& data);
// They have joined.
Result<> note_listed(const config::Config& config);

}  // namespace topod::recovery
