// One listening socket for other members. Loop thread only.
//
// Running out of descriptors pauses accepting for a moment; it never ends the server. Handlers may
// be queued after `stop`; the object must live until the loop has run them.
#pragma once

#include <cstdint>
#include <functional>
#include <string>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/steady_timer.hpp>

#include "proto/base/address.h"
#include "proto/base/error.h"

namespace topod::net {

// Where a server listens whose members call it so. A name blocks until it is resolved; one that
// leads back to this machine alone stands for all its addresses.
[[nodiscard]] Result<HostPort> listening_place(HostPort address);

class PeerAcceptor {
 public:
  // `address` is that of the connecting end.
  using Accepted = std::function<void(asio::ip::tcp::socket socket, const std::string& address)>;

  explicit PeerAcceptor(asio::io_context& io) : acceptor_(io), timer_(io) {}

  // An empty host is every address of this machine, port 0 one that the kernel picks. The error
  // says which address and why.
  [[nodiscard]] Result<> listen(const HostPort& named);
  void start(Accepted accepted);
  void stop();
  [[nodiscard]] uint16_t port() const { return port_; }

 private:
  void accept();

  asio::ip::tcp::acceptor acceptor_;
  asio::steady_timer timer_;
  asio::ip::tcp::endpoint peer_;  // of the connection being accepted
  Accepted accepted_;
  uint16_t port_ = 0;
};

}  // namespace topod::net
