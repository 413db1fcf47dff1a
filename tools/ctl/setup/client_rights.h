// Decides the rights of the credentials that `topoctl client` issues. A renewal gets the narrowest
// rights that any source has for the name, and only an explicit option widens them. The sources are
// this ensemble's client list, the list of the global ensemble, and the file that is replaced.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "server/join/client_list.h"
#include "tools/ctl/setup/running_server.h"

namespace topod::ctl {

struct RightsRequest {
  std::string name;
  std::optional<tls::Access> access;  // set by an explicit option
  std::string prefix;
  bool has_password = false;
  std::string replaced_file;  // may be missing
};

// One client's entries in the lists that decide its rights. On a cell, these include the list of
// the global ensemble, which records the certificates of the whole deployment.
class ClientRecords {
 public:
  // An unreachable global ensemble is no error here; see `must_be_certain`.
  [[nodiscard]] static Result<ClientRecords> read(const Target& target, const RunningServer& server,
                                                  const join::ClientList& list,
                                                  RightsRequest request);

  // Fails if the request would lift a restriction implicitly, or if earlier credentials with other
  // rights would stay valid.
  [[nodiscard]] Result<tls::Rights> rights() const;
  // Fails if the lists may lack a restriction, unless an option states the access. It then warns
  // that a prefix may be lost.
  [[nodiscard]] Result<void> must_be_certain(const Target& target) const;
  // The time of the latest revocation; 0 means that there was none.
  [[nodiscard]] int64_t revoked_s() const;
  // Whether a revocation covers the latest certificate.
  [[nodiscard]] bool is_revoked() const;

  // Applies `change` to the client's entry. With `is_shared`, the global entry is changed too.
  [[nodiscard]] Result<void> update(bool is_shared,
                                    const std::function<void(join::ListedClient&)>& change);

 private:
  struct Record {
    Znodes* znodes = nullptr;
    join::ListedClient client;
    int64_t restore = 0;  // the ensemble's current value of ListedClient::restore
  };

  RightsRequest request_;
  std::vector<Record> records_;  // The local one comes first.
  std::unique_ptr<Znodes> global_;
  std::string why_no_global_;  // empty unless this is a cell that could not ask
  std::optional<join::ListedClient> replaced_;
};

// A confined client could omit its certificate. Fails if a client port would then serve it, and
// warns of HTTP ports that would.
[[nodiscard]] Result<void> check_ports_for_prefix(Console& console, const RunningServer& server);

}  // namespace topod::ctl
