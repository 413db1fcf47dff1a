// What must hold of a replica after every turn. Tests and the simulator check it to find a bug
// where it arises, not where its consequences show. Pure.
#pragma once

#include <string>

namespace topod::replica {

class Replica;

// The first one that does not hold, in words; empty: all do. `whole`: also of the entries that are
// applied and still in memory, which takes time in proportion to them.
[[nodiscard]] std::string violated_invariant(const Replica& replica, bool whole = true);

}  // namespace topod::replica
