// The Unix socket at which `topoctl doctor` reads the status of the proxy. Only the proxy's user
// and root can open it. One thread.
#pragma once

#include <functional>
#include <string>

#include <asio/local/stream_protocol.hpp>

#include "tools/ctl/proxy/probe.h"
#include "tools/ctl/proxy/status.h"

namespace topod::ctl::proxy {

class StatusSocket {
 public:
  // A failure to listen is only logged, because clients do not need this socket.
  StatusSocket(asio::io_context& io, std::string path, std::function<Status()> status);
  // Removes the socket, so a socket that remains is that of a crashed proxy.
  ~StatusSocket();
  StatusSocket(const StatusSocket&) = delete;
  StatusSocket& operator=(const StatusSocket&) = delete;

 private:
  void accept();

  const std::string path_;
  const std::function<Status()> status_;
  asio::local::stream_protocol::acceptor acceptor_;
  Timer pause_;
};

}  // namespace topod::ctl::proxy
