// What an ensemble becomes with one more member. Pure.
#pragma once

#include <optional>
#include <string>

#include "server/state/configuration.h"

namespace topod::ctl {

[[nodiscard]] const state::ConfiguredMember* member_of(const state::Configuration& ensemble,
                                                       ServerId id);

// It takes the place and the vote of whom it replaces. Else all vote if they are odd in number; if
// not it observes, for an even number of voters survives no more failures than one fewer would.
[[nodiscard]] state::Configuration with_newcomer(state::Configuration ensemble,
                                                 state::ConfiguredMember newcomer,
                                                 std::optional<ServerId> replaces);

// A sentence on who votes, for this member.
[[nodiscard]] std::string standing_of(const state::Configuration& ensemble, ServerId id);

}  // namespace topod::ctl
