// Monitors free disk space and decides which requests are refused for lack of it. Loop thread only.
//
// Log segments are freed only after a checkpoint, so a full disk under the stored tree stops writes
// just as a full disk under the log does. If both share a disk, the log therefore shrinks to what a
// restart needs. A log without a next segment gets a checkpoint at once, because a fast writer
// would use up the reserve before the next regular one.
//
// Deleted files can still be written, but are gone after a restart. If the data files have been
// deleted, writes are refused as on a full disk.
#pragma once

#include <cstdint>
#include <string>

#include "server/loop/log_adapter.h"
#include "server/loop/tree_adapter.h"
#include "server/zab/disk_space.h"
#include "storage/wal/log_format.h"

namespace topod::loop {

class DiskMonitor {
 public:
  struct Facts {
    bool share_a_disk = false;           // log and tree
    storage::LogPosition replayed_from;  // at the start
  };
  DiskMonitor(LogAdapter& log, TreeAdapter& tree, const Facts& facts)
      : log_(log), tree_(tree), facts_(facts) {}

  // To be called in every turn.
  [[nodiscard]] zab::DiskSpace look(int64_t now_ms);
  // `path` names a file that has vanished from the data directory, and is empty if none has.
  // `is_remounted` is true if a mount or an unmount is the cause.
  void set_missing_file(const std::string& path, bool is_remounted);

 private:
  void free_log(bool is_tree_full, int64_t now_ms);
  [[nodiscard]] zab::DiskSpace found(const SpaceBudget& tree, int64_t now_ms) const;

  LogAdapter& log_;
  TreeAdapter& tree_;
  Facts facts_;
  zab::DiskSpace space_ = zab::DiskSpace::kEnough;
  int64_t short_ms_ = 0;           // when there was last no more than `space_`
  int64_t tree_had_space_ms_ = 0;  // the last time
  storage::LogPosition kept_;      // of the log, from here on
  int64_t freed_ms_ = 0;
  bool are_data_gone_ = false;
};

}  // namespace topod::loop
