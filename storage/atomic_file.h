// Small text files that are either complete or absent after a crash. Not thread-safe.
#pragma once

#include <string>
#include <string_view>

#include "proto/base/error.h"
#include "storage/file.h"

namespace topod::storage {

inline constexpr std::string_view kDraftSuffix = ".new";

// Not more than kSmallFileBytes.
[[nodiscard]] Result<std::string> read_small_file(FileSystem& files, const std::string& path);

// Durable when it returns; a crash may leave any part of it.
Result<> write_small_file(FileSystem& files, const std::string& path, OpenFlags flags,
                          std::string_view text);

// The file appears with all of its text, or stays what it was. Durable when it returns.
Result<> replace_small_file(FileSystem& files, const std::string& folder, std::string_view name,
                            std::string_view text);

}  // namespace topod::storage
