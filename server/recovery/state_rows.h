// Converts between items of the state and their stored rows. Loop thread, or before it starts.
#pragma once

#include <string>

#include "server/state/state.h"
#include "storage/tree_schema.h"

namespace topod::recovery {

// Views into the state; valid until it changes.
[[nodiscard]] storage::NodeRow row_of(const state::Tree& tree, state::NodeSlot slot);
[[nodiscard]] storage::SessionRow row_of(const state::Session& session);
[[nodiscard]] storage::MemberRow row_of(const state::Member& mark);

// False: the row does not fit this state, and `why` says so.
[[nodiscard]] bool load_row(state::State& state, const storage::NodeRow& row, std::string& why,
                            state::Rows rows = state::Rows::kDoubtful);
[[nodiscard]] bool load_row(state::State& state, const storage::AclRow& row, std::string& why);
void load_row(state::State& state, const storage::SessionRow& row);
void load_row(state::State& state, const storage::MemberRow& row);

}  // namespace topod::recovery
