// The parts of `topoctl client` that need no secret, and so also work with an admin certificate.
#pragma once

#include <string>

#include "server/join/client_list.h"
#include "server/tls/authority.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/setup/revocations.h"

namespace topod::ctl {

// `ca` is the name of the current CA. Only a member has `authority`.
void list_clients(Console& console, const join::ClientList& list, const std::string& ca,
                  const tls::Authority* authority);

// Revokes the client at `znodes`, to which `context` connects too, and in the cells of a deployment
// if it `shares_revocations`. Prints the result, and returns whether all members of every
// ensemble enforce the revocation.
[[nodiscard]] Result<bool> revoke_everywhere(const Target& target, Znodes& znodes,
                                             const Revocation& revocation, bool shares_revocations);
// While the global servers are down, the cached registry still leads to the cells. The global
// ensemble gets the revocation from them later.
[[nodiscard]] Result<int> revoke_in_cells(const Target& target, const std::string& name);

}  // namespace topod::ctl
