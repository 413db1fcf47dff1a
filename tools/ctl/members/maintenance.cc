#include "tools/ctl/members/maintenance.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <thread>

namespace topod::ctl {

namespace {

constexpr auto kAskMembersAgainAfter = std::chrono::milliseconds(200);

bool is_standalone(const std::vector<MemberReport>& reports) {
  return std::ranges::any_of(reports, [](const auto& one) { return one.mode == "standalone"; });
}

std::string why_no_members(const std::vector<MemberReport>& reports) {
  return std::ranges::any_of(reports, &MemberReport::has_leader)
             ? "the servers do not list their members: add conf and mntr to 4lw.commands.whitelist"
             : "no member that responds has a leader";
}

}  // namespace

std::string why_unavailable(const std::vector<MemberReport>& reports,
                            const ConfiguredMember& member) {
  const std::string name = fmt::format("server {}", member.id);
  auto report = std::ranges::find_if(
      reports, [&](const MemberReport& one) { return one.id == member.id && one.answers(); });
  if (report == reports.end()) report = std::ranges::find(reports, member.id, &MemberReport::id);
  if (report == reports.end()) return name + " is unavailable";
  if (!report->answers()) return name + " is unavailable (" + report->unreachable + ")";
  if (!report->has_leader()) return name + " has no leader";
  if (!member.is_observer && report->number("votes") == 0) return name + " does not vote yet";
  for (const MemberReport& leader : reports) {
    const int64_t lag = leader.number(fmt::format("learner_lag_{}", member.id)).value_or(0);
    if (lag >= kLagWarning) return fmt::format("{} is {} transactions behind", name, lag);
  }
  return "";
}

std::vector<ConfiguredMember> members_in(const std::vector<MemberReport>& reports) {
  std::vector<ConfiguredMember> members;
  for (const MemberReport& report : reports) {
    if (!report.has_leader() || report.configured.empty()) continue;
    if (members.empty() || report.mode == "leader") members = report.configured;
  }
  return members;
}

std::string why_not_rejoined(const std::vector<MemberReport>& reports) {
  const std::vector<ConfiguredMember> members = members_in(reports);
  if (members.empty()) return is_standalone(reports) ? "" : why_no_members(reports);
  std::vector<std::string> reasons;
  for (const ConfiguredMember& member : members) {
    std::string why = why_unavailable(reports, member);
    if (!why.empty()) reasons.push_back(std::move(why));
  }
  return fmt::format("{}", fmt::join(reasons, "; "));
}

std::string why_not_stop(const std::vector<MemberReport>& reports,
                         const std::set<uint32_t>& stopped) {
  const std::vector<ConfiguredMember> members = members_in(reports);
  if (members.empty()) {
    return is_standalone(reports) ? "a standalone server has no other member to take over"
                                  : why_no_members(reports);
  }
  if (std::ranges::any_of(reports, changes_members)) return "a membership change is in progress";
  std::set<uint32_t> remaining;
  std::string reasons;
  for (const ConfiguredMember& member : members) {
    if (member.is_observer || stopped.contains(member.id)) continue;
    std::string why = why_unavailable(reports, member);
    const auto is_full = [&](const MemberReport& one) {
      return one.id == member.id && is_short_of_space(one);
    };
    if (why.empty() && std::ranges::any_of(reports, is_full)) {
      why = fmt::format("the disk of server {} is nearly full", member.id);
    }
    if (why.empty()) {
      remaining.insert(member.id);
    } else {
      reasons += (reasons.empty() ? ": " : "; ") + why;
    }
  }
  const auto remains = [&](ServerId id) { return remaining.contains(id.value()); };
  if (quorum_of(members).reached(remains)) return "";
  if (remaining.empty()) return "no voter would remain" + reasons;
  return fmt::format("the remaining voters ({}) are not a quorum{}", fmt::join(remaining, ", "),
                     reasons);
}

std::vector<MemberReport> poll_members(
    const Servers& servers, double wait_s,
    const std::function<bool(const std::vector<MemberReport>&)>& is_done) {
  const auto began = std::chrono::steady_clock::now();
  while (true) {
    std::vector<MemberReport> reports = ask_members(servers.addresses, servers.asking);
    const std::chrono::duration<double> waited = std::chrono::steady_clock::now() - began;
    if (is_done(reports) || waited.count() >= wait_s) return reports;
    std::this_thread::sleep_for(kAskMembersAgainAfter);
  }
}

}  // namespace topod::ctl
