// The findings of `topoctl validate`, for a topology that Vitess may be changing. One thread.
#pragma once

#include <vector>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

// Runs `check_topology` and `check_members`. The ensembles are not read at one instant, so a record
// is only reported if it is still wrong when the topology is read again.
[[nodiscard]] std::vector<Finding> validate_topology(const Target& target,
                                                     const Topology& topology);

}  // namespace topod::ctl
