// The consequences of doctor's findings for the ensemble and its clients.
#pragma once

#include <string_view>

#include "tools/ctl/doctor/finding.h"

namespace topod::ctl {

// Empty if the finding is over, harmless, or not one of doctor's.
[[nodiscard]] std::string_view impact_of(const Finding& finding);

}  // namespace topod::ctl
