#include "server/http/tokens.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>

#include <algorithm>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/codecs.h"
#include "proto/base/text.h"
#include "server/config/text_file.h"

namespace topod::http {

namespace {

Error token_error(const std::string& path, const std::string& why) {
  return Error{Error::kFailed, "httpTokenFile: " + path + " " + why, {}, 0};
}

// The password in "user:password"; empty: there is none.
std::string password_in(std::string_view base64) {
  const std::string decoded = from_base64(base64).value_or("");
  const size_t colon = decoded.find(':');
  return colon == std::string::npos ? std::string() : decoded.substr(colon + 1);
}

}  // namespace

Result<std::unique_ptr<Tokens>> Tokens::load(std::string path) {
  std::unique_ptr<Tokens> tokens(new Tokens(std::move(path)));
  TRY(tokens->read());
  return tokens;
}

Result<> Tokens::read() {
  const auto text = config::read_small_file(path_).and_then(config::decoded_text);
  if (!text) return tl::unexpected(token_error(path_, "cannot be read: " + text.error()));
  if (config::is_open_to_others(path_)) {
    return tl::unexpected(token_error(
        path_, std::string("holds tokens that others can read: ") + config::kHowToClose));
  }
  std::vector<Hash> hashes;
  for (const std::string_view line : split(*text, '\n')) {
    if (!trimmed(line).empty()) hashes.push_back(hash_of(trimmed(line)));
  }
  const std::lock_guard lock(mutex_);
  hashes_ = std::move(hashes);
  return {};
}

Tokens::Hash Tokens::hash_of(std::string_view token) {
  Hash hash;
  CHECK(EVP_Digest(token.data(), token.size(), hash.data(), nullptr, EVP_sha256(), nullptr) == 1);
  return hash;
}

bool Tokens::accept(std::string_view authorization) const {
  const size_t space = std::min(authorization.find(' '), authorization.size());
  const std::string scheme = lower_case(authorization.substr(0, space));
  const std::string_view credentials = trimmed(authorization.substr(space));
  std::string token;
  if (scheme == "bearer") token = credentials;
  if (scheme == "basic") token = password_in(credentials);
  if (token.empty()) return false;
  // Hashes have one length, and nobody can approach one by trying.
  const Hash hash = hash_of(token);
  int found = 0;
  const std::lock_guard lock(mutex_);
  for (const Hash& each : hashes_) {
    found |= static_cast<int>(CRYPTO_memcmp(each.data(), hash.data(), hash.size()) == 0);
  }
  return found != 0;
}

}  // namespace topod::http
