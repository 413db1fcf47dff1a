// Reads a socket with one system call for each arrival. With every read, the kernel reports whether
// more input or the end of the stream is waiting (TCP_INQ). Loop thread only.
#pragma once

#include <cstddef>
#include <span>
#include <utility>

#include <asio/ip/tcp.hpp>
#include <asio/post.hpp>

#include "server/system/input_wait.h"

namespace topod::net {

class SocketReader {
 public:
  // Calls `handler` from the event loop when `read` should be tried. The socket may have been
  // closed by then.
  template <class Handler>
  void wait(asio::ip::tcp::socket& socket, Handler handler) const {
    if (has_more_) {
      asio::post(socket.get_executor(), std::move(handler));
    } else {
      system::async_wait_for_new_input(socket, std::move(handler));
    }
  }
  // Returns the number of bytes read, which is 0 without an error if nothing has arrived.
  [[nodiscard]] size_t read(asio::ip::tcp::socket& socket, std::span<char> room,
                            asio::error_code& error);

 private:
  bool has_begun_ = false;
  bool reports_unread_ = false;
  bool has_more_ = false;
};

}  // namespace topod::net
