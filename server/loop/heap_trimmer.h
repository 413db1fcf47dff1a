// Decides when to give memory back to the system: after much of the tree has been deleted, or many
// TLS clients have left. malloc would keep the holes that they leave in the heap. The store thread
// trims after large checkpoints, but znodes that are deleted slowly cause none. Freed memory must
// also not count against the memory limit. Loop thread only.
#pragma once

#include <cstdint>

#include "server/state/tree.h"

namespace topod::loop {

class HeapTrimmer {
 public:
  // Trimming takes a small part of the time that deleting this much takes.
  static constexpr uint64_t kBytes = uint64_t{16} * 1024 * 1024;

  // To be called now and then. True: the caller should have another thread call malloc_trim.
  [[nodiscard]] bool tick(const state::Tree& tree, size_t secure_connections = 0);
  // The same for resident memory that the count does not explain (`MemoryUse::other`).
  [[nodiscard]] bool is_due_for_uncounted(size_t bytes, bool refuses_writes, int64_t now_ms);

 private:
  uint64_t greatest_bytes_ = 0;       // in use, since the last time
  size_t least_uncounted_bytes_ = 0;  // since `trimmed_ms_`
  int64_t trimmed_ms_ = 0;
};

}  // namespace topod::loop
