// The part of a server's configuration that the replica needs. Evaluation never reads it: what it
// depends on is written into the log entries. Times in milliseconds.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "proto/limits.h"
#include "proto/peer.pb.h"
#include "server/state/acl.h"
#include "server/state/server_lines.h"
#include "server/state/state.h"
#include "server/zab/config.h"
#include "server/zab/memory_space.h"

namespace topod::replica {

// One request may take this much of the memory reserve, and one connection at least as much.
inline constexpr size_t kReserveRequestBytes = size_t{64} * 1024;

// A limit, and how much of it is free. Both are 0 if there is no limit.
struct MemoryLimit {
  size_t bytes = 0;
  size_t free_bytes = 0;

  bool operator==(const MemoryLimit&) const = default;
};

// What this server's memory allows at the moment (server/loop/memory_budget.h).
struct MemoryAllowance {
  zab::MemorySpace space = zab::MemorySpace::kEnough;
  // A connection whose watches take at least so many bytes gets no new ones.
  size_t watch_bytes = SIZE_MAX;
  // The most that evaluating requests or building an answer may take.
  size_t scratch_bytes = SIZE_MAX;
  // How much of the reserve one connection may hold.
  size_t reserve_bytes = kReserveRequestBytes;
  // Writes are refused when the server uses so much; 0: there is no limit.
  size_t quota_bytes = 0;
  // Confined clients share these two limits (tenants.h).
  MemoryLimit for_all = {};
  MemoryLimit for_watches = {};
  // A checkpoint takes so much for each page of the stored tree that it changes.
  size_t page_bytes = 4'096;

  bool operator==(const MemoryAllowance&) const = default;
};

// The members as clients are shown them (member_addresses.h). Empty without server lines.
struct PublishedMembers {
  std::vector<state::ConfiguredMember> members;  // with their real client addresses
  std::string lines;                             // of `members`
  std::string stored_text;                       // of state::kStoredMembersPath

  // The texts of /zookeeper/config for clients without and with TLS.
  struct Texts {
    std::string plain;
    std::string secure;
  };
  Texts ordinary;
  Texts legacy;

  [[nodiscard]] const std::string& text(bool is_secure, bool is_legacy) const {
    const Texts& texts = is_legacy ? legacy : ordinary;
    return is_secure ? texts.secure : texts.plain;
  }
};

// A reload changes these limits while the server runs, so their users must not keep copies.
struct ReplicaLimits {
  // A connection whose unsent replies of one turn exceed this is closed.
  size_t max_unsent_bytes = limits::kUnsentCloseBytes;
  // Long replies are postponed while clients have half of this amount left to read.
  size_t max_unsent_bytes_total = limits::kUnsentCloseTotalBytes;
  // This limit applies to the watch events of one entry, and to the reply to one range.
  size_t max_event_bytes = limits::kEventBytesMax;
  size_t etcd_history_bytes = limits::kEtcdHistoryBytes;
  // Zab keeps this amount of applied entries in memory for lagging members.
  size_t peer_history_bytes = limits::kHistoryWindowBytes;

  bool operator==(const ReplicaLimits&) const = default;
};

struct ReplicaConfig : zab::Config, ReplicaLimits {
  // Tests have older and newer servers.
  ReplicaConfig() { feature_level = state::kFeatureLevel; }

  // Work (state::WorkMeter) after which no further entry is applied in a turn: 3 to 10 ms.
  uint64_t apply_budget = 3'000;
  // The bytes of queued watch events that each protocol delivers in a turn: 1 to 2 ms. Each
  // connection also counts as limits::kDeliveryCostBytes.
  size_t delivery_budget = size_t{256} * 1024;
  // The largest `LogWindow`, in small writes. Only tests lower it.
  uint64_t log_window_max = uint64_t{1} << 20;
  int64_t failover_hold_ms = limits::kFailoverHoldMs;
  bool read_only_enabled = false;  // "readonlymode.enabled"
  // New sessions are known to this server alone until they write ("localSessionsEnabled"), and may
  // have ephemeral znodes all the same ("localSessionsUpgradingEnabled").
  bool local_sessions = false;
  bool local_sessions_upgrade = false;
  int32_t min_session_timeout_ms = limits::kMinSessionTimeoutTicks * limits::kTickTimeMs;
  int32_t max_session_timeout_ms = limits::kMaxSessionTimeoutTicks * limits::kTickTimeMs;

  peer::ClientAddresses own_addresses;
  bool peer_port_is_secure = false;
  // The members of this server's file, for /zookeeper/config until the ensemble has agreed on some.
  std::string config_node_data;
  bool hides_client_addresses = false;  // from ZooKeeper clients
  // TLS clients reach this server by the address of its line, and not through a load balancer.
  bool has_direct_tls_clients = false;
  PublishedMembers published;  // changes while the server runs
  state::AuthenticationConfig authentication;
  bool skip_acl = false;
  bool enforce_quota = false;
  bool ttl_nodes_enabled = true;
  // Clients may change the members if they may write /zookeeper/config; true: those who may not are
  // told so, instead of that it is disabled ("reconfigEnabled").
  std::optional<bool> reconfig_enabled;
  // Connections without an id of one of these schemes may only authenticate, ping and close;
  // empty: no such restriction ("enforce.auth.schemes").
  std::vector<std::string> required_schemes;
  // Somebody answers `Output::logins`. Otherwise SASL proves nothing, and succeeds.
  bool serves_sasl = false;
  // A client whose login by SASL has failed is served all the same ("allowSaslFailedClients").
  bool keeps_failed_sasl_clients = false;

  // Whom the file names since it was edited: if this server leads, they become members once all of
  // them have the data.
  std::set<ServerId> newly_listed;

  bool audits = false;  // fills `Output::audited`

  int32_t max_txn_ops = limits::kEtcdTxnOps;
  MemoryAllowance memory;  // changes while the server runs
  uint32_t watch_limit_per_connection = limits::kMaxWatchesPerConnection;
  int64_t container_check_interval_ms = limits::kContainerCheckIntervalMs;
  int32_t container_max_per_minute = limits::kContainerMaxPerMinute;
  int64_t container_max_never_used_ms = limits::kContainerMaxNeverUsedMs;
};

}  // namespace topod::replica
