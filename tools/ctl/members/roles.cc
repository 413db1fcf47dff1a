#include "tools/ctl/members/roles.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <tuple>
#include <vector>

namespace topod::ctl {

const state::ConfiguredMember* member_of(const state::Configuration& ensemble, ServerId id) {
  const auto found = std::ranges::find(ensemble.members, id, &state::ConfiguredMember::id);
  return found == ensemble.members.end() ? nullptr : &*found;
}

bool is_observer(const state::Configuration& ensemble, ServerId id) {
  const state::ConfiguredMember* member = member_of(ensemble, id);
  return member != nullptr && member->role == state::MemberRole::kObserver;
}

Roster balanced(Roster roster, const Balancing& balancing) {
  using Member = state::ConfiguredMember;
  std::vector<Member*> voters;
  std::vector<Member*> spares;
  bool may_demote = balancing.may_demote;
  for (Member& member : roster.ensemble.members) {
    if (member.group) return roster;
    if (member.weight == 0) continue;
    if (member.role == state::MemberRole::kParticipant) {
      voters.push_back(&member);
      may_demote &= member.weight == 1;
    } else if (roster.standby.contains(member.id) && !balancing.down.contains(member.id)) {
      spares.push_back(&member);
    }
  }
  const auto voters_beside = [&](const Member* member) {
    return std::ranges::count(voters, member->cell, &Member::cell);
  };
  const bool is_even = (voters.size() + spares.size()) % 2 == 0;
  if (is_even && spares.empty() && !voters.empty() && may_demote) {
    Member* const demoted = *std::ranges::max_element(voters, {}, [&](const Member* voter) {
      return std::tuple(balancing.down.contains(voter->id), voters_beside(voter),
                        voter->id != balancing.leader, voter->id);
    });
    demoted->role = state::MemberRole::kObserver;
    roster.standby.insert(demoted->id);
  }
  while (spares.size() > (is_even ? 1U : 0U)) {
    const auto promoted = std::ranges::min_element(spares, {}, voters_beside);
    (*promoted)->role = state::MemberRole::kParticipant;
    roster.standby.erase((*promoted)->id);
    voters.push_back(*promoted);
    spares.erase(promoted);
  }
  return roster;
}

std::string role_changes(const Roster& before, const Roster& after) {
  std::vector<std::string> sentences;
  std::vector<uint32_t> waiting;
  for (const state::ConfiguredMember& member : after.ensemble.members) {
    const bool was_standby = before.standby.contains(member.id);
    const bool is_standby = after.standby.contains(member.id);
    if (is_standby) waiting.push_back(member.id.value());
    if (was_standby && member.role == state::MemberRole::kParticipant) {
      sentences.push_back(fmt::format("Server {} is now a voter.", member.id.value()));
    } else if (is_standby && !was_standby) {
      sentences.push_back(fmt::format(
          "Server {} is an observer until another server joins, to keep the number of voters odd.",
          member.id.value()));
    }
  }
  if (waiting.size() > 1) {
    waiting.resize(waiting.size() - waiting.size() % 2);
    sentences.push_back(
        fmt::format("More servers can vote once all of them are running: topoctl member promote {}",
                    fmt::join(waiting, " ")));
  }
  return fmt::format("{}", fmt::join(sentences, " "));
}

}  // namespace topod::ctl
