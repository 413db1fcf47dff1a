// Lets in who knocks with a token at the port of members (server/join/knock.h): it uses up the
// invitation, and only then hands over the secrets. The loop's thread calls it; files and the tree
// are read on a thread of its own, which is there from the first knock on.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include <asio/io_context.hpp>
#include <asio/thread_pool.hpp>

#include "server/config/config.h"
#include "server/join/knock.h"
#include "server/net/peer/link.h"

namespace topod::server {

class Door {
 public:
  Door(asio::io_context& loop, const config::Config& config) : loop_(loop), config_(config) {}

  // `secret`: that of the members, now. The link is answered, or sent away.
  void knocked(std::shared_ptr<net::PeerLink> link, std::string_view knock,
               const config::Secret& secret);
  void stop() { thread_.reset(); }

 private:
  struct Visit {
    std::string knock;
    std::string session;
    std::string address;
    config::Secret secret;
  };

  // On the thread. The answer is empty for who has no token of this ensemble.
  [[nodiscard]] std::string answer(const Visit& visit) const;
  [[nodiscard]] join::Welcome rekey() const;
  [[nodiscard]] join::Welcome let_in(const join::Knock& knock, const Visit& visit) const;
  [[nodiscard]] join::Welcome use_invitation(const join::Knock& knock,
                                             const std::string& address) const;

  asio::io_context& loop_;
  const config::Config& config_;  // of it, only what never changes
  size_t waiting_ = 0;
  std::unique_ptr<asio::thread_pool> thread_;
};

}  // namespace topod::server
