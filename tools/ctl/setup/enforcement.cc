#include "tools/ctl/setup/enforcement.h"

#include <fmt/format.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <future>
#include <utility>

#include "tools/ctl/cli/client_addresses.h"
#include "tools/ctl/reports/fetch.h"

namespace topod::ctl {

namespace {

using client::ConnectionError;

MemberReport ask_first(const client::Options& options) {
  const auto addresses = client::parse_addresses(options.servers);
  if (addresses && !addresses->empty()) {
    return ask_member(addresses->front(), {options.call_timeout_ms, options.tls.get()},
                      UpTo::kMetrics);
  }
  MemberReport report;
  report.error = {ConnectionError::kConnect, "its client address is unknown"};
  return report;
}

bool is_refused_as_revoked(const MemberReport& report) {
  return report.is_refused() && report.error->why.contains("revoked");
}

Result<void> pass_barrier(const client::Options& options) {
  const auto session = TRY(Connections::open(options));
  TRY(session->sync("/"));
  // A check goes through the log, behind the writes that the closed connections had sent. A member
  // that refuses it, for example with a full disk, has refused those writes too.
  const auto checked = session->multi({client::check_request("/", kAnyVersion)});
  if (checked) return {};
  const Failure why = checked.error();
  if (why.code == ExitCode::kUnreachable) return tl::unexpected(why);
  return {};
}

struct Verdict {
  std::string why_not;  // empty if the member has confirmed
  bool is_stopped = false;
};

Verdict confirm(const client::Options& options) {
  const MemberReport report = ask_first(options);
  if (is_refused_as_revoked(report)) return {};
  // A connection that the member closes during the answer may be a revoked one of this topoctl.
  const bool may_be_closed = report.failed_with(ConnectionError::kUnanswered) ||
                             report.failed_with(ConnectionError::kOther);
  if (report.error && !may_be_closed) {
    return {report.error->text(), report.error->why == std::strerror(ECONNREFUSED)};
  }
  if (const auto passed = pass_barrier(options); !passed) {
    return {is_refused_as_revoked(ask_first(options)) ? "" : passed.error().what};
  }
  if (!report.ca().empty() && !report.has(status::PRESENTED_CERTIFICATES)) {
    return {"it runs an older topod, which closes such connections one at a time"};
  }
  return {};
}

}  // namespace

Result<Enforcement> Enforcement::prepare(const Target& target, const std::string& ensemble) {
  Znodes& znodes = *TRY(target.znodes());
  const std::string& cell = target.cell();
  client::Options options = TRY(cell.empty() ? target.session_options()
                                             : target.session_options(cell, znodes.addresses()));
  options.fails_if_all_down = true;
  const std::string of = ensemble.empty() ? "" : " of " + ensemble;
  const state::Configuration members = TRY(read_client_addresses(znodes));
  Enforcement enforcement;
  if (members.members.size() <= 1) {
    enforcement.members_.push_back({"the server" + of, options});
    return enforcement;
  }
  for (const state::ConfiguredMember& member : members.members) {
    const auto& address =
        options.tls && member.secure_client ? member.secure_client : member.client;
    options.servers = address ? to_string(*address) : "";
    enforcement.members_.push_back({fmt::format("server {}{}", member.id.value(), of), options});
  }
  return enforcement;
}

std::vector<std::string> Enforcement::await(const Target& target) const {
  std::vector<std::future<Verdict>> verdicts;
  verdicts.reserve(members_.size());
  for (const Member& member : members_) {
    verdicts.push_back(std::async(std::launch::async, confirm, member.options));
  }
  std::vector<std::string> unconfirmed;
  for (size_t i = 0; i < members_.size(); ++i) {
    const Verdict verdict = verdicts[i].get();
    if (verdict.why_not.empty()) continue;
    target.console().warn(fmt::format(
        "{} has not confirmed the change: {}. {}", members_[i].name, verdict.why_not,
        verdict.is_stopped ? "It applies the change when it rejoins"
                           : "It may still serve such connections: see topoctl doctor"));
    if (!verdict.is_stopped) unconfirmed.push_back(members_[i].name);
  }
  return unconfirmed;
}

bool Enforcement::is_own_certificate_revoked() const {
  return std::ranges::any_of(
      members_, [](const Member& one) { return is_refused_as_revoked(ask_first(one.options)); });
}

std::vector<std::string> await_enforcement(const Target& target, const std::string& ensemble) {
  const auto enforcement = Enforcement::prepare(target, ensemble);
  if (enforcement) return enforcement->await(target);
  const std::string name = "the servers" + (ensemble.empty() ? "" : " of " + ensemble);
  target.console().warn(name + " have not confirmed the change: " + enforcement.error().what);
  return {name};
}

}  // namespace topod::ctl
