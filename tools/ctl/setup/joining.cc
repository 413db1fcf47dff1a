#include "tools/ctl/setup/joining.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <utility>
#include <vector>

namespace topod::ctl {

Roster with_newcomer(Roster roster, state::ConfiguredMember newcomer,
                     std::optional<ServerId> replaces) {
  std::vector<state::ConfiguredMember>& members = roster.ensemble.members;
  const state::ConfiguredMember* leaving =
      replaces ? member_of(roster.ensemble, *replaces) : nullptr;
  // Nobody can guess the group of a voter.
  bool is_standby =
      std::ranges::none_of(members, [](const auto& member) { return member.group.has_value(); });
  newcomer.role = state::MemberRole::kObserver;
  if (leaving != nullptr) {
    newcomer.role = leaving->role;
    newcomer.weight = leaving->weight;
    newcomer.group = leaving->group;
    is_standby = roster.standby.erase(*replaces) > 0;
    std::erase_if(members, [&](const auto& member) { return member.id == *replaces; });
  }
  if (is_standby) roster.standby.insert(newcomer.id);
  const auto place =
      std::ranges::upper_bound(members, newcomer.id, {}, &state::ConfiguredMember::id);
  members.insert(place, std::move(newcomer));
  return balanced(std::move(roster));
}

std::string standing_of(const Roster& roster, ServerId id) {
  std::vector<uint32_t> voters;
  bool is_plain_majority = true;
  for (const state::ConfiguredMember& member : roster.ensemble.members) {
    if (member.role != state::MemberRole::kParticipant) continue;
    voters.push_back(member.id.value());
    is_plain_majority &= member.weight == 1 && !member.group;
  }
  if (!is_plain_majority) return "This ensemble uses weights or groups: see topoctl member list";
  if (std::ranges::find(voters, id.value()) == voters.end()) {
    if (!roster.standby.contains(id))
      return "Joined as an observer. To make it a voter, use topoctl member promote.";
    return voters.size() == 1 ? "Joined as an observer: with two voters, either failure would stop "
                                "writes. It becomes a voter when the next server joins."
                              : "Joined as an observer: an even number of voters tolerates no more "
                                "failures. It becomes a voter when the next server joins.";
  }
  if (voters.size() == 1) return "It is the only voter.";
  const size_t failures = (voters.size() - 1) / 2;
  return fmt::format("Servers {} vote: {} of them may fail.", fmt::join(voters, ", "),
                     failures == 0 ? "none" : fmt::format("any {}", failures));
}

}  // namespace topod::ctl
