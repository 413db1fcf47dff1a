// What an ensemble becomes with one more member. Pure.
#pragma once

#include <optional>
#include <string>

#include "server/state/configuration.h"
#include "tools/ctl/members/roles.h"

namespace topod::ctl {

// The newcomer takes the role of the server that it replaces, or else is a standby. The result is
// balanced.
[[nodiscard]] Roster with_newcomer(Roster roster, state::ConfiguredMember newcomer,
                                   std::optional<ServerId> replaces);

// A sentence on who votes, for this member.
[[nodiscard]] std::string standing_of(const Roster& roster, ServerId id);

}  // namespace topod::ctl
