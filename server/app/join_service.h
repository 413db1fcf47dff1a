// Serves join requests on the peer port (server/join/messages.h): checks the token, consumes the
// invitation, and only then returns the secrets. The event loop calls it. Files and the tree are
// read on a separate thread, which starts with the first request.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include <asio/io_context.hpp>

#include "proto/base/worker.h"
#include "server/config/config.h"
#include "server/join/messages.h"
#include "server/net/peer/link.h"

namespace topod::server {

class JoinService {
 public:
  JoinService(asio::io_context& loop, const config::Config& config)
      : loop_(loop), config_(config) {}

  // `secret` is the current peer secret. The link gets a response or is closed.
  void join_requested(std::shared_ptr<net::PeerLink> link, std::string_view request,
                      const config::Secret& secret);
  void stop() { worker_.reset(); }

 private:
  struct Call {
    std::string request;
    std::string session;
    std::string address;
    config::Secret secret;
  };

  // Runs on the service's thread. The answer is empty if the token is not of this ensemble.
  [[nodiscard]] std::string answer(const Call& call) const;
  [[nodiscard]] join::JoinResponse rekey() const;
  [[nodiscard]] join::JoinResponse accept_join(const join::JoinRequest& request,
                                               const Call& call) const;
  [[nodiscard]] join::JoinResponse use_invitation(const join::JoinRequest& request,
                                                  const std::string& address) const;

  asio::io_context& loop_;
  const config::Config& config_;  // only its immutable settings are read
  size_t waiting_ = 0;
  std::optional<Worker> worker_;
};

}  // namespace topod::server
