// Calls to etcd's JSON gateway, for the few things that ZooKeeper's protocol cannot do. A call has
// the identity of its certificate or of the local socket, but no password. Blocking.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>

#include "tools/client/address.h"
#include "tools/ctl/base/json.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

struct GatewayServer {
  client::Address address;
  const client::Tls* tls = nullptr;
  int64_t idle_timeout_ms = 0;
};

// Posts to /v3/ROUTE, and passes on each message of the response as it arrives. A server without
// the gateway sends none.
[[nodiscard]] Result<void> call_gateway(const GatewayServer& server, std::string_view route,
                                        const Json& request,
                                        const std::function<Result<void>(const Json&)>& take);

// Finds a server for a long download, among `servers` ("host:port,..."). Those that answer, have a
// quorum and belong to the expected ensemble are passed to `download` in turn, until it succeeds
// or sets `is_final`. The identity is empty outside a deployment.
using DownloadFrom =
    std::function<Result<void>(const GatewayServer&, const ClusterIdentity&, bool& is_final)>;
[[nodiscard]] Result<void> download_from_any(const Target& target, const std::string& servers,
                                             const char* advice_without_quorum,
                                             const DownloadFrom& download);

// The string at this JSON pointer; empty if there is none.
[[nodiscard]] std::string text_at_pointer(const Json& json, const char* pointer);

// The id of the ensemble, in decimal; empty if no server tells it.
[[nodiscard]] std::string cluster_id_of(const Znodes& znodes, int64_t timeout_ms);
[[nodiscard]] std::string cluster_id_at(const GatewayServer& server);

// Turns a container with data into a persistent znode, and keeps its data and children. A znode of
// another kind only gets a new version.
[[nodiscard]] Result<void> make_persistent(const Znodes& znodes, const std::string& path,
                                           int64_t timeout_ms);

}  // namespace topod::ctl
