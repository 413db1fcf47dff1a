// What monitoring shows of TLS, on servers that serve it.
#include <algorithm>
#include <cstdlib>
#include <set>
#include <utility>

#include "server/admin/metrics.h"
#include "server/tls/access.h"

namespace topod::admin {

using prometheus::MetricType;

namespace {

constexpr size_t kClientCertificatesMax = 100;

void add_authorities(const Stats& stats, int64_t now_s, MetricFamilies& families) {
  families.family("topod_tls_ca_expiry_seconds", MetricType::Gauge,
                  "Time until the built-in CA expires, or else the last CA that a port trusts.");
  for (const CertificateStats& one : stats.certificates) {
    if (one.expiry.authority_s == 0) continue;
    families.add(static_cast<double>(one.expiry.authority_s - now_s), {{"port", one.port}});
  }
}

void add_client_certificates(const Stats& stats, int64_t now_s, MetricFamilies& families) {
  std::vector<std::pair<int64_t, std::string_view>> clients;
  for (const CertificateStats& one : stats.certificates) {
    if (one.client_expiry_s == nullptr) continue;
    for (const auto& [name, end_s] : *one.client_expiry_s)
      clients.emplace_back(end_s - now_s, name);
  }
  // By distance from now, so that certificates that expired long ago hide none that expire soon.
  std::ranges::sort(clients, {}, [](const auto& one) { return std::abs(one.first); });
  clients.resize(std::min(clients.size(), kClientCertificatesMax));
  families.family("topod_tls_client_certificate_expiry_seconds", MetricType::Gauge,
                  "Time until the newest certificate that topoctl client issued for a client "
                  "expires; negative once it has expired.");
  for (const auto& [left_s, name] : clients) {
    families.add(static_cast<double>(left_s), {{"client", std::string(name)}});
  }
}

void add_presented_certificates(const Stats& stats, int64_t now_s, MetricFamilies& families) {
  families.family("topod_tls_presented_certificate_expiry_seconds", MetricType::Gauge,
                  "Time until the earliest certificate expires that a client's open connections "
                  "have presented; negative once it has expired.");
  std::set<std::string_view> clients;
  for (const CertificateStats& port : stats.certificates) {
    if (port.presented == nullptr) continue;
    for (const tls::Presented& one : *port.presented) {
      if (clients.size() == kClientCertificatesMax) return;
      if (one.client == tls::kMemberToolName || !clients.insert(one.client).second) continue;
      families.add(static_cast<double>(one.until_s - now_s), {{"client", one.client}});
    }
  }
}

void add_revocation_sum(const Stats& stats, MetricFamilies& families) {
  if (stats.cluster.empty()) return;
  families.family("topod_client_revocations_checksum", MetricType::Gauge,
                  "Sum of the times of all client revocations. It is equal in all ensembles of a "
                  "deployment, and lower in one that has missed a revocation.");
  for (const CertificateStats& one : stats.certificates) {
    if (!one.rotation) continue;
    families.add(static_cast<double>(one.revocation_sum),
                 {{"deployment_name", stats.cluster.deployment}});
  }
}

void add_revocation_lists(const Stats& stats, MetricFamilies& families) {
  const auto add = [&](const char* name, const char* help, const auto& seconds) {
    families.family(name, MetricType::Gauge, help);
    for (const CertificateStats& one : stats.certificates) {
      if (one.expiry.list_s == 0) continue;
      families.add(static_cast<double>(seconds(one.expiry)), {{"port", one.port}});
    }
  };
  const int64_t now_s = stats.now.wall_ms / 1'000;
  add("topod_tls_revocation_list_expiry_seconds",
      "Time until a port's revocation list expires, after which all certificates from its CA are "
      "refused.",
      [&](const tls::Expiry& expiry) { return expiry.list_s - now_s; });
  add("topod_tls_revocation_list_lifetime_seconds",
      "Validity period of the revocation list that expires first on a port.",
      [](const tls::Expiry& expiry) { return expiry.list_lifetime_s; });
}

}  // namespace

void add_tls_metrics(const Stats& stats, MetricFamilies& families) {
  if (stats.certificates.empty()) return;
  const int64_t now_s = stats.now.wall_ms / 1'000;
  families.family("topod_tls_certificate_expiry_seconds", MetricType::Gauge,
                  "Time until the first certificate that a port presents expires; negative once it "
                  "has expired.");
  for (const CertificateStats& one : stats.certificates) {
    if (one.expiry.certificate_s == 0) continue;  // a peer port that has only a secret
    families.add(static_cast<double>(one.expiry.certificate_s - now_s), {{"port", one.port}});
  }
  add_authorities(stats, now_s, families);
  add_client_certificates(stats, now_s, families);
  add_presented_certificates(stats, now_s, families);
  add_revocation_sum(stats, families);
  add_revocation_lists(stats, families);
  families.family("topod_tls_files_unusable", MetricType::Gauge,
                  "1 if a port's TLS files changed but cannot be loaded, so the old keys stay in "
                  "use, otherwise 0.");
  for (const CertificateStats& one : stats.certificates) {
    families.add(one.is_outdated ? 1 : 0, {{"port", one.port}});
  }
  families.counter("topod_tls_handshakes_total", "Successful TLS handshakes with clients.",
                   number(stats.port.handshakes));
  families.family("topod_tls_handshake_failures_total", MetricType::Counter,
                  "Failed TLS handshakes with clients, by reason.");
  for (size_t i = 0; i < loop::kHandshakeFailures.size(); ++i) {
    families.add(number(stats.port.failed_handshakes[i]),
                 {{"reason", std::string(loop::kHandshakeFailures[i])}});
  }
  families.counter("topod_plain_connections_total",
                   "Plain-text client connections accepted on a port that also accepts TLS.",
                   number(stats.port.plain_on_shared_port));
}

}  // namespace topod::admin
