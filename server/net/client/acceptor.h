// Accepts clients at one port. Running out of descriptors pauses it for a moment; it never ends the
// server. Loop thread only.
#pragma once

#include <functional>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include "proto/base/error.h"
#include "server/net/client/options.h"

namespace topod::net {

class ClientAcceptor {
 public:
  using Accepted =
      std::function<void(asio::ip::tcp::socket socket, const asio::ip::tcp::endpoint& peer)>;

  explicit ClientAcceptor(asio::io_context& io) : acceptor_(io), timer_(io) {}

  // Binds and listens; the error says which address and why.
  [[nodiscard]] Result<> listen(const HostPort& address, const ClientOptions& options);
  void start(Accepted accepted);
  void stop();
  // 0: it does not listen.
  [[nodiscard]] uint16_t port() const { return port_; }

 private:
  void accept();

  asio::ip::tcp::acceptor acceptor_;
  asio::steady_timer timer_;
  Accepted accepted_;
  asio::ip::tcp::endpoint peer_;  // of the connection being accepted
  uint16_t port_ = 0;
  bool is_stopped_ = false;
};

}  // namespace topod::net
