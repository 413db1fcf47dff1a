// The listener of one ensemble, and its clients. One thread.
#pragma once

#include <prometheus/registry.h>

#include <functional>
#include <list>
#include <memory>
#include <string>

#include "server/system/logging.h"
#include "tools/ctl/proxy/connection.h"
#include "tools/ctl/proxy/proxy.h"

namespace topod::ctl::proxy {

// The objects that all ports share.
struct Shared {
  const Options& options;
  asio::io_context io{1};
  Dialer dialer{io, options.tls, options.root};
  prometheus::Registry registry{};
  system::RateLimitedLog log{"proxy"};
};

// The pause after a failed accept, which usually means that the process is out of descriptors.
inline constexpr auto kAcceptPause = 100ms;

// An empty host means all addresses. The acceptor is closed again if this fails.
[[nodiscard]] Result<void> listen_at(tcp::acceptor& acceptor, const HostPort& address);

// Its handlers only keep weak references, because a port is replaced when it is given to another
// ensemble.
class Port : public std::enable_shared_from_this<Port> {
 public:
  // `viewed` gets each view of the ensemble.
  Port(Shared& shared, Route route, std::function<void(const View&)> viewed);
  ~Port();
  Port(const Port&) = delete;
  Port& operator=(const Port&) = delete;

  // Starts listening, unless the port is open already.
  Result<void> open();
  // Accepts no more clients, and closes those that still wait for their first member.
  void stop_listening();

  [[nodiscard]] bool is_open() const { return acceptor_.is_open(); }
  [[nodiscard]] HostPort address() const;
  [[nodiscard]] size_t connections() const { return connections_.size(); }
  [[nodiscard]] Cluster& cluster() { return cluster_; }

 private:
  void accept();
  [[nodiscard]] bool admits(const tcp::socket& socket);
  void add(tcp::socket socket);
  void cluster_changed();

  Shared& shared_;
  ClusterMetrics metrics_;
  Cluster cluster_;
  tcp::acceptor acceptor_;
  Timer pause_;
  std::list<Connection> connections_;
};

}  // namespace topod::ctl::proxy
