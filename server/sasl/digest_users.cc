#include "server/sasl/digest_users.h"

#include <openssl/evp.h>

#include <algorithm>
#include <memory>

#include "proto/base/check.h"
#include "proto/base/text.h"
#include "server/sasl/user_lines.h"

namespace topod::sasl {

namespace {

bool is_base64(char c) {
  return (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '+' ||
         c == '/' || c == '=';
}

// How long a hash by this algorithm is as BASE64.
size_t base64_size(const std::string& algorithm) {
  const std::unique_ptr<EVP_MD, decltype(&EVP_MD_free)> method(
      EVP_MD_fetch(nullptr, algorithm.c_str(), nullptr), &EVP_MD_free);
  CHECK_MSG(method != nullptr, "the configuration admits only known digest algorithms");
  return static_cast<size_t>((EVP_MD_get_size(method.get()) + 2) / 3 * 4);
}

}  // namespace

tl::expected<DigestUsers, std::string> parse_digest_users(std::string_view text,
                                                          const std::string& algorithm) {
  const size_t hash_size = base64_size(algorithm);
  DigestUsers users;
  const auto take = [&](std::string_view line) -> const char* {
    line = trimmed(line);
    // A user's name may hold anything but a colon.
    const size_t colon = line.find(':');
    if (colon == std::string_view::npos) return "expected user:BASE64(HASH(user:password))";
    const std::string_view hash = line.substr(colon + 1);
    if (hash.size() != hash_size || !std::all_of(hash.begin(), hash.end(), is_base64)) {
      return "the user name is not followed by a digestAlg hash; it may be a plain-text password "
             "or a different kind of hash";
    }
    users.emplace(line);
    return nullptr;
  };
  if (auto taken = take_user_lines(text, take); !taken) return tl::unexpected(taken.error());
  return users;
}

}  // namespace topod::sasl
