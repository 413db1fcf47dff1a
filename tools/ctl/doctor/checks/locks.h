// The check of the locks that needs the tree, and is therefore not part of `diagnose`. Pure.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/locks/queues.h"

namespace topod::ctl::doctor {

// Adds the locks that need an operator, in place of the waits for them. `cell` is empty for the
// global ensemble.
void check_abandoned_locks(const std::vector<Queue>& queues, const Owners& owners,
                           const std::string& cell, std::vector<Finding>& findings);

}  // namespace topod::ctl::doctor
