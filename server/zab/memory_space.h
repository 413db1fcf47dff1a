// How much memory is left for what clients write. Plain values.
#pragma once

#include <cstdint>

namespace topod::zab {

// Ordered from best to worst. Members send these numbers to each other, and ad9cbd7a reads every
// number above 3 as 3.
enum class MemorySpace : uint8_t {
  kEnough = 0,
  kReserve = 1,       // writes that add data are refused, except for small ones
  kSessionsOnly = 2,  // these are refused, too
  kNoSessions = 3,    // new sessions are refused, too
  kDeletesOnly = 4,   // updates are refused, but sessions hold little and are admitted
  kNone = 5,          // both updates and new sessions are refused
};

// What a request needs. Each value equals the worst `MemorySpace` that still admits it.
enum class MemoryNeed : uint8_t {
  kRoom = 0,
  kReserve = 1,  // a lease, a lock or another small write that a failover needs
  kUpdate = 3,   // it does not make the data larger, or it is the superuser's administration
  kNothing = 5,
};

[[nodiscard]] constexpr bool admits(MemorySpace space, MemoryNeed need) {
  return static_cast<uint8_t>(space) <= static_cast<uint8_t>(need);
}

[[nodiscard]] constexpr bool admits_session(MemorySpace space, bool is_super) {
  return space != MemorySpace::kNone && (is_super || space != MemorySpace::kNoSessions);
}

}  // namespace topod::zab
