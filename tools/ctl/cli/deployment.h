// A deployment is a global ensemble and the ensembles of its cells. Each has an identity
// (server/state/cluster_identity.h), and the global one lists the cells in a registry:
//
//   cell zone1 zone1 5f0c1a9e33d84b27 a1:2181,a2:2181,a3:2181
//
// The fields are the cell, the name and id of the ensemble that serves it, and its addresses.
// CellInfo records cannot serve as that list, because any client may change or delete them.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/state/cluster_identity.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

using state::ClusterIdentity;
using state::kRegistryPath;

struct RegisteredCell {
  std::string cluster;
  std::string id;
  std::string servers;
  bool operator==(const RegisteredCell&) const = default;
};
using Registry = std::map<std::string, RegisteredCell>;

// Skips lines that it does not understand.
[[nodiscard]] Registry parse_registry(std::string_view text);
[[nodiscard]] std::string registry_text(const Registry& registry);
// As the registry has them: each with its port, separated by commas.
[[nodiscard]] std::string addresses_text(const std::vector<client::Address>& addresses);

// The port of a CellInfo address that is one address on 127.0.0.1 or localhost; otherwise empty.
[[nodiscard]] std::string loopback_port(const std::string& recorded);
// The addresses at which topoctl reaches a cell whose CellInfo has `recorded`. A loopback address
// leads to a proxy that only Vitess's machines have, so the registered addresses replace it.
[[nodiscard]] std::string direct_servers(const Registry& registry, const std::string& cell,
                                         const std::string& recorded);
// Whether two lists of addresses have one in common, as they are written.
[[nodiscard]] bool share_server(const std::string& one, const std::string& other);
// Whether `recorded` is a loopback address, and not one of the cell's `servers`.
[[nodiscard]] bool names_proxy(const std::string& recorded, const std::string& servers);

struct Deployment {
  ClusterIdentity identity;  // of the servers that were asked; empty if they are in no deployment
  Registry cells;            // only a global ensemble has any
  bool is_cached = false;    // the servers did not answer, so this is the last known state

  // The identity that the servers of this cell must have; empty if the cell is not registered.
  [[nodiscard]] ClusterIdentity identity_of(const std::string& cell) const;
};

[[nodiscard]] ClusterIdentity new_identity(const std::string& deployment, const std::string& name);
// Why this is no name of a deployment or of a cell; empty if it is one.
[[nodiscard]] std::string trouble_with_deployment_name(const std::string& name);
[[nodiscard]] std::string trouble_with_cell_name(const std::string& name);
// "prod/zone1". Two ensembles of the same name also get their ids.
[[nodiscard]] std::string name_beside(const ClusterIdentity& one, const ClusterIdentity& other);

[[nodiscard]] Result<ClusterIdentity> read_identity(Znodes& znodes);
[[nodiscard]] Result<Deployment> read_deployment(Znodes& znodes);

// These three need the superuser. With `may_move`, a cell that is registered with another ensemble
// gets the new one; otherwise that is a conflict. They return whether the registry has changed.
[[nodiscard]] Result<bool> register_cell(Znodes& global, const std::string& cell,
                                         const RegisteredCell& entry, bool may_move);
[[nodiscard]] Result<bool> unregister_cell(Znodes& global, const std::string& cell);
// Gives `servers` to every cell whose entry still equals `before`.
[[nodiscard]] Result<bool> replace_registered_servers(Znodes& global, const RegisteredCell& before,
                                                      const std::string& servers);

// A file in the user's cache directory, whose name depends on `servers`. Empty if the user has no
// such directory.
[[nodiscard]] std::string cache_file(std::string_view kind, const std::string& servers);
// A copy in the user's cache directory keeps the cells reachable while the global ensemble is down.
// `servers` are those of the global ensemble. A cache that cannot be written is ignored.
void cache_deployment(const std::string& servers, const Deployment& deployment);
[[nodiscard]] std::optional<Deployment> cached_deployment(const std::string& servers);

}  // namespace topod::ctl
