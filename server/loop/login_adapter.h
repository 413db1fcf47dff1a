// Implements Logins: checks them on a thread of its own, for Kerberos reads and writes files, and
// keeps up with the files that say who may log in. Loop thread only.
#pragma once

#include <functional>
#include <memory>
#include <unordered_map>
#include <vector>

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

  // Reads the files again if they have changed. After an error, what they held before counts.
  void refresh();
  // The same from time to time; to be called at each tick. Monotonic time.
  void tick(int64_t now_ms);

 private:
  void use(sasl::Credentials credentials);
  void answer(ConnectionId id, const tl::expected<sasl::LoginReply, std::string>& reply);
  [[nodiscard]] std::string new_nonce();

  asio::io_context& io_;
  const config::Config& config_;
  system::Entropy& entropy_;
  const Events events_;
  std::shared_ptr<const sasl::Credentials> credentials_;
  std::unordered_map<ConnectionId, std::shared_ptr<sasl::Login>> logins_;  // that go on
  int64_t refreshed_ms_ = 0;
  std::vector<config::FileMark> marks_;  // after `start` the thread's
  std::string told_trouble_;             // in the log; the thread's
  Worker worker_{"login"};
};

}  // namespace topod::loop
