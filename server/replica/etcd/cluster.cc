#include "server/replica/etcd/cluster.h"

#include <algorithm>
#include <string>
#include <vector>

#include "proto/base/address.h"
#include "proto/etcd_status.h"
#include "server/replica/etcd/calls.h"
#include "server/state/cluster_identity.h"
#include "server/state/configuration.h"

namespace topod::replica {

namespace {

std::vector<state::ConfiguredMember> configured_members(const ReplicaConfig& config) {
  std::string lines;
  for (const zab::PeerConfig& member : config.members) lines += member.lines;
  const auto parsed = state::parse_configuration(lines);
  return parsed ? parsed->members : std::vector<state::ConfiguredMember>{};
}

std::string url_of(const std::string& host, uint16_t port, bool is_secure) {
  return (is_secure ? "https://" : "http://") + to_string(HostPort{host, port});
}

// An address without a host, or with that of every interface, is the member's own.
std::string client_url(const state::ConfiguredMember& member, const HostPort& address,
                       bool is_secure) {
  const bool has_host = !address.host.empty() && !is_any_address(address.host);
  return url_of(has_host ? address.host : member.addresses.front().host, address.port, is_secure);
}

}  // namespace

etcd::MemberListResponse members_of(const ReplicaConfig& config, const state::State& state,
                                    const std::string& own_url) {
  std::vector<state::ConfiguredMember> members = state::configuration_of(state).members;
  if (members.empty()) members = configured_members(config);
  etcd::MemberListResponse response;
  for (const state::ConfiguredMember& member : members) {
    etcd::Member& shown = *response.add_members();
    shown.set_id(member.id.value());
    shown.set_name("server." + std::to_string(member.id.value()));
    for (const state::PeerAddress& address : member.addresses) {
      shown.add_peer_urls(url_of(address.host, address.quorum_port, config.peer_port_is_secure));
    }
    shown.set_is_learner(member.role == state::MemberRole::kObserver);
    if (member.client) {
      shown.add_client_urls(client_url(member, *member.client, false));
    } else if (member.secure_client) {
      shown.add_client_urls(client_url(member, *member.secure_client, true));
    } else if (config.client_port != 0) {
      const HostPort same_port{"", config.client_port};
      shown.add_client_urls(client_url(member, same_port, config.client_port_is_secure));
    }
  }
  if (members.empty()) {
    etcd::Member& alone = *response.add_members();
    alone.set_id(config.self.value());
    alone.set_name("server." + std::to_string(config.self.value()));
    alone.add_client_urls(own_url);
  }
  return response;
}

void add_deployment(const state::State& state, etcd::MemberListResponse& response) {
  const auto data_of = [&](std::string_view path) {
    const state::NodeSlot slot = state.tree.find(path);
    return std::string(slot == state::kNoNode ? "" : state.tree.data(slot).value_or(""));
  };
  response.set_identity(data_of(state::kClusterPath));
  response.set_registry(data_of(state::kRegistryPath));
}

etcd::StatusResponse status_of(const ReplicaConfig& config, const state::State& state,
                               const zab::Zab& zab) {
  etcd::StatusResponse response;
  response.set_version(std::string(kEtcdVersion));
  response.set_storage_version(std::string(kEtcdVersion));
  // Clients divide by it.
  const auto bytes = std::max<int64_t>(static_cast<int64_t>(state.tree.data_bytes()), 1);
  response.set_db_size(bytes);
  response.set_db_size_in_use(bytes);
  response.set_db_size_quota(static_cast<int64_t>(config.memory.quota_bytes));
  response.mutable_downgrade_info();
  if (const auto leader = zab.leader()) response.set_leader(leader->value());
  const auto applied = static_cast<uint64_t>(state.applied.value());
  response.set_raft_index(applied);
  response.set_raft_applied_index(applied);
  response.set_raft_term(epoch_of(state.applied).value());
  if (!zab.leader()) response.add_errors(etcd::kNoLeader.status().text);
  if (alarms_of(config, zab).alarms_size() > 0) {
    // This is etcd's text, including the space at its end.
    response.add_errors("memberID:" + std::to_string(config.self.value()) + " alarm:NOSPACE ");
  }
  // The ensemble's configuration counts, not this server's file. A guest is in no list yet.
  const std::vector<zab::PeerConfig>& members = zab.membership().members();
  const auto self = std::ranges::find(members, config.self, &zab::PeerConfig::id);
  response.set_is_learner(self == members.end() ? !members.empty() : self->observer);
  return response;
}

etcd::AlarmResponse alarms_of(const ReplicaConfig& config, const zab::Zab& zab) {
  etcd::AlarmResponse response;
  if (zab.disk_space() != zab::DiskSpace::kEnough ||
      zab.memory_space() != zab::MemorySpace::kEnough) {
    etcd::AlarmMember& alarm = *response.add_alarms();
    alarm.set_member_id(config.self.value());
    alarm.set_alarm(etcd::NOSPACE);
  }
  return response;
}

}  // namespace topod::replica
