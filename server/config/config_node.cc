#include "server/config/config_node.h"

#include <optional>
#include <vector>
#include "server/state/configuration.h"

namespace topod::config {
namespace {

// Clients connect by TLS alone: then those addresses are published, as ZooKeeper writes them.
bool has_only_tls(const Config& config) {
  return config.client_port < 0 && config.secure_client_port >= 0;
}

// Where clients reach a member, as far as this server can tell.
std::optional<HostPort> client_address(const Config& config,
                                       const state::ConfiguredMember& member) {
  const bool is_secure = has_only_tls(config);
  if (member.id == config.server_id && config.advertised_client) {
    HostPort advertised = *config.advertised_client;
    if (advertised.port == 0) {
      advertised.port =
          static_cast<uint16_t>(is_secure ? config.secure_client_port : config.client_port);
    }
    if (advertised.port == 0) return std::nullopt;  // the kernel picks one
    return advertised;
  }
  const std::optional<HostPort>& listed = is_secure ? member.secure_client : member.client;
  if (!listed) return std::nullopt;
  if (!is_any_address(listed->host)) return listed;
  // A bare port is one of the host that the other members connect to. Where this server's clients
  // need another address than its peers, those of other members will too.
  const std::string& host = member.addresses.front().host;
  if (config.advertised_client || is_any_address(host)) return std::nullopt;
  return HostPort{host, listed->port};
}

}  // namespace

std::vector<state::ConfiguredMember> published_members(const Config& config) {
  std::vector<state::ConfiguredMember> members = config.members;
  for (state::ConfiguredMember& member : members) {
    const std::optional<HostPort> address =
        config.hides_client_addresses ? std::nullopt : client_address(config, member);
    member.client.reset();
    member.secure_client.reset();
    (has_only_tls(config) ? member.secure_client : member.client) = address;
  }
  return members;
}

std::vector<state::ConfiguredMember> listed_members(const Config& config) {
  std::vector<state::ConfiguredMember> members = published_members(config);
  state::show_all_or_none(members);
  for (state::ConfiguredMember& member : members) {
    if (!member.group) member.weight = 1;
  }
  return members;
}

std::string config_node_text(const Config& config) {
  if (config.members.size() < 2) return {};
  std::vector<state::ConfiguredMember> members = listed_members(config);
  // ZooKeeper would not write cells.
  for (state::ConfiguredMember& member : members) member.cell.clear();
  // The version of a set of servers that is never changed while they run.
  return state::lines_of(members) + "version=0";
}

// An advertised port stands for the plain port, unless it is the TLS port or there is no other.
OwnAddresses own_addresses(const Config& config, uint16_t port, uint16_t secure_port) {
  const auto address = [&](const std::string& bound_host, uint16_t bound_port, bool is_main) {
    if (bound_port == 0) return std::optional<HostPort>();
    HostPort own{bound_host.empty() ? "0.0.0.0" : bound_host, bound_port};
    if (config.advertised_client) {
      own.host = config.advertised_client->host;
      if (is_main && config.advertised_client->port != 0) own.port = config.advertised_client->port;
    }
    return std::optional(own);
  };
  const bool advertises_tls =
      port == 0 || (config.advertised_client && config.advertised_client->port == secure_port);
  OwnAddresses own{address(config.client_address, port, !advertises_tls),
                   address(config.secure_client_address, secure_port, advertises_tls)};
  if (!own.secure && config.client_port_takes_tls) own.secure = own.plain;
  const auto has_host = [](const std::optional<HostPort>& listed) {
    return listed && !is_any_address(listed->host);
  };
  const state::ConfiguredMember* const self = find_self(config);
  own.overrides_line = config.advertised_client || self == nullptr ||
                       !(has_host(self->client) || has_host(self->secure_client));
  return own;
}

bool has_direct_tls_clients(const Config& config) {
  return config.advertised_client ||
         (config.client_tls.keys.path.empty() && !config.values.contains("certificateNames"));
}

}  // namespace topod::config
