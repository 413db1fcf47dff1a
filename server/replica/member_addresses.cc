#include "server/replica/member_addresses.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "server/state/published_members.h"

namespace topod::replica {

using state::ConfiguredMember;

void MemberAddresses::tell(peer::Founded& status) const {
  status.clear_client_addresses();
  peer::ClientAddresses& own = *status.add_client_addresses();
  own = config_.own_addresses;
  own.set_server(config_.self.value());
  for (const ConfiguredMember& member : config_.published.members) {
    const auto told = told_.find(member.id);
    if (told != told_.end()) *status.add_client_addresses() = told->second;
  }
}

// What a server says of itself replaces everything. What it says of others only fills gaps.
void MemberAddresses::hear(ServerId sender, const peer::Founded& status) {
  told_.erase(sender);
  older_.erase(sender);
  if (status.client_addresses().empty()) older_.insert(sender);
  for (const peer::ClientAddresses& addresses : status.client_addresses()) {
    const ServerId server(addresses.server());
    if (server != config_.self && !older_.contains(server)) told_.try_emplace(server, addresses);
  }
  publish();
}

bool MemberAddresses::has_older_member() const {
  return std::ranges::any_of(config_.published.members, [&](const ConfiguredMember& member) {
    return older_.contains(member.id);
  });
}

ConfiguredMember MemberAddresses::resolve(ConfiguredMember line) const {
  const auto found = told_.find(line.id);
  if (line.id != config_.self && found == told_.end()) return with_client_hosts(std::move(line));
  const peer::ClientAddresses& told =
      line.id == config_.self ? config_.own_addresses : found->second;
  const std::string& peer_host = line.addresses.front().host;
  const bool is_on_other_machine = !is_loopback(peer_host) && peer_host != own_peer_host_;
  const auto real = [&](const std::string& text, const std::optional<HostPort>& listed) {
    std::optional<HostPort> address = state::parse_client_part(text);
    if (!address) return address;
    const bool has_own_host = told.overrides_line() && !is_any_address(address->host);
    if (!has_own_host && listed && !is_any_address(listed->host)) {
      address->host = listed->host;
    } else if (is_on_other_machine && is_loopback(address->host)) {
      address.reset();  // it would lead a client to this machine
    }
    return address;
  };
  const auto plain = real(told.plain(), line.client ? line.client : line.secure_client);
  line.secure_client = real(told.secure(), line.secure_client ? line.secure_client : line.client);
  line.client = plain;
  return with_client_hosts(std::move(line));
}

std::vector<ConfiguredMember> MemberAddresses::members_of_file() const {
  std::string lines;
  for (const zab::PeerConfig& member : config_.members) lines += member.lines;
  return state::parse_configuration(lines).value_or(state::Configuration()).members;
}

// Clients may reach the members through translated addresses. As in ZooKeeper, they therefore get
// addresses only if the server lines have some.
std::string MemberAddresses::text_for(const state::Configuration& stored, bool is_secure) const {
  if (stored.members.empty()) return {};
  const auto is_listed = [&](const ConfiguredMember& line) {
    return line.client || (line.secure_client && is_secure && config_.has_direct_tls_clients);
  };
  std::map<ServerId, HostPort> clients;
  if (!config_.hides_client_addresses && std::ranges::all_of(stored.members, is_listed)) {
    for (const ConfiguredMember& member : config_.published.members) {
      const std::optional<HostPort>& address = is_secure ? member.secure_client : member.client;
      if (address) clients.emplace(member.id, *address);
    }
  }
  return state::published_text(stored, clients);
}

void MemberAddresses::publish() {
  state::Configuration stored = state::configuration_of(state_);
  std::vector<ConfiguredMember> members = stored.members;
  if (members.empty() || state_.feature_level < state::kConfigurationLevel) {
    stored = state::parse_configuration(config_.config_node_data).value_or(state::Configuration());
    members = members_of_file();
  }
  const auto self = std::ranges::find(members, config_.self, &ConfiguredMember::id);
  if (self != members.end()) own_peer_host_ = self->addresses.front().host;
  for (ConfiguredMember& member : members) member = resolve(std::move(member));
  PublishedMembers& published = config_.published;
  published.members = std::move(members);
  published.lines = state::lines_of(published.members);
  published.plain_text = text_for(stored, false);
  published.secure_text = text_for(stored, true);
}

}  // namespace topod::replica
