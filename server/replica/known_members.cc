#include "server/replica/known_members.h"

#include <string_view>

namespace topod::replica {

std::vector<state::ConfiguredMember> known_members(
    const Replica& replica, const std::vector<state::ConfiguredMember>& file) {
  std::vector<state::ConfiguredMember> known = state::configuration_of(replica.state()).members;
  for (const std::string_view text : replica.zab().server_lines()) {
    const auto told = state::parse_configuration(text);
    if (told) known.insert(known.end(), told->members.begin(), told->members.end());
  }
  known.insert(known.end(), file.begin(), file.end());
  return known;
}

// The leader's UP_TO_DATE may arrive several turns before the last missed entry is applied.
bool is_catching_up(const Replica& replica) {
  const zab::Follower* follower = replica.zab().following();
  return follower != nullptr &&
         (!follower->up_to_date() || replica.state().applied < follower->barrier());
}

std::set<ServerId> departed_servers(const Replica& replica,
                                    const std::vector<state::ConfiguredMember>& file,
                                    bool begins_empty) {
  std::set<ServerId> departed;
  if (replica.misses_leader()) return departed;
  // The state keeps a row for every server that has ever served.
  for (const auto& [server, row] : replica.state().members) {
    if (replica.zab().membership().is_guest(server)) departed.insert(server);
  }
  size_t voters = 0;
  size_t departed_voters = 0;
  for (const state::ConfiguredMember& member : file) {
    if (member.role != state::MemberRole::kParticipant) continue;
    ++voters;
    departed_voters += departed.count(member.id);
  }
  if (begins_empty && departed_voters > 0 && 2 * departed_voters >= voters) departed.clear();
  return departed;
}

}  // namespace topod::replica
