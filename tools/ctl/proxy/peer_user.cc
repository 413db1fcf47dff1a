#include "tools/ctl/proxy/peer_user.h"

#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>

namespace topod::ctl::proxy {

namespace {

template <class Body>
struct NetlinkMessage {
  nlmsghdr header;
  Body body;
};

void copy_address(const asio::ip::address& address, void* to) {
  if (address.is_v4()) {
    std::memcpy(to, address.to_v4().to_bytes().data(), sizeof(in_addr));
  } else {
    std::memcpy(to, address.to_v6().to_bytes().data(), sizeof(in6_addr));
  }
}

}  // namespace

tl::expected<uid_t, std::string> peer_user(const asio::ip::tcp::socket& socket) {
  const auto gone = tl::unexpected<std::string>("");
  asio::error_code error;
  const asio::ip::tcp::endpoint local = socket.local_endpoint(error);
  const asio::ip::tcp::endpoint peer = socket.remote_endpoint(error);
  if (error) return gone;

  NetlinkMessage<inet_diag_req_v2> request{};
  request.header.nlmsg_len = sizeof request;
  request.header.nlmsg_type = SOCK_DIAG_BY_FAMILY;
  request.header.nlmsg_flags = NLM_F_REQUEST;
  request.body.sdiag_family = peer.address().is_v4() ? AF_INET : AF_INET6;
  request.body.sdiag_protocol = IPPROTO_TCP;
  inet_diag_sockid& id = request.body.id;
  id.idiag_sport = htons(peer.port());
  id.idiag_dport = htons(local.port());
  copy_address(peer.address(), id.idiag_src);
  copy_address(local.address(), id.idiag_dst);
  id.idiag_cookie[0] = id.idiag_cookie[1] = INET_DIAG_NOCOOKIE;

  // The kernel has queued its answer when `send` returns.
  NetlinkMessage<inet_diag_msg> answer{};
  const int link = ::socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
  const bool is_answered = link >= 0 && ::send(link, &request, sizeof request, 0) > 0 &&
                           ::recv(link, &answer, sizeof answer, MSG_DONTWAIT) > 0;
  const int cause = errno;
  if (link >= 0) ::close(link);
  if (!is_answered) return tl::unexpected(std::string("sock_diag: ") + std::strerror(cause));
  if (answer.header.nlmsg_type != SOCK_DIAG_BY_FAMILY) {
    return tl::unexpected<std::string>("sock_diag does not find the client's socket");
  }
  // A closed socket has no inode, and shows root as its owner. If the socket is gone, the kernel
  // describes a listener on its port.
  if (answer.body.idiag_inode == 0 || answer.body.id.idiag_dport != id.idiag_dport) return gone;
  return answer.body.idiag_uid;
}

}  // namespace topod::ctl::proxy
