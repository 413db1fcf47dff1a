#include "server/admin/reader.h"

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

#include "server/config/login_keys.h"
#include "server/tls/access.h"

namespace topod::admin {

Reader reader_of(const config::Config& config, std::span<const state::AuthId> ids, bool has_token) {
  const auto has_scheme = [ids](std::string_view scheme) {
    return std::ranges::find(ids, scheme, &state::AuthId::scheme) != ids.end();
  };
  const auto has_id = [ids](std::string_view scheme, std::string_view id) {
    return std::ranges::any_of(
        ids, [&](const state::AuthId& one) { return one.scheme == scheme && one.id == id; });
  };
  Reader reader;
  reader.is_read_only = has_scheme(state::kSchemeRestricted);
  if (has_scheme(state::kSchemeConfined)) {
    reader.scope = Reader::Scope::kConfined;
    return reader;
  }
  reader.is_operator = (has_scheme(state::kSchemeSuper) && !reader.is_read_only) ||
                       has_id(state::kSchemeRestricted, tls::access_name(tls::Access::kBackup)) ||
                       has_id(state::kSchemeX509, "CN=" + std::string(tls::kMemberToolName));
  const std::vector<std::string> required = config::required_schemes(config);
  const auto is_met = [&](const std::string& scheme) {
    return scheme == state::kSchemeIp || has_scheme(scheme);
  };
  if (!required.empty() && !reader.is_operator && !has_token &&
      std::ranges::none_of(required, is_met)) {
    reader.scope = Reader::Scope::kWithoutLogin;
  }
  return reader;
}

}  // namespace topod::admin
