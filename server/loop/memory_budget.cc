#include "server/loop/memory_budget.h"

#include <algorithm>

namespace topod::loop {

namespace {

using zab::MemorySpace;

// The reserve above kMemoryFullPercent. Its last part is for sessions alone, because an operator
// needs one to delete anything.
constexpr size_t kLeasesEndPercent = 84;
constexpr size_t kSessionsEndPercent = 85;
// Sessions are refused only if they and their connections hold so much. Otherwise a cap below the
// size of the data would lock everybody out.
constexpr size_t kSessionsSharePercent = 5;
// One connection may hold this part of the reserve, as a divisor.
constexpr size_t kReserveShares = 128;

// The stacks and the heap of a server without data fit into this.
constexpr size_t kProgramResidentBytes = size_t{32} * 1024 * 1024;
// With kHolesPercent, resident memory is nearly at the cap here. Updates are refused, because they
// may be what feeds a structure that is not counted.
constexpr size_t kUpdatesEndPercent = 88;

// From this share on, a connection gets new watches only up to an equal part of it. Each new
// connection may still take such a part, so there is a second, hard limit.
constexpr size_t kWatchesSharePercent = 20;
constexpr size_t kWatchesEndPercent = 30;
// A few connections must not be able to reach the hard limit.
constexpr size_t kWatchersMin = 100;
// What a connection may hold while the reserve is in use. Waiting for a lock takes a watch.
constexpr size_t kReserveWatchBytes = 1'024;

// A checkpoint may take a third of the free memory, and at least this share.
constexpr size_t kCheckpointMinPercent = 5;
// LMDB keeps the pages of its largest checkpoint for reuse, up to twice the estimate. So that
// deletes do not push resident memory over the limit, a checkpoint takes only this part of the
// distance to it, as a divisor, and at least this share.
constexpr size_t kResidentCheckpointParts = 4;
constexpr size_t kResidentCheckpointMinPercent = 2;

size_t checkpoint_bytes_for(size_t percent, size_t free_bytes, size_t resident) {
  const size_t bytes = std::max(free_bytes / 3, percent * kCheckpointMinPercent);
  if (resident == 0) return bytes;
  const size_t limit = percent * kMemoryFullPercent;
  return std::clamp((limit - std::min(limit, resident)) / kResidentCheckpointParts,
                    percent * kResidentCheckpointMinPercent, bytes);
}

MemorySpace space_for(size_t percent, const MemoryUse& use, MemorySpace before) {
  // Each state ends somewhat below its start, so that it does not change with every request.
  const auto reaches = [&](MemorySpace space, size_t start, size_t end) {
    if (before < space) return use.total() >= percent * start;
    // Deletes may not lower resident memory, so it only has to stay just below the start.
    return use.total() - use.other >= percent * end || use.total() >= percent * (start - 1);
  };
  const bool has_many_sessions = use.sessions + use.connections >= percent * kSessionsSharePercent;
  if (use.resident >=
      percent * (kUpdatesEndPercent - (before >= MemorySpace::kDeletesOnly ? 1 : 0))) {
    return has_many_sessions ? MemorySpace::kNone : MemorySpace::kDeletesOnly;
  }
  if (has_many_sessions &&
      reaches(MemorySpace::kNoSessions, kSessionsEndPercent, kSessionsEndPercent - 1)) {
    return MemorySpace::kNoSessions;
  }
  if (reaches(MemorySpace::kSessionsOnly, kLeasesEndPercent, kLeasesEndPercent - 1)) {
    return MemorySpace::kSessionsOnly;
  }
  return reaches(MemorySpace::kReserve, kMemoryFullPercent, kMemoryRecoveredPercent)
             ? MemorySpace::kReserve
             : MemorySpace::kEnough;
}

size_t watch_bytes_for(size_t percent, size_t watches, size_t connections, MemorySpace space) {
  if (space > MemorySpace::kReserve || watches >= percent * kWatchesEndPercent) return 0;
  if (space == MemorySpace::kReserve) return kReserveWatchBytes;
  const size_t share = percent * kWatchesSharePercent;
  return watches < share ? SIZE_MAX : share / std::max(connections, kWatchersMin);
}

replica::MemoryLimit limit_of(size_t limit_bytes, size_t used_bytes) {
  return {limit_bytes, limit_bytes - std::min(limit_bytes, used_bytes)};
}

}  // namespace

void MemoryUse::set_resident(size_t anonymous_bytes, size_t usable_bytes) {
  if (usable_bytes == 0) return;
  const size_t allowance = kProgramResidentBytes + usable_bytes / 100 * kHolesPercent;
  resident = anonymous_bytes - std::min(anonymous_bytes, allowance);
  other = resident - std::min(resident, total() - reserved - other);
}

std::array<MemoryUse::Part, 9> MemoryUse::parts() const {
  return {{{"znodes", znodes},
           {"acls", acls},
           {"sessions", sessions},
           {"watches", watches},
           {"connections", connections},
           {"history", history},
           {"buffers", buffers},
           {"reserved", reserved},
           {"other", other}}};
}

MemoryUse::Part MemoryUse::largest() const { return std::ranges::max(parts(), {}, &Part::second); }

MemoryBudget memory_budget(size_t usable_bytes, const MemoryUse& use, size_t connections,
                           MemorySpace before) {
  if (usable_bytes == 0) return {};
  const size_t percent = usable_bytes / 100;
  const MemorySpace space = space_for(percent, use, before);
  // Deletes must go on even if the cap is below the size of the data.
  const size_t free_bytes =
      std::max(usable_bytes - std::min(usable_bytes, use.total() - use.reserved + use.holes),
               percent * kCheckpointMinPercent);
  const size_t reserve_bytes = percent * (kLeasesEndPercent - kMemoryFullPercent);
  return {
      .allowance = {.space = space,
                    .watch_bytes = watch_bytes_for(percent, use.watches, connections, space),
                    .scratch_bytes = free_bytes,
                    .reserve_bytes =
                        std::max(reserve_bytes / kReserveShares, replica::kReserveRequestBytes),
                    .quota_bytes = percent * kMemoryFullPercent,
                    // Buffers come and go with each burst.
                    .for_all = limit_of(percent * kMemoryFullPercent, use.total() - use.buffers),
                    .for_watches = limit_of(percent * kWatchesSharePercent, use.watches)},
      .checkpoint_bytes = checkpoint_bytes_for(percent, free_bytes, use.resident)};
}

}  // namespace topod::loop
