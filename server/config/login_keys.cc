#include "server/config/login_keys.h"

#include <algorithm>
#include <string>

namespace topod::config {

namespace {

// Clients can prove such an identity here. Everybody has an address.
bool is_served(const Config& config, const std::string& scheme) {
  if (scheme == "digest") return config.digest_enabled;
  if (scheme == "sasl") return serves_sasl(config);
  if (scheme == "x509") return config.secure_client_port >= 0 || config.client_port_takes_tls;
  return true;
}

}  // namespace

std::vector<Fault> find_login_faults(const Config& config) {
  std::vector<Fault> faults;
  const std::vector<std::string>& schemes = config.enforce_auth_schemes;
  if (config.enforce_auth && schemes.empty()) {
    faults.push_back({"enforce.auth.schemes", "is required because enforce.auth.enabled is true"});
  } else if (config.enforce_auth &&
             std::none_of(schemes.begin(), schemes.end(),
                          [&](const std::string& scheme) { return is_served(config, scheme); })) {
    // What started before goes on.
    faults.push_back(
        {"enforce.auth.schemes",
         "locks out all clients: sasl needs saslPasswordFile, jaasFile or saslKeytab; x509 needs a "
         "TLS port; digest needs DigestAuthenticationProvider.enabled=true",
         false, true});
  }
  if (config.requires_sasl && !serves_sasl(config)) {
    faults.push_back(
        {"sessionRequireClientSASLAuth", "requires saslKeytab, saslPasswordFile or jaasFile"});
  }
  return faults;
}

std::vector<std::string> required_schemes(const Config& config) {
  if (config.requires_sasl) return {"sasl"};
  return config.enforce_auth ? config.enforce_auth_schemes : std::vector<std::string>();
}

}  // namespace topod::config
