// Compares the addresses in a CellInfo with the members of the cell's ensemble. One thread.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "server/state/configuration.h"
#include "tools/ctl/cli/context.h"
#include "tools/ctl/cli/finding.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

// A warning if the record lists a server that is not a member, or else a note if it omits a voter.
// There is no finding if no address leads to a member, as behind a proxy. Host names are resolved.
[[nodiscard]] std::optional<Finding> compare_with_members(const std::string& name,
                                                          const CellView& cell,
                                                          const state::Configuration& ensemble);

// The same after asking the cell's servers. There is no finding if they do not list their members.
[[nodiscard]] std::optional<Finding> check_members(Context& context, const std::string& name,
                                                   const CellView& cell);

// All findings of `topoctl validate`: those of `check_topology`, and of `check_members`.
[[nodiscard]] std::vector<Finding> validate_topology(Context& context, const Topology& topology);

}  // namespace topod::ctl
