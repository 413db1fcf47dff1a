#include "server/net/listening_socket.h"

#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include <asio/io_context.hpp>
#include <asio/ip/v6_only.hpp>

#include "server/system/logging.h"

namespace topod::net {

using asio::ip::tcp;

namespace {

// [::] takes connections to IPv4 addresses, too; some machines have no IPv6.
asio::ip::address any_address() {
  // An Asio socket would need an io_context, which throws when no descriptor is free.
  const int probe = ::socket(AF_INET6, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (probe < 0 && errno != EMFILE && errno != ENFILE) return asio::ip::address_v4::any();
  if (probe >= 0) ::close(probe);
  return asio::ip::address_v6::any();
}

}  // namespace

Result<asio::ip::address> address_of(const std::string& host) {
  if (host.empty() || is_any_address(host)) return any_address();
  asio::error_code error;
  const asio::ip::address literal = asio::ip::make_address(host, error);
  if (!error) return literal;
  asio::io_context io;
  tcp::resolver resolver(io);
  const auto found = resolver.resolve(host, "", error);
  if (error || found.empty()) {
    return failure("cannot resolve " + host + ": " + error.message());
  }
  const auto ipv4 = std::find_if(found.begin(), found.end(), [](const auto& result) {
    return result.endpoint().address().is_v4();
  });
  return (ipv4 == found.end() ? found.begin() : ipv4)->endpoint().address();
}

Result<HostPort> listening_place(HostPort address) {
  asio::error_code not_literal;
  asio::ip::make_address(address.host, not_literal);
  if (address.host.empty() || !not_literal) return address;
  const asio::ip::address found = TRY(address_of(address.host));
  // Debian's installer gives a machine's own name the address 127.0.1.1, where no other machine can
  // reach it.
  if (found.is_loopback() && address.host != "localhost") {
    system::log_warn("peer",
                     "this server's host name resolves to a loopback address, probably through "
                     "/etc/hosts: listening for members on all addresses instead",
                     {{"name", address.host}});
    address.host.clear();
  } else {
    address.host = found.to_string();
  }
  return address;
}

Result<> listen(tcp::acceptor& acceptor, const HostPort& address, int backlog) {
  const auto found = TRY(address_of(address.host));
  const tcp::endpoint endpoint(found, address.port);
  asio::error_code error;
  acceptor.open(endpoint.protocol(), error);
  const auto failed = [&](const char* what) {
    return failure(std::string(what) + " " + text_of(endpoint) + ": " + error.message());
  };
  if (error) return failed("cannot open a socket for");
  asio::error_code ignored;
  acceptor.set_option(tcp::acceptor::reuse_address(true), ignored);
  if (endpoint.address().is_v6()) acceptor.set_option(asio::ip::v6_only(false), ignored);
  acceptor.bind(endpoint, error);
  if (error) return failed("cannot bind to");
  acceptor.listen(backlog > 0 ? backlog : tcp::acceptor::max_listen_connections, error);
  if (error) return failed("cannot listen on");
  acceptor.non_blocking(true, ignored);
  return {};
}

std::string text_of(const asio::ip::address& address) {
  if (address.is_v6() && address.to_v6().is_v4_mapped()) {
    return asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6()).to_string();
  }
  return address.to_string();
}

std::string text_of(const tcp::endpoint& endpoint) {
  return to_string(HostPort{text_of(endpoint.address()), endpoint.port()});
}

}  // namespace topod::net
