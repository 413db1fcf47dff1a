#include "tools/ctl/members/agreed_members.h"

#include "server/state/path.h"
#include "server/state/published_members.h"

namespace topod::ctl {

Result<state::Configuration> read_members(Znodes& znodes) {
  // The server that answers may have been told of the last change later than others.
  TRY(znodes.sync());
  const std::string path(state::kConfigPath);
  auto node = znodes.get(std::string(state::kStoredMembersPath));
  // ZooKeeper and topod before 0.4.0 have the stored lines in the znode itself.
  if (!node && node.error().code == ExitCode::kNotFound) node = znodes.get(path);
  TRY(node);
  auto members = state::parse_configuration(node->bytes());
  if (members) return std::move(*members);
  return failure(ExitCode::kFailed, path + " cannot be read: expected " + members.error());
}

Failure concurrent_member_change() {
  return {ExitCode::kConflict,
          "another client changed the membership in the meantime: see `topoctl member list`"};
}

client::Result<client::Reply> ask_for_members(Znodes& znodes, const state::Configuration& wanted) {
  const std::string lines = state::lines_of(wanted.members);
  client::Request request{.op = OpCode::kReconfig};
  JuteWriter writer(request.body);
  ReconfigRequest{.members = lines, .version = wanted.version.value()}.write(writer);
  return znodes.client().call(std::move(request));
}

}  // namespace topod::ctl
