// The configuration of one node: the keys of ZooKeeper's zoo.cfg, our own keys, and what the
// command line overrides.
//
// `load_config` reads the file and the files it names (the dynamic configuration, `myid`, the
// peers' secret); `parse_config` does the same with a given function for reading files. All errors
// are reported at once, with the warnings about lines behind them. Plain values; no threading rule.
// Times are in milliseconds, sizes in bytes.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <tl/expected.hpp>

#include "proto/base/address.h"
#include "proto/ids.h"
#include "proto/limits.h"
#include "server/config/secret.h"
#include "server/config/tls_options.h"
#include "server/state/server_lines.h"
#include "server/system/logging.h"

namespace topod::config {

inline constexpr std::string_view kEveryWord = "*";
// All four-letter words there are.
inline constexpr std::array<std::string_view, 22> kFourLetterWords = {
    "conf", "cons", "crst", "dirs", "dump", "envi", "gtmk", "hash", "isro", "lcks", "leas",
    "mntr", "past", "ruok", "srst", "srvr", "stat", "stmk", "wchc", "wche", "wchp", "wchs"};

// Where ZooKeeper serves its metrics and its AdminServer, unless it is told otherwise.
inline constexpr int32_t kMetricsPort = 7000;
inline constexpr int32_t kStatusPort = 8080;
inline constexpr std::string_view kAnyIpv4Address = "0.0.0.0";
inline constexpr std::string_view kLoopbackIpv4Address = "127.0.0.1";
// Enough to distinguish tablets, keyspaces and the like below a root such as /vitess/zone1.
inline constexpr int32_t kMetricsPathDepth = 3;
inline constexpr int32_t kMetricsPathDepthMax = 8;

// Of an ensemble, where its files do not say them: what ZooKeeper's sample says.
inline constexpr int32_t kInitLimitTicks = 10;
inline constexpr int32_t kSyncLimitTicks = 5;

// How far back `topoctl history` reaches at least, and how much disk it may use for that.
inline constexpr int32_t kHistoryDays = 3;
inline constexpr int32_t kHistoryDaysMax = 3'650;
inline constexpr size_t kHistoryBytes = size_t{1} << 30;

enum class AuditFormat : uint8_t { kZooKeeper, kJson };

// Of clients' connections; proto/limits.h explains them.
struct ConnectionLimits {
  int32_t max_frame_bytes = limits::kMaxFrameBytes;
  uint32_t max_connections = limits::kMaxConnections;                        // 0: no limit
  uint32_t max_connections_per_address = limits::kMaxConnectionsPerAddress;  // 0: no limit
  uint32_t max_requests_per_second = 0;  // of one address; 0: no limit
  size_t max_unsent_bytes = limits::kUnsentCloseBytes;
  size_t max_unsent_bytes_total = limits::kUnsentCloseTotalBytes;
  int64_t sessionless_timeout_ms = limits::kSessionlessTimeoutMs;
  bool operator==(const ConnectionLimits&) const = default;
};

// The memory that the process may use (memory_cap.h).
struct MemoryCap {
  uint64_t bytes = 0;            // 0: there is no cap
  std::string_view source = {};  // a literal that names where the cap comes from
  bool operator==(const MemoryCap&) const = default;
};

struct Config : ConnectionLimits {
  // ---- where -------------------------------------------------------------------------------
  std::string file;  // that this was read from; empty: none
  std::string data_dir;
  std::string log_dir;          // of the log; empty: inside data_dir
  bool create_data_dir = true;  // data_dir need not exist
  bool begins_empty = true;     // where it is empty, an empty tree may be founded
  std::string client_address;   // empty: every address of the machine
  int32_t client_port = -1;     // 0: the kernel picks; -1 only where no port was asked for
  int32_t etcd_port = -1;       // the same once more, where etcd's clients look for it
  int32_t listen_backlog = -1;  // -1: as long as the kernel allows
  bool client_tcp_keep_alive = false;

  // ---- sessions ----------------------------------------------------------------------------
  int32_t tick_time_ms = limits::kTickTimeMs;
  int32_t min_session_timeout_ms = -1;  // always set in a loaded configuration
  int32_t max_session_timeout_ms = -1;  // always set in a loaded configuration

  // ---- more limits of what clients use -----------------------------------------------------
  uint32_t max_outstanding_per_connection = limits::kMaxOutstandingPerConnection;
  uint32_t max_outstanding_total = limits::kMaxOutstandingTotal;
  size_t max_outstanding_bytes = limits::kMaxOutstandingBytes;
  uint32_t max_watches_per_connection = limits::kMaxWatchesPerConnection;  // 0: no limit
  int64_t max_memory_bytes = -1;  // -1: `system_memory` is the cap; 0: there is none
  MemoryCap system_memory;        // filled in by the server, not by `load_config`

  // ---- who may do what ---------------------------------------------------------------------
  bool skip_acl = false;
  bool enforce_quota = false;
  int32_t max_txn_ops = limits::kEtcdTxnOps;
  bool extended_types = true;  // TTL nodes
  bool digest_enabled = true;
  std::string digest_algorithm = "SHA1";
  Secret super_digest;  // "user:base64"; empty: nobody is super
  bool enforce_auth = false;
  std::vector<std::string> enforce_auth_schemes;

  // ---- encrypted connections ---------------------------------------------------------------
  int32_t secure_client_port = -1;    // as client_port, for TLS alone
  std::string secure_client_address;  // empty: every address of the machine
  bool client_port_takes_tls = false;
  TlsOptions client_tls;
  TlsOptions metrics_tls;
  TlsOptions peer_tls;                // also of the HTTP status
  bool dials_peers_by_tls = false;    // sslQuorum
  bool peer_port_takes_both = false;  // portUnification: plain links and those with TLS
  std::string peer_secret_next_file;
  Secret peer_secret_next;  // believed as peer_secret is, and never shown

  // ---- who clients are ---------------------------------------------------------------------
  std::string x509_super;                // the subject that is super; empty: none
  bool x509_san_ids = false;             // names in a certificate besides its subject are ids, too
  std::string digest_users_file;         // lines user:BASE64(HASH(user:password)); empty: anybody
  std::string jaas_file;                 // of an Apache server
  std::string sasl_password_file;        // lines user:password
  std::string sasl_keytab;               // of Kerberos
  std::vector<std::string> sasl_supers;  // users
  bool kerberos_drops_host = false;
  bool kerberos_drops_realm = false;
  bool requires_sasl = false;
  bool keeps_failed_sasl_clients = false;

  // ---- containers --------------------------------------------------------------------------
  int64_t container_check_interval_ms = limits::kContainerCheckIntervalMs;
  int32_t container_max_per_minute = limits::kContainerMaxPerMinute;
  int64_t container_max_never_used_ms = limits::kContainerMaxNeverUsedMs;  // 0: for ever

  // ---- storage -----------------------------------------------------------------------------
  int64_t flush_warning_ms = limits::kFlushWarningMs;
  int64_t checkpoint_interval_ms = limits::kCheckpointIntervalMs;
  size_t map_bytes = limits::kMapBytes;
  size_t tree_extend_bytes = limits::kTreeExtendBytes;  // changed only by tests
  size_t log_retain_bytes = limits::kLogRetainBytes;
  int64_t scrub_period_ms = limits::kScrubPeriodMs;  // 0: off
  int32_t history_days = kHistoryDays;               // 0: no history is kept
  size_t history_bytes = kHistoryBytes;

  // ---- administration ----------------------------------------------------------------------
  // Four-letter words that are answered; kEveryWord stands for all.
  std::vector<std::string> four_letter_words = {"srvr", "stat", "ruok", "isro", "envi", "mntr",
                                                "conf", "wchs", "dirs", "cons", "hash", "past"};
  system::LogLevel log_level = system::LogLevel::kInfo;
  LogFormat log_format = LogFormat::kText;
  // Port of the metrics for Prometheus; 0: the kernel picks one; -1: not served.
  int32_t metrics_port = -1;
  std::string metrics_address{kAnyIpv4Address};
  std::optional<bool> wants_metrics;  // set by metricsProvider.className
  // Load is grouped by this many leading components of its path; 0: not by path.
  int32_t metrics_path_depth = kMetricsPathDepth;
  // Port of the HTTP status, with the same meaning.
  int32_t status_port = -1;
  std::string status_address{kLoopbackIpv4Address};
  std::optional<bool> wants_status;  // set by admin.enableServer

  int32_t metrics_https_port = -1;  // as metrics_port, with TLS
  // What ZooKeeper has for metrics_tls.peer_certificate.
  std::optional<bool> metrics_needs_certificate;
  std::optional<bool> metrics_wants_certificate;
  bool status_needs_tls = false;
  bool status_takes_tls = false;
  bool status_needs_certificate = false;
  std::string http_token_file;  // of bearer tokens, one a line; empty: everybody may ask
  // Changes are written down with who made them.
  bool audits = false;
  std::string audit_file;  // empty: into the log
  AuditFormat audit_format = AuditFormat::kZooKeeper;

  // ---- ensemble ----------------------------------------------------------------------------
  std::vector<state::ConfiguredMember>
      members;            // ascending; empty: a single node without server lines
  ServerId server_id{1};  // of this node, also without server lines
  int64_t own_id = -1;    // in the place of the file myid; -1: that says it
  int32_t init_limit_ticks = 0;
  int32_t sync_limit_ticks = 0;
  int64_t failover_hold_ms = limits::kFailoverHoldMs;
  bool read_only_enabled = false;
  // Sessions are known to one server alone until they write; those may own ephemeral znodes.
  bool local_sessions = false;
  bool local_sessions_upgrade = false;
  bool listen_for_peers_on_all = false;  // not only at the addresses of this server's line
  std::string peer_secret_file;
  Secret peer_secret;          // content of the file; empty: peers are not authenticated
  bool peer_auth_off = false;  // peerAuth=none
  // The highest feature level that this server takes part in; 0: the file does not say it, and the
  // data do (server/recovery/feature_level.h).
  uint32_t feature_level_max = 0;
  // The client address that is published for this server; without a port it is the client port.
  std::optional<HostPort> advertised_client;
  bool hides_client_addresses = false;
  // Whoever may not change the members is told so; false: that nobody can. Unset: who may write
  // /zookeeper/config changes them, for others it is as if nobody could.
  std::optional<bool> reconfig_enabled;

  // The text of each setting that is in force. Some of them are secret.
  std::map<std::string, Secret> values;

  bool operator==(const Config&) const = default;
};

// This server's own line; null: a single server without server lines.
[[nodiscard]] const state::ConfiguredMember* find_self(const Config& config);

// The highest feature level that this server takes part in.
[[nodiscard]] uint32_t feature_level(const Config& config);
[[nodiscard]] bool members_may_change(const Config& config);

// Whether clients can log in by SASL.
[[nodiscard]] inline bool serves_sasl(const Config& config) {
  return !config.jaas_file.empty() || !config.sasl_password_file.empty() ||
         !config.sasl_keytab.empty();
}

// What the command line says; it wins over the file.
struct Overrides {
  std::optional<std::string> data_dir;
  std::optional<std::string> client_address;
  std::optional<uint16_t> client_port;
  std::optional<system::LogLevel> log_level;
};

struct ConfigOptions {
  bool strict = false;               // unknown keys and doubtful paths are errors
  bool requires_client_port = true;  // false for tools that serve nobody
};

// An error or a warning about the configuration; never contains a secret.
struct ConfigRemark {
  system::LogLevel level = system::LogLevel::kError;
  std::string file;  // empty: the command line
  int line = 0;      // 0: no particular one
  std::string key;   // may be empty
  std::string text;
};
using ConfigError = ConfigRemark;

// "topod.cfg:12: clientPort: expected a port from 0 to 65535, not \"abc\"".
[[nodiscard]] std::string to_string(const ConfigRemark& remark);

struct Loaded {
  Config config;
  std::vector<ConfigRemark> remarks;  // to log, in the order of the file
};
using LoadResult = tl::expected<Loaded, std::vector<ConfigError>>;

// The bytes of a file, or why there are none.
using ReadFile = std::function<tl::expected<std::string, std::string>(const std::string& path)>;

[[nodiscard]] LoadResult parse_config(std::string_view text, const std::string& file,
                                      const Overrides& overrides, const ConfigOptions& options,
                                      const ReadFile& read_file);

// Without a file everything comes from the command line and the defaults.
[[nodiscard]] LoadResult load_config(const std::optional<std::string>& file,
                                     const Overrides& overrides, const ConfigOptions& options);

// The `logFormat` of a file that does not load, in which its errors are to be logged.
[[nodiscard]] LogFormat log_format_in(const std::string& file);

}  // namespace topod::config
