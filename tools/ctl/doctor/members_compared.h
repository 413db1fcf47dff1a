// What must be alike on all members of an ensemble: their data, configurations, versions and
// clocks; and what any one of them tells for all: quotas, backups, history. Pure.
#pragma once

#include <vector>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl {

// `configured`: the members as one of them has them.
[[nodiscard]] std::vector<Finding> compare_members(const std::vector<MemberReport>& reports,
                                                   const std::vector<ConfiguredMember>& configured);

// Why servers wait, where it is a matter of whose data they have.
[[nodiscard]] std::vector<Finding> compare_data(const std::vector<MemberReport>& reports);

}  // namespace topod::ctl
