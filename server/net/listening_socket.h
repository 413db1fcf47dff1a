// Opens listening TCP sockets, and writes endpoints as text. Any thread.
#pragma once

#include <chrono>
#include <string>

#include <asio/ip/tcp.hpp>

#include "proto/base/address.h"
#include "proto/base/error.h"

namespace topod::net {

// Of a literal or a name; a name blocks until it is resolved. Of one that has several the first
// IPv4 address, as in Java: those who name "localhost" in a configuration connect to 127.0.0.1. An
// empty host, 0.0.0.0 and :: are every address of this machine, IPv6 ones too where it has them.
[[nodiscard]] Result<asio::ip::address> address_of(const std::string& host);

// The address on which a member listens that the other members know by this one. Resolving a name
// blocks. A name that only resolves to loopback stands for all addresses of this machine.
[[nodiscard]] Result<HostPort> listening_place(HostPort address);

// At what `address_of` says of the host; port 0 is one that the kernel picks, `backlog` 0 or less
// as long as the kernel allows. The error says which address and why.
[[nodiscard]] Result<> listen(asio::ip::tcp::acceptor& acceptor, const HostPort& address,
                              int backlog = 0);

// After an accept that failed. Out of descriptors: some connection has to go before another one can
// be taken.
constexpr auto kAcceptPause = std::chrono::milliseconds(100);

// IPv4 addresses of IPv6 sockets (::ffff:1.2.3.4) are written as IPv4.
[[nodiscard]] std::string text_of(const asio::ip::address& address);
// address:port, an IPv6 address in brackets.
[[nodiscard]] std::string text_of(const asio::ip::tcp::endpoint& endpoint);

}  // namespace topod::net
