// For `--check`: finds the files in the configuration that would make a start fail.
#pragma once

#include <string>

#include "proto/base/error.h"
#include "server/config/config.h"

namespace topod::server {

// Reads keys, certificates, passwords and tokens as a start does, and keeps nothing of them; looks
// whose data the data directory holds. The error names the key and the file.
[[nodiscard]] Result<> check_files(const config::Config& config);
// Returns why a server could not start, in one line without secrets; empty if it could.
[[nodiscard]] std::string why_start_fails(const config::LoadResult& loaded);

}  // namespace topod::server
