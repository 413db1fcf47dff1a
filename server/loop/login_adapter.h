// Checks SASL logins on a worker, because Kerberos reads and writes files. Loop thread only.
#pragma once

#include <functional>
#include <memory>
#include <unordered_map>

#include <asio/io_context.hpp>

#include "proto/base/error.h"
#include "proto/base/worker.h"
#include "proto/ids.h"
#include "server/config/config.h"
#include "server/loop/interfaces.h"
#include "server/sasl/credentials.h"
#include "server/sasl/login.h"
#include "server/system/entropy.h"

namespace topod::loop {

class LoginAdapter final : public Logins {
 public:
  // Called on the loop.
  struct Events {
    std::function<void(replica::LoginAnswer)> answered;
    std::function<void(const state::DigestUsers&)> digest_users_read;
  };

  LoginAdapter(asio::io_context& io, const config::Config& config, system::Entropy& entropy,
               Events events);
  // Reads the files; without them nobody could log in, or everybody.
  [[nodiscard]] Result<> start();

  void step(replica::LoginStep step) override;
  void forget(ConnectionId id) override { logins_.erase(id); }

  // Replaces the credentials for logins that begin from now on.
  void use(std::shared_ptr<const sasl::Credentials> credentials);

 private:
  void answer(ConnectionId id, const tl::expected<sasl::LoginReply, std::string>& reply);
  [[nodiscard]] std::string new_nonce();

  asio::io_context& io_;
  const config::Config& config_;
  system::Entropy& entropy_;
  const Events events_;
  std::shared_ptr<const sasl::Credentials> credentials_;
  std::unordered_map<ConnectionId, std::shared_ptr<sasl::Login>> logins_;  // that go on
  Worker worker_{"login"};
};

}  // namespace topod::loop
