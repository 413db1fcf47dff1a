#include "server/net/client/acceptor.h"

#include <utility>

#include "server/net/listening_socket.h"
#include "server/system/logging.h"

namespace topod::net {

Result<> ClientAcceptor::listen(const HostPort& address, const ClientOptions& options) {
  TRY(net::listen(acceptor_, address, options.backlog));
  asio::error_code ignored;
  // Accepted sockets inherit these, which spares a system call for each.
  acceptor_.set_option(asio::ip::tcp::no_delay(true), ignored);
  acceptor_.set_option(asio::socket_base::keep_alive(options.tcp_keep_alive), ignored);
  port_ = acceptor_.local_endpoint(ignored).port();
  return {};
}

void ClientAcceptor::start(Accepted accepted) {
  accepted_ = std::move(accepted);
  accept();
}

void ClientAcceptor::accept() {
  acceptor_.async_accept(peer_,
                         [this](const asio::error_code& error, asio::ip::tcp::socket socket) {
                           if (is_stopped_ || error == asio::error::operation_aborted) return;
                           if (!error) {
                             accepted_(std::move(socket), peer_);
                             accept();
                             return;
                           }
                           if (error == asio::error::connection_aborted) {
                             accept();
                             return;
                           }
                           system::log_warn("client", "cannot accept connections for a moment",
                                            {{"why", error.message()}});
                           timer_.expires_after(kAcceptPause);
                           timer_.async_wait([this](const asio::error_code& timer_error) {
                             if (!timer_error) accept();
                           });
                         });
}

void ClientAcceptor::stop() {
  is_stopped_ = true;
  asio::error_code ignored;
  acceptor_.close(ignored);
  timer_.cancel();
}

}  // namespace topod::net
