// Reads the committed entries of a WAL that a server may be appending to, truncating or recycling.
// It takes no lock. `scan_log` cannot be used here, because it judges the tail of a log at rest.
#pragma once

#include <functional>
#include <string>

#include "proto/base/error.h"
#include "server/state/state.h"
#include "storage/wal/log_recovery.h"

namespace topod::ctl {

inline constexpr const char* kNotInLog = "neither the archive nor the WAL has the next entry";

struct LiveLog {
  storage::FileSystem* files = &storage::posix_file_system();
  std::string dir;
  storage::LogIdentity identity;
  // The server had applied this zxid before the log was read. The watermark in the log is not
  // enough, because it misses the last write of a quiet ensemble.
  Zxid applied;
};

// Returns false to end the reading.
using TakeEntry = std::function<topod::Result<bool>(const storage::LogRecordView&)>;

// Passes on the entries after `state.applied` that are known to be committed. A recycled or corrupt
// segment can look like the end of the log, so the caller must check how far it got.
[[nodiscard]] topod::Result<> read_live_log(const LiveLog& log, const state::State& state,
                                            const TakeEntry& take);

}  // namespace topod::ctl
