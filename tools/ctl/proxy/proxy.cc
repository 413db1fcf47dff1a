#include "tools/ctl/proxy/proxy.h"

#include <prometheus/text_serializer.h>

#include <csignal>
#include <ctime>
#include <filesystem>
#include <utility>

#include <asio/signal_set.hpp>

#include "proto/base/worker.h"
#include "server/config/text_file.h"
#include "server/http/server.h"
#include "server/system/service_manager.h"
#include "server/tls/expiry.h"
#include "tools/client/connection.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/proxy/port.h"
#include "tools/ctl/proxy/status_socket.h"

namespace topod::ctl::proxy {

namespace {

// Each tick reads the certificate files, and writes the summary of the log.
constexpr auto kTickInterval = 1s;
constexpr int64_t kDayS = 86'400;

int64_t wall_seconds() { return std::time(nullptr); }

class Proxy {
 public:
  explicit Proxy(const Options& options) : shared_{options} {}
  Result<void> run();

 private:
  [[nodiscard]] Port& global_port() const { return *ports_.at(shared_.options.listen.port); }
  Result<void> open(const Route& route);
  Result<void> open_cell(const Route& route);
  void serve_cells(const std::vector<Route>& routes, std::vector<CellStatus> lost);
  void follow(const View& view);
  void save_routes();
  void tick();
  void check_expiry();
  [[nodiscard]] Status status() const;

  Shared shared_;
  ProcessMetrics metrics_{shared_.registry};
  std::map<uint16_t, std::shared_ptr<Port>> ports_;
  std::set<uint16_t> listed_;     // the ports of the current records; only they are cached
  std::vector<CellStatus> lost_;  // the registered cells that cannot be served
  std::string cached_;
  int64_t expiry_warning_due_s_ = 0;
  bool has_warned_of_root_ = false;
  const system::ServiceManager service_manager_ = system::ServiceManager::of_environment();
  bool is_ready_reported_ = false;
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
  serve_cells(cached, {});
  global_port().cluster().set_active(true);
  std::optional<StatusSocket> status_socket;
  if (!options.cache_file.empty()) {
    status_socket.emplace(shared_.io, options.cache_file + std::string(kStatusSocketSuffix),
                          [this] { return status(); });
  }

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
  shared_.io.run();
  cache_writer_.drain_and_stop();
  return {};
}

Result<void> Proxy::open(const Route& route) {
  std::shared_ptr<Port>& port = ports_[route.port];
  if (port && port->cluster().route().id != route.id) {
    const Route& old = port->cluster().route();
    // Its clients would reconnect, and write to the wrong cell.
    if (old.name != route.name && port->connections() > 0) {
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
  return port->open();
}

// Cells that share an ensemble may share a port.
Result<void> Proxy::open_cell(const Route& route) {
  const bool is_listen = route.port == shared_.options.listen.port;
  if (!is_listen && listed_.insert(route.port).second) return open(route);
  const Route& other = ports_.at(route.port)->cluster().route();
  if (other.id == route.id) return {};
  return failure(ExitCode::kConflict,
                 is_listen ? "--listen has the same port, so that port refuses all clients"
                           : "cell " + other.cell + " has the same port");
}

// `lost` has the cells without a route.
void Proxy::serve_cells(const std::vector<Route>& routes, std::vector<CellStatus> lost) {
  listed_.clear();
  bool is_listen_taken = false;
  for (const Route& route : routes) {
    const Result<void> opened = route.is_global() ? Result<void>() : open_cell(route);
    if (opened) continue;
    is_listen_taken |= route.port == shared_.options.listen.port;
    lost.push_back({.cell = route.cell,
                    .address = to_string(HostPort{"127.0.0.1", route.port}),
                    .problem = Problem::kPortClosed,
                    .why = opened.error().what});
  }
  // The clients of that cell would write its records into the global ensemble.
  if (is_listen_taken) {
    global_port().stop_listening();
  } else if (const Result<void> opened = global_port().open(); !opened) {
    lost.push_back({.cell = global_port().cluster().route().cell,
                    .address = to_string(global_port().address()),
                    .problem = Problem::kPortClosed,
                    .why = opened.error().what});
  }
  std::map<std::string, int> open_ports;
  for (const auto& [number, port] : ports_) {
    open_ports[port->cluster().route().cell] += port->is_open() ? 1 : 0;
  }
  for (CellStatus& cell : lost) {
    // An earlier port of the cell does not help clients that are told to use the closed one.
    int& count = open_ports[cell.cell];
    if (cell.problem == Problem::kPortClosed) count = 0;
    const auto known = std::ranges::find(lost_, cell.cell, &CellStatus::cell);
    const bool is_known = known != lost_.end() && known->why == cell.why;
    cell.since_s = is_known ? known->since_s : wall_seconds();
    if (is_known) continue;
    system::log_error("proxy",
                      cell.problem == Problem::kNoRecord
                          ? "a cell cannot be served; correct --root, or add the cell's record"
                          : "a cell cannot be served; free its port, or give it another one",
                      {{"cell", cell.cell}, {"why", cell.why}});
  }
  lost_ = std::move(lost);
  metrics_.set_listening(open_ports);
}

// A port whose record is gone stays open, because running clients may still use it.
void Proxy::follow(const View& view) {
  if (!view.records) {
    if (!std::exchange(has_warned_of_root_, true)) {
      system::log_warn("proxy",
                       "the cells' records cannot be read, so no new cell is served; if cells are "
                       "needed, check --root and the prefix of the certificate",
                       {{"root", shared_.options.root}});
    }
    return;
  }
  std::vector<CellStatus> lost;
  for (const auto& [cell, registered] : view.registry) {
    if (cell == state::kGlobalName || view.records->contains(cell)) continue;
    lost.push_back({.cell = cell,
                    .problem = Problem::kNoRecord,
                    .why = "the cell is registered, but " +
                           cell_record(shared_.options.root, cell) + " does not exist"});
  }
  serve_cells(cell_routes(view), std::move(lost));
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
  if (!is_ready_reported_) is_ready_reported_ = service_manager_.tell("READY=1");
  shared_.log.tick(client::monotonic_ms());
  shared_.dialer.reload();
  check_expiry();
  metrics_.set_restart_would_fail(!status().certificate_error.empty());
  // A closed port is tried again with the next view.
  if (std::ranges::count(lost_, Problem::kPortClosed, &CellStatus::problem) > 0) {
    global_port().cluster().refresh_view(kViewInterval);
  }
  timer_.start(kTickInterval, [this] { tick(); });
}

// The warning is repeated daily, and once more at the expiry.
void Proxy::check_expiry() {
  if (!shared_.options.tls) return;
  const int64_t expires_s = shared_.options.tls->expires_s();
  const int64_t now_s = wall_seconds();
  const int64_t left_s = expires_s - now_s;
  metrics_.set_certificate_expiry(left_s);
  if (left_s > kCertificateWarningS) expiry_warning_due_s_ = 0;
  if (left_s > kCertificateWarningS || now_s < expiry_warning_due_s_) return;
  expiry_warning_due_s_ = now_s + (left_s > 0 ? std::min(left_s, kDayS) : kDayS);
  system::log(left_s > 0 ? system::LogLevel::kWarn : system::LogLevel::kError, "proxy",
              std::string("the certificate or its CA ") +
                  (left_s > 0 ? "expires soon" : "has expired") +
                  "; renew it with topoctl client, and replace the proxy's files",
              {{"expires", tls::date_of(expires_s)}});
}

Status Proxy::status() const {
  const Options& options = shared_.options;
  Status status{.listen = to_string(options.listen),
                .servers = addresses_text(options.servers),
                .certificate_expires_s = options.tls ? options.tls->expires_s() : 0,
                .certificate_error = shared_.dialer.reload_error(),
                .cells = lost_};
  for (const auto& [number, port] : ports_) {
    const Cluster& cluster = port->cluster();
    if (!port->is_open()) continue;
    if (status.certificate_error.empty()) status.certificate_error = cluster.why_files_refused();
    CellStatus cell{.cell = cluster.route().cell,
                    .address = to_string(port->address()),
                    .connections = port->connections()};
    const auto since = cluster.unserved_since();
    if (!since) {
      cell.member = cluster.last_member();
      if (cluster.stalls_often()) cell.problem = Problem::kStalls;
    } else {
      cell.problem = Problem::kNoMember;
      cell.since_s = wall_seconds() - (Clock::now() - *since) / 1s;
      for (const auto& [address, why] : cluster.objections()) {
        cell.why.append(cell.why.empty() ? "" : "; ").append(address).append(": ").append(why);
      }
      if (cell.why.empty()) cell.why = "no member has answered";
    }
    status.cells.push_back(std::move(cell));
  }
  return status;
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
