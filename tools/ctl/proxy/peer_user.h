// Finds the user behind a loopback TCP connection, which has no SO_PEERCRED.
#pragma once

#include <sys/types.h>

#include <string>

#include <asio/ip/tcp.hpp>
#include <tl/expected.hpp>

namespace topod::ctl::proxy {

// The owner of the socket at the other end of this accepted connection. The error is empty if the
// client has already closed that socket.
[[nodiscard]] tl::expected<uid_t, std::string> peer_user(const asio::ip::tcp::socket& socket);

}  // namespace topod::ctl::proxy
