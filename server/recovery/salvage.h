// What can be saved of a damaged tree whose log does not reach back to its beginning: all znodes
// that can be read and whose parents can be. Runs before the loop, and only for a lone server: a
// member of an ensemble gets everything from the others.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "proto/base/error.h"
#include "server/recovery/stored_tree.h"

namespace topod::recovery {

struct Salvaged {
  StoredTree tree;
  uint64_t znodes_before = 0;  // at the checkpoint
  uint64_t unreadable = 0;     // znodes
  uint64_t below = 0;   // readable, without a place: below those, or of an unreadable session
  uint64_t closed = 0;  // kept, but for the super user alone: their ACLs cannot be read
  std::vector<std::string> lost;  // paths, or what is known of them; not more than a few

  // For the operator, before and after.
  [[nodiscard]] std::string describe() const;
  void log_losses() const;
};

// Changes nothing. kDamaged: nothing can be saved.
[[nodiscard]] Result<Salvaged> salvage_stored_tree(const std::string& path);

}  // namespace topod::recovery
