// The members as their ensemble has agreed on them: reading them, and asking for others. One
// thread.
#pragma once

#include "server/state/configuration.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

[[nodiscard]] Result<state::Configuration> read_members(Znodes& znodes);

// Returns the failure of a change that was meant for an earlier version of the members.
[[nodiscard]] Failure concurrent_member_change();

// One request. It names the version that it is meant for, so it cannot happen twice.
[[nodiscard]] client::Result<client::Reply> ask_for_members(Znodes& znodes,
                                                            const state::Configuration& wanted);

}  // namespace topod::ctl
