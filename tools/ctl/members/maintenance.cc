#include "tools/ctl/members/maintenance.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <chrono>
#include <thread>

#include "tools/ctl/cli/consent.h"
#include "tools/ctl/members/change.h"

namespace topod::ctl {

namespace {

constexpr auto kAskMembersAgainAfter = std::chrono::milliseconds(200);
constexpr auto kAskZxidAgainAfter = std::chrono::milliseconds(50);

bool is_standalone(const std::vector<MemberReport>& reports) {
  return std::ranges::any_of(reports,
                             [](const auto& one) { return one.mode() == status::STANDALONE; });
}

std::string why_no_members(const std::vector<MemberReport>& reports) {
  const auto serving = std::ranges::find_if(reports, &MemberReport::has_leader);
  if (serving == reports.end()) return "no member that responds has a leader";
  if (!serving->query_error.empty()) return name_of(*serving) + ": " + serving->query_error;
  return "the servers do not list their members: " +
         (serving->withheld().empty() ? "add conf and mntr to 4lw.commands.whitelist"
                                      : serving->withheld());
}

// Waits until the member has applied `committed`, which was committed before `since`, or lags.
void watch_catch_up(MemberReport& member, Zxid committed,
                    std::chrono::steady_clock::time_point since, const Asking& asking) {
  using std::chrono::milliseconds;
  while (member.zxid() < committed && !member.lags()) {
    const int64_t age_ms = (std::chrono::steady_clock::now() - since) / milliseconds(1);
    const MemberReport latest = ask_again(member, asking, UpTo::kState);
    if (!latest.answers()) {
      member.unreachable =
          latest.runs ? "it has just stopped serving" : latest.address + ": " + latest.unreachable;
      if (latest.is_waiting()) member.status.set_mode(status::NOT_SERVING);
      return;
    }
    if (latest.zxid() >= committed) return;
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
    Zxid committed;
    for (const MemberReport& other : reports) {
      if (!other.has_leader()) continue;
      // Apache ZooKeeper has no ensemble id, and its new leader shows a zxid that no entry has.
      if (member.ensemble_id() != 0 && other.ensemble_id() == member.ensemble_id()) {
        committed = std::max(committed, other.zxid());
      }
      if (const auto* learner = other.learner(member.id)) {
        member.lag_transactions = learner->lag_transactions();
        // A frozen member is reported as unavailable, not as lagging.
        if (!member.is_timed_out()) member.lag_ms = learner->lag_ms();
      }
    }
    const status::MemberStatus& own = member.status;
    const bool is_blocked =
        own.has_stalled_wal_ms() || own.is_wal_full() || own.has_rejected_snapshot_bytes();
    if (member.is_waiting() && member.lags() && !is_blocked)
      member.unreachable = "it is still synchronizing with the leader";
    if (member.has_leader() && member.mode() != status::STANDALONE) {
      watch_catch_up(member, committed, since, asking);
    }
  }
}

// Asks again, without the servers that have failed to answer, until no further one fails.
std::vector<MemberReport> fresh_reports(const Servers& servers) {
  Asking asking = servers.asking;
  while (true) {
    std::vector<MemberReport> reports = ask_members(servers.addresses, asking);
    const size_t known = asking.unanswered.size();
    for (const MemberReport& report : reports) {
      if (report.runs) continue;
      // The next answers of the other members decide about its links.
      asking.unanswered.try_emplace(report.endpoint(), report).first->second.link =
          MemberReport::Link::kUntold;
    }
    if (asking.unanswered.size() == known) return reports;
  }
}

}  // namespace

std::string why_not_rejoined(const std::vector<MemberReport>& reports) {
  const MemberEntries members = members_in(reports);
  if (members.empty()) return is_standalone(reports) ? "" : why_no_members(reports);
  std::vector<std::string> reasons;
  for (const status::Member& member : members) {
    std::string why = why_unavailable(reports, member);
    if (!why.empty()) reasons.push_back(std::move(why));
  }
  return fmt::format("{}", fmt::join(reasons, "; "));
}

std::string why_not_stop(const std::vector<MemberReport>& reports,
                         const std::set<uint32_t>& stopped, QuorumCheck::Unknown unknown) {
  const MemberEntries members = members_in(reports);
  if (members.empty()) {
    return is_standalone(reports) ? "a standalone server has no other member to take over"
                                  : why_no_members(reports);
  }
  if (std::ranges::any_of(reports, &MemberReport::changes_members))
    return "a membership change is in progress";
  return QuorumCheck(quorum_of(members), reports, unknown).why_not(stopped);
}

bool OutageTimer::has_lasted(bool is_unavailable, int64_t now_ms) {
  since_ms_ = is_unavailable ? std::optional(since_ms_.value_or(now_ms)) : std::nullopt;
  return since_ms_ && now_ms - *since_ms_ >= kElectionMs;
}

std::string why_not_change(const std::vector<MemberReport>& reports,
                           const state::Configuration& present,
                           const state::Configuration& wanted) {
  constexpr auto kUnknown = QuorumCheck::Unknown::kHealthy;
  // A change may be the cure for an ensemble that fails the check already.
  const QuorumCheck before(voters_of(present), reports, kUnknown);
  if (!before.survives()) return "";
  const zab::Quorum voters = voters_of(wanted);
  // A removal can turn another voter into an observer, which still needs a leader.
  for (const state::ConfiguredMember& member : wanted.members) {
    const auto is_unlinked = [&](const zab::Voter& voter) {
      return before.unlinked().contains(std::minmax({voter.id.value(), member.id.value()}));
    };
    if (std::ranges::all_of(voters.voters(), is_unlinked)) {
      return fmt::format("server {} would have no leader: {}", member.id.value(),
                         before.unlinked_text());
    }
  }
  return QuorumCheck(voters, reports, kUnknown).why_not();
}

std::string actual_cost_of(const std::vector<MemberReport>& reports,
                           const state::Configuration& present,
                           const state::Configuration& wanted) {
  constexpr auto kUnknown = QuorumCheck::Unknown::kHealthy;
  const size_t before = QuorumCheck(voters_of(present), reports, kUnknown).tolerated();
  const QuorumCheck after(voters_of(wanted), reports, kUnknown);
  if (after.tolerated() >= before) return "";
  return fmt::format("fault tolerance drops from {} to {}: {}", tolerance_text(before),
                     tolerance_text(after.tolerated()), after.faults_text());
}

Result<void> await_safe_change(const Target& target, const Znodes& znodes,
                               const state::Configuration& present,
                               const state::Configuration& wanted, bool yes, double wait_s) {
  const std::string planned_cost = cost_of(present, wanted);
  TRY(accept_cost(planned_cost, yes));
  const bool has_consent = yes || !planned_cost.empty();
  const zab::Quorum before = voters_of(present);
  const zab::Quorum after = voters_of(wanted);
  const auto stays = [&](const zab::Voter& voter) { return after.is_voter(voter.id); };
  const auto addresses = client::parse_addresses(znodes.addresses());
  if (!addresses || std::ranges::all_of(before.voters(), stays)) return {};
  // The server that is removed is often a lost machine, which never answers.
  const Servers servers{*addresses, nullptr, {target.short_timeout_ms(), znodes.tls()}};
  std::string why;
  std::string cost;
  const auto is_safe = [&](const std::vector<MemberReport>& reports) {
    const bool is_first = why.empty() && cost.empty();
    why = why_not_change(reports, present, wanted);
    cost = has_consent ? "" : actual_cost_of(reports, present, wanted);
    if (why.empty() && cost.empty()) return true;
    if (is_first && wait_s > 0) {
      target.console().note("The change waits, because " + (why.empty() ? cost : why));
    }
    return false;
  };
  static_cast<void>(poll_members(servers, wait_s, is_safe, Answers::kFresh));
  if (why.empty()) return accept_cost(cost, yes);
  return failure(ExitCode::kUnreachable, "nothing was changed: " + why + ". Run topoctl doctor");
}

std::vector<MemberReport> poll_members(
    const Servers& servers, double wait_s,
    const std::function<bool(const std::vector<MemberReport>&)>& is_done, Answers answers) {
  const auto began = std::chrono::steady_clock::now();
  while (true) {
    std::vector<MemberReport> reports = answers == Answers::kFresh
                                            ? fresh_reports(servers)
                                            : ask_members(servers.addresses, servers.asking);
    measure_lag(reports, servers.asking);
    const std::chrono::duration<double> waited = std::chrono::steady_clock::now() - began;
    if (is_done(reports) || waited.count() >= wait_s) return reports;
    std::this_thread::sleep_for(kAskMembersAgainAfter);
  }
}

}  // namespace topod::ctl
