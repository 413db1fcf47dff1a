// The disk space and memory that are left for writes, on this server and in the ensemble.
//
// Each member reports its own space in its notification. The leader combines the reports, and its
// followers adopt the result. The class is pure.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "proto/base/moment.h"
#include "proto/peer.pb.h"
#include "server/zab/disk_space.h"
#include "server/zab/follower.h"
#include "server/zab/leader.h"
#include "server/zab/memory_space.h"

namespace topod::zab {

class SpaceStatus {
 public:
  SpaceStatus(const Membership& membership, const Peers& peers)
      : membership_(membership), peers_(peers) {}

  void set_own_disk(DiskSpace space) { has_changed_ |= std::exchange(disk_, space) != space; }
  void set_own_memory(MemorySpace space) { has_changed_ |= std::exchange(memory_, space) != space; }
  // Takes how much of its memory limit this server uses.
  void set_own_memory_percent(uint32_t percent);
  [[nodiscard]] DiskSpace own_disk() const { return disk_; }
  [[nodiscard]] bool has_disk_space() const { return disk_ == DiskSpace::kEnough; }

  // Both functions read the peers' notifications. A role that this server does not have is null.
  void update_disks(const Leader* leader, const Follower* follower, Moment now);
  void update_memory(const Leader* leader, const Follower* follower);

  // Returns the disk space that admits or refuses a client's write. A follower that is down to its
  // reserve still forwards writes while a quorum has space.
  [[nodiscard]] DiskSpace disk_for_writes(const Follower* follower) const {
    if (quorum_lacks_disk_) return std::max(disk_, DiskSpace::kReserve);
    const bool forwards =
        follower != nullptr && follower->up_to_date() && disk_ == DiskSpace::kReserve;
    return forwards ? DiskSpace::kEnough : disk_;
  }
  // Every member holds all data, so the voter with the least memory decides for all.
  [[nodiscard]] MemorySpace memory_for_writes() const { return std::max(memory_, voters_memory_); }
  // Returns how much of its limit the fullest voter uses, or 0 if that is too little to be
  // reported.
  [[nodiscard]] uint32_t fullest_memory_percent() const {
    return std::max(memory_percent_, voters_memory_percent_);
  }
  // Returns whether this server refuses writes that another member accepts, so that its clients
  // should move. That is not so while all members are equally full.
  [[nodiscard]] bool is_fuller_than_others(const Follower* follower) const;

  // Adds the space to a notification whose role is set.
  void report_in(peer::Notification& notification) const;
  // Returns true once after each change that the peers must be told.
  [[nodiscard]] bool take_status_changed() { return std::exchange(has_changed_, false); }

 private:
  const Membership& membership_;
  const Peers& peers_;
  DiskSpace disk_ = DiskSpace::kEnough;
  bool quorum_lacks_disk_ = false;
  MemorySpace memory_ = MemorySpace::kEnough;
  MemorySpace voters_memory_ = MemorySpace::kEnough;
  uint32_t memory_percent_ = 0;
  uint32_t voters_memory_percent_ = 0;
  bool has_changed_ = false;
};

}  // namespace topod::zab
