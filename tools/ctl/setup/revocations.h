// Revokes clients, and copies revocations between the ensembles of a deployment. Each ensemble gets
// the latest revocation of every name, so a copy is idempotent and also repairs a restore.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "server/join/client_list.h"
#include "tools/ctl/cli/clusters.h"

namespace topod::ctl {

// These need the superuser.
[[nodiscard]] Result<join::ClientList> read_clients(Znodes& znodes);
[[nodiscard]] Result<void> change_clients(Znodes& znodes,
                                          const std::function<void(join::ClientList&)>& change);
[[nodiscard]] Result<void> revoke_client(Znodes& znodes, const std::string& name);

// The name of the built-in CA, as the servers of `context` report it. Fails if they have none.
[[nodiscard]] Result<std::string> built_in_ca_of(Context& context);

struct SyncReport {
  int code = 0;                      // as `code_of_all`
  std::vector<std::string> updated;  // the ensembles that lacked a revocation
  std::vector<std::string> missed;   // those that failed or are not registered
};
// Warns of each ensemble that it misses. `context` must connect to the global ensemble of a
// deployment.
[[nodiscard]] Result<SyncReport> sync_revocations(Context& context);

}  // namespace topod::ctl
