#include "tools/ctl/proxy/status_socket.h"

#include <sys/socket.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>
#include <utility>

#include "proto/base/local_socket.h"
#include "tools/ctl/proxy/port.h"

namespace topod::ctl::proxy {

StatusSocket::StatusSocket(asio::io_context& io, std::string path, std::function<Status()> status)
    : path_(std::move(path)), status_(std::move(status)), acceptor_(io), pause_(io) {
  std::error_code error;
  std::filesystem::create_directories(std::filesystem::path(path_).parent_path(), error);
  const auto listening = listen_locally(path_);
  if (listening) acceptor_.assign({}, *listening, error);
  if (acceptor_.is_open()) {
    accept();
    return;
  }
  system::log_warn(
      "proxy", "topoctl doctor cannot ask this proxy; make the directory writable",
      {{"socket", path_}, {"why", listening ? error.message() : std::strerror(listening.error())}});
}

StatusSocket::~StatusSocket() {
  if (acceptor_.is_open()) unlink(path_.c_str());
}

void StatusSocket::accept() {
  acceptor_.async_accept(
      [this](asio::error_code error, asio::local::stream_protocol::socket socket) {
        if (error == asio::error::operation_aborted) return;
        if (error) return pause_.start(kAcceptPause, [this] { accept(); });
        // The kernel's buffer holds the status of hundreds of cells.
        const std::string text = status_text(status_());
        send(socket.native_handle(), text.data(), text.size(), MSG_DONTWAIT | MSG_NOSIGNAL);
        accept();
      });
}

}  // namespace topod::ctl::proxy
