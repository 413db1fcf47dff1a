#include "server/config/peer_trust.h"

#include <optional>
#include <utility>

#include "proto/base/text.h"
#include "server/config/config_keys.h"
#include "server/config/text_file.h"

namespace topod::config {

namespace {

constexpr const char* kSecretKey = "peerSecretFile";
constexpr const char* kNextSecretKey = "peerSecretNextFile";
constexpr const char* kKeyStoreKey = "ssl.quorum.keyStore.location";

void read_secrets(Config& config, const ReadFile& read_file, const TellOfKey& tell) {
  const std::string& path = config.peer_secret_file;
  if (!path.empty()) {
    if (config.peer_auth_off) {
      tell(system::LogLevel::kError, "peerAuth",
           "expected secret, because peerSecretFile is set: remove one of the two");
    }
    if (auto secret = read_peer_secret(path, false, read_file)) {
      config.peer_secret = std::move(*secret);
    } else {
      tell(system::LogLevel::kError, kSecretKey, secret.error());
    }
    const std::string_view encoding = other_encoding(config.peer_secret.reveal());
    if (!encoding.empty()) {
      tell(system::LogLevel::kWarn, kSecretKey,
           shown(kSecretKey, path) + " is saved as " + std::string(encoding) +
               ": the other servers need exactly the same bytes");
    }
  }
  const std::string& next_path = config.peer_secret_next_file;
  if (next_path.empty()) return;
  if (path.empty()) {
    tell(system::LogLevel::kError, kNextSecretKey,
         "requires a peerSecretFile: the next secret is only accepted, never presented");
  }
  if (auto secret = read_peer_secret(next_path, true, read_file)) {
    config.peer_secret_next = std::move(*secret);
  } else {
    tell(system::LogLevel::kWarn, kNextSecretKey,
         secret.error() + "; until then, only the secret in peerSecretFile is accepted");
  }
}

// What other machines can reach of the ports between members, if anything.
std::optional<std::string> reachable_peer_port(const Config& config) {
  for (const state::ConfiguredMember& member : config.members) {
    for (const state::PeerAddress& address : member.addresses) {
      if (is_loopback(address.host)) continue;
      return "server." + std::to_string(member.id.value()) + " at " + address.host;
    }
  }
  if (config.listen_for_peers_on_all) return "this server, with quorumListenOnAllIPs,";
  return std::nullopt;
}

bool has_proof_of_members(const Config& config) {
  const bool takes_certificates_alone = config.dials_peers_by_tls && !config.peer_port_takes_both &&
                                        !config.peer_tls.keys.path.empty();
  return !config.peer_secret_file.empty() || takes_certificates_alone;
}

// Without a secret or certificates, whoever reaches a member's port can pose as another member.
// That is allowed only on a single machine, or if the operator says so.
void check_peer_auth_policy(const Config& config, const TellOfKey& tell) {
  if (has_proof_of_members(config)) return;
  const std::optional<std::string> open = reachable_peer_port(config);
  if (!open) return;
  if (config.peer_auth_off) {
    tell(system::LogLevel::kWarn, "peerAuth",
         "anybody who can reach a peer port can impersonate a member");
    return;
  }
  tell(system::LogLevel::kError, kSecretKey,
       "is required because " + *open +
           " can be reached from other machines: use a file with the same secret on every server, "
           "or set peerAuth=none to trust anybody who reaches the port");
}

void check_tls(Config& config, const TellOfKey& tell) {
  if (!config.dials_peers_by_tls && !config.peer_port_takes_both) return;
  const TlsOptions& tls = config.peer_tls;
  const bool has_secret = !config.peer_secret_file.empty();
  if (tls.keys.path.empty()) {
    if (has_secret) return;
    if (config.dials_peers_by_tls) {
      tell(system::LogLevel::kError, kKeyStoreKey,
           "is required because sslQuorum is true and there is no peerSecretFile: members need one "
           "of the two to authenticate each other");
      return;
    }
    // As before TLS was served.
    config.peer_port_takes_both = false;
    tell(system::LogLevel::kWarn, "portUnification",
         "true is ignored: TLS between servers needs a peerSecretFile or ssl.quorum.keyStore");
    return;
  }
  if (tls.trusted.path.empty()) {
    tell(system::LogLevel::kError, "ssl.quorum.trustStore.location",
         "is required because a key store is set: the file with the CAs of the other servers");
  }
  if (tls.peer_certificate != PeerCertificate::kNeeded) {
    tell(system::LogLevel::kWarn, "ssl.quorum.clientAuth",
         "is treated as need: servers always verify each other's certificates");
  }
  if (!tls.checks_server_name && !has_secret) {
    tell(system::LogLevel::kWarn, "ssl.quorum.hostnameVerification",
         "anybody with a certificate from a trusted CA can impersonate a member");
  }
}

}  // namespace

bool has_peer_auth_policy(const Config& config) {
  return has_proof_of_members(config) || config.peer_auth_off;
}

tl::expected<Secret, std::string> read_peer_secret(const std::string& path, bool may_be_empty,
                                                   const ReadFile& read_file) {
  const tl::expected<std::string, std::string> bytes = read_file(path);
  if (!bytes)
    return tl::unexpected("cannot read " + shown(kSecretKey, path) + ": " + bytes.error());
  const std::string_view secret = trimmed(*bytes);
  if (!secret.empty() && secret != kByteOrderMark) return Secret(std::string(secret));
  if (may_be_empty) return Secret();
  return tl::unexpected("expected a secret in " + shown(kSecretKey, path) + ", which is empty");
}

void settle_peer_trust(Config& config, const ReadFile& read_file, const TellOfKey& tell) {
  read_secrets(config, read_file, tell);
  if (config.members.size() < 2) return;
  check_peer_auth_policy(config, tell);
  check_tls(config, tell);
}

}  // namespace topod::config
