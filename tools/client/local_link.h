// A server's socket in its data directory, read and written as a connection by TCP is.
#pragma once

#include <string>

#include <asio/ip/tcp.hpp>

#include "proto/base/local_socket.h"

namespace topod::client {

// It never waits.
[[nodiscard]] inline asio::error_code open_local_link(asio::ip::tcp::socket& socket,
                                                      const std::string& path) {
  const auto made = connect_locally(path);
  if (!made) return {made.error(), asio::system_category()};
  asio::error_code error;
  socket.assign(asio::ip::tcp::v4(), *made, error);
  return error;
}

}  // namespace topod::client
