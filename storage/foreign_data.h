// What lies in a folder that has no file `identity`: nothing of importance, what is left of a data
// directory of topod, or somebody else's data. Changes nothing.
#pragma once

#include <string>

#include "proto/base/error.h"
#include "storage/file.h"

namespace topod::storage {

// Whether somebody has deleted parts of a data directory. What is left of it must neither be
// written over nor be taken for nothing.
[[nodiscard]] Result<bool> holds_remains(FileSystem& files, const std::string& path);

// kForeign: this looks like the data of another server. Whatever else people have in a new data
// directory (folders for logs and configuration, what file systems put into their roots, marks of
// deployment tools) is in nobody's way.
[[nodiscard]] Result<> refuse_foreign(FileSystem& files, const std::string& path);

}  // namespace topod::storage
