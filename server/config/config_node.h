// The members of this server's file, and its own client addresses, as they are given to others.
// Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "proto/base/address.h"
#include "server/config/config.h"

namespace topod::config {

// The configured members. Each has the client address of its line, or the advertised one.
[[nodiscard]] std::vector<state::ConfiguredMember> published_members(const Config& config);
// Returns those members as ZooKeeper would list them, but with their cells.
[[nodiscard]] std::vector<state::ConfiguredMember> listed_members(const Config& config);

// "server.1=zk1:2888:3888:participant;zk1:2181\n...version=0"; empty without an ensemble. It has
// client addresses for every member or for none.
[[nodiscard]] std::string config_node_text(const Config& config);

// Where this server serves clients. The host 0.0.0.0 stands for every interface.
struct OwnAddresses {
  std::optional<HostPort> plain;
  std::optional<HostPort> secure;
  bool overrides_line = false;  // the hosts were not taken from this server's own line
};
// The ports are those that were bound, or 0 if there is none.
[[nodiscard]] OwnAddresses own_addresses(const Config& config, uint16_t port, uint16_t secure_port);

// Whether TLS clients must have dialled this server itself. A certificate with further names, or
// from another CA, may also be that of a load balancer, behind which the members are unreachable.
[[nodiscard]] bool has_direct_tls_clients(const Config& config);

}  // namespace topod::config
