#include "tools/ctl/reports/no_session.h"

#include <algorithm>

#include "tools/ctl/reports/discovery.h"

namespace topod::ctl {

Failure no_session(const client::Error& error, const client::Options& options) {
  constexpr int64_t kPatienceMs = 1'000;
  const auto servers = client::parse_addresses(options.servers);
  if (error.failure != client::Failure::kNotSent || !servers) return error;
  const int64_t patience_ms = std::min<int64_t>(options.call_timeout_ms, kPatienceMs);
  for (const MemberReport& report : ask_members(*servers, {patience_ms, options.tls.get()})) {
    if (report.status.is_wal_full()) {
      return {ExitCode::kUnreachable,
              "no server is available: " + report.address +
                  " cannot serve because its disk is full. Free disk space there"};
    }
    if (report.is_waiting()) {
      return {ExitCode::kUnreachable, "no server is available: " + report.address +
                                          " is running but has no leader, possibly because quorum "
                                          "is lost. Run `topoctl doctor`"};
    }
    if (report.metrics().sessions_refused()) {
      return {ExitCode::kUnreachable, "no server is available: " + report.address +
                                          " refuses new sessions because its disk, or the disks of "
                                          "too many members, are full. Free disk space there"};
    }
  }
  return error;
}

}  // namespace topod::ctl
