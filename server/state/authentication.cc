// Evaluates auth requests: the schemes "digest", "ip" and "x509".
#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include "proto/base/address.h"
#include "proto/base/check.h"
#include "proto/base/codecs.h"
#include "server/state/acl.h"

namespace topod::state {

namespace {

using Algorithm = std::unique_ptr<EVP_MD, decltype(&EVP_MD_free)>;

std::string hash(std::string_view bytes, const std::string& algorithm) {
  const Algorithm method(EVP_MD_fetch(nullptr, algorithm.c_str(), nullptr), &EVP_MD_free);
  CHECK_MSG(method != nullptr, "the configuration admits only known digest algorithms");
  std::array<unsigned char, EVP_MAX_MD_SIZE> result;
  unsigned int size = 0;
  CHECK(EVP_Digest(bytes.data(), bytes.size(), result.data(), &size, method.get(), nullptr) == 1);
  return {reinterpret_cast<const char*>(result.data()), size};
}

bool is_operator(std::string_view key, std::span<const AuthId> ids,
                 const AuthenticationConfig& config) {
  const bool is_local = std::any_of(ids.begin(), ids.end(), [](const AuthId& id) {
    return id.scheme == kSchemeIp && is_loopback(id.id);
  });
  return is_local && std::any_of(config.operator_keys.begin(), config.operator_keys.end(),
                                 [&](const std::string& known) {
                                   return known.size() == key.size() &&
                                          CRYPTO_memcmp(known.data(), key.data(), key.size()) == 0;
                                 });
}

}  // namespace

std::string digest_id(std::string_view user_password, const std::string& algorithm) {
  // All of the text is the user if there is no ':'.
  const std::string_view user = user_password.substr(0, user_password.find(':'));
  std::string id(user);
  id += ':';
  id += to_base64(hash(user_password, algorithm));
  return id;
}

tl::expected<std::vector<AuthId>, ErrorCode> authenticate(NullableBytes scheme, NullableBytes auth,
                                                          std::span<const AuthId> ids,
                                                          const AuthenticationConfig& config) {
  const auto refused = tl::make_unexpected(ErrorCode::kAuthFailed);
  if (!scheme) return refused;
  // Address and certificate are known anyway: the request succeeds and changes nothing.
  const auto is_x509 = [](const AuthId& id) { return id.scheme == kSchemeX509; };
  if (*scheme == kSchemeIp ||
      (*scheme == kSchemeX509 && std::any_of(ids.begin(), ids.end(), is_x509))) {
    return std::vector<AuthId>{};
  }
  if (*scheme == kSchemeOperator && auth && is_operator(*auth, ids, config)) {
    return std::vector<AuthId>{{std::string(kSchemeSuper), ""}};
  }
  if (*scheme != kSchemeDigest || !config.digest_enabled || !auth) return refused;

  AuthId id{std::string(kSchemeDigest), digest_id(*auth, config.digest_algorithm),
            !auth->contains(':')};
  const bool is_super = !config.super_digest.empty() && id.id == config.super_digest;
  if (!is_super && config.digest_users && !config.digest_users->contains(id.id)) return refused;
  std::vector<AuthId> proved;
  proved.push_back(std::move(id));
  if (is_super) proved.push_back({std::string(kSchemeSuper), ""});
  return proved;
}

}  // namespace topod::state
