#include "tools/ctl/cli/client_addresses.h"

#include <string>
#include <utility>

#include "server/state/path.h"
#include "server/state/published_members.h"

namespace topod::ctl {

Result<state::Configuration> read_client_addresses(Znodes& znodes) {
  // The server that answers may have been told of the last change later than others.
  TRY(znodes.sync());
  auto node = znodes.get(std::string(state::kClientAddressesPath));
  if (!node && node.error().code == ExitCode::kNotFound) {
    node = znodes.get(std::string(state::kConfigPath));
  }
  if (!node) return tl::unexpected(node.error());
  auto ensemble = state::parse_configuration(node->bytes());
  if (!ensemble) {
    return failure(ExitCode::kFailed,
                   "the member list cannot be read: expected " + ensemble.error());
  }
  for (state::ConfiguredMember& member : ensemble->members) member = with_client_hosts(member);
  return std::move(*ensemble);
}

}  // namespace topod::ctl
