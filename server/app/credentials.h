// Keeps TLS keys, peer secrets, HTTP tokens, login files and the list of revoked clients up to date
// in the parts of the server that use them, and tracks when certificates expire. Loop thread only.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include <asio/io_context.hpp>

#include "proto/base/error.h"
#include "server/app/certificate_expiry.h"
#include "server/app/client_access.h"
#include "server/config/config.h"
#include "server/http/tokens.h"
#include "server/loop/login_adapter.h"
#include "server/loop/reloader.h"
#include "server/net/client/listener.h"
#include "server/net/peer/mesh.h"
#include "server/replica/replica.h"

namespace topod::server {

class Credentials {
 public:
  struct Users {
    replica::Replica* replica = nullptr;
    net::ClientListener* listener = nullptr;
  };

  Credentials(asio::io_context& io, const config::Config& config)
      : config_(config), reloader_(io, "key-reloader") {}

  using Keys = std::shared_ptr<tls::PortKeys>;

  // These three read their files now, and again whenever the files change. `port` is the name in
  // metrics and in the log, and `prefix` is that of the port's settings.
  [[nodiscard]] Result<Keys> load_keys(
      const std::string& port, const config::TlsOptions& options, const std::string& prefix,
      const std::function<void()>& renewed = [] {});
  [[nodiscard]] Result<Keys> load_client_keys();
  // Returns null if no token file is configured.
  [[nodiscard]] Result<std::shared_ptr<http::Tokens>> load_http_tokens();
  // Call before `logins` first reads its files.
  void watch_logins(loop::LoginAdapter& logins);
  // The operator's keys and the peer port always use the same secrets.
  void watch_peer_secrets();
  // Call when the peer port opens, which a server that starts alone does later or never.
  void watch_peer_keys(net::PeerMesh& mesh);
  // Call before the loop runs.
  void connect(const Users& users) { users_ = users; }

  // Call after each turn, so that a revocation takes effect as soon as it is applied.
  void follow_client_list();
  void tick(int64_t wall_ms);
  // Rereads the files now, as on SIGHUP.
  void reload() { reloader_.reload_all(); }
  void set_users_of_file(const state::DigestUsers& users);

  [[nodiscard]] const net::PeerSecrets& peer_secrets() const { return peer_secrets_; }
  [[nodiscard]] const std::vector<admin::CertificateStats>& stats() const {
    return expiry_.stats();
  }

 private:
  struct Port {
    Keys keys;
    bool is_outdated = false;  // The last reload failed.
  };

  void watch_keys(const std::string& port, const Keys& keys, const std::function<void()>& renewed);
  void follow_client_keys(bool has_trust_changed);
  void summarize_presented();
  void end_revoked_clients();
  void use_peer_secrets(const net::PeerSecrets& secrets, bool is_rekeying);

  const config::Config& config_;
  Users users_;
  CertificateExpiry expiry_;
  std::map<std::string, Port> ports_;  // those with TLS keys, by name
  net::PeerMesh* mesh_ = nullptr;
  net::PeerSecrets peer_secrets_{config_.peer_secret, config_.peer_secret_next};
  bool are_secrets_outdated_ = false;
  std::string client_ca_;  // the name of the built-in CA, if the client port trusts it
  uint64_t presented_version_ = 0;
  int64_t ticked_s_ = 0;
  ClientAccess access_{config_};
  loop::Reloader reloader_;
};

}  // namespace topod::server
