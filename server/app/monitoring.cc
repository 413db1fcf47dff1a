#include "server/app/monitoring.h"

#include <chrono>
#include <utility>

#include "server/admin/command_json.h"
#include "server/app/options.h"
#include "server/net/client/identities.h"
#include "server/net/listening_socket.h"
#include "server/record/record_file.h"
#include "server/system/logging.h"

namespace topod::server {

namespace {

using std::chrono::milliseconds;

// How long requests wait for the loop: scrapes up to about Prometheus' timeout; probes less, so
// that they get an answer before their own timeout ends.
constexpr auto kScrapeMax = milliseconds(3'000);
constexpr auto kProbeMax = milliseconds(900);
// Two probes are answered in time even if the loop is silent.
constexpr size_t kStatusThreads = 2;

admin::LoopSilence silence_of(loop::LoopGate::Silence silence) {
  switch (silence) {
    case loop::LoopGate::Silence::kStarting: return admin::LoopSilence::kStarting;
    case loop::LoopGate::Silence::kStopping: return admin::LoopSilence::kStopping;
    case loop::LoopGate::Silence::kNoAnswer: break;
  }
  return admin::LoopSilence::kNoAnswer;
}

bool has_metrics(const config::Config& config) {
  return config.metrics_port >= 0 || config.metrics_https_port >= 0;
}

}  // namespace

Monitoring::Monitoring(asio::io_context& io, const config::Config& config)
    : config_(config),
      gate_(io),
      status_(
          admin::Whitelist(config.four_letter_words),
          [this](admin::HttpStatus::Question question) { return ask_status(std::move(question)); },
          record::files_in(config.data_dir)),
      metrics_([this] { return ask_metrics(); }) {}

Monitoring::~Monitoring() { stop(); }

Result<> Monitoring::listen(Credentials& credentials) {
  if (!has_metrics(config_) && config_.status_port < 0) return {};
  auto tokens = TRY(credentials.load_http_tokens());
  if (tokens == nullptr && admin::reader_of(config_, {}).scope != admin::Reader::Scope::kAll) {
    system::log_info("monitoring",
                     "a login is required, so the HTTP ports show clients and paths only to "
                     "requests with a certificate, or with a token from httpTokenFile");
  }
  http_ = std::make_unique<http::Server>(std::move(tokens));
  if (auto served = serve_metrics(credentials); !served)
    return failure("metrics: " + served.error().what);
  if (auto served = serve_status(credentials); !served) {
    system::log_error("monitoring", "the HTTP status is not served",
                      {{"why", served.error().what}});
  }
  return {};
}

Result<> Monitoring::serve_metrics(Credentials& credentials) {
  const auto answer = [this](const auto& request) {
    return metrics_.answer(request, reader_of(request));
  };
  if (config_.metrics_port >= 0) {
    metrics_port_ =
        TRY(serve_http(config_.metrics_address, config_.metrics_port, {.handler = answer}));
    system::log_info("monitoring", "metrics for Prometheus at /metrics",
                     {{"address", config_.metrics_address}, {"port", metrics_port_}});
  }
  if (config_.metrics_https_port >= 0) {
    std::shared_ptr<tls::PortKeys> keys =
        TRY(credentials.load_keys("metrics", metrics_tls(config_), "metricsProvider.ssl."));
    metrics_https_port_ =
        TRY(serve_http(config_.metrics_address, config_.metrics_https_port,
                       {.handler = answer,
                        .keys = std::move(keys),
                        .needs_tls = true,
                        .needs_certificate = config_.metrics_tls.peer_certificate ==
                                             config::PeerCertificate::kNeeded}));
    system::log_info("monitoring", "metrics for Prometheus by HTTPS at /metrics",
                     {{"address", config_.metrics_address}, {"port", metrics_https_port_}});
  }
  return {};
}

Result<> Monitoring::serve_status(Credentials& credentials) {
  if (config_.status_port < 0) return {};
  const auto answer = [this](const http::Request& request) {
    // Only this path needs no event loop, and the revocations are in the data that is being loaded.
    if (request.path == "/record" && request.certificate != nullptr && !request.has_token &&
        gate_.is_starting()) {
      return http::Answer{.status = 503, .body = "starting: certificates cannot be checked yet\n"};
    }
    return status_.answer(request.path, request.query, reader_of(request));
  };
  http::Service service{.handler = answer,
                        .threads = kStatusThreads,
                        .needs_tls = config_.status_needs_tls,
                        .needs_certificate = config_.status_needs_certificate,
                        .method_hint = admin::kRestoreHint};
  if (config_.status_needs_tls || config_.status_takes_tls) {
    service.keys = TRY(credentials.load_keys("status", status_tls(config_), "ssl.quorum."));
  }
  const uint16_t port =
      TRY(serve_http(config_.status_address, config_.status_port, std::move(service)));
  system::log_info("monitoring", "HTTP status at /healthz, /readyz and /commands",
                   {{"address", config_.status_address}, {"port", port}});
  return {};
}

Result<uint16_t> Monitoring::serve_http(const std::string& host, int32_t port,
                                        http::Service service) {
  asio::ip::tcp::acceptor acceptor(http_->io());
  const auto listening = net::listen(acceptor, {host, static_cast<uint16_t>(port)});
  if (!listening) return failure("cannot serve HTTP: " + listening.error().what);
  return http_->serve(std::move(acceptor), std::move(service));
}

void Monitoring::serve(const monitor::MetricsSource& source) {
  source_.emplace(source);
  gate_.open();
}

void Monitoring::serve_metrics_on(net::EtcdPort& port) {
  port.serve_metrics([this](const std::vector<state::AuthId>& ids, const std::string& query,
                            bool with_gzip, auto done) -> std::string {
    const admin::Reader reader = admin::reader_of(config_, ids);
    if (reader.scope == admin::Reader::Scope::kConfined) return admin::kNoMetricsIfConfined;
    if (!renderer_) renderer_.emplace("metrics");
    http::Request request{.path = "/metrics", .query = query, .accepts_gzip = with_gzip};
    renderer_->post([this, reader, scrape = std::move(request), deliver = std::move(done)] {
      deliver(metrics_.answer(scrape, reader).body);
    });
    return "";
  });
}

admin::Reader Monitoring::reader_of(const http::Request& request) const {
  if (request.certificate == nullptr) return admin::reader_of(config_, {}, request.has_token);
  return admin::reader_of(config_, net::identities_of(*request.certificate, {}), request.has_token);
}

void Monitoring::stop() {
  gate_.close();
  renderer_.reset();
  http_.reset();
}

std::optional<admin::MetricsView> Monitoring::ask_metrics() {
  auto view = gate_.ask(kScrapeMax, [this] { return source_->view(); });
  if (!view) return std::nullopt;
  return std::move(*view);
}

tl::expected<http::Answer, admin::LoopSilence> Monitoring::ask_status(
    admin::HttpStatus::Question question) {
  auto answer = gate_.ask(
      kProbeMax, [this, ask = std::move(question)] { return ask(source_->administration); });
  if (!answer) return tl::unexpected(silence_of(answer.error()));
  return std::move(*answer);
}

}  // namespace topod::server
