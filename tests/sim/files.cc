#include "tests/sim/files.h"

#include <algorithm>
#include <string>

namespace topod::sim {

namespace {
constexpr uint16_t kQuorumPort = 2888;
constexpr uint16_t kElectionPort = 3888;
constexpr uint16_t kClientPort = 2181;
}  // namespace

state::ConfiguredMember line_of(ServerId id) {
  state::ConfiguredMember line;
  line.id = id;
  const std::string host = "10.1.0." + std::to_string(id.value());
  line.addresses = {{host, kQuorumPort, kElectionPort}};
  line.client = HostPort{host, kClientPort};
  return line;
}

Lines with_line(Lines lines, ServerId id, state::MemberRole role) {
  const auto place = std::ranges::lower_bound(lines, id, {}, &state::ConfiguredMember::id);
  if (place == lines.end() || place->id != id) lines.insert(place, line_of(id))->role = role;
  return lines;
}

Lines edited(const Lines& lines, ServerId self, const std::vector<ServerId>& machines,
             Random& random) {
  using state::MemberRole;
  enum Edit : uint8_t { kAdd, kReplace, kRemove, kRole, kPort, kEdits };
  const auto edit = static_cast<Edit>(random.below(kEdits));
  Lines now = lines;
  state::ConfiguredMember& line = now[random.index(now.size())];
  if (edit == kRole) {
    line.role =
        line.role == MemberRole::kObserver ? MemberRole::kParticipant : MemberRole::kObserver;
    line.group.reset();
  } else if (edit == kPort) {
    ++line.addresses.front().quorum_port;
  } else if (edit != kAdd && line.id > self) {
    std::erase_if(now, [id = line.id](const auto& one) { return one.id == id; });
  }
  if (edit == kAdd || edit == kReplace) {
    now = with_line(now, machines[random.index(machines.size())], MemberRole::kParticipant);
  }
  const bool has_other_voter = std::ranges::any_of(
      now, [&](const auto& one) { return one.id != self && one.role == MemberRole::kParticipant; });
  return has_other_voter ? now : lines;
}

}  // namespace topod::sim
