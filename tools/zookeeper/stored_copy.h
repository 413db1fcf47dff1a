// Writes a whole state as a stored tree, in pieces, so that it takes little memory beside the state
// itself. One thread.
#pragma once

#include <string>

#include "proto/base/error.h"
#include "server/state/state.h"

namespace topod::zookeeper {

// `folder`: missing or empty. Only the last piece makes the tree complete: until this returns,
// nobody may take the folder for one.
[[nodiscard]] Result<> write_state(const state::State& state, const std::string& folder);

}  // namespace topod::zookeeper
