// Compares the addresses in a CellInfo or in the registry with the members of the cell's ensemble.
// One thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "server/state/configuration.h"
#include "tools/ctl/base/finding.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

struct AddressMismatch {
  std::vector<std::string> stale;    // addresses that lead to no member
  std::vector<std::string> missing;  // voters to which no address leads
  std::string corrected;             // the list without the former, and with the latter
};
// Empty if the list is correct, or if no address leads to a member, as with a load balancer. Host
// names are resolved.
[[nodiscard]] std::optional<AddressMismatch> compare_with_members(
    const std::string& servers, const state::Configuration& ensemble);

// A warning if the record lists a server that is not a member, or else a note if it omits a voter.
// A single address is not compared: Vitess's zk2 plug-in with TLS exits when it reads a list.
[[nodiscard]] std::optional<Finding> check_members(const Target& target, const std::string& name,
                                                   const CellView& cell);

}  // namespace topod::ctl
