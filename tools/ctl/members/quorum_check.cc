#include "tools/ctl/members/quorum_check.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <array>
#include <span>

namespace topod::ctl {

namespace {

constexpr std::array kToleranceWords = {"none", "one", "two", "three", "four"};

// A member can have several reports, if it was asked at an outdated address too.
const MemberReport* report_of_member(const std::vector<MemberReport>& reports, uint32_t id) {
  auto report = std::ranges::find_if(
      reports, [&](const MemberReport& one) { return one.id == id && one.answers(); });
  if (report == reports.end()) report = std::ranges::find(reports, id, &MemberReport::id);
  return report == reports.end() ? nullptr : &*report;
}

// The link to a frozen member stays open until syncLimit, so only its silence shows the fault.
std::string why_silent(const std::vector<MemberReport>& reports, uint32_t id) {
  for (const MemberReport& report : reports) {
    const status::Peer* peer = report.peer(id);
    if (report.id && peer != nullptr && peer->is_silent()) {
      return fmt::format("server {} does not answer server {}", id, *report.id);
    }
  }
  return "";
}

std::string why_unhealthy(const std::vector<MemberReport>& reports, uint32_t id,
                          bool trusts_unknown) {
  const MemberReport* const report = report_of_member(reports, id);
  const bool is_unknown = report == nullptr || (report->is_unknown() && !report->lags());
  if (is_unknown && trusts_unknown) return why_silent(reports, id);
  // A server that is about to become a voter need not vote yet.
  status::Member member;
  member.set_id(id);
  member.set_is_observer(!quorum_of(members_in(reports)).is_voter(ServerId(id)));
  if (std::string why = why_unavailable(reports, member); report == nullptr || !why.empty())
    return why;
  if (report->has_lost_files()) return fmt::format("server {} has lost files of its data", id);
  if (has_full_disk(reports, *report))
    return fmt::format("the disk of server {} is nearly full", id);
  if (report->metrics().data_files_unusable()) {
    return fmt::format("server {} cannot use its files ({})", id, report->config().restart_error());
  }
  if (report->metrics().unmeasured_disk().empty() || trusts_unknown) return "";
  return fmt::format("server {} cannot measure its {} disk", id,
                     report->metrics().unmeasured_disk());
}

// Returns whether the quorum survives without `lost` and any `count` of the parts.
bool survives_any(const QuorumCheck& check, std::span<const ServerIds> parts, size_t count,
                  const ServerIds& lost) {
  if (count == 0) return check.survives(lost);
  for (size_t i = 0; i + count <= parts.size(); ++i) {
    ServerIds more = lost;
    more.insert(parts[i].begin(), parts[i].end());
    if (!survives_any(check, parts.subspan(i + 1), count - 1, more)) return false;
  }
  return true;
}

}  // namespace

QuorumCheck::QuorumCheck(zab::Quorum quorum, const std::vector<MemberReport>& reports,
                         Unknown unknown)
    : quorum_(std::move(quorum)) {
  for (const zab::Voter& voter : quorum_.voters()) {
    std::string why = why_unhealthy(reports, voter.id.value(), unknown == Unknown::kHealthy);
    if (!why.empty()) unhealthy_[voter.id.value()] = std::move(why);
  }
  // A link is broken if either end says so. Apache ZooKeeper reports no links.
  for (const MemberReport& report : reports) {
    if (!report.id || !remains(*report.id, {})) continue;
    for (const status::Peer& peer : report.peers()) {
      const uint32_t other = peer.id();
      if ((!is_linked(peer) || peer.is_silent()) && remains(other, {})) {
        unlinked_.insert(std::minmax(*report.id, other));
      }
    }
  }
}

bool QuorumCheck::remains(uint32_t id, const ServerIds& lost) const {
  return quorum_.is_voter(ServerId(id)) && !lost.contains(id) && !unhealthy_.contains(id);
}

bool QuorumCheck::survives(const ServerIds& lost) const {
  return std::ranges::any_of(quorum_.voters(), [&](const zab::Voter& leader) {
    const auto follows = [&](ServerId id) {
      return remains(id.value(), lost) &&
             !unlinked_.contains(std::minmax({id.value(), leader.id.value()}));
    };
    return follows(leader.id) && quorum_.reached(follows);
  });
}

std::string QuorumCheck::why_not(const ServerIds& lost) const {
  if (survives(lost)) return "";
  ServerIds remaining;
  for (const zab::Voter& voter : quorum_.voters()) {
    if (remains(voter.id.value(), lost)) remaining.insert(voter.id.value());
  }
  const std::string faults = faults_text(lost);
  const std::string verdict = remaining.empty()
                                  ? "no voter would remain"
                                  : fmt::format("the remaining voters (server {}) are not a quorum",
                                                fmt::join(remaining, ", "));
  return faults.empty() ? verdict : verdict + ": " + faults;
}

std::string QuorumCheck::faults_text(const ServerIds& lost) const {
  std::vector<std::string> reasons;
  for (const auto& [id, why] : unhealthy_) {
    if (!lost.contains(id)) reasons.push_back(why);
  }
  if (std::string links = unlinked_text(lost); !links.empty()) reasons.push_back(std::move(links));
  return fmt::format("{}", fmt::join(reasons, "; "));
}

std::string QuorumCheck::unlinked_text(const ServerIds& lost) const {
  std::vector<std::string> sentences;
  for (const auto& [one, other] : unlinked_) {
    if (lost.contains(one) || lost.contains(other)) continue;
    sentences.push_back(fmt::format("servers {} and {} cannot reach each other", one, other));
  }
  return fmt::format("{}", fmt::join(sentences, "; "));
}

size_t QuorumCheck::tolerated(const std::vector<ServerIds>& parts) const {
  const size_t most = std::min(kToleranceWords.size() - 1, parts.size());
  size_t failures = 0;
  while (failures < most && survives_any(*this, parts, failures + 1, {})) ++failures;
  return failures;
}

size_t QuorumCheck::tolerated() const {
  std::vector<ServerIds> parts;
  for (const zab::Voter& voter : quorum_.voters()) parts.push_back({voter.id.value()});
  return tolerated(parts);
}

std::string tolerance_text(size_t failures) { return kToleranceWords.at(failures); }

zab::Quorum voters_of(const state::Configuration& configuration) {
  std::vector<zab::Voter> voters;
  for (const state::ConfiguredMember& member : configuration.members) {
    if (member.role != state::MemberRole::kParticipant) continue;
    voters.push_back({.id = member.id, .weight = member.weight, .group = member.group.value_or(0)});
  }
  return zab::Quorum(std::move(voters));
}

// The hooks in conf/kubernetes look for the word "behind".
std::string lag_text(const MemberReport& report) {
  return fmt::format("server {} is {}at least {:.1f} s behind {}", report.id.value_or(0),
                     report.is_waiting() ? "still synchronizing, and " : "",
                     static_cast<double>(report.lag_ms) / 1000,
                     report.leads() ? "its followers" : "the leader");
}

std::string why_unavailable(const std::vector<MemberReport>& reports,
                            const status::Member& member) {
  const std::string name = fmt::format("server {}", member.id());
  const MemberReport* const report = report_of_member(reports, member.id());
  if (report == nullptr) return name + " is unavailable";
  if (report->status.has_stalled_wal_ms()) {
    return fmt::format("{} has been unable to fsync its WAL for {} ms", name,
                       report->status.stalled_wal_ms());
  }
  if (report->lags()) return lag_text(*report);
  if (!report->answers()) return name + " is unavailable (" + report->unreachable + ")";
  if (!report->has_leader()) return name + " has no leader";
  if (!member.is_observer() && report->lacks_vote()) return name + " does not vote yet";
  return "";
}

MemberEntries members_in(const std::vector<MemberReport>& reports) {
  MemberEntries members;
  for (const MemberReport& report : reports) {
    if (!report.has_leader() || report.members().empty()) continue;
    if (members.empty() || report.leads()) members = report.members();
  }
  return members;
}

bool has_full_disk(const std::vector<MemberReport>& reports, const MemberReport& report) {
  return report.is_short_of_space() ||
         (report.metrics().writes_refused() &&
          std::ranges::none_of(reports, &MemberReport::is_short_of_space));
}

}  // namespace topod::ctl
