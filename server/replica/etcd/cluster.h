// The ensemble as etcd's clients see it: as a cluster of etcd's servers. Pure functions.
#pragma once

#include "proto/etcd.pb.h"
#include "server/replica/config.h"
#include "server/state/state.h"
#include "server/zab/zab.h"

namespace topod::replica {

// Those that the ensemble has agreed on, or else those of this server's configuration. A server
// that is alone has no address in either: it is where who asks has reached it, `own_url`.
[[nodiscard]] etcd::MemberListResponse members_of(const ReplicaConfig& config,
                                                  const state::State& state,
                                                  const std::string& own_url);
// Adds the ensemble's identity and the registry of its cells, which every client may read.
void add_deployment(const state::State& state, etcd::MemberListResponse& response);
[[nodiscard]] etcd::StatusResponse status_of(const ReplicaConfig& config, const state::State& state,
                                             const zab::Zab& zab);
// One, while this server refuses writes for want of space.
[[nodiscard]] etcd::AlarmResponse alarms_of(const ReplicaConfig& config, const zab::Zab& zab);

}  // namespace topod::replica
