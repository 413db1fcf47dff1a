#include "server/config/client_ports.h"

#include <optional>
#include <string>
#include <string_view>

#include "proto/base/address.h"

namespace topod::config {

namespace {

constexpr std::string_view kStatusPortKey = "admin.serverPort";

// Who listens at the first address has the port of the other, too.
bool covers(std::string_view address, std::string_view other) {
  return address.empty() || address == other || is_any_address(address);
}

// A port may come with the server's own line; a line of its own must then agree.
void settle(std::string_view key, const std::optional<HostPort>& listed, int32_t& port,
            std::string& address, std::vector<Fault>& faults) {
  if (!listed) return;
  if (port > 0 && port != listed->port) {
    faults.push_back({std::string(key), "expected " + std::to_string(listed->port) +
                                            ", the port in this server's own server.N entry"});
  }
  port = listed->port;
  if (address.empty()) address = listed->host;
}

// Wherever the file says that this server is, clients may look for it.
void settle_certificate_names(Config& config) {
  std::vector<std::string> names;
  if (const state::ConfiguredMember* self = find_self(config)) {
    for (const state::PeerAddress& address : self->addresses) names.push_back(address.host);
  }
  if (config.advertised_client) names.push_back(config.advertised_client->host);
  names.insert(names.end(), {config.secure_client_address, config.client_address});
  std::erase_if(names,
                [](const std::string& name) { return name.empty() || is_any_address(name); });
  TlsOptions& tls = config.client_tls;
  tls.names.insert(tls.names.begin(), names.begin(), names.end());
  config.metrics_tls.names = tls.names;
  config.metrics_tls.authority_file = tls.authority_file;
}

}  // namespace

std::vector<Fault> settle_client_ports(Config& config, const Overrides& overrides,
                                       const ConfigOptions& options) {
  std::vector<Fault> faults;
  if (const state::ConfiguredMember* self = find_self(config)) {
    if (!overrides.client_port) {
      settle("clientPort", self->client, config.client_port, config.client_address, faults);
    }
    settle("secureClientPort", self->secure_client, config.secure_client_port,
           config.secure_client_address, faults);
  }
  settle_certificate_names(config);
  if (!options.requires_client_port) return faults;
  const bool has_secure_port = config.secure_client_port >= 0;
  if (config.client_port < 0 && !has_secure_port) {
    faults.push_back({"clientPort",
                      "is required: the port that clients connect to (or --client-port), or "
                      "secureClientPort for TLS only",
                      true});
  }
  const bool has_tls = has_secure_port || config.client_port_takes_tls;
  if (!has_tls || config.client_tls.has_keys()) return faults;
  const char* key = has_secure_port ? "secureClientPort" : "client.portUnification";
  if (config.client_port >= 0 && !config.values.contains("ssl.keyStore.location")) {
    // As before TLS was served.
    config.secure_client_port = -1;
    config.client_port_takes_tls = false;
    faults.push_back({key,
                      "is ignored, so clients are served only without TLS: ssl.keyStore.location, "
                      "the file with this server's key and certificate, is missing",
                      false, true});
  } else {
    faults.push_back({"ssl.keyStore.location",
                      std::string("is required by ") + key +
                          ": the file with this server's key and certificate, in PEM or PKCS12",
                      true});
  }
  return faults;
}

std::vector<Fault> find_shared_ports(const Config& config) {
  struct Port {
    std::string_view key;
    int32_t number;
    std::string_view address;
  };
  const Port ports[] = {
      {"clientPort", config.client_port, config.client_address},
      {"secureClientPort", config.secure_client_port, config.secure_client_address},
      {"etcdPort", config.etcd_port, config.client_address},
      {"metricsProvider.httpPort", config.metrics_port, config.metrics_address},
      {"metricsProvider.httpsPort", config.metrics_https_port, config.metrics_address},
      {kStatusPortKey, config.status_port, config.status_address},
  };
  std::vector<Fault> faults;
  for (const Port& port : ports) {
    for (const Port* other = ports; other != &port; ++other) {
      if (port.number <= 0 || port.number != other->number) continue;
      if (!covers(port.address, other->address) && !covers(other->address, port.address)) continue;
      // A start goes on without the HTTP status.
      const bool is_doubt = port.key == kStatusPortKey;
      faults.push_back({std::string(port.key),
                        "expected a port other than " + std::to_string(port.number) +
                            ", which is used by " + std::string(other->key),
                        false, is_doubt});
    }
  }
  return faults;
}

}  // namespace topod::config
