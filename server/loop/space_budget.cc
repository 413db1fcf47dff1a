#include "server/loop/space_budget.h"

#include <algorithm>

#include "proto/limits.h"

namespace topod::loop {

namespace {

// One request may delete many znodes: at most one for so many of its bytes.
constexpr size_t kBytesPerDelete = 32;

bool has_room(const storage::StoreSpace& space, const CheckpointBacklog& backlog, bool is_short) {
  // Requests wait until the log has shrunk, or until clients are told.
  if (is_short && !backlog.refuses_writes) return false;
  const bool is_idle =
      backlog.outstanding_requests == 0 && !backlog.is_committing && backlog.entries == 0;
  // A checkpoint that waits for disk space frees no room, so a client must not wait for it.
  if (backlog.was_refused || backlog.mapped_write_waits || is_idle) return true;
  if (is_short) {
    // Half of the room is left for the checkpoint after this one.
    const size_t deletes = backlog.entries + backlog.outstanding_bytes / kBytesPerDelete;
    return space.expected_bytes + space.bytes_for_removing(deletes) <= space.room_bytes / 2;
  }
  const size_t needed_bytes = space.bytes_for(backlog.entries + backlog.outstanding_requests,
                                              backlog.bytes + backlog.outstanding_bytes);
  return space.expected_bytes + space.reserve_bytes() + needed_bytes <= space.room_bytes;
}

}  // namespace

SpaceBudget space_budget(const storage::StoreSpace& space, const CheckpointBacklog& backlog) {
  const size_t reserve = space.reserve_bytes();
  const size_t needed_bytes = reserve + space.bytes_for(backlog.entries, backlog.bytes);
  const bool is_overrun = space.is_full && backlog.entries > 0 &&
                          space.expected_bytes + needed_bytes > space.room_bytes + reserve / 2;
  // One write is accepted whenever nothing is gathered, and must leave the reserve untouched.
  const size_t least_bytes =
      reserve + std::max(reserve, space.bytes_for(1, limits::kMaxFrameBytes));
  const bool is_short = backlog.commit_lacks_space || backlog.was_refused ||
                        backlog.mapped_write_waits || is_overrun ||
                        (space.is_full && space.room_bytes < least_bytes);
  return {.disk_space = is_short ? zab::DiskSpace::kReserve : zab::DiskSpace::kEnough,
          .is_full = space.is_full || backlog.mapped_write_waits,
          .is_overrun = is_overrun,
          .has_room = has_room(space, backlog, is_short)};
}

}  // namespace topod::loop
