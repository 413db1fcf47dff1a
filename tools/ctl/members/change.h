// What `topoctl member` asks an ensemble to become: the members that it has and the words of the
// command line make those that are wanted. Pure.
#pragma once

#include <string>
#include <vector>

#include "server/state/configuration.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl {

enum class MemberAction { kAdd, kRemove, kPromote, kDemote, kMove, kSet };

// Each word is the number of a server, or with "=" and the rest of its line in zoo.cfg one that is
// new or moves. Failures are wrong words.
[[nodiscard]] Result<state::Configuration> wanted_members(const state::Configuration& present,
                                                          MemberAction action,
                                                          const std::vector<std::string>& words);

// The two steps of `wanted_members`: the words are applied, and the result is validated.
[[nodiscard]] Result<state::Configuration> edited_members(const state::Configuration& present,
                                                          MemberAction action,
                                                          const std::vector<std::string>& words);
[[nodiscard]] Result<state::Configuration> checked_members(const state::Configuration& present,
                                                           const state::Configuration& edited);

// What the ensemble loses by this change, as a sentence without a full stop; empty: nothing.
[[nodiscard]] std::string cost_of(const state::Configuration& present,
                                  const state::Configuration& wanted);

}  // namespace topod::ctl
