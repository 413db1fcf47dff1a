// Rewinds the data directory of a single server that has discarded damaged data. The repair and the
// rewind are two steps, so a file in the data directory records that the rewind is due: after a
// crash between them, the next start does it. Runs before the event loop.
#pragma once

#include "proto/base/error.h"
#include "server/config/config.h"
#include "server/recovery/startup.h"
#include "storage/data_dir.h"

namespace topod::recovery {

// Call before anything is discarded.
[[nodiscard]] Result<> schedule_rewind(const storage::DataDir& dir);

// Applies the log to the state, rewinds the state, and stores it in place of the tree. Returns true
// if that was due; the caller must then open the log again, from `data.replay_from`.
[[nodiscard]] Result<bool> rewind_if_scheduled(const config::Config& config,
                                               const storage::Store::Options& options,
                                               OpenedData& data);

}  // namespace topod::recovery
