// Makes findings from the table of causes. The functions are pure, except that they choose the
// advice for Kubernetes if KUBERNETES_SERVICE_HOST is set.
#pragma once

#include <string>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/doctor/cause_table.h"

namespace topod::ctl::doctor {

[[nodiscard]] const CauseRow& row_of(Cause cause);
// Returns the cause that owns the id of `cause`, which may be that cause itself.
[[nodiscard]] Cause id_owner_of(Cause cause);

// `numbers` must have each value that the cause's sentence and advice name.
[[nodiscard]] Finding finding_of(Cause cause, std::string where, Json numbers = Json::object());

}  // namespace topod::ctl::doctor
