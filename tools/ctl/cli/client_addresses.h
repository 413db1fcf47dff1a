// Where the members of an ensemble serve clients. One thread.
#pragma once

#include "server/state/configuration.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// The members with their real client addresses, as far as the server knows them. Apache ZooKeeper
// and topod before 0.3.0 know only those of the server lines. The result must not be written back.
[[nodiscard]] Result<state::Configuration> read_client_addresses(Znodes& znodes);

}  // namespace topod::ctl
