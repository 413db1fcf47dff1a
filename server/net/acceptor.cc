#include "server/net/acceptor.h"

#include <utility>

#include "server/net/listening_socket.h"
#include "server/system/logging.h"

namespace topod::net {

Result<> Acceptor::listen(const HostPort& address, int backlog) {
  TRY(net::listen(acceptor_, address, backlog));
  asio::error_code ignored;
  endpoint_ = acceptor_.local_endpoint(ignored);
  return {};
}

void Acceptor::start(Accepted accepted) {
  accepted_ = std::move(accepted);
  accept();
}

void Acceptor::stop() {
  asio::error_code ignored;
  acceptor_.close(ignored);
  timer_.cancel();
}

void Acceptor::accept() {
  if (!acceptor_.is_open()) return;
  auto on_accept = [this](const asio::error_code& error, asio::ip::tcp::socket socket) {
    if (error == asio::error::operation_aborted || !acceptor_.is_open()) return;
    if (!error) accepted_(std::move(socket), peer_);
    if (!error || error == asio::error::connection_aborted) return accept();
    system::log_warn(component_, "temporarily unable to accept connections",
                     {{"why", error.message()}});
    timer_.expires_after(kAcceptPause);
    timer_.async_wait([this](const asio::error_code& timer_error) {
      if (!timer_error) accept();
    });
  };
  acceptor_.async_accept(peer_, std::move(on_accept));
}

}  // namespace topod::net
