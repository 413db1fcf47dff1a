// The ports for monitoring: Prometheus metrics and the HTTP status, each if configured. Their
// threads ask the loop for everything, through a gate.
//
// Loop thread only. `listen` binds before the data is loaded, so that probes are answered from the
// beginning; `serve` connects them to the running server; `stop` ends the threads and must come
// before the parts of the server are destroyed.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>

#include <asio/io_context.hpp>

#include "proto/base/error.h"
#include "proto/base/worker.h"
#include "server/admin/http_status.h"
#include "server/admin/metrics_page.h"
#include "server/app/credentials.h"
#include "server/http/server.h"
#include "server/loop/loop_gate.h"
#include "server/monitor/metrics_source.h"
#include "server/net/client/etcd_port.h"

namespace topod::server {

class Monitoring {
 public:
  Monitoring(asio::io_context& io, const config::Config& config);
  ~Monitoring();
  Monitoring(const Monitoring&) = delete;
  Monitoring& operator=(const Monitoring&) = delete;

  // A failure to serve configured metrics is an error; a failure of the HTTP status is only logged,
  // as in ZooKeeper.
  [[nodiscard]] Result<> listen(Credentials& credentials);
  // Of the metrics, as bound; 0: there is none.
  [[nodiscard]] uint16_t metrics_port() const { return metrics_port_; }
  [[nodiscard]] uint16_t metrics_https_port() const { return metrics_https_port_; }
  void serve(const monitor::MetricsSource& source);
  // The client ports serve the same page, whether or not a port for metrics is configured.
  void serve_metrics_on(net::EtcdPort& port);
  void stop();
  // The configuration has other four-letter words.
  void words_changed() { status_.set_words(config_.four_letter_words); }

 private:
  [[nodiscard]] Result<> serve_metrics(Credentials& credentials);
  [[nodiscard]] Result<> serve_status(Credentials& credentials);
  // Returns the port as bound.
  [[nodiscard]] Result<uint16_t> serve_http(const std::string& host, int32_t port,
                                            http::Service service);
  [[nodiscard]] admin::Reader reader_of(const http::Request& request) const;
  [[nodiscard]] std::optional<admin::MetricsView> ask_metrics();
  [[nodiscard]] tl::expected<http::Answer, admin::LoopSilence> ask_status(
      admin::HttpStatus::Question question);

  const config::Config& config_;
  loop::LoopGate gate_;
  std::optional<monitor::MetricsSource> source_;  // read by the gate's answers alone, on the loop

  admin::HttpStatus status_;
  admin::MetricsPage metrics_;
  std::unique_ptr<http::Server> http_;  // null: no port is asked for
  std::optional<Worker> renderer_;      // from the first scrape of a client port on
  uint16_t metrics_port_ = 0;
  uint16_t metrics_https_port_ = 0;
};

}  // namespace topod::server
