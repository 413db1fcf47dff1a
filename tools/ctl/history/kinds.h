// Finds the znodes that were persistent and are now containers or TTL nodes. A revert that only set
// their data would be undone when the server deletes them.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/cli/target.h"
#include "tools/ctl/transfer/exported.h"

namespace topod::ctl {

// All paths are absolute.
struct ChangedKinds {
  std::vector<std::string> childless;  // these can be deleted and created again
  std::vector<std::string> containers;
  std::vector<std::string> ttl_nodes;
  std::vector<std::string> possible_containers;  // no history tells their kind
};

// No Stat tells the kind of a znode, so the history in `data_dir` is replayed to the present if
// there is any doubt. An empty `data_dir` means the servers of the context.
[[nodiscard]] ChangedKinds find_changed_kinds(const Target& target, const std::string& data_dir,
                                              const Exported& wanted, const Exported& there);

// Makes the containers persistent, once they have their data. Fails if a container or a TTL node
// with children remains.
[[nodiscard]] Result<void> restore_kinds(const Target& target, const Znodes& znodes,
                                         const ChangedKinds& kinds);

}  // namespace topod::ctl
