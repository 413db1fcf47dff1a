#include "server/net/socket_reader.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>

namespace topod::net {

size_t SocketReader::read(asio::ip::tcp::socket& socket, std::span<char> room,
                          asio::error_code& error) {
  // A socket that lacks the option, such as the operator's, is read until that fails.
  if (!std::exchange(has_begun_, true)) {
    const int enabled = 1;
    reports_unread_ =
        setsockopt(socket.native_handle(), IPPROTO_TCP, TCP_INQ, &enabled, sizeof enabled) == 0;
  }
  int unread_bytes = 1;
  alignas(cmsghdr) std::array<char, CMSG_SPACE(sizeof unread_bytes)> control{};
  iovec buffer{room.data(), room.size()};
  msghdr message{};
  message.msg_iov = &buffer;
  message.msg_iovlen = 1;
  if (reports_unread_) {
    message.msg_control = control.data();
    message.msg_controllen = control.size();
  }
  const ssize_t bytes = recvmsg(socket.native_handle(), &message, MSG_DONTWAIT);
  if (bytes <= 0) {
    has_more_ = bytes == 0 || errno != EAGAIN;
    if (bytes == 0) {
      error = asio::error::eof;
    } else if (errno != EAGAIN && errno != EINTR) {
      error.assign(errno, asio::error::get_system_category());
    }
    return 0;
  }
  const cmsghdr* const report = CMSG_FIRSTHDR(&message);
  if (report != nullptr && report->cmsg_level == IPPROTO_TCP && report->cmsg_type == TCP_CM_INQ) {
    std::memcpy(&unread_bytes, CMSG_DATA(report), sizeof unread_bytes);
  }
  has_more_ = unread_bytes != 0 || system::has_reported_reset(socket);
  return static_cast<size_t>(bytes);
}

}  // namespace topod::net
