// For `--check`: finds the files in the configuration that would make a start fail.
#pragma once

#include "proto/base/error.h"
#include "server/config/config.h"

namespace topod::server {

// Reads keys, certificates, passwords and tokens as a start does, and keeps nothing of them; looks
// whose data the data directory holds. The error names the key and the file.
[[nodiscard]] Result<> check_files(const config::Config& config);

}  // namespace topod::server
