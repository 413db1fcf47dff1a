#include "server/net/peer/acceptor.h"

#include <utility>

#include "server/net/listening_socket.h"
#include "server/system/logging.h"

namespace topod::net {

using asio::ip::tcp;

Result<HostPort> listening_place(HostPort address) {
  asio::error_code not_literal;
  asio::ip::make_address(address.host, not_literal);
  if (address.host.empty() || !not_literal) return address;
  const asio::ip::address found = TRY(address_of(address.host));
  // Debian's installer gives a machine's own name the address 127.0.1.1, where no other machine can
  // reach it.
  if (found.is_loopback() && address.host != "localhost") {
    system::log_warn("peer",
                     "this server's own name leads to a loopback address, probably by /etc/hosts: "
                     "listening for members on all addresses instead",
                     {{"name", address.host}});
    address.host.clear();
  } else {
    address.host = found.to_string();
  }
  return address;
}

Result<> PeerAcceptor::listen(const HostPort& named) {
  const auto place = listening_place(named);
  if (!place) return failure("for other members: " + place.error().what);
  const HostPort& address = *place;
  if (auto listening = net::listen(acceptor_, address); !listening) {
    return failure("for other members: " + listening.error().what);
  }
  asio::error_code ignored;
  const tcp::endpoint endpoint = acceptor_.local_endpoint(ignored);
  port_ = endpoint.port();
  system::log_info("peer", "listening for members", {{"address", text_of(endpoint)}});
  return {};
}

void PeerAcceptor::start(Accepted accepted) {
  accepted_ = std::move(accepted);
  accept();
}

void PeerAcceptor::stop() {
  asio::error_code ignored;
  acceptor_.close(ignored);
  timer_.cancel();
}

void PeerAcceptor::accept() {
  acceptor_.async_accept(peer_, [this](const asio::error_code& error, tcp::socket socket) {
    if (!acceptor_.is_open()) return;
    if (!error) accepted_(std::move(socket), text_of(peer_));
    if (!error || error == asio::error::connection_aborted) {
      if (acceptor_.is_open()) accept();
      return;
    }
    system::log_warn("peer", "cannot accept connections for a moment", {{"why", error.message()}});
    timer_.expires_after(kAcceptPause);
    timer_.async_wait([this](const asio::error_code& timer_error) {
      if (!timer_error && acceptor_.is_open()) accept();
    });
  });
}

}  // namespace topod::net
