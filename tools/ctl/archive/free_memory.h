// Keeps a replay from taking the memory that a server in the same container needs.
#pragma once

#include <cstdint>
#include <string>

#include "proto/base/error.h"

namespace topod::ctl {

class MemoryGuard {
 public:
  // Notes how much memory is free now. `advice` ends the message of a refusal.
  explicit MemoryGuard(std::string advice);

  // Fails with kNoSpace unless that leaves room for this process's growth so far and `more_bytes`.
  [[nodiscard]] topod::Result<> operator()(uint64_t more_bytes) const;

 private:
  std::string advice_;
  uint64_t free_bytes_;
  uint64_t resident_bytes_;
};

}  // namespace topod::ctl
