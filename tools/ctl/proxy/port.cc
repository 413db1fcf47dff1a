#include "tools/ctl/proxy/port.h"

#include <utility>

#include <asio/ip/v6_only.hpp>
#include <asio/post.hpp>

#include "tools/client/connection.h"
#include "tools/ctl/proxy/peer_user.h"

namespace topod::ctl::proxy {

namespace {

// The limit for one port. Each connection may buffer one request and one reply of the largest size.
constexpr size_t kConnectionsMax = 10'000;
// For a new certificate or a nearer member, the connections are replaced this far apart.
constexpr auto kRenewalSpacing = 20ms;

}  // namespace

Result<void> listen_at(tcp::acceptor& acceptor, const HostPort& address) {
  if (address.host.empty()) {
    if (listen_at(acceptor, {"::", address.port})) return {};
    return listen_at(acceptor, {"0.0.0.0", address.port});
  }
  asio::error_code error;
  const tcp::endpoint place(asio::ip::make_address(address.host, error), address.port);
  if (!error) acceptor.open(place.protocol(), error);
  if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error && address.host == "::") acceptor.set_option(asio::ip::v6_only(false), error);
  if (!error) acceptor.bind(place, error);
  if (!error) acceptor.listen(asio::socket_base::max_listen_connections, error);
  if (!error) return {};
  const std::string why = error.message();
  acceptor.close(error);
  return failure(ExitCode::kFailed, "cannot listen on " + to_string(address) + ": " + why);
}

Port::Port(Shared& shared, Route route, std::function<void(const View&)> viewed)
    : shared_(shared),
      metrics_(shared.registry, route.cell),
      cluster_(shared.dialer, std::move(route), metrics_,
               {[this] { cluster_changed(); }, std::move(viewed)}),
      acceptor_(shared.io),
      pause_(shared.io) {}

Port::~Port() {
  metrics_.connections.Decrement(static_cast<double>(connections_.size()));
  cluster_.set_active(false);
}

HostPort Port::address() const {
  const Route& route = cluster_.route();
  return {route.is_global() ? shared_.options.listen.host : "127.0.0.1", route.port};
}

Result<void> Port::open() {
  if (is_open()) return {};
  TRY(listen_at(acceptor_, address()));
  system::log_info("proxy", "listening",
                   {{"cell", cluster_.route().cell}, {"address", to_string(address())}});
  accept();
  return {};
}

void Port::stop_listening() {
  asio::error_code ignored;
  acceptor_.close(ignored);
  for (Connection& connection : connections_) {
    if (!connection.has_been_served()) connection.close();
  }
}

void Port::accept() {
  acceptor_.async_accept(
      [this, alive = weak_from_this()](asio::error_code error, tcp::socket socket) {
        if (alive.expired() || !acceptor_.is_open()) return;
        if (error) {
          shared_.log.log(client::monotonic_ms(), system::LogLevel::kWarn,
                          "cannot accept a connection", {{"why", error.message()}});
          return pause_.start(kAcceptPause, [this] { accept(); });
        }
        if (admits(socket)) add(std::move(socket));
        accept();
      });
}

bool Port::admits(const tcp::socket& socket) {
  const auto user = peer_user(socket);
  std::string why;
  if (!user) {
    if (user.error().empty()) return false;
    why = "the client's user cannot be determined: " + user.error();
  } else if (!shared_.options.users.contains(*user)) {
    why =
        "the client's user is not allowed; to admit it, add --allow-user " + std::to_string(*user);
  } else if (connections_.size() >= kConnectionsMax) {
    why = "the port has " + std::to_string(kConnectionsMax) + " connections";
  } else {
    return true;
  }
  metrics_.refused_connections.Increment();
  shared_.log.log(client::monotonic_ms(), system::LogLevel::kWarn, "refused a client",
                  {{"cell", cluster_.route().cell}, {"why", why}});
  return false;
}

void Port::add(tcp::socket socket) {
  const auto added =
      connections_.emplace(connections_.end(), std::move(socket),
                           Connection::Parts{shared_.dialer, cluster_, metrics_, shared_.log});
  added->handlers.closed = [this, added] {
    asio::post(shared_.io, [this, added, alive = weak_from_this()] {
      if (alive.expired()) return;
      connections_.erase(added);
      metrics_.connections.Decrement();
      // The global ensemble tells of new cells, so it is probed without clients too.
      if (connections_.empty() && !cluster_.route().is_global()) cluster_.set_active(false);
    });
  };
  // An earlier connection of the session must not take it back.
  added->handlers.claimed = [this, added](int64_t session, std::string_view password) {
    for (Connection& other : connections_) {
      if (&other != &*added && other.holds(session, password)) other.close();
    }
  };
  metrics_.connections.Increment();
  cluster_.set_active(true);
  // A Vitess process that is starting connects to its cell next, whose port may be new.
  if (cluster_.route().is_global()) cluster_.refresh_view();
}

void Port::cluster_changed() {
  Clock::duration delay{};
  for (Connection& connection : connections_) {
    connection.cluster_changed();
    if (!connection.needs_renewal()) continue;
    connection.renew_after(delay);
    delay += kRenewalSpacing;
  }
}

}  // namespace topod::ctl::proxy
