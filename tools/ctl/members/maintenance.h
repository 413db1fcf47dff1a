// Decides from the members' reports whether members may be stopped or removed, and whether they
// have rejoined. Only `await_safe_change` and `poll_members` ask servers.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/ctl/members/quorum_check.h"
#include "tools/ctl/reports/member.h"
#include "tools/ctl/reports/servers.h"

namespace topod::ctl {

// Why not all members serve, vote and are up to date; empty: they do.
[[nodiscard]] std::string why_not_rejoined(const std::vector<MemberReport>& reports);

// Why these members must not be stopped together now; empty: the others keep a quorum.
[[nodiscard]] std::string why_not_stop(
    const std::vector<MemberReport>& reports, const std::set<uint32_t>& stopped,
    QuorumCheck::Unknown unknown = QuorumCheck::Unknown::kUnavailable);

// Tells a member that is out of service from one that only takes part in an election.
class OutageTimer {
 public:
  // Notes whether the member is unavailable now. Returns true once it has been unavailable in
  // every call for as long as an election may take.
  [[nodiscard]] bool has_lasted(bool is_unavailable, int64_t now_ms);

 private:
  std::optional<int64_t> since_ms_;
};

// Returns why the voters of `wanted` would have no quorum, or why a remaining member could reach
// none of them, or an empty text.
[[nodiscard]] std::string why_not_change(const std::vector<MemberReport>& reports,
                                         const state::Configuration& present,
                                         const state::Configuration& wanted);

// Returns why the voters of `wanted` would tolerate fewer failures than the present ones do with
// their actual health and links, or an empty text.
[[nodiscard]] std::string actual_cost_of(const std::vector<MemberReport>& reports,
                                         const state::Configuration& present,
                                         const state::Configuration& wanted);

// Gets consent to any loss of fault tolerance, unless `yes` has given it. If the change takes a
// vote away, also waits until `why_not_change` has no objection. The leader cannot check that
// itself, because it knows only its own links.
[[nodiscard]] Result<void> await_safe_change(const Target& target, const Znodes& znodes,
                                             const state::Configuration& present,
                                             const state::Configuration& wanted, bool yes,
                                             double wait_s);

// While topoctl waits for a silent member, the answers of the others grow old. With `kFresh`, the
// others are asked again afterwards, as a decision to stop a voter requires.
enum class Answers { kFirst, kFresh };

// Asks the members until `is_done` accepts their reports or the time is over; the last reports.
// Each round also measures their lag, which can take `limits::kMemberLagMs`.
[[nodiscard]] std::vector<MemberReport> poll_members(
    const Servers& servers, double wait_s,
    const std::function<bool(const std::vector<MemberReport>&)>& is_done,
    Answers answers = Answers::kFirst);

}  // namespace topod::ctl
