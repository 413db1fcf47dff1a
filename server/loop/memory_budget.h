// Decides what the memory cap still allows. Pure.
//
// The count decides first, because it is current after each turn and falls as soon as data is
// deleted. Resident memory decides where it exceeds the count by more than the allocator explains.
#pragma once

#include <array>
#include <cstddef>
#include <string_view>
#include <utility>

#include "server/replica/config.h"
#include "server/zab/memory_space.h"

namespace topod::loop {

// Shares of the usable memory (server/config/memory_cap.h), in percent.
// Writes that add data are refused from here on. The rest is for deletes, checkpoints and the
// scratch space of one entry.
inline constexpr size_t kMemoryFullPercent = 80;
// The refusals end below this.
inline constexpr size_t kMemoryRecoveredPercent = 75;
// Scattered deletes free no page, and yet they must end the refusals. So the holes that they leave
// do not count, up to this share: znodes of other sizes may never fill them.
inline constexpr size_t kHolesPercent = 10;

// Counted bytes, by what holds them.
struct MemoryUse {
  size_t znodes = 0;
  size_t acls = 0;
  size_t sessions = 0;  // with leases
  size_t watches = 0;
  size_t connections = 0;
  size_t history = 0;   // for etcd's watches, and for members that are a little behind
  size_t buffers = 0;   // requests, replies and checkpoints on their way
  size_t reserved = 0;  // kept free, so that sessions with many ephemeral znodes can end
  size_t other = 0;     // see `set_resident`
  // Free places in the tree's pages. They are no part of the total, but only znodes can use them.
  size_t holes = 0;
  // The anonymous memory of the process, less an allowance for the program and the allocator.
  size_t resident = 0;

  // Sets `resident`, and counts as `other` what the parts above do not explain of it.
  void set_resident(size_t anonymous_bytes, size_t usable_bytes);
  [[nodiscard]] size_t total() const {
    return znodes + acls + sessions + watches + connections + history + buffers + reserved + other;
  }
  // The names are those of metrics and of the log.
  using Part = std::pair<std::string_view, size_t>;
  [[nodiscard]] std::array<Part, 9> parts() const;
  [[nodiscard]] Part largest() const;
};

struct MemoryBudget {
  replica::MemoryAllowance allowance;
  // Writers wait while the next checkpoint would need more than this.
  size_t checkpoint_bytes = SIZE_MAX;

  bool operator==(const MemoryBudget&) const = default;
};

// `usable_bytes` is 0 if there is no cap. `before` is the result of the last call.
[[nodiscard]] MemoryBudget memory_budget(size_t usable_bytes, const MemoryUse& use,
                                         size_t connections, zab::MemorySpace before);

}  // namespace topod::loop
