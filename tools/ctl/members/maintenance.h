// Whether members may be stopped, and whether they have rejoined, judged from their reports. Pure,
// except for `poll_members`. A member that cannot be asked counts as unavailable.
#pragma once

#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "tools/ctl/reports/member.h"
#include "tools/ctl/reports/servers.h"

namespace topod::ctl {

// The members as the leader lists them, else as any server that serves; empty if none does.
[[nodiscard]] std::vector<ConfiguredMember> members_in(const std::vector<MemberReport>& reports);

// Returns a sentence such as "server 3 is at least 4.2 s behind the leader".
[[nodiscard]] std::string lag_text(const MemberReport& report);

// Why the ensemble cannot rely on this member now; empty: it can.
[[nodiscard]] std::string why_unavailable(const std::vector<MemberReport>& reports,
                                          const ConfiguredMember& member);

// Why not all members serve, vote and are up to date; empty: they do.
[[nodiscard]] std::string why_not_rejoined(const std::vector<MemberReport>& reports);

// Why these members must not be stopped together now; empty: the others keep a quorum.
[[nodiscard]] std::string why_not_stop(const std::vector<MemberReport>& reports,
                                       const std::set<uint32_t>& stopped);

// Asks the members until `is_done` accepts their reports or the time is over; the last reports.
// Each round also measures their lag, which can take `limits::kMemberLagMs`.
[[nodiscard]] std::vector<MemberReport> poll_members(
    const Servers& servers, double wait_s,
    const std::function<bool(const std::vector<MemberReport>&)>& is_done);

}  // namespace topod::ctl
