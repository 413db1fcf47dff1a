// Examines what follows the last valid batch of a log, and distinguishes a write that a crash
// interrupted from damage; see log_recovery.h. Reads only; memory is bounded.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proto/base/error.h"
#include "storage/wal/log_recovery.h"

namespace topod::storage {

struct LogTail {
  bool torn = false;
  std::string damage;             // why it is no torn write; empty otherwise
  std::vector<DirtyRange> dirty;  // at most one for each segment
  // Valid batches, wherever they are.
  uint64_t valid_batches = 0;
  Zxid first_zxid;
  Zxid last_zxid;
  Epoch accepted_epoch;
  Epoch current_epoch;
  std::string founding;  // the last one; empty if there is none
  // Last zxid of the whole log, if its last batch, or the header of that, can be read.
  std::optional<Zxid> end_zxid;
};

[[nodiscard]] Result<LogTail> examine_tail(FileSystem& file_system, const std::string& dir,
                                           const LogIdentity& identity,
                                           const std::vector<uint64_t>& segments, LogPosition end);

}  // namespace topod::storage
