// Shares the memory reserve among connections, so that the client that has filled the memory cannot
// also take what others need for a failover. Pure; one thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>

#include "proto/ids.h"
#include "server/replica/config.h"
#include "server/state/state.h"
#include "server/zab/memory_space.h"

namespace topod::replica {

// What a znode or a lease takes of the reserve, besides its name and data.
inline constexpr size_t kReserveItemBytes = 128;

class MemoryReserve {
 public:
  explicit MemoryReserve(const ReplicaConfig& config) : config_(config) {}

  // Call for every write. A connection is charged from its first write at the limit on, and not for
  // those that were only on their way when the limit was reached.
  void submitted(ConnectionId id, zab::MemorySpace space) {
    if (space != zab::MemorySpace::kEnough) held_bytes_.try_emplace(id);
  }
  // Call after every entry. It measures how much the entry has added or freed.
  void applied(const state::State& state, zab::MemorySpace space);
  // That entry was a write of this connection.
  void charge(ConnectionId id);
  void closed(ConnectionId id) { held_bytes_.erase(id); }

  [[nodiscard]] bool admits(ConnectionId id, zab::MemorySpace space, zab::MemoryNeed need) const;

 private:
  const ReplicaConfig& config_;
  std::optional<int64_t> state_bytes_;  // nothing: the memory is below its limit
  int64_t growth_bytes_ = 0;            // by the last entry
  std::map<ConnectionId, int64_t> held_bytes_;
};

}  // namespace topod::replica
