#include "server/recovery/replica_config.h"

#include <algorithm>

#include "server/config/config_node.h"
#include "server/config/login_keys.h"
#include "server/config/memory_cap.h"
#include "server/config/operator_key.h"

namespace topod::recovery {

namespace {
// Shares of the usable memory, as divisors: for each of the two histories, and for the replies that
// one entry or one range causes.
constexpr size_t kHistoryParts = 32;
constexpr size_t kReplyParts = 8;
}  // namespace

replica::ReplicaLimits replica_limits(const config::Config& config) {
  using config::fit_to_memory;
  return {.max_unsent_bytes = config.max_unsent_bytes,
          .max_unsent_bytes_total = config.max_unsent_bytes_total,
          .max_event_bytes = fit_to_memory(config, limits::kEventBytesMax, kReplyParts),
          .etcd_history_bytes = fit_to_memory(config, limits::kEtcdHistoryBytes, kHistoryParts),
          .peer_history_bytes = fit_to_memory(config, limits::kHistoryWindowBytes, kHistoryParts)};
}

replica::ReplicaConfig replica_config(const config::Config& config,
                                      const storage::DirectoryIdentity& identity) {
  replica::ReplicaConfig replica;
  replica.self = config.server_id;
  replica.instance = identity.instance;
  replica.fresh_ensemble = identity.ensemble;
  replica.only_joins = identity.replaces_lost;
  replica.takeover = identity.takeover;
  replica.can_be_called = !config.peer_secret.empty();
  for (const state::ConfiguredMember& member : config::published_members(config)) {
    // All files agree about groups, and a line of these names several members.
    state::ConfiguredMember alone = member;
    alone.group.reset();
    replica.members.push_back({member.id, member.role == state::MemberRole::kObserver,
                               member.weight, member.group.value_or(0), state::lines_of({alone})});
  }
  // A single server needs none; if others join it, it has the defaults.
  if (config.init_limit_ticks > 0) {
    replica.init_limit_ms = int64_t{config.init_limit_ticks} * config.tick_time_ms;
  }
  if (config.sync_limit_ticks > 0) {
    replica.sync_limit_ms = int64_t{config.sync_limit_ticks} * config.tick_time_ms;
  }
  replica.failover_hold_ms = config.failover_hold_ms;
  replica.feature_level = config::feature_level(config);
  replica.reconfig_enabled = config.reconfig_enabled;
  replica.read_only_enabled = config.read_only_enabled;
  replica.hides_client_addresses = config.hides_client_addresses;
  replica.has_direct_tls_clients = config::has_direct_tls_clients(config);
  replica.config_node_data = config::config_node_text(config);
  replica.tick_ms = config.tick_time_ms;
  replica.min_session_timeout_ms = config.min_session_timeout_ms;
  replica.max_session_timeout_ms = config.max_session_timeout_ms;
  replica.local_sessions = config.local_sessions;
  replica.local_sessions_upgrade = config.local_sessions_upgrade;
  replica.authentication = {.digest_enabled = config.digest_enabled,
                            .digest_algorithm = config.digest_algorithm,
                            .super_digest = config.super_digest.reveal()};
  if (config::members_may_change(config)) {
    replica.authentication.operator_keys = config::operator_keys(config);
  }
  replica.skip_acl = config.skip_acl;
  replica.enforce_quota = config.enforce_quota;
  replica.max_txn_ops = config.max_txn_ops;
  replica.ttl_nodes_enabled = config.extended_types;
  replica.required_schemes = config::required_schemes(config);
  replica.serves_sasl = config::serves_sasl(config);
  replica.keeps_failed_sasl_clients = config.keeps_failed_sasl_clients;
  replica.audits = config.audits;
  static_cast<replica::ReplicaLimits&>(replica) = replica_limits(config);
  replica.watch_limit_per_connection = config.max_watches_per_connection;
  replica.container_check_interval_ms = config.container_check_interval_ms;
  replica.container_max_per_minute = config.container_max_per_minute;
  replica.container_max_never_used_ms = config.container_max_never_used_ms;
  return replica;
}

}  // namespace topod::recovery
