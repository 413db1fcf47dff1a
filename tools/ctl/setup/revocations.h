// Revokes clients, and copies revocations between the ensembles of a deployment. Each ensemble gets
// the latest revocation of every name, so a copy is idempotent and also repairs a restore. The
// same exchange tells each cell the global addresses, and the global ensemble the restricted
// certificates of the cells (client_rights.h).
#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "server/join/client_list.h"
#include "tools/ctl/cli/clusters.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl {

struct Revocation {
  std::string name;
  int64_t now_s = 0;  // by a server's clock if possible, because the servers date the certificates
};

// These need the superuser.
[[nodiscard]] Result<join::ClientList> read_clients(Znodes& znodes);
[[nodiscard]] Result<void> change_clients(Znodes& znodes,
                                          const std::function<void(join::ClientList&)>& change);
[[nodiscard]] Result<void> revoke_client(Znodes& znodes, const Revocation& revocation);

// The report of one of these servers, with the name of its built-in CA. Fails if they have none.
[[nodiscard]] Result<MemberReport> report_with_ca(const Target& target, const Znodes& znodes);

struct SyncReport {
  int code = 0;  // as `code_of_all`
  size_t reached = 0;
  std::vector<std::string> updated;      // the ensembles that lacked a revocation
  std::vector<std::string> missed;       // those that failed or are not registered
  std::vector<std::string> unconfirmed;  // members that may still serve a revoked client
};
// Warns of each ensemble that it misses. `context` must connect to the global ensemble of a
// deployment. `added` is spread too, and covers every certificate that any ensemble has issued;
// the function then waits until the members enforce it.
[[nodiscard]] Result<SyncReport> sync_revocations(const Target& target,
                                                  const std::optional<Revocation>& added = {});
// Revokes the certificate with which `context` connects. Each ensemble then refuses this topoctl,
// so all are written to at once, and that refusal is the confirmation.
[[nodiscard]] Result<SyncReport> revoke_own_name(const Target& target, Revocation revocation,
                                                 bool has_cells);

}  // namespace topod::ctl
