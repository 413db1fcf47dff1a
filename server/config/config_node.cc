#include "server/config/config_node.h"

#include <map>
#include <optional>
#include <vector>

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

std::map<ServerId, HostPort> client_addresses(const Config& config) {
  std::map<ServerId, HostPort> addresses;
  if (config.hides_client_addresses) return addresses;
  for (const state::ConfiguredMember& member : config.members) {
    const std::optional<HostPort> address = client_address(config, member);
    if (!address) return {};
    addresses.emplace(member.id, *address);
  }
  return addresses;
}

}  // namespace

std::vector<state::ConfiguredMember> published_members(const Config& config) {
  const std::map<ServerId, HostPort> addresses = client_addresses(config);
  std::vector<state::ConfiguredMember> members = config.members;
  for (state::ConfiguredMember& member : members) {
    member.client.reset();
    member.secure_client.reset();
    if (const auto address = addresses.find(member.id); address != addresses.end()) {
      (has_only_tls(config) ? member.secure_client : member.client) = address->second;
    }
  }
  return members;
}

std::string config_node_text(const Config& config) {
  if (config.members.size() < 2) return {};
  std::vector<state::ConfiguredMember> members = published_members(config);
  for (state::ConfiguredMember& member : members) {
    // What ZooKeeper would not write.
    member.cell.clear();
    if (!member.group) member.weight = 1;
  }
  // The version of a set of servers that is never changed while they run.
  return state::lines_of(members) + "version=0";
}

}  // namespace topod::config
