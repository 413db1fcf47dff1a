#include "server/admin/members_in_file.h"

#include <algorithm>

namespace topod::admin {

namespace {

const state::ConfiguredMember* line_in(const std::vector<state::ConfiguredMember>& members,
                                       ServerId id) {
  const auto found = std::ranges::find(members, id, &state::ConfiguredMember::id);
  return found == members.end() ? nullptr : &*found;
}

bool is_voter_line(const state::ConfiguredMember* member) {
  return member != nullptr && member->role == state::MemberRole::kParticipant;
}

// The host for clients may be left out of a line, and so may the port.
bool has_moved(const state::ConfiguredMember& line, const state::ConfiguredMember& member) {
  return line.addresses != member.addresses ||
         (line.client && member.client && line.client->port != member.client->port);
}

}  // namespace

std::set<ServerId> FileDifferences::all() const {
  std::set<ServerId> ids;
  for (const auto* some : {&added, &missing, &voters, &observers, &moved}) {
    ids.insert(some->begin(), some->end());
  }
  return ids;
}

FileDifferences differences_in(const config::Config& config,
                               const std::vector<state::ConfiguredMember>& agreed) {
  FileDifferences differences;
  if (config.own_id >= 0 && !config.begins_empty) return differences;
  const std::vector<state::ConfiguredMember>& file = config.members;
  for (const state::ConfiguredMember& member : agreed) {
    if (line_in(file, member.id) == nullptr) differences.missing.insert(member.id);
  }
  for (const state::ConfiguredMember& line : file) {
    const state::ConfiguredMember* member = line_in(agreed, line.id);
    if (member == nullptr) {
      differences.added.insert(line.id);
      continue;
    }
    if (has_moved(line, *member)) differences.moved.insert(line.id);
    if (line.role == member->role) continue;
    (is_voter_line(&line) ? differences.voters : differences.observers).insert(line.id);
  }
  return differences;
}

bool would_begin_empty(const config::Config& config,
                       const std::vector<state::ConfiguredMember>& agreed) {
  if (!config.begins_empty || agreed.size() < 2) return false;
  if (config.members.size() < 2) return true;
  size_t voters = 0;
  size_t named = 0;
  for (const state::ConfiguredMember& member : agreed) {
    if (!is_voter_line(&member)) continue;
    ++voters;
    if (is_voter_line(line_in(config.members, member.id))) ++named;
  }
  return is_voter_line(config::find_self(config)) && 2 * named <= voters;
}

std::string text_of_ids(const std::set<ServerId>& ids) {
  std::string text;
  for (const ServerId id : ids) text += (text.empty() ? "" : ",") + std::to_string(id.value());
  return text;
}

}  // namespace topod::admin
