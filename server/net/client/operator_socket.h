// The socket in the data directory, for the operator on this machine: no port, address or name in a
// certificate matters there. Who can open it could read and change the data anyway. Loop thread
// only.
#pragma once

#include <functional>
#include <string>

#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/posix/stream_descriptor.hpp>
#include <asio/steady_timer.hpp>

#include "proto/base/error.h"

namespace topod::net {

class OperatorSocket {
 public:
  // Connections are read and written as all others are, and so they have the same type.
  using Accepted = std::function<void(asio::ip::tcp::socket socket)>;

  explicit OperatorSocket(asio::io_context& io) : listening_(io), timer_(io) {}

  // Only for who holds the lock of that directory.
  [[nodiscard]] Result<> start(const std::string& path, Accepted accepted);
  // Its file goes, too.
  void stop();

 private:
  void accept();

  asio::posix::stream_descriptor listening_;
  asio::steady_timer timer_;
  std::string path_;
  Accepted accepted_;
};

}  // namespace topod::net
