// How things stand: from what the members of one ensemble say now to all that is wrong, each thing
// for itself. judgement.h adds their records, and tells it once. Pure.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl {

// Members that take longer to agree are far from each other, or have a slow disk.
inline constexpr double kAgreementWarningMs = 100;

// `is_global`: of the ensemble that has to survive the loss of any cell.
[[nodiscard]] std::vector<Finding> diagnose(const std::vector<MemberReport>& reports,
                                            bool is_global);

}  // namespace topod::ctl
