#include "server/config/config_keys.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <numeric>
#include <vector>

#include "proto/base/text.h"
#include "server/config/config_values.h"
#include "server/config/tls_keys.h"
#include "server/state/state.h"

namespace topod::config {
namespace {

constexpr int64_t kInt32Max = std::numeric_limits<int32_t>::max();
constexpr int64_t kRequestsPerSecondMax = 1'000'000;
constexpr int64_t kTickMaxMs = 3'600'000;
constexpr int64_t kDayMs = int64_t{24} * 3600 * 1000;
constexpr int64_t kYearMs = 365 * kDayMs;
constexpr int64_t kGib = int64_t{1} << 30;
// A smaller cap is most likely meant in another unit.
constexpr int64_t kMemoryBytesMin = int64_t{32} << 20;

Expected memory_bytes(std::string_view value, Config& config) {
  const std::optional<int64_t> bytes = parse_whole_number(value);
  if (!bytes || (*bytes != 0 && *bytes < kMemoryBytesMin)) {
    return "0 or a number of bytes of at least " + std::to_string(kMemoryBytesMin);
  }
  config.max_memory_bytes = *bytes;
  return std::nullopt;
}

// The longest frame whose record is sure to fit into the log: the rest is for what an entry adds
// to a request, above all the caller's identities.
constexpr int64_t kMaxFrameBytesMax = static_cast<int64_t>(limits::kMaxRecordBytes / 3 * 2);

template <auto Field>
void live(Config& running, const Config& read) {
  running.*Field = read.*Field;
}

constexpr AppliedKey kAppliedKeys[] = {
    // ---- where
    {"dataDir", text<&Config::data_dir>, kPerMachine, kRestart, doubt_about_path},
    {"dataLogDir", text<&Config::log_dir>, kPerMachine, kRestart, doubt_about_path},
    {"datadir.autocreate", truth<&Config::create_data_dir>, kPerMachine},
    {"clientPort", number<&Config::client_port, 0, 65535>, kPerMachine},
    {"clientPortAddress", address<&Config::client_address>, kPerMachine},
    {"clientPortListenBacklog", number<&Config::listen_backlog, -1, 65535>},
    {"clientTcpKeepAlive", truth<&Config::client_tcp_keep_alive>},
    {"etcdPort", number<&Config::etcd_port, 1, 65535>, kPerMachine},
    // ---- sessions
    {"tickTime", number<&Config::tick_time_ms, 1, kTickMaxMs>},
    {"minSessionTimeout", number<&Config::min_session_timeout_ms, -1, kInt32Max>},
    {"maxSessionTimeout", number<&Config::max_session_timeout_ms, -1, kInt32Max>},
    {"localSessionsEnabled", true_or_off<&Config::local_sessions>, kShared, kRestart,
     doubt_about_true},
    {"localSessionsUpgradingEnabled", true_or_off<&Config::local_sessions_upgrade>, kShared,
     kRestart, doubt_about_true},
    // ---- limits
    {"jute.maxbuffer", number<&Config::max_frame_bytes, 1'024, kMaxFrameBytesMax>},
    {"maxCnxns", limit<&Config::max_connections, kInt32Max>, kShared,
     live<&Config::max_connections>},
    {"maxClientCnxns", limit<&Config::max_connections_per_address, kInt32Max>, kShared,
     live<&Config::max_connections_per_address>},
    {"maxRequestsPerSecondPerAddress",
     number<&Config::max_requests_per_second, 0, kRequestsPerSecondMax>, kShared,
     live<&Config::max_requests_per_second>},
    {"globalOutstandingLimit", number<&Config::max_outstanding_total, 1, kInt32Max>, kShared,
     live<&Config::max_outstanding_total>},
    {"maxOutstandingPerConnection", number<&Config::max_outstanding_per_connection, 1, kInt32Max>,
     kShared, live<&Config::max_outstanding_per_connection>},
    {"maxOutstandingBytes", number<&Config::max_outstanding_bytes, 1'048'576, 64 * kGib>,
     kPerMachine, live<&Config::max_outstanding_bytes>},
    {"maxUnsentBytes",
     number<&Config::max_unsent_bytes, int64_t{limits::kUnsentPauseBytes}, 64 * kGib>, kPerMachine,
     live<&Config::max_unsent_bytes>},
    {"maxUnsentBytesTotal",
     number<&Config::max_unsent_bytes_total, int64_t{limits::kUnsentPauseBytes}, 1'024 * kGib>,
     kPerMachine, live<&Config::max_unsent_bytes_total>},
    {"maxMemoryBytes", memory_bytes, kPerMachine, live<&Config::max_memory_bytes>},
    {"maxWatchesPerConnection", number<&Config::max_watches_per_connection, 0, kInt32Max>},
    {"nio.sessionlessCnxnTimeout", number<&Config::sessionless_timeout_ms, 1, kDayMs>, kShared,
     live<&Config::sessionless_timeout_ms>},
    // ---- who may do what
    {"skipACL", only_yes<&Config::skip_acl>, kShared, kRestart, doubt_about_yes},
    {"maxTxnOps", number<&Config::max_txn_ops, 1, limits::kEtcdTxnOpsMax>},
    {"enforceQuota", truth<&Config::enforce_quota>},
    {"extendedTypesEnabled", truth<&Config::extended_types>},
    {"DigestAuthenticationProvider.superDigest", super_digest, kPrivate, kRestart,
     doubt_about_super},
    {"DigestAuthenticationProvider.enabled", only_true<&Config::digest_enabled>, kShared, kRestart,
     doubt_about_true},
    {"DigestAuthenticationProvider.digestAlg", digest_algorithm},
    {"enforce.auth.enabled", truth<&Config::enforce_auth>},
    {"enforce.auth.schemes", auth_schemes},
    // ---- encrypted connections
    {"secureClientPort", number<&Config::secure_client_port, 0, 65535>, kPerMachine},
    {"secureClientPortAddress", address<&Config::secure_client_address>, kPerMachine},
    {"client.portUnification", truth<&Config::client_port_takes_tls>},
    {"authorityFile", text<&Config::client_tls, &TlsOptions::authority_file>, kPerMachine, kRestart,
     doubt_about_path},
    {"certificateNames", list<&Config::client_tls, &TlsOptions::names>, kPerMachine},
    {"sslQuorum", truth<&Config::dials_peers_by_tls>},
    {"portUnification", truth<&Config::peer_port_takes_both>},
    {"peerSecretNextFile", text<&Config::peer_secret_next_file>, kPerMachine, kRestart,
     doubt_about_path},
    // ---- who clients are
    {"X509AuthenticationProvider.superUser", words<&Config::x509_super>, kPrivate, kRestart,
     doubt_about_subject},
    {"superUser", sasl_super, kPrivate},
    {"superUser.*", sasl_super, kPrivate},
    {"x509.sanIds", truth<&Config::x509_san_ids>},
    {"digestUsersFile", text<&Config::digest_users_file>, kPerMachine, kRestart, doubt_about_path},
    {"jaasFile", text<&Config::jaas_file>, kPerMachine, kRestart, doubt_about_path},
    {"saslPasswordFile", text<&Config::sasl_password_file>, kPerMachine, kRestart,
     doubt_about_path},
    {"saslKeytab", text<&Config::sasl_keytab>, kPerMachine, kRestart, doubt_about_path},
    {"kerberos.removeHostFromPrincipal", truth<&Config::kerberos_drops_host>},
    {"kerberos.removeRealmFromPrincipal", truth<&Config::kerberos_drops_realm>},
    {"sessionRequireClientSASLAuth", truth<&Config::requires_sasl>},
    {"allowSaslFailedClients", truth<&Config::keeps_failed_sasl_clients>},
    // ---- containers
    {"znode.container.checkIntervalMs", number<&Config::container_check_interval_ms, 1, kYearMs>},
    {"znode.container.maxPerMinute", number<&Config::container_max_per_minute, 1, kInt32Max>},
    {"znode.container.maxNeverUsedIntervalMs",
     number<&Config::container_max_never_used_ms, 0, kYearMs>},
    // ---- storage
    {"fsync.warningthresholdms", number<&Config::flush_warning_ms, 1, kDayMs>},
    {"checkpointIntervalMs", number<&Config::checkpoint_interval_ms, 1, kDayMs>},
    {"mapBytes", number<&Config::map_bytes, int64_t{1} << 24, 16'384 * kGib>, kPerMachine},
    {"logRetainBytes", number<&Config::log_retain_bytes, 0, 16'384 * kGib>, kPerMachine},
    {"historyDays", number<&Config::history_days, 0, kHistoryDaysMax>, kPerMachine},
    {"historyBytes", number<&Config::history_bytes, int64_t{1} << 20, 16'384 * kGib>, kPerMachine},
    {"scrubPeriodMs", number<&Config::scrub_period_ms, 0, kYearMs>},
    // ---- administration
    {"4lw.commands.whitelist", four_letter_words, kShared, live<&Config::four_letter_words>},
    {"logLevel", log_level, kPerMachine, live<&Config::log_level>},
    {"logFormat", log_format, kPerMachine},
    {"metricsProvider.className", metrics_provider, kShared, kRestart, doubt_about_provider},
    {"metricsProvider.httpPort", number<&Config::metrics_port, 0, 65535>, kPerMachine},
    {"metricsProvider.httpHost", address<&Config::metrics_address>, kPerMachine},
    {"metricsPathDepth", number<&Config::metrics_path_depth, 0, kMetricsPathDepthMax>},
    {"admin.enableServer", admin_server},
    {"admin.serverPort", number<&Config::status_port, 0, 65535>, kPerMachine},
    {"admin.serverAddress", address<&Config::status_address>, kPerMachine},
    {"metricsProvider.httpsPort", number<&Config::metrics_https_port, 0, 65535>, kPerMachine},
    {"metricsProvider.ssl.need.client.auth", truth<&Config::metrics_needs_certificate>},
    {"metricsProvider.ssl.want.client.auth", truth<&Config::metrics_wants_certificate>},
    {"admin.forceHttps", truth<&Config::status_needs_tls>},
    {"admin.portUnification", truth<&Config::status_takes_tls>},
    {"admin.needClientAuth", truth<&Config::status_needs_certificate>},
    {"httpTokenFile", text<&Config::http_token_file>, kPerMachine, kRestart, doubt_about_path},
    {"audit.enable", truth<&Config::audits>},
    {"auditFile", text<&Config::audit_file>, kPerMachine, kRestart, doubt_about_path},
    {"auditFormat", audit_format},
    // ---- ensemble
    {"beginsEmpty", truth<&Config::begins_empty>, kPerMachine},
    {"serverId", number<&Config::own_id, 0, state::kServerIdMax>, kPerMachine},
    {"initLimit", number<&Config::init_limit_ticks, 1, kInt32Max>},
    {"syncLimit", number<&Config::sync_limit_ticks, 1, kInt32Max>},
    {"failoverHoldMs", number<&Config::failover_hold_ms, 0, kDayMs>},
    {"readonlymode.enabled", only_true<&Config::read_only_enabled>, kShared, kRestart,
     doubt_about_true},
    {"quorumListenOnAllIPs", truth<&Config::listen_for_peers_on_all>, kPerMachine},
    {"peerSecretFile", text<&Config::peer_secret_file>, kPerMachine, kRestart, doubt_about_path},
    {"peerAuth", peer_auth},
    {"advertisedClientAddress", advertised_client, kPerMachine},
    {"reconfigEnabled", true_or_off<&Config::reconfig_enabled>, kShared, kRestart,
     doubt_about_true},
    {"featureLevelMax", number<&Config::feature_level_max, 1, state::kFeatureLevel>},
};

constexpr std::string_view kJvm = "applies only to a JVM";
constexpr std::string_view kStorage =
    "topod does not use ZooKeeper's snapshots and logs: it keeps one transaction log and a "
    "checkpoint, and purges old data automatically";
constexpr std::string_view kPeers =
    "two servers share one peer connection, on the first port, which carries all traffic and is "
    "retried indefinitely";
constexpr std::string_view kSyncs = "the leader limits concurrent follower syncs automatically";
constexpr std::string_view kReload = "key and certificate files are always reloaded";
constexpr std::string_view kNoSasl = "client logins are configured by jaasFile or saslPasswordFile";
constexpr std::string_view kProviders =
    "SASL and certificate authentication are built in, and Java classes cannot be loaded";
constexpr std::string_view kWatchTable = "there is one kind of watch table";
constexpr std::string_view kConnects =
    "the connection rate is not limited; maxCnxns and maxClientCnxns limit the number of "
    "connections";
constexpr std::string_view kAudit = "auditing is configured by auditFile and auditFormat";
constexpr std::string_view kThrottle =
    "clients are throttled by globalOutstandingLimit, maxOutstandingPerConnection and "
    "maxOutstandingBytes instead";

constexpr IgnoredKey kIgnoredKeys[] = {
    // ---- storage of another make
    {"autopurge.*", "*", kStorage},
    {"snapshot.*", "*", kStorage},
    {"snapCount", "*", kStorage},
    {"snapSizeLimitInKb", "*", kStorage},
    {"forceSnapshotSync", "*", kStorage},
    {"txnLogSizeLimitInKb", "*", kStorage},
    {"preAllocSize", "*", kStorage},
    {"commitLogCount", "*", kStorage},
    {"snapshotSizeFactor", "*", kStorage},
    {"serializeLastProcessedZxid.enabled", "*", kStorage},
    {"flushDelay", "*",
     "writes that arrive during one fsync share the next, without an added delay"},
    {"maxBatchSize", "*",
     "writes that arrive during one fsync share the next, without an added delay"},
    {"maxWriteQueuePollTime", "*", kStorage},
    {"db.autocreate", "true", "an empty data directory is always accepted"},
    {"forceSync", "yes", "every write is always fsynced before it is acknowledged"},
    // ---- always so
    {"digest.enabled", "true", "the digest of the state is always kept"},
    {"closeSessionTxn.enabled", "true", "closing a session is always one transaction"},
    {"emulate353TTLNodes", "false", "TTL nodes are always those of ZooKeeper 3.5.4 and later"},
    {"enableEagerACLCheck", "*", "every request is checked once, in the order of the log"},
    {"maxResponseCacheSize", "*", "there is no response cache"},
    {"maxGetChildrenResponseCacheSize", "*", "there is no response cache"},
    {"watchManagerName", "*", kWatchTable},
    {"watchManaggerName", "*", kWatchTable},  // as ZooKeeper's guide spells it
    {"watcherClean*", "*", "watches are removed as soon as their connection closes"},
    {"maxInProcessingDeadWatchers", "*", "watches are removed as soon as their connection closes"},
    {"bitHashCacheSize", "*", kWatchTable},
    {"request_throttle*", "*", kThrottle},
    {"requestThrottle*", "*", kThrottle},
    {"request_stale*", "*", kThrottle},
    {"requestStale*", "*", kThrottle},
    {"throttled_op_wait_time", "*", kThrottle},
    {"throttledOpWaitTime", "*", kThrottle},
    {"largeRequest*", "*", kThrottle},
    {"connection_throttle_tokens", "0", kConnects},
    {"connection_throttle*", "*", kConnects},
    {"connectionMaxTokens", "0", kConnects},
    {"connectionTokenFill*", "*", kConnects},
    {"connectionFreezeTime", "*", kConnects},
    {"connectionDrop*", "*", kConnects},
    {"connectionDecreaseRatio", "*", kConnects},
    {"jute.maxbuffer.extrasize", "*", "the log's limit leaves room for every legal request"},
    {"audit.*", "*", kAudit},
    // ---- not served
    {"admin.commandURL", "/commands", "the commands are at /commands"},
    {"admin.*", "*", "the HTTP status port is read-only and needs no such setting"},
    {"metricsProvider.exportJvmInfo", "*", kJvm},
    {"metricsProvider.*", "*", "metrics are served only in the Prometheus text format"},
    {"letAnySaslUserDoX", "", kNoSasl},
    {"quorum.auth.*", "false", "members authenticate each other with peerSecretFile"},
    {"security.auth_to_local", "default",
     "principals of the default realm keep their names, and others are refused", true},
    {"kerberos.*", "*", "every key of the keytab is accepted"},
    {"jaasLoginRenew", "*", "a keytab needs no renewal"},
    {"SASLAuthenticationProvider.*", "", kNoSasl},
    {"requireClientAuthScheme", "", kNoSasl},
    {"authProvider", "", kProviders},
    {"authProvider.*", "", kProviders},
    {"sasl.serverconfig", "server", kNoSasl},
    {"java.security.auth.login.config", "", kNoSasl},
    {"IPAuthenticationProvider.usexforwardedfor", "false",
     "the HTTP status port does not authenticate by IP address"},
    {"ensembleAuthName", "", "the auth scheme ensemble is not supported"},
    // ---- encrypted connections
    {"client.certReload", "true", kReload},
    {"sslQuorumReloadCertFiles", "true", kReload},
    {"fips-mode", "*", kJvm},
    {"outstandingHandshake.limit", "*", "excess handshakes are queued, not closed"},
    // ---- ensemble
    {"electionAlg", "3", "there is one way to elect a leader"},
    {"peerType", "*", "the role is set in the server.N entry"},
    {"standaloneEnabled", "*", "one voter runs standalone, and two or more form an ensemble"},
    {"connectToLearnerMasterLimit", "*", "initLimit sets this limit"},
    {"observerMasterPort", "*", "observers follow the leader"},
    {"observerMaster.*", "*", "observers follow the leader"},
    {"syncEnabled", "true", "observers always keep a transaction log and a database"},
    {"leaderServes", "yes", "the leader serves clients too"},
    {"cnxTimeout", "*", kPeers},
    {"quorumCnxnTimeoutMs", "*", kPeers},
    {"electionPortBindRetry", "*", kPeers},
    {"fastleader.*", "*", kPeers},
    {"leader.*", "*", kPeers},
    {"leaderConnectDelayDuringRetryMs", "*", kPeers},
    {"learner.*", "*", kPeers},
    {"follower.*", "*", kPeers},
    {"forward_learner_requests_to_commit_processor_disabled", "*", kPeers},
    {"maxTimeToWaitForEpoch", "*", kPeers},
    {"maxConcurrentSnapSyncs", "*", kSyncs},
    {"maxConcurrentDiffSyncs", "*", kSyncs},
    {"observer.*", "*", kPeers},
    {"tcpKeepAlive", "*", "a dead peer connection is detected within syncLimit"},
    {"multiAddress.*", "*", "all addresses of a server are tried in their order"},
    {"oraclePath", "", "an external arbiter for two servers is not supported"},
    // ---- Java
    {"quorum.cnxn.threads.size", "*", kJvm},
    {"serverCnxnFactory", "*", kJvm},
    {"clientCnxnSocket", "*", kJvm},
    {"netty.*", "*", kJvm},
    {"advancedFlowControlEnabled", "*", kJvm},
    {"nio.*", "*", kJvm},
    {"commitProcessor.*", "*", kJvm},
    {"messageTracker.*", "*", kJvm},
    {"pathStats.*", "*", kJvm},
    {"intBufferStartingSizeBytes", "*", kJvm},
    {"jmx.*", "*", kJvm},
    {"jvm.*", "*", kJvm},
    {"java.*", "*", kJvm},
};

bool matches(std::string_view pattern, std::string_view name) {
  if (!pattern.ends_with('*')) return pattern == name;
  return name.starts_with(pattern.substr(0, pattern.size() - 1));
}

// Levenshtein's: insertions, deletions and replacements that make one of the other.
size_t edit_distance(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  std::iota(row.begin(), row.end(), size_t{0});
  for (size_t i = 1; i <= a.size(); ++i) {
    size_t diagonal = row[0];
    row[0] = i;
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t replaced = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      diagonal = row[j];
      row[j] = std::min({replaced, row[j] + 1, row[j - 1] + 1});
    }
  }
  return row[b.size()];
}

constexpr size_t kTypingErrorsMax = 2;
constexpr size_t kKeyBytesMax = 100;  // a longer one is no misspelling of a known key
constexpr size_t kValueBytesShown = 80;

}  // namespace

std::span<const AppliedKey> applied_keys() { return kAppliedKeys; }

const AppliedKey* find_applied_key(std::string_view name) {
  const auto* found = std::find_if(std::begin(kAppliedKeys), std::end(kAppliedKeys),
                                   [&](const AppliedKey& key) { return matches(key.name, name); });
  return found == std::end(kAppliedKeys) ? find_applied_tls_key(name) : found;
}

const IgnoredKey* find_ignored_key(std::string_view name) {
  if (const IgnoredKey* key = find_ignored_tls_key(name)) return key;
  const auto* found = std::find_if(std::begin(kIgnoredKeys), std::end(kIgnoredKeys),
                                   [&](const IgnoredKey& key) { return matches(key.name, name); });
  return found == std::end(kIgnoredKeys) ? nullptr : found;
}

std::optional<std::string> similar_key(std::string_view name) {
  if (name.size() > kKeyBytesMax) return std::nullopt;
  const std::string wanted = lower_case(name);
  std::optional<std::string> best;
  size_t best_distance = kTypingErrorsMax + 1;
  const auto consider = [&](std::string_view candidate) {
    const size_t longer = std::max(candidate.size(), wanted.size());
    if (longer - std::min(candidate.size(), wanted.size()) > kTypingErrorsMax) return;
    const size_t distance = edit_distance(wanted, lower_case(candidate));
    if (distance < best_distance && distance * 3 < candidate.size()) {
      best = candidate;
      best_distance = distance;
    }
  };
  for (const AppliedKey& key : kAppliedKeys) consider(key.name);
  for (const IgnoredKey& key : kIgnoredKeys) {
    if (!key.name.ends_with('*')) consider(key.name);
  }
  visit_tls_keys(consider);
  consider(kDynamicConfigFileKey);
  return best;
}

bool is_secret_key(std::string_view name) {
  const std::string key = lower_case(name);
  if (key == "peersecretfile" || key == "peersecretnextfile")
    return false;  // where it is, not what it is
  for (const std::string_view sign : {"superdigest", "password", "secret", "ensembleauthname"}) {
    if (key.find(sign) != std::string::npos) return true;
  }
  return false;
}

std::string shown(std::string_view key, std::string_view value) {
  if (is_secret_key(key)) return kSecretAsPrinted;
  const std::string_view end = value.size() > kValueBytesShown ? "...\"" : "\"";
  return "\"" + std::string(value.substr(0, kValueBytesShown)) + std::string(end);
}

bool is_harmless(const IgnoredKey& key, std::string_view value) {
  return key.harmless == "*" || lower_case(value) == key.harmless;
}

}  // namespace topod::config
