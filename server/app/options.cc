#include "server/app/options.h"

#include <algorithm>

#include "proto/base/subjects.h"
#include "server/config/memory_cap.h"
#include "server/http/port.h"
#include "server/recovery/replica_config.h"
#include "server/state/state.h"
#include "server/zab/membership.h"

namespace topod::server {

namespace {
// The share of the usable memory for large frames, as a divisor. A write is held in four copies
// until it is applied.
constexpr size_t kLargeFrameParts = 32;
// The descriptors for storage, listening sockets, event loops and established peer links.
constexpr uint64_t kOwnFiles = 128;

// Returns the number of file descriptors that client connections must leave free.
uint64_t reserved_files(const config::Config& config) {
  // A single server also opens its peer port when another one joins.
  uint64_t files = kOwnFiles + net::kPendingPeerHandshakesMax;
  for (const int32_t port : {config.metrics_port, config.metrics_https_port, config.status_port}) {
    if (port >= 0) files += http::kConnectionsMax;
  }
  return files;
}

// Nothing: it was not asked for.
std::optional<HostPort> address_of_port(const std::string& host, int32_t port) {
  if (port < 0) return std::nullopt;
  return HostPort{host, static_cast<uint16_t>(port)};
}
}  // namespace

net::ClientOptions client_options(const config::Config& config, uint64_t open_files_max) {
  net::ClientOptions options;
  static_cast<config::ConnectionLimits&>(options) = config;
  options.plain = address_of_port(config.client_address, config.client_port);
  options.secure = address_of_port(config.secure_client_address, config.secure_client_port);
  options.etcd =
      address_of_port(config.client_port < 0 ? config.secure_client_address : config.client_address,
                      config.etcd_port);
  if (config.values.contains("jute.maxbuffer")) {
    options.max_etcd_request_bytes = static_cast<size_t>(config.max_frame_bytes);
  }
  options.takes_tls_on_plain_port = config.client_port_takes_tls;
  options.tls.first_bytes_max_ms = config.client_tls.first_bytes_max_ms;
  options.tls.checks_client_address = config.client_tls.checks_client_address;
  if (!config.x509_super.empty()) {
    options.tls.super_subjects = subjects_meant_by(config.x509_super);
    options.tls.super_subjects.push_back(config.x509_super);
  }
  options.tls.with_san_ids = config.x509_san_ids;
  options.backlog = config.listen_backlog;
  options.tcp_keep_alive = config.client_tcp_keep_alive;
  if (open_files_max > 0) {  // With very few, clients have half of them.
    options.max_connections_by_files =
        open_files_max - std::min(reserved_files(config), open_files_max / 2);
  }
  options.max_large_frame_bytes = config::fit_to_memory(config, SIZE_MAX, kLargeFrameParts);
  return options;
}

loop::LoopLimits loop_limits(const config::Config& config) {
  return {.max_outstanding_per_connection = config.max_outstanding_per_connection,
          .max_outstanding_total = config.max_outstanding_total,
          .max_outstanding_bytes = config.max_outstanding_bytes};
}

net::PeerOptions peer_options(const config::Config& config,
                              const storage::DirectoryIdentity& identity) {
  net::PeerOptions peers;
  peers.self = config.server_id;
  peers.instance = identity.instance;
  peers.tls = {.dials = config.dials_peers_by_tls,
               .accepts = config.dials_peers_by_tls || config.peer_port_takes_both,
               .accepts_plain = !config.dials_peers_by_tls || config.peer_port_takes_both,
               .files = config.peer_tls};
  peers.voters_hash = zab::voters_hash(recovery::replica_config(config, identity));
  peers.feature_level = config::feature_level(config);
  peers.accepts_guests = config::members_may_change(config);
  if (config.sync_limit_ticks > 0) {
    peers.silence_max_ms = int64_t{config.sync_limit_ticks} * config.tick_time_ms;
  }
  for (const state::ConfiguredMember& member : config.members) {
    if (member.id == config.server_id) continue;
    peers.members.push_back({member.id, quorum_addresses(member)});
  }
  return peers;
}

std::vector<HostPort> quorum_addresses(const state::ConfiguredMember& member) {
  std::vector<HostPort> addresses;
  addresses.reserve(member.addresses.size());
  for (const state::PeerAddress& address : member.addresses) {
    addresses.push_back({address.host, address.quorum_port});
  }
  return addresses;
}

std::vector<HostPort> listen_addresses(const config::Config& config,
                                       const state::ConfiguredMember& self) {
  std::vector<HostPort> addresses = quorum_addresses(self);
  if (config.listen_for_peers_on_all) addresses = {{"", addresses.front().port}};
  return addresses;
}

config::TlsOptions metrics_tls(const config::Config& config) {
  config::TlsOptions tls = config.metrics_tls;
  if (tls.peer_certificate == config::PeerCertificate::kNeeded) {
    tls.peer_certificate = config::PeerCertificate::kWanted;
  }
  return tls;
}

config::TlsOptions status_tls(const config::Config& config) {
  config::TlsOptions tls = config.peer_tls;
  // The port has stores of its own, so the built-in CA adds only its revocations and restrictions.
  if (config.status_needs_certificate) tls.authority_file = config.client_tls.authority_file;
  tls.peer_certificate = config.status_needs_certificate ? config::PeerCertificate::kWanted
                                                         : config::PeerCertificate::kNone;
  return tls;
}

}  // namespace topod::server
