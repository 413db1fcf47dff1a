#include "tools/ctl/members/maintenance.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "tools/client/four_letter.h"

namespace topod::ctl {

namespace {

constexpr auto kAskMembersAgainAfter = std::chrono::milliseconds(200);
constexpr auto kAskZxidAgainAfter = std::chrono::milliseconds(50);

bool is_standalone(const std::vector<MemberReport>& reports) {
  return std::ranges::any_of(reports, [](const auto& one) { return one.mode == "standalone"; });
}

std::string why_no_members(const std::vector<MemberReport>& reports) {
  const auto serving = std::ranges::find_if(reports, &MemberReport::has_leader);
  if (serving == reports.end()) return "no member that responds has a leader";
  if (!serving->query_error.empty()) return name_of(*serving) + ": " + serving->query_error;
  return "the servers do not list their members: " +
         (serving->withheld.empty() ? "add conf and mntr to 4lw.commands.whitelist"
                                    : serving->withheld);
}

std::string why_disk_is_unsafe(const MemberReport& report) {
  const uint32_t id = report.id.value_or(0);
  if (report.has_lost_files()) return fmt::format("server {} has lost files of its data", id);
  if (is_short_of_space(report)) return fmt::format("the disk of server {} is nearly full", id);
  if (report.number("data_files_unusable") > 0) {
    return fmt::format("server {} cannot use its files ({})", id, report.restart_error);
  }
  if (report.unmeasured_disk.empty()) return "";
  return fmt::format("server {} cannot measure its {} disk", id, report.unmeasured_disk);
}

// Waits until the member has applied `committed`, which was committed before `since`, or lags.
void watch_catch_up(MemberReport& member, Zxid committed,
                    std::chrono::steady_clock::time_point since, const Asking& asking) {
  using std::chrono::milliseconds;
  const auto address = client::parse_addresses(member.endpoint());
  while (address && member.zxid < committed && !member.lags()) {
    const int64_t age_ms = (std::chrono::steady_clock::now() - since) / milliseconds(1);
    const auto text = client::four_letter_word(address->front(), "srvr",
                                               milliseconds(asking.timeout_ms), asking.tls);
    MemberReport latest;
    if (!text || !read_srvr(*text, latest)) {
      member.unreachable = text ? "it has just stopped serving" : text.error();
      member.is_waiting = latest.is_waiting;
      return;
    }
    if (latest.zxid >= committed) return;
    member.lag_ms = std::max(member.lag_ms, age_ms);
    std::this_thread::sleep_for(kAskZxidAgainAfter);
  }
}

// The leader's figure is not enough: a burst that was just committed is young, but can take long to
// arrive, and leaders before 0.3.0 report no figure. Each member must therefore also reach the
// newest zxid in these reports. That target is fixed, so a healthy member reaches it under load.
void measure_lag(std::vector<MemberReport>& reports, const Asking& asking) {
  const auto since = std::chrono::steady_clock::now();
  for (MemberReport& member : reports) {
    if (!member.id) continue;
    const std::string id = std::to_string(*member.id);
    const std::string ensemble = member.text("ensemble_id");
    Zxid committed;
    for (const MemberReport& other : reports) {
      if (!other.has_leader()) continue;
      // Apache ZooKeeper has no ensemble id, and its new leader shows a zxid that no entry has.
      if (!ensemble.empty() && other.text("ensemble_id") == ensemble) {
        committed = std::max(committed, other.zxid.value_or(Zxid()));
      }
      if (other.mode != "leader") continue;
      member.lag_transactions = other.number("learner_lag_" + id);
      // A frozen member is reported as unavailable, not as lagging.
      if (!member.is_timed_out) member.lag_ms = other.number("learner_behind_ms_" + id).value_or(0);
    }
    if (member.is_waiting && member.lags() && !member.stalled_wal_ms)
      member.unreachable = "it is still synchronizing with the leader";
    if (member.has_leader() && member.mode != "standalone") {
      watch_catch_up(member, committed, since, asking);
    }
  }
}

}  // namespace

// The hooks in conf/kubernetes look for the word "behind".
std::string lag_text(const MemberReport& report) {
  return fmt::format("server {} is {}at least {:.1f} s behind {}", report.id.value_or(0),
                     report.is_waiting ? "still synchronizing, and " : "",
                     static_cast<double>(report.lag_ms) / 1000,
                     report.mode == "leader" ? "its followers" : "the leader");
}

std::string why_unavailable(const std::vector<MemberReport>& reports,
                            const ConfiguredMember& member) {
  const std::string name = fmt::format("server {}", member.id);
  auto report = std::ranges::find_if(
      reports, [&](const MemberReport& one) { return one.id == member.id && one.answers(); });
  if (report == reports.end()) report = std::ranges::find(reports, member.id, &MemberReport::id);
  if (report == reports.end()) return name + " is unavailable";
  if (report->stalled_wal_ms) {
    return fmt::format("{} has been unable to fsync its WAL for {} ms", name,
                       *report->stalled_wal_ms);
  }
  if (report->lags()) return lag_text(*report);
  if (!report->answers()) return name + " is unavailable (" + report->unreachable + ")";
  if (!report->has_leader()) return name + " has no leader";
  if (!member.is_observer && report->number("votes") == 0) return name + " does not vote yet";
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
    for (const MemberReport& one : reports) {
      if (why.empty() && one.id == member.id) why = why_disk_is_unsafe(one);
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
  return fmt::format("the remaining voters (server {}) are not a quorum{}",
                     fmt::join(remaining, ", "), reasons);
}

std::vector<MemberReport> poll_members(
    const Servers& servers, double wait_s,
    const std::function<bool(const std::vector<MemberReport>&)>& is_done) {
  const auto began = std::chrono::steady_clock::now();
  while (true) {
    std::vector<MemberReport> reports = ask_members(servers.addresses, servers.asking);
    measure_lag(reports, servers.asking);
    const std::chrono::duration<double> waited = std::chrono::steady_clock::now() - began;
    if (is_done(reports) || waited.count() >= wait_s) return reports;
    std::this_thread::sleep_for(kAskMembersAgainAfter);
  }
}

}  // namespace topod::ctl
