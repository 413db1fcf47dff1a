// Where each port of the proxy leads, and how a member is recognised. Pure.
//
// The proxy caches its routes in a file, so that it can start while the global ensemble is down:
//
//   route 2191 zone1 prod/zone1 5f0c1a9e33d84b27 1810250470 a1:2181,a2:2181 a1:2181,a4:2181
//
// The fields are those of `Route`, in their order. A hyphen stands for an empty one.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/client/address.h"
#include "tools/ctl/cli/deployment.h"

namespace topod::ctl::proxy {

// The identity, members and cells of an ensemble, as one member reports them.
struct View {
  ClusterIdentity identity;  // empty outside a deployment
  std::string cluster_id;    // that of the etcd API; empty if the member has refused to tell
  std::vector<client::Address> members;
  bool knows_proxy_frame = true;  // otherwise etcd clients are given the members' addresses
  Registry registry;
  // The addresses in the CellInfo records, by cell. Missing if they were not read.
  std::optional<std::map<std::string, std::string>> records;
};

struct Route {
  uint16_t port = 0;
  std::string cell;  // "global" for the ensemble of --servers
  // The full name and id of the ensemble's identity, and its id in the etcd API. Cells share a CA,
  // so a certificate does not show which ensemble answers at an address.
  std::string name = {};
  std::string id = {};
  std::string cluster_id = {};
  std::vector<client::Address> seeds = {};    // from --servers, or from the registry
  std::vector<client::Address> members = {};  // as last listed by a member

  [[nodiscard]] bool is_global() const { return cell == state::kGlobalName; }
  // Why the member with this view is not one of this route; empty if it is.
  [[nodiscard]] std::string objection_to(const View& view) const;
  bool operator==(const Route&) const = default;
};

// The path of a cell's CellInfo record, below the root of the global topology.
[[nodiscard]] std::string cell_record(const std::string& root, const std::string& cell);
// One route for each registered cell whose record names a port of the proxy.
[[nodiscard]] std::vector<Route> cell_routes(const View& global);

[[nodiscard]] std::string routes_text(const std::vector<Route>& routes);
// Skips lines that it does not understand.
[[nodiscard]] std::vector<Route> parse_routes(std::string_view text);
// The same if the global route knows one of these servers, and otherwise nothing.
[[nodiscard]] std::vector<Route> cached_routes(std::string_view text,
                                               const std::vector<client::Address>& servers);

}  // namespace topod::ctl::proxy
