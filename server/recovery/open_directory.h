// The data directory before anything in it is read: that it is there, is this server's and nobody
// else's, and is not used by another process. What is refused is left as it is. Runs before the
// loop.
#pragma once

#include "proto/base/error.h"
#include "server/config/config.h"
#include "server/recovery/startup.h"
#include "server/system/entropy.h"
#include "storage/data_dir.h"

namespace topod::recovery {

// Whether other servers have what this one would lose.
[[nodiscard]] bool has_other_voters(const config::Config& config);

[[nodiscard]] Result<storage::DataDir> open_directory(const config::Config& config,
                                                      const StartOptions& options,
                                                      system::Entropy& entropy);

}  // namespace topod::recovery
