#include "tools/ctl/cli/no_session.h"

#include <algorithm>

#include "tools/ctl/members/member.h"

namespace topod::ctl {

Failure no_session(const client::Error& error, const client::Options& options) {
  constexpr int64_t kPatienceMs = 1'000;
  const auto servers = client::parse_addresses(options.servers);
  if (error.failure != client::Failure::kNotSent || !servers) return error;
  const int64_t patience_ms = std::min<int64_t>(options.call_timeout_ms, kPatienceMs);
  for (const MemberReport& report : ask_members(*servers, {patience_ms, options.tls.get()})) {
    if (report.is_waiting) {
      return {ExitCode::kUnreachable,
              "no server serves: " + report.address +
                  " runs, but has no leader, for want of a quorum perhaps: `topoctl doctor` says "
                  "what to do"};
    }
    if (report.number("sessions_refused").value_or(0) != 0) {
      return {ExitCode::kUnreachable,
              "no server serves: " + report.address +
                  " takes no new sessions, for its disk is full, or those of too many members are: "
                  "make space there"};
    }
  }
  return error;
}

}  // namespace topod::ctl
