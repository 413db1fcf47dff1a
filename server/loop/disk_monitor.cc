#include "server/loop/disk_monitor.h"

#include <algorithm>

#include "server/system/logging.h"

namespace topod::loop {

namespace {

// What is refused is refused for at least so long: clients and operators want to know, and not once
// for each transaction.
constexpr int64_t kShortMs = 1'000;
// On a full disk, between looks for log that nobody needs any more.
constexpr int64_t kFreeAgainMs = 500;
// So long after the log was told to give way, the tree has found space or there is none.
constexpr int64_t kFreedMs = 1'000;

void tell(zab::DiskSpace space) {
  switch (space) {
    case zab::DiskSpace::kEnough:
      return system::log(system::Event::kDiskSpace, system::LogLevel::kInfo, "disk",
                         "disk space is available again");
    case zab::DiskSpace::kReserve:
      return system::log(
          system::Event::kDiskFull, system::LogLevel::kError, "disk",
          "the disk is full: all writes except deletes are refused, unless the leader is another "
          "member that has space. Reads and sessions continue. Free disk space. Deleting znodes "
          "helps only if no copy or snapshot shares the blocks of the data directory");
    case zab::DiskSpace::kNone:
      return system::log(system::Event::kDiskFull, system::LogLevel::kError, "disk",
                         "the disk is full and the reserve is used up: all writes and new sessions "
                         "are refused, and only existing sessions can read. Free disk space");
  }
}

}  // namespace

zab::DiskSpace DiskMonitor::look(int64_t now_ms) {
  const SpaceBudget tree = tree_.budget();
  if (!tree.is_full) tree_had_space_ms_ = now_ms;
  free_log(tree.is_full, now_ms);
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
  if (log_.is_full()) tree_.request_checkpoint_after(keep.segment);
  if (keep.segment == kept_.segment && now_ms - freed_ms_ < kFreeAgainMs) return;
  kept_ = keep;
  freed_ms_ = now_ms;
  if (tree_needs_it) {
    log_.release(keep);
  } else {
    log_.trim(keep);  // it takes segments as it needs them
  }
}

void DiskMonitor::set_missing_file(const std::string& path, bool is_remounted) {
  if (are_data_gone_ || path.empty()) return;
  are_data_gone_ = true;
  system::log(system::Event::kDamage, system::LogLevel::kError, "disk",
              "the data directory was removed or hidden by a mount while the server was running. "
              "If other members have the data, back up one of them and restart this server, and it "
              "copies the data from the leader. A single server has its data only in memory and "
              "refuses all writes except deletes: save the data with topoctl export before the "
              "server stops",
              {{"missing", path}, {"remounted", is_remounted ? 1 : 0}});
}

zab::DiskSpace DiskMonitor::found(const SpaceBudget& tree, int64_t now_ms) const {
  const bool may_find_space =
      tree.is_full && !tree.is_overrun && now_ms - tree_had_space_ms_ < kFreedMs;
  return may_find_space ? log_.disk_space() : std::max(log_.disk_space(), tree.disk_space);
}

}  // namespace topod::loop
