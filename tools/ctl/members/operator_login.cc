#include "tools/ctl/members/operator_login.h"

#include <algorithm>
#include <filesystem>

#include "proto/base/address.h"
#include "server/config/operator_key.h"
#include "server/config/peer_trust.h"
#include "server/config/properties.h"
#include "server/config/text_file.h"
#include "server/state/acl.h"

namespace topod::ctl {

namespace {
// The key is for no other machine: whoever is asked there would know it then.
bool is_local(const std::string& addresses) {
  const auto servers = client::parse_addresses(addresses);
  return servers && std::all_of(servers->begin(), servers->end(), [](const client::Address& one) {
           return one.is_local() || is_loopback(one.host);
         });
}

// Empty: the configuration names none.
tl::expected<config::Secret, std::string> read_secret(const std::string& topod_config) {
  const auto text = config::read_small_file(topod_config).and_then(config::decoded_text);
  if (!text) return tl::unexpected(topod_config + " cannot be read: " + text.error());
  const auto properties = config::parse_properties(*text);
  if (!properties) return tl::unexpected(topod_config + " is not a topod configuration file");
  std::string path;
  for (const config::Property& property : *properties) {
    if (property.key == "peerSecretFile") path = property.value;
  }
  if (path.empty()) return config::Secret();
  return config::read_peer_secret(path, false, config::read_small_file);
}
}  // namespace

Result<bool> log_in_as_operator(Znodes& znodes, const std::string& topod_config) {
  const bool was_named = !topod_config.empty();
  const std::string file = was_named ? topod_config : usual_topod_config();
  std::error_code error;
  if (!was_named && !std::filesystem::exists(file, error)) return false;
  if (!is_local(znodes.addresses())) {
    if (!was_named) return false;
    return failure(ExitCode::kUsage, "the peer secret of " + file +
                                         " is accepted only on a member's own machine: connect to "
                                         "the local member, as in --servers 127.0.0.1:2181");
  }
  const auto secret = read_secret(file);
  if (!secret) {
    return failure(
        ExitCode::kForbidden,
        "the peer secret would authorize this, but " + secret.error() +
            ". Run this as a user who can read it, or give credentials with --auth-file");
  }
  const config::Secret key = config::operator_key(*secret);
  if (key.empty()) return false;
  return znodes.client().authenticate(state::kSchemeOperator, key.reveal()).has_value();
}

}  // namespace topod::ctl
