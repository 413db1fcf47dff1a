#include "server/app/check_hosts.h"

#include <string>
#include <vector>

#include "server/app/options.h"
#include "server/net/listening_socket.h"
#include "server/system/logging.h"

namespace topod::server {

namespace {

// Where it listens, as far as a start fails without it.
std::vector<std::string> own_hosts(const config::Config& config) {
  std::vector<std::string> hosts;
  const net::ClientOptions clients = client_options(config, 0);
  for (const auto& port : {clients.plain, clients.secure, clients.etcd}) {
    if (port) hosts.push_back(port->host);
  }
  if (config.metrics_port >= 0 || config.metrics_https_port >= 0) {
    hosts.push_back(config.metrics_address);
  }
  if (config.members.size() > 1) {
    for (const HostPort& place : listen_addresses(config, *config::find_self(config))) {
      hosts.push_back(place.host);
    }
  }
  return hosts;
}

}  // namespace

Result<> check_hosts(const config::Config& config) {
  for (const std::string& host : own_hosts(config)) TRY(net::address_of(host));
  for (const state::ConfiguredMember& member : config.members) {
    if (member.id == config.server_id) continue;
    for (const HostPort& place : quorum_addresses(member)) {
      const auto found = net::address_of(place.host);
      if (found) continue;
      system::log_warn("config", "cannot resolve the address of another member",
                       {{"server", member.id.value()}, {"why", found.error().what}});
    }
  }
  return {};
}

}  // namespace topod::server
