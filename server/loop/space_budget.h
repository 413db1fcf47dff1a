// Decides whether the disk of the stored tree has space for more writes. Pure.
//
// A checkpoint that is once too large for the disk may never fit, whatever is deleted later. So a
// write waits until there is room for the next checkpoint with it. While there is no room for other
// writes, deletes use the reserve.
#pragma once

#include <cstddef>

#include "server/zab/disk_space.h"
#include "storage/store_space.h"

namespace topod::loop {

// The changes that are not in the stored tree yet.
struct CheckpointBacklog {
  // Gathered for the next checkpoint.
  size_t entries = 0;
  size_t bytes = 0;
  // Accepted from clients, and not applied yet.
  size_t outstanding_requests = 0;
  size_t outstanding_bytes = 0;
  bool is_committing = false;
  bool commit_lacks_space = false;  // the store thread has reported it
  bool was_refused = false;         // the gathered changes include a checkpoint that did not fit
  bool mapped_write_waits = false;  // for disk space (server/system/bus_errors.h)
  bool refuses_writes = false;      // clients are already told that there is no space
};

struct SpaceBudget {
  zab::DiskSpace disk_space = zab::DiskSpace::kEnough;
  // The tree's file cannot be extended in advance.
  bool is_full = false;
  // Writes that other members accepted have started to use the reserve.
  bool is_overrun = false;
  // Another request may be read. If not, the client waits.
  bool has_room = true;

  bool operator==(const SpaceBudget&) const = default;
};

[[nodiscard]] SpaceBudget space_budget(const storage::StoreSpace& space,
                                       const CheckpointBacklog& backlog);

}  // namespace topod::loop
