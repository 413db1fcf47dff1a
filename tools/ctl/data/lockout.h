// Whether who replaces an access control list could do it again afterwards. Pure, but for the first
// function.
#pragma once

#include <string>
#include <vector>

#include "server/state/acl.h"
#include "tools/client/client.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// Who we are to these servers, with the users of scheme digest whose passwords we know besides.
// None: they cannot say it.
[[nodiscard]] std::vector<state::AuthId> own_ids(client::Client& client,
                                                 const std::vector<std::string>& users = {});
// Of a user of scheme digest the name counts, for servers do not tell a session its hash.
[[nodiscard]] std::vector<state::AuthId> ids_of(const std::vector<client::Identity>& identities,
                                                const std::vector<std::string>& users);

// What he gives away, as a sentence; empty: nothing that he is known to have.
[[nodiscard]] std::string lockout(const Acls& was, const Acls& becomes,
                                  const std::vector<state::AuthId>& ids);

}  // namespace topod::ctl
