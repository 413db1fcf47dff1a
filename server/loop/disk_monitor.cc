#include "server/loop/disk_monitor.h"

#include <algorithm>

#include "server/system/logging.h"
#include "storage/file.h"

namespace topod::loop {

namespace {

// What is refused is refused for at least so long: clients and operators want to know, and not once
// for each transaction.
constexpr int64_t kShortMs = 1'000;
// On a full disk, between looks for log that nobody needs any more.
constexpr int64_t kFreeAgainMs = 500;
// So long after the log was told to give way, the tree has found space or there is none.
constexpr int64_t kFreedMs = 1'000;
constexpr int64_t kLookAgainMs = 1'000;

void tell(zab::DiskSpace space) {
  switch (space) {
    case zab::DiskSpace::kEnough:
      return system::log(system::Event::kDiskSpace, system::LogLevel::kInfo, "disk",
                         "there is space on the disk again");
    case zab::DiskSpace::kReserve:
      return system::log(
          system::Event::kDiskFull, system::LogLevel::kError, "disk",
          "no space on the disk: unless another member leads and has some, writes are refused but "
          "for deletes. Reads and sessions go on. Delete data, or make space");
    case zab::DiskSpace::kNone:
      return system::log(system::Event::kDiskFull, system::LogLevel::kError, "disk",
                         "no space on the disk, and the reserve is used up: all writes and new "
                         "sessions are refused, reads go on. Make space");
  }
}

}  // namespace

zab::DiskSpace DiskMonitor::look(int64_t now_ms) {
  const SpaceBudget tree = tree_.budget();
  if (!tree.is_full) tree_had_space_ms_ = now_ms;
  free_log(tree.is_full, now_ms);
  look_for_data(now_ms);
  // Sessions go on: somebody has to come and save what is in memory.
  const zab::DiskSpace space = are_data_gone_
                                   ? std::max(found(tree, now_ms), zab::DiskSpace::kReserve)
                                   : found(tree, now_ms);
  if (space >= space_) short_ms_ = now_ms;
  if (space > space_ || (space < space_ && now_ms - short_ms_ >= kShortMs)) {
    space_ = space;
    if (!are_data_gone_) tell(space);
  }
  tree_.set_refuses_writes(space_ != zab::DiskSpace::kEnough);
  return space_;
}

// What is kept for peers beyond what a restart needs.
void DiskMonitor::free_log(bool is_tree_full, int64_t now_ms) {
  const bool tree_needs_it = is_tree_full && facts_.share_a_disk;
  if (!tree_needs_it && !log_.is_full()) return;
  const storage::LogPosition keep = std::max(facts_.replayed_from, tree_.durable_position());
  if (keep.segment == kept_.segment && now_ms - freed_ms_ < kFreeAgainMs) return;
  kept_ = keep;
  freed_ms_ = now_ms;
  if (tree_needs_it) {
    log_.release(keep);
  } else {
    log_.trim(keep);  // it takes segments as it needs them
  }
}

void DiskMonitor::look_for_data(int64_t now_ms) {
  if (are_data_gone_ || facts_.lasting_file.empty() || now_ms - looked_ms_ < kLookAgainMs) return;
  looked_ms_ = now_ms;
  const auto exists = storage::posix_file_system().exists(facts_.lasting_file);
  are_data_gone_ = exists && !*exists;
  if (!are_data_gone_) return;
  system::log(system::Event::kDamage, system::LogLevel::kError, "disk",
              "the data directory was removed under this server: what it holds is in memory "
              "alone, until it stops or its log needs another file. Writes are refused but "
              "for deletes. Save the data now, with topoctl export",
              {{"missing", facts_.lasting_file}});
}

zab::DiskSpace DiskMonitor::found(const SpaceBudget& tree, int64_t now_ms) const {
  const bool may_find_space =
      tree.is_full && !tree.is_overrun && now_ms - tree_had_space_ms_ < kFreedMs;
  return may_find_space ? log_.disk_space() : std::max(log_.disk_space(), tree.disk_space);
}

}  // namespace topod::loop
