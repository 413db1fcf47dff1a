#include "server/replica/member_addresses.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "proto/base/mutants.h"
#include "server/state/published_members.h"

namespace topod::replica {

using state::ConfiguredMember;

namespace {
std::string peer_address_of(const ConfiguredMember& line) {
  return to_string(HostPort{line.addresses.front().host, line.addresses.front().quorum_port});
}
}  // namespace

MemberAddresses::MemberAddresses(ReplicaConfig& config, const state::State& state)
    : config_(config), state_(state) {
  std::string lines;
  for (const zab::PeerConfig& member : config_.members) lines += member.lines;
  file_ = state::parse_configuration(lines).value_or(state::Configuration()).members;
}

void MemberAddresses::tell(peer::Founded& status) const {
  status.clear_client_addresses();
  peer::ClientAddresses& own = *status.add_client_addresses();
  own = config_.own_addresses;
  own.set_server(config_.self.value());
  const auto self = std::ranges::find(file_, config_.self, &ConfiguredMember::id);
  if (self != file_.end()) own.set_peer(peer_address_of(*self));
  for (const ConfiguredMember& member : config_.published.members) {
    const auto told = told_.find(member.id);
    if (told != told_.end()) *status.add_client_addresses() = told->second;
  }
}

// What a server says of itself replaces everything. What it says of others only fills gaps.
void MemberAddresses::hear(ServerId sender, const peer::Founded& status) {
  if (!MUTANT(FirstAddressKept)) told_.erase(sender);
  older_.erase(sender);
  linked_.insert(sender);
  if (status.client_addresses().empty()) older_.insert(sender);
  for (const peer::ClientAddresses& addresses : status.client_addresses()) {
    const ServerId server(addresses.server());
    if (server != config_.self && !older_.contains(server)) told_.try_emplace(server, addresses);
  }
  publish();
}

void MemberAddresses::lost(ServerId peer) {
  if (linked_.erase(peer) > 0) publish();
}

bool MemberAddresses::has_older_member() const {
  return std::ranges::any_of(config_.published.members, [&](const ConfiguredMember& member) {
    return older_.contains(member.id);
  });
}

const peer::ClientAddresses* MemberAddresses::told_of(const ConfiguredMember& line) const {
  if (line.id == config_.self) return &config_.own_addresses;
  const auto found = told_.find(line.id);
  if (found == told_.end()) return nullptr;
  // A member that was moved while it was down is expected where its line says.
  const bool is_outdated = !linked_.contains(line.id) && (line.client || line.secure_client) &&
                           !found->second.peer().empty() &&
                           found->second.peer() != peer_address_of(line);
  return is_outdated ? nullptr : &found->second;
}

// A server's own line may have a wildcard, and is stored as it is. The file then has its host.
std::string MemberAddresses::peer_host_of(const ConfiguredMember& line) const {
  const std::string& host = line.addresses.front().host;
  const auto in_file = std::ranges::find(file_, line.id, &ConfiguredMember::id);
  return is_any_address(host) && in_file != file_.end() ? in_file->addresses.front().host : host;
}

ConfiguredMember MemberAddresses::resolve(ConfiguredMember line) const {
  const peer::ClientAddresses* const found = told_of(line);
  if (found == nullptr) return with_client_hosts(std::move(line));
  const peer::ClientAddresses& told = *found;
  const std::string peer_host = peer_host_of(line);
  const bool is_on_other_machine = !is_loopback(peer_host) && peer_host != own_peer_host_;
  const auto real = [&](const std::string& text, const std::optional<HostPort>& listed) {
    std::optional<HostPort> address = state::parse_client_part(text);
    if (!address) return address;
    const bool has_own_host = told.overrides_line() && !is_any_address(address->host);
    if (!has_own_host && listed && !is_any_address(listed->host)) {
      address->host = listed->host;
    } else if (is_any_address(address->host)) {
      address->host = peer_host;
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

// Clients may reach the members through translated addresses. As in ZooKeeper, they therefore get
// addresses only if the server lines have some.
std::string MemberAddresses::text_for(const state::Configuration& stored, bool is_secure,
                                      bool is_legacy) const {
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
    // A line that has only wildcards is shown as it was added, while nothing better is known.
    for (const ConfiguredMember& line : stored.members) {
      const bool is_unknown = told_of(line) == nullptr && is_any_address(peer_host_of(line));
      if (is_unknown && !is_secure && line.client) clients.emplace(line.id, *line.client);
    }
  }
  return state::published_text(stored, clients, is_legacy);
}

void MemberAddresses::publish() {
  state::Configuration stored = state::configuration_of(state_);
  std::vector<ConfiguredMember> members = stored.members;
  if (members.empty() || state_.feature_level < state::kConfigurationLevel) {
    stored = state::parse_configuration(config_.config_node_data).value_or(state::Configuration());
    members = file_;
  }
  const auto self = std::ranges::find(members, config_.self, &ConfiguredMember::id);
  if (self != members.end()) own_peer_host_ = self->addresses.front().host;
  for (ConfiguredMember& member : members) member = resolve(std::move(member));
  PublishedMembers& published = config_.published;
  published.members = std::move(members);
  published.lines = state::lines_of(published.members);
  published.stored_text = stored.members.empty() ? ""
                                                 : state::lines_of(stored.members) +
                                                       state::version_line(stored.version);
  for (const bool is_legacy : {false, true}) {
    PublishedMembers::Texts& texts = is_legacy ? published.legacy : published.ordinary;
    texts.plain = text_for(stored, false, is_legacy);
    texts.secure = text_for(stored, true, is_legacy);
  }
}

}  // namespace topod::replica
