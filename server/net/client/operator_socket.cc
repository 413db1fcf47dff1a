#include "server/net/client/operator_socket.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cstring>
#include <utility>

#include "proto/base/local_socket.h"
#include "server/net/listening_socket.h"

namespace topod::net {

Result<> OperatorSocket::start(const std::string& path, Accepted accepted) {
  const auto made = listen_locally(path);
  if (!made) return failure(path + ": " + std::strerror(made.error()));
  asio::error_code error;
  listening_.assign(*made, error);
  if (error) return failure(path + ": " + error.message());
  path_ = path;
  accepted_ = std::move(accepted);
  accept();
  return {};
}

void OperatorSocket::accept() {
  while (listening_.is_open()) {
    const int made = accept4(listening_.native_handle(), nullptr, nullptr, SOCK_CLOEXEC);
    if (made < 0) {
      const auto again = [this](const asio::error_code& error) {
        if (!error) accept();
      };
      if (errno == EAGAIN) return listening_.async_wait(listening_.wait_read, again);
      timer_.expires_after(kAcceptPause);  // out of descriptors
      return timer_.async_wait(again);
    }
    asio::ip::tcp::socket socket(listening_.get_executor());
    asio::error_code error;
    socket.assign(asio::ip::tcp::v4(), made, error);
    if (error) {
      close(made);
    } else {
      accepted_(std::move(socket));
    }
  }
}

void OperatorSocket::stop() {
  if (!listening_.is_open()) return;
  unlink(path_.c_str());
  asio::error_code ignored;
  listening_.close(ignored);
  timer_.cancel();
}

}  // namespace topod::net
