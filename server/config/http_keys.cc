#include "server/config/http_keys.h"

namespace topod::config {

namespace {

// As ZooKeeper 3.10 takes them: both are true unless they are told.
void settle_metrics_certificate(Config& config) {
  const std::optional<bool>& needs = config.metrics_needs_certificate;
  const std::optional<bool>& wants = config.metrics_wants_certificate;
  if (!needs && !wants) return;
  PeerCertificate& certificate = config.metrics_tls.peer_certificate;
  certificate = needs.value_or(true)   ? PeerCertificate::kNeeded
                : wants.value_or(true) ? PeerCertificate::kWanted
                                       : PeerCertificate::kNone;
}

}  // namespace

void settle_http(Config& config) {
  const bool has_metrics_port = config.metrics_port >= 0 || config.metrics_https_port >= 0;
  if (!config.wants_metrics.value_or(has_metrics_port)) {
    config.metrics_port = config.metrics_https_port = -1;
  } else if (!has_metrics_port) {
    config.metrics_port = kMetricsPort;
  }
  if (!config.wants_status.value_or(config.status_port >= 0)) {
    config.status_port = -1;
  } else if (config.status_port < 0) {
    config.status_port = kStatusPort;
  }
  settle_metrics_certificate(config);
}

std::vector<Fault> find_http_faults(Config& config) {
  std::vector<Fault> faults;
  if (config.metrics_https_port >= 0 && !config.metrics_tls.has_keys()) {
    config.metrics_https_port = -1;
    if (config.wants_metrics.value_or(false) && config.metrics_port < 0) {
      config.metrics_port = kMetricsPort;
    }
    faults.push_back({"metricsProvider.httpsPort",
                      "is ignored: metricsProvider.ssl.keyStore.location is missing", false, true});
  }
  if (config.status_takes_tls && !config.status_needs_tls && !config.status_needs_certificate &&
      config.peer_tls.keys.path.empty()) {
    config.status_takes_tls = false;
    faults.push_back(
        {"admin.portUnification",
         "is ignored: it needs the key in ssl.quorum.keyStore.location, which is missing", false,
         true});
  }
  const bool has_tls = config.status_needs_tls || config.status_takes_tls;
  if (has_tls && config.peer_tls.keys.path.empty()) {
    faults.push_back({"ssl.quorum.keyStore.location",
                      "is required because the HTTP status port uses TLS with the members' key"});
  }
  if (!config.status_needs_certificate) return faults;
  if (!has_tls) {
    faults.push_back({"admin.needClientAuth",
                      "expected false, or admin.forceHttps=true: client certificates require TLS"});
  } else if (config.peer_tls.trusted.path.empty()) {
    faults.push_back(
        {"ssl.quorum.trustStore.location", "is required because admin.needClientAuth is true"});
  }
  return faults;
}

}  // namespace topod::config
