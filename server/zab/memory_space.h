// How much memory is left for what clients write. Plain values.
#pragma once

#include <cstdint>

namespace topod::zab {

// Ordered from best to worst. Members send these numbers to each other.
enum class MemorySpace : uint8_t {
  kEnough = 0,
  kReserve = 1,       // writes that add data are refused
  kSessionsOnly = 2,  // new leases and ephemeral znodes are refused, too
  kNone = 3,          // new sessions are refused, too
};

// What a request needs. Each value equals the worst `MemorySpace` that still admits it.
enum class MemoryNeed : uint8_t {
  kRoom = 0,
  kReserve = 1,  // a lease or a small ephemeral znode
  kSession = 2,
  kNothing = 3,  // it cannot make the data larger
};

[[nodiscard]] constexpr bool admits(MemorySpace space, MemoryNeed need) {
  return static_cast<uint8_t>(space) <= static_cast<uint8_t>(need);
}

}  // namespace topod::zab
