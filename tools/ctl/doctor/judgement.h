// What doctor says of one ensemble, and the page of `topoctl ui`: each cause once, with what
// follows from it. Pure.
#pragma once

#include <vector>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/base/moments.h"
#include "tools/ctl/doctor/cause.h"
#include "tools/ctl/doctor/records.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl::doctor {

// So far before a span the records should begin: a client is compared with what it was then.
inline constexpr int64_t kComparedWithMs = kDayMs;

// All that touches `span`, the gravest first. `reports` add how things stand at its end, and may be
// empty, as may `records`. `is_global`: of the ensemble that has to survive the loss of any cell.
[[nodiscard]] std::vector<Finding> judge(const std::vector<Record>& records,
                                         std::vector<MemberReport> reports, Span span,
                                         bool is_global);

// For who asks how things are, not how they were: what is over is only a note. A script goes on
// when the member that it has restarted is back.
[[nodiscard]] std::vector<Finding> as_of_now(std::vector<Finding> findings);

}  // namespace topod::ctl::doctor
