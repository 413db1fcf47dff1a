// Runs all checks on one ensemble, and reports each cause once, with its effects below it. Doctor
// and the web UI both show this diagnosis. Pure.
#pragma once

#include <vector>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/base/moments.h"
#include "tools/ctl/doctor/cause.h"
#include "tools/ctl/doctor/records.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl::doctor {

// The records should begin this long before a span, because a client is compared with its past.
inline constexpr int64_t kComparedWithMs = kDayMs;

// Returns the findings that touch `span`, the gravest first. The reports describe its end. Either
// list may be empty. `is_global` says that the ensemble has to survive the loss of any cell.
[[nodiscard]] std::vector<Finding> diagnose(const std::vector<Record>& records,
                                            std::vector<MemberReport> reports, Span span,
                                            bool is_global);

// Turns each finding that is over into a note, so that a script goes on once the member that it has
// restarted is back.
[[nodiscard]] std::vector<Finding> as_of_now(std::vector<Finding> findings);

}  // namespace topod::ctl::doctor
