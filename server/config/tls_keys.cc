#include "server/config/tls_keys.h"

#include <algorithm>
#include <iterator>
#include <span>
#include <string>

#include "server/config/config_values.h"
#include "server/config/tls_port.h"

namespace topod::config {
namespace {

constexpr int64_t kFirstBytesMaxMs = 3'600'000;

template <auto Port>
constexpr AppliedKey kPortKeys[] = {
    {"keyStore.location", text<Port, &TlsOptions::keys, &StoreFile::path>, kPerMachine, kRestart,
     doubt_about_path},
    {"keyStore.password", secret<Port, &TlsOptions::keys, &StoreFile::password>, kPrivate},
    {"keyStore.passwordPath", text<Port, &TlsOptions::keys, &StoreFile::password_path>, kPerMachine,
     kRestart, doubt_about_path},
    {"trustStore.location", text<Port, &TlsOptions::trusted, &StoreFile::path>, kPerMachine,
     kRestart, doubt_about_path},
    {"trustStore.password", secret<Port, &TlsOptions::trusted, &StoreFile::password>, kPrivate},
    {"trustStore.passwordPath", text<Port, &TlsOptions::trusted, &StoreFile::password_path>,
     kPerMachine, kRestart, doubt_about_path},
    {"enabledProtocols", list<Port, &TlsOptions::enabled_protocols>},
    {"protocol", list<Port, &TlsOptions::protocol>},
    {"ciphersuites", list<Port, &TlsOptions::ciphers>},
    {"clientAuth", client_auth<Port>},
    {"weakCertificates", truth<Port, &TlsOptions::takes_weak_certificates>},
    {"hostnameVerification", truth<Port, &TlsOptions::checks_server_name>},
    {"clientHostnameVerification", truth<Port, &TlsOptions::checks_client_address>},
    {"crl", truth<Port, &TlsOptions::checks_revocation>},
    {"crlFile", text<Port, &TlsOptions::revocation_file>, kPerMachine, kRestart, doubt_about_path},
    {"handshakeDetectionTimeoutMillis",
     number_at<1, kFirstBytesMaxMs, Port, &TlsOptions::first_bytes_max_ms>},
};

constexpr IgnoredKey kIgnoredPortKeys[] = {
    {"keyStore.type", "*", "the type is detected from the file's content"},
    {"trustStore.type", "*", "the type is detected from the file's content"},
    {"allowReverseDnsLookup", "*", "certificates are never checked against reverse DNS names"},
    {"sslProvider", "*", "applies only to a JVM"},
    {"ocsp", "false", "nothing is fetched from the network; ssl.crlFile names revoked certificates",
     true},
    {"context.supplier.class", "", "Java classes cannot be loaded", true},
    {"authProvider", "x509", "Java classes cannot be loaded", true},
};

struct Family {
  std::string_view prefix;
  std::span<const AppliedKey> keys;
  TlsOptions Config::* port;
};

constexpr std::string_view kClients = "ssl.";
constexpr std::string_view kMembers = "ssl.quorum.";

// The longer prefix first.
constexpr Family kFamilies[] = {
    {kMembers, kPortKeys<&Config::peer_tls>, &Config::peer_tls},
    {kClients, kPortKeys<&Config::client_tls>, &Config::client_tls},
    {"metricsProvider.ssl.", kPortKeys<&Config::metrics_tls>, &Config::metrics_tls},
};

const Family* family_of(std::string_view name) {
  const auto* found =
      std::find_if(std::begin(kFamilies), std::end(kFamilies),
                   [&](const Family& family) { return name.starts_with(family.prefix); });
  return found == std::end(kFamilies) ? nullptr : found;
}

template <class Key>
const Key* find(std::span<const Key> keys, std::string_view name) {
  const auto found =
      std::find_if(keys.begin(), keys.end(), [&](const Key& key) { return key.name == name; });
  return found == keys.end() ? nullptr : &*found;
}

}  // namespace

const AppliedKey* find_applied_tls_key(std::string_view name) {
  const Family* family = family_of(name);
  return family == nullptr ? nullptr : find(family->keys, name.substr(family->prefix.size()));
}

const IgnoredKey* find_ignored_tls_key(std::string_view name) {
  const Family* family = family_of(name);
  return family == nullptr ? nullptr
                           : find(std::span<const IgnoredKey>(kIgnoredPortKeys),
                                  name.substr(family->prefix.size()));
}

bool is_unused_tls_key(const Config& config, std::string_view name) {
  const Family* family = family_of(name);
  if (family == nullptr) return false;
  if (family->prefix == kClients) {
    return config.secure_client_port < 0 && !config.client_port_takes_tls;
  }
  if (family->prefix == "metricsProvider.ssl.") return config.metrics_https_port < 0;
  return !config.dials_peers_by_tls && !config.peer_port_takes_both && !config.status_takes_tls &&
         !config.status_needs_tls;
}

std::vector<Fault> settle_tls(Config& config) {
  std::vector<Fault> faults;
  for (const Family& family : kFamilies) {
    const std::string prefix(family.prefix);
    const bool is_of_members = family.prefix == kMembers;
    TlsOptions& tls = config.*family.port;
    settle_tls_port(tls, prefix, is_of_members, faults);
    if (!tls.revocation_file.empty() && !config.values.contains(prefix + "crl")) {
      faults.push_back(
          {prefix + "crlFile", "is ignored without " + prefix + "crl=true", false, true});
    }
  }
  return faults;
}

void visit_tls_keys(const std::function<void(std::string_view name)>& visit) {
  for (const Family& family : kFamilies) {
    for (const AppliedKey& key : family.keys) visit(std::string(family.prefix).append(key.name));
  }
}

}  // namespace topod::config
