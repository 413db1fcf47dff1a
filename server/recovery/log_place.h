// The folder of the log, which may lie outside of the data directory (dataLogDir): whether it is
// the right one, and that nobody else uses it. Runs before the loop.
#pragma once

#include <string>

#include "proto/base/error.h"
#include "server/config/config.h"
#include "storage/data_dir.h"
#include "storage/file.h"

namespace topod::recovery {

// Where the configuration says that it is.
[[nodiscard]] std::string log_folder(const config::Config& config);
// Whether there is a log, be it damaged.
[[nodiscard]] Result<bool> holds_log(storage::FileSystem& files, const std::string& folder);

// Refuses to start with another log than the last time, which would look like damage and cost what
// is only in the log; unless all of it has moved. Changes nothing. `may_lose_log`: the log may also
// be gone altogether.
[[nodiscard]] Result<> check_log_place(const config::Config& config, storage::FileSystem& log_files,
                                       const storage::DataDir& dir, bool may_lose_log);

// Whether there is a stored tree and no log at all, which no crash leaves behind. Unless
// `may_lose_log`, that is refused, for a member as well: most likely a disk is not mounted, perhaps
// not on any of them.
[[nodiscard]] Result<bool> has_lost_log(const config::Config& config,
                                        storage::FileSystem& log_files, const storage::DataDir& dir,
                                        bool may_lose_log);

// Refuses a log of another server, or of another data directory unless `may_lose_log`.
[[nodiscard]] Result<> check_log_owner(storage::FileSystem& log_files, const std::string& log_dir,
                                       const storage::DirectoryIdentity& identity,
                                       bool may_lose_log);

// Locks the folder, after a look at whose log it holds.
[[nodiscard]] Result<> take_log_folder(storage::DataDir& dir, storage::FileSystem& log_files,
                                       const std::string& log_dir, bool discard_damaged);

}  // namespace topod::recovery
