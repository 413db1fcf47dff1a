// Decides when the TLS handshakes of one thread start. Only a limited number is in progress, which
// bounds their memory; a waiting one costs only its socket. Source addresses take turns, so a flood
// from one address does not hold up the others. Runs on the thread of its io_context.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string>
#include <unordered_map>
#include <vector>

#include <asio/io_context.hpp>
#include <asio/steady_timer.hpp>

#include "server/net/client/options.h"

namespace topod::net {

class ClientHandshake;

class ClientHandshakeQueue {
 public:
  ClientHandshakeQueue(asio::io_context& io, const ClientTls& tls) : tls_(tls), timer_(io) {}

  // The client has sent its first bytes. `ClientHandshake::take_turn` is called later.
  void add(const std::string& address, std::weak_ptr<ClientHandshake> handshake);
  // The handshake no longer has a TLS session in progress.
  void release(const ClientHandshake& handshake);

 private:
  struct Running {
    ClientHandshake* handshake;
    int64_t began_ms;
  };

  void run_soon();
  void run();
  [[nodiscard]] std::shared_ptr<ClientHandshake> take_next();

  const ClientTls& tls_;
  asio::steady_timer timer_;
  bool is_due_ = false;  // `run` has been posted
  std::unordered_map<std::string, std::deque<std::weak_ptr<ClientHandshake>>> waiting_;
  std::deque<std::string> turns_;  // the addresses of `waiting_`
  std::vector<Running> running_;   // the oldest first
};

}  // namespace topod::net
