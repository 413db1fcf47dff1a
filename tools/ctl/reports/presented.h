// The client certificates that a member's open connections have presented. mntr shows them only to
// an operator, and lists only those that expire first and some of those from an old CA.
#pragma once

#include <vector>

#include "server/tls/expiry.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl {

// Earlier versions of topod have no such list, and close revoked connections one at a time.
[[nodiscard]] bool lists_presented(const MemberReport& report);
[[nodiscard]] std::vector<tls::Presented> presented_at(const MemberReport& report);

}  // namespace topod::ctl
