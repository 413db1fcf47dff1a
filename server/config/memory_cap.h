// The memory cap of this process, and the limits that shrink to fit a small one.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "server/config/config.h"

namespace topod::config {

// Takes the least of these two limits (0: none) and of the limits of the process's cgroup and its
// ancestors. Handles cgroup v1 and v2.
[[nodiscard]] MemoryCap least_memory_cap(uint64_t physical_bytes, uint64_t data_limit_bytes,
                                         const ReadFile& read_file);
// The same for this process. It reads files, so the event loop must not call it.
[[nodiscard]] MemoryCap system_memory_cap();

// `maxMemoryBytes` if it is set, and otherwise the system's cap.
[[nodiscard]] MemoryCap memory_cap(const Config& config);

// The cap less what the program itself needs. 0: there is no cap.
[[nodiscard]] size_t usable_memory_bytes(const Config& config);
// The least cap that leaves so many usable bytes.
[[nodiscard]] uint64_t memory_cap_for(size_t usable_bytes);

// Returns `bytes`, or less if that is more than 1/`parts` of the usable memory.
[[nodiscard]] size_t fit_to_memory(const Config& config, size_t bytes, size_t parts);
// Shrinks the byte limits that the configuration does not set.
void fit_limits_to_memory(Config& config);

}  // namespace topod::config
