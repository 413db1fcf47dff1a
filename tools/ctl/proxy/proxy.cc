#include "tools/ctl/proxy/proxy.h"

#include <prometheus/text_serializer.h>

#include <csignal>
#include <filesystem>
#include <list>
#include <utility>

#include <asio/post.hpp>
#include <asio/signal_set.hpp>

#include "proto/base/worker.h"
#include "server/config/text_file.h"
#include "server/http/server.h"
#include "server/system/service_manager.h"
#include "tools/client/connection.h"
#include "tools/ctl/cli/context.h"
#include "tools/ctl/proxy/connection.h"
#include "tools/ctl/proxy/peer_user.h"

namespace topod::ctl::proxy {

namespace {

// The limit for one port. Each connection may buffer one request and one reply of the largest size.
constexpr size_t kConnectionsMax = 10'000;
// After a failed accept, which usually means that the process is out of descriptors.
constexpr auto kAcceptPause = 100ms;
// For the summary of the log, and to notice a broken certificate file without a new connection.
constexpr auto kTickInterval = 10s;

Result<void> listen_at(tcp::acceptor& acceptor, const HostPort& address) {
  asio::error_code error;
  const tcp::endpoint place(asio::ip::make_address(address.host, error), address.port);
  if (!error) acceptor.open(place.protocol(), error);
  if (!error) acceptor.set_option(tcp::acceptor::reuse_address(true), error);
  if (!error) acceptor.bind(place, error);
  if (!error) acceptor.listen(asio::socket_base::max_listen_connections, error);
  if (!error) return {};
  const std::string why = error.message();
  acceptor.close(error);
  return failure(ExitCode::kFailed, "cannot listen on " + to_string(address) + ": " + why);
}

// The objects that all ports share.
struct Shared {
  const Options& options;
  asio::io_context io{1};
  Dialer dialer{io, options.tls, options.root};
  prometheus::Registry registry{};
  system::RateLimitedLog log{"proxy"};
};

// The listener of one ensemble, and its clients. Its handlers only keep weak references, because a
// port is replaced when it is given to another ensemble.
class Port : public std::enable_shared_from_this<Port> {
 public:
  Port(Shared& shared, Route route, std::function<void(const View&)> viewed)
      : shared_(shared),
        metrics_(shared.registry, route.cell),
        cluster_(shared.dialer, std::move(route), metrics_,
                 {[this] {
                    for (Connection& connection : connections_) connection.cluster_changed();
                  },
                  std::move(viewed)}),
        acceptor_(shared.io),
        pause_(shared.io) {}
  ~Port() {
    metrics_.connections.Decrement(static_cast<double>(connections_.size()));
    stop_listening();
    cluster_.set_active(false);
  }
  Port(const Port&) = delete;
  Port& operator=(const Port&) = delete;

  // Does nothing if the port is open already.
  Result<void> open(const std::string& host);
  void stop_listening() {
    if (acceptor_.is_open()) metrics_.listening.Decrement();
    asio::error_code ignored;
    acceptor_.close(ignored);
  }
  [[nodiscard]] bool has_clients() const { return !connections_.empty(); }
  [[nodiscard]] Cluster& cluster() { return cluster_; }

 private:
  void accept();
  [[nodiscard]] bool admits(const tcp::socket& socket);
  void add(tcp::socket socket);

  Shared& shared_;
  ClusterMetrics metrics_;
  Cluster cluster_;
  tcp::acceptor acceptor_;
  Timer pause_;
  std::list<Connection> connections_;
};

Result<void> Port::open(const std::string& host) {
  if (acceptor_.is_open()) return {};
  const Route& route = cluster_.route();
  const HostPort address{host, route.port};
  TRY(listen_at(acceptor_, address));
  metrics_.listening.Increment();
  system::log_info("proxy", "listening", {{"cell", route.cell}, {"address", to_string(address)}});
  accept();
  return {};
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

class Proxy {
 public:
  explicit Proxy(const Options& options) : shared_{options} {}
  Result<void> run();

 private:
  Result<void> open(const Route& route);
  void open_cell(const Route& route);
  void follow(const View& view);
  void save_routes();
  void tick();

  Shared shared_;
  std::map<uint16_t, std::shared_ptr<Port>> ports_;
  std::set<uint16_t> listed_;  // the ports of the current records; only they are cached
  std::set<std::string> errors_;
  bool has_closed_cell_ = false;  // the port of a cell could not be opened
  std::string cached_;
  Timer timer_{shared_.io};
  Worker cache_writer_{"cache-writer"};
};

Result<void> Proxy::run() {
  const Options& options = shared_.options;
  asio::signal_set signals(shared_.io, SIGINT, SIGTERM);
  signals.async_wait([this](asio::error_code /*error*/, int /*signal*/) { shared_.io.stop(); });

  cached_ = config::read_small_file(options.cache_file).value_or("");
  const std::vector<Route> cached = cached_routes(cached_, options.servers);
  Route global = cached.empty() ? Route{.cell = std::string(state::kGlobalName)}
                                : *std::ranges::find_if(cached, &Route::is_global);
  global.port = options.listen.port;
  global.seeds = options.servers;
  TRY(open(global));
  for (const Route& route : cached) open_cell(route);
  ports_.at(global.port)->cluster().set_active(true);

  std::optional<http::Server> http;
  if (options.metrics) {
    tcp::acceptor acceptor(http.emplace().io());
    TRY(listen_at(acceptor, *options.metrics));
    http->serve(std::move(acceptor), {.handler = [this](const http::Request& request) {
                  if (request.path != "/metrics") return http::Answer{.status = 404};
                  return http::Answer{
                      .type = "text/plain; version=0.0.4",
                      .body = prometheus::TextSerializer().Serialize(shared_.registry.Collect())};
                }});
  }
  tick();
  system::log_info("proxy", "started");
  system::ServiceManager::of_environment().tell("READY=1");
  shared_.io.run();
  cache_writer_.drain_and_stop();
  return {};
}

Result<void> Proxy::open(const Route& route) {
  std::shared_ptr<Port>& port = ports_[route.port];
  if (port && port->cluster().route().id != route.id) {
    const Route& old = port->cluster().route();
    // Its clients would reconnect, and write to the wrong cell.
    if (old.name != route.name && port->has_clients()) {
      port->stop_listening();
      listed_.erase(route.port);
      return failure(ExitCode::kConflict,
                     "clients of cell " + old.cell + " still use the port; restart them");
    }
    system::log_warn("proxy", "a port now leads to another ensemble",
                     {{"port", route.port}, {"before", old.name}, {"now", route.name}});
    port.reset();
  }
  if (!port) {
    port = std::make_shared<Port>(shared_, route,
                                  [this, is_global = route.is_global()](const View& view) {
                                    if (is_global) follow(view);
                                    save_routes();
                                  });
  }
  port->cluster().set_seeds(route.seeds);
  return port->open(route.is_global() ? shared_.options.listen.host : "127.0.0.1");
}

// Cells that share an ensemble may share a port.
void Proxy::open_cell(const Route& route) {
  if (route.is_global() || route.port == shared_.options.listen.port) return;
  Result<void> opened;
  if (listed_.insert(route.port).second) {
    opened = open(route);
  } else if (const Route& other = ports_.at(route.port)->cluster().route(); other.id != route.id) {
    opened = failure(ExitCode::kConflict, "cell " + other.cell + " has the same port");
  }
  has_closed_cell_ |= !opened;
  if (opened || !errors_.insert(route.cell + opened.error().what).second) return;
  system::log_error("proxy", "a cell cannot be served; free its port, or give it another one",
                    {{"cell", route.cell}, {"why", opened.error().what}});
}

// A port whose record is gone stays open, because running clients may still use it.
void Proxy::follow(const View& view) {
  if (!view.records) return;
  listed_.clear();
  has_closed_cell_ = false;
  for (const Route& route : cell_routes(view)) open_cell(route);
}

void Proxy::save_routes() {
  std::vector<Route> routes;
  for (const auto& [number, port] : ports_) {
    const Route& route = port->cluster().route();
    if (route.is_global() || listed_.contains(number)) routes.push_back(route);
  }
  const std::string text = routes_text(routes);
  if (std::exchange(cached_, text) == text) return;
  cache_writer_.post([text, path = shared_.options.cache_file] {
    std::error_code ignored;
    std::filesystem::create_directories(std::filesystem::path(path).parent_path(), ignored);
    const Result<void> written =
        path.empty() ? failure(ExitCode::kFailed, "set XDG_CACHE_HOME") : write_file(path, text);
    if (written) return;
    system::log_warn("proxy", "the routes are not cached, so a restart needs the given servers",
                     {{"why", written.error().what}});
  });
}

void Proxy::tick() {
  shared_.log.tick(client::monotonic_ms());
  shared_.dialer.reload();
  // The port is tried again with the next view.
  if (has_closed_cell_)
    ports_.at(shared_.options.listen.port)->cluster().refresh_view(kViewInterval);
  timer_.start(kTickInterval, [this] { tick(); });
}

}  // namespace

Result<void> run(const Options& options) {
  // Neither a closed log pipe nor a closed terminal may cost the clients their locks.
  std::signal(SIGPIPE, SIG_IGN);
  std::signal(SIGHUP, SIG_IGN);
  system::start_logging(system::LogLevel::kInfo);
  return Proxy(options).run();
}

}  // namespace topod::ctl::proxy
