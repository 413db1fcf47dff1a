// Accepts TCP connections at one port, for clients or for peers. When the process runs out of file
// descriptors, accepting pauses for a moment. Loop thread only.
//
// Handlers may still be queued after `stop`, so the object must live until the loop has run them.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include "proto/base/address.h"
#include "proto/base/error.h"

namespace topod::net {

class Acceptor {
 public:
  using Accepted =
      std::function<void(asio::ip::tcp::socket socket, const asio::ip::tcp::endpoint& peer)>;

  // `component` names the port in the log, and must outlive the acceptor.
  Acceptor(asio::io_context& io, std::string_view component)
      : component_(component), acceptor_(io), timer_(io) {}

  // Binds and listens, like `net::listen`.
  [[nodiscard]] Result<> listen(const HostPort& address, int backlog = 0);
  // Accepted sockets inherit the option, which saves a system call for each.
  void set_option(const auto& option) {
    asio::error_code ignored;
    acceptor_.set_option(option, ignored);
  }
  void start(Accepted accepted);
  void stop();
  [[nodiscard]] const asio::ip::tcp::endpoint& endpoint() const { return endpoint_; }
  // 0 before `listen`.
  [[nodiscard]] uint16_t port() const { return endpoint_.port(); }

 private:
  void accept();

  std::string_view component_;
  asio::ip::tcp::acceptor acceptor_;
  asio::steady_timer timer_;
  Accepted accepted_;
  asio::ip::tcp::endpoint endpoint_;
  asio::ip::tcp::endpoint peer_;  // of the connection being accepted
};

}  // namespace topod::net
