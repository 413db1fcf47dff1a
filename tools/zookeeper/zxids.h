// ZooKeeper's zxids, which have the epoch in their upper 32 bits. The functions are pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "proto/base/mutants.h"
#include "proto/ids.h"

namespace topod::zookeeper {

inline constexpr int kEpochShift = 32;

[[nodiscard]] constexpr Zxid zxid_of(uint32_t epoch, uint32_t counter) {
  return Zxid(int64_t{epoch} << kEpochShift | counter);
}
[[nodiscard]] constexpr uint32_t epoch_in(Zxid zxid) {
  return static_cast<uint32_t>(zxid.value() >> kEpochShift);
}

// Returns a zxid that orders the servers of an ensemble as ZooKeeper's election does. By the last
// zxid alone, the uncommitted tail of a former leader would beat a later epoch without writes.
[[nodiscard]] inline Zxid ranked_zxid(Zxid last, uint32_t current_epoch) {
  return MUTANT(TakeoverEpochIgnored) ? last : std::max(last, zxid_of(current_epoch, 0));
}

}  // namespace topod::zookeeper
