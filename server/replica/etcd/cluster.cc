#include "server/replica/etcd/cluster.h"

#include <algorithm>
#include <string>
#include <vector>

#include "proto/base/address.h"
#include "proto/etcd_status.h"
#include "server/replica/etcd/calls.h"
#include "server/state/cluster_identity.h"

namespace topod::replica {

namespace {

std::string url_of(const HostPort& address, bool is_secure) {
  return (is_secure ? "https://" : "http://") + to_string(address);
}

// Clients do not connect to learners, so an observer gives the proxy's URL to a voter.
void list_proxy(const std::string& url, ServerId self, etcd::MemberListResponse& response) {
  etcd::Member* chosen = nullptr;
  for (etcd::Member& member : *response.mutable_members()) {
    member.clear_client_urls();
    if (!member.is_learner() && (chosen == nullptr || member.id() == self.value()))
      chosen = &member;
  }
  if (chosen != nullptr) chosen->add_client_urls(url);
}

}  // namespace

etcd::MemberListResponse members_of(const ReplicaConfig& config, const ClientEndpoint& endpoint) {
  etcd::MemberListResponse response;
  const auto add = [&](ServerId id) -> etcd::Member& {
    etcd::Member& shown = *response.add_members();
    shown.set_id(id.value());
    shown.set_name("server." + std::to_string(id.value()));
    return shown;
  };
  const bool prefers_tls = endpoint.url.starts_with("https:");
  for (const state::ConfiguredMember& member : config.published.members) {
    etcd::Member& shown = add(member.id);
    for (const state::PeerAddress& address : member.addresses) {
      shown.add_peer_urls(url_of({address.host, address.quorum_port}, config.peer_port_is_secure));
    }
    shown.set_is_learner(member.role == state::MemberRole::kObserver);
    if (member.secure_client && (prefers_tls || !member.client)) {
      shown.add_client_urls(url_of(*member.secure_client, true));
    } else if (member.client) {
      shown.add_client_urls(url_of(*member.client, false));
    } else if (member.id == config.self) {
      shown.add_client_urls(endpoint.url);
    }
  }
  if (config.published.members.empty()) add(config.self).add_client_urls(endpoint.url);
  if (endpoint.is_proxy) list_proxy(endpoint.url, config.self, response);
  return response;
}

void add_deployment(const state::State& state, etcd::MemberListResponse& response) {
  const auto data_of = [&](std::string_view path) {
    const state::NodeSlot slot = state.tree.find(path);
    return std::string(slot == state::kNoNode ? "" : state.tree.data(slot).value_or(""));
  };
  response.set_identity(data_of(state::kClusterPath));
  response.set_registry(data_of(state::kRegistryPath));
  response.set_knows_proxy_frame(true);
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
