// Reads and writes the files that a user names on the command line or in the environment.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "tools/ctl/base/result.h"

namespace topod::ctl {

// The result is empty if the variable is not set.
[[nodiscard]] std::string environment_value(const char* name);
// The home directory is also found without HOME, as under systemd.
[[nodiscard]] std::string home_directory();
// Expands a leading "~/".
[[nodiscard]] std::string with_home(const std::string& path);

// Keeps a large file of the wrong kind out of memory: a file of more than `bytes` is refused,
// unless `accepts_start` accepts that many of its first bytes.
struct FileGuard {
  const char* refusal = "is too large for this option";  // follows the file's name
  bool (*accepts_start)(std::string_view) = nullptr;
  size_t bytes = size_t{1024} * 1024;
};

// Files that the user names: "-" is standard input or output.
[[nodiscard]] Result<std::string> read_file(const std::string& path,
                                            FileGuard guard = {.bytes = SIZE_MAX});
// One that an option names: if it cannot be read, the option is wrong.
[[nodiscard]] Result<std::string> read_option_file(const std::string& path, FileGuard guard = {});
[[nodiscard]] bool is_standard_output(const std::string& path);
// Writes as storage::FileUse::kOutput describes. The caller handles standard output.
[[nodiscard]] Result<void> write_file(const std::string& path, std::string_view bytes);
// The same for content that `write` produces piece by piece.
using ByteSink = std::function<Result<void>(std::string_view)>;
[[nodiscard]] Result<void> stream_file(const std::string& path,
                                       const std::function<Result<void>(const ByteSink&)>& write);

}  // namespace topod::ctl
