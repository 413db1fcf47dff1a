// For `--check`: resolves the host names in the configuration.
#pragma once

#include "proto/base/error.h"
#include "server/config/config.h"

namespace topod::server {

// An error if this server could not listen, for a name of its own cannot be resolved. The names of
// other members may become known later: then the log warns. Blocks while the name service answers.
[[nodiscard]] Result<> check_hosts(const config::Config& config);

}  // namespace topod::server
