// Doctor's findings about the proxies of this machine: those of this user, and that of the systemd
// unit. The functions block while they ask a proxy at its status socket.
#pragma once

#include <optional>
#include <vector>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl::doctor {

// Returns nothing unless this machine has a proxy, and topoctl knows of no server to examine.
[[nodiscard]] std::optional<std::vector<Finding>> examine_proxies_alone(const Target& target);

// If the user has named servers, only a proxy that knows one of these `members` is examined.
[[nodiscard]] std::vector<Finding> examine_proxies(const Target& target,
                                                   const std::vector<MemberReport>& members);

}  // namespace topod::ctl::doctor
