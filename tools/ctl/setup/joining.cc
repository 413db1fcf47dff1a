#include "tools/ctl/setup/joining.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <vector>

namespace topod::ctl {

const state::ConfiguredMember* member_of(const state::Configuration& ensemble, ServerId id) {
  const auto found = std::ranges::find(ensemble.members, id, &state::ConfiguredMember::id);
  return found == ensemble.members.end() ? nullptr : &*found;
}

state::Configuration with_newcomer(state::Configuration ensemble, state::ConfiguredMember newcomer,
                                   std::optional<ServerId> replaces) {
  std::vector<state::ConfiguredMember>& members = ensemble.members;
  const state::ConfiguredMember* leaving = replaces ? member_of(ensemble, *replaces) : nullptr;
  // Nobody can guess the group of a voter.
  const bool has_groups =
      std::ranges::any_of(members, [](const auto& member) { return member.group.has_value(); });
  const bool all_vote = leaving == nullptr && members.size() % 2 == 0 && !has_groups;
  newcomer.role = leaving != nullptr ? leaving->role : state::MemberRole::kObserver;
  if (leaving != nullptr) {
    newcomer.weight = leaving->weight;
    newcomer.group = leaving->group;
    std::erase_if(members, [&](const auto& member) { return member.id == *replaces; });
  }
  const auto place =
      std::ranges::upper_bound(members, newcomer.id, {}, &state::ConfiguredMember::id);
  members.insert(place, std::move(newcomer));
  if (all_vote) {
    for (state::ConfiguredMember& member : members) member.role = state::MemberRole::kParticipant;
  }
  return ensemble;
}

std::string standing_of(const state::Configuration& ensemble, ServerId id) {
  std::vector<uint32_t> voters;
  bool is_plain_majority = true;
  for (const state::ConfiguredMember& member : ensemble.members) {
    if (member.role != state::MemberRole::kParticipant) continue;
    voters.push_back(member.id.value());
    is_plain_majority &= member.weight == 1 && !member.group;
  }
  if (!is_plain_majority) return "Voters have weights or groups here: topoctl member list";
  if (std::ranges::find(voters, id.value()) == voters.end()) {
    if (ensemble.members.size() % 2 == 1)
      return "It observes: topoctl member promote lets it vote.";
    return ensemble.members.size() == 2
               ? "It votes when the next one has joined: two voters need each other."
               : "It votes when the next one has joined: one more voter would survive no more.";
  }
  if (voters.size() == 1) return "It is the only voter.";
  const size_t failures = (voters.size() - 1) / 2;
  return fmt::format("Servers {} vote: {} of them may fail.", fmt::join(voters, ", "),
                     failures == 0 ? "none" : fmt::format("any {}", failures));
}

}  // namespace topod::ctl
