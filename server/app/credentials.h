// Keeps the TLS keys, the peer secret and the list of revoked clients up to date in the parts of
// the server that use them, and tracks when certificates expire. Loop thread only.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include <asio/io_context.hpp>

#include "proto/base/error.h"
#include "server/app/certificate_expiry.h"
#include "server/app/client_access.h"
#include "server/app/key_reloader.h"
#include "server/app/member_links.h"
#include "server/app/monitoring.h"
#include "server/config/config.h"
#include "server/net/client/listener.h"
#include "server/replica/replica.h"

namespace topod::server {

class Credentials {
 public:
  struct Users {
    replica::Replica* replica = nullptr;
    net::ClientListener* listener = nullptr;
    MemberLinks* links = nullptr;
    const Monitoring* monitoring = nullptr;
  };

  Credentials(asio::io_context& io, const config::Config& config)
      : config_(config), reloader_(io, expiry_) {}

  // Loads the keys of the client port. Call before `connect`.
  [[nodiscard]] Result<std::shared_ptr<tls::PortKeys>> load_client_keys();
  void connect(const Users& users) { users_ = users; }
  void start() { reloader_.start(); }
  void stop() { reloader_.stop(); }

  // Call after each turn, so that a revocation takes effect as soon as it is applied.
  void follow_client_list();
  void tick(int64_t wall_ms);
  // Rereads the files now, as on SIGHUP.
  void reload();
  void set_users_of_file(const state::DigestUsers& users);

  [[nodiscard]] const std::vector<admin::CertificateStats>& stats() const {
    return expiry_.stats();
  }

 private:
  const config::Config& config_;
  Users users_;
  CertificateExpiry expiry_;
  KeyReloader reloader_;
  std::shared_ptr<tls::PortKeys> client_keys_;  // null if no client port has TLS
  ClientAccess access_{config_};
};

}  // namespace topod::server
