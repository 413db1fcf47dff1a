// Which members vote after servers have joined or left. Pure.
//
// An even number of voters survives no more failures than one fewer, so the spare server is a
// standby: an observer that votes again as soon as that makes the number odd. Any other observer is
// the operator's choice, and stays one.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "server/state/configuration.h"

namespace topod::ctl {

struct Roster {
  state::Configuration ensemble;
  std::set<ServerId> standby;  // some of its observers
};

struct Balancing {
  bool may_demote = true;
  std::set<ServerId> down = {};         // never promoted, and the first to be demoted
  std::optional<ServerId> leader = {};  // not demoted if another voter will do
};

[[nodiscard]] const state::ConfiguredMember* member_of(const state::Configuration& ensemble,
                                                       ServerId id);
[[nodiscard]] bool is_observer(const state::Configuration& ensemble, ServerId id);

// The roster with the largest odd number of voters, spread over the cells. With weights no voter is
// demoted, and with groups nothing changes.
[[nodiscard]] Roster balanced(Roster roster, const Balancing& balancing = {});

// Sentences on what `balanced` has done; empty: nothing.
[[nodiscard]] std::string role_changes(const Roster& before, const Roster& after);

}  // namespace topod::ctl
