// The ensemble as etcd's clients see it: as a cluster of etcd's servers. Pure functions.
#pragma once

#include <string>

#include "proto/etcd.pb.h"
#include "server/replica/config.h"
#include "server/state/state.h"
#include "server/zab/zab.h"

namespace topod::replica {

// The address at which a client has reached this server, or the proxy in front of it.
struct ClientEndpoint {
  std::string url;
  bool is_proxy = false;
};

// Each member has the URL of the kind of port that the client uses, or else that of its other port.
// A client of the proxy gets only the proxy's URL.
[[nodiscard]] etcd::MemberListResponse members_of(const ReplicaConfig& config,
                                                  const ClientEndpoint& endpoint);
// Adds the ensemble's identity and the registry of its cells, which every client may read.
void add_deployment(const state::State& state, etcd::MemberListResponse& response);
[[nodiscard]] etcd::StatusResponse status_of(const ReplicaConfig& config, const state::State& state,
                                             const zab::Zab& zab);
// One, while this server refuses writes for want of space.
[[nodiscard]] etcd::AlarmResponse alarms_of(const ReplicaConfig& config, const zab::Zab& zab);

}  // namespace topod::replica
