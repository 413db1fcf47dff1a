#include "server/config/operator_key.h"

#include <array>

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "proto/base/check.h"
#include "proto/base/codecs.h"

namespace topod::config {

Secret operator_key(const Secret& peer_secret) {
  if (peer_secret.empty()) return {};
  // Members prove to each other that they know the secret by sums over longer texts.
  constexpr std::string_view kPurpose = "operator";
  const std::string& key = peer_secret.reveal();
  std::array<unsigned char, EVP_MAX_MD_SIZE> sum;
  unsigned int size = 0;
  CHECK(HMAC(EVP_sha256(), key.data(), static_cast<int>(key.size()),
             reinterpret_cast<const unsigned char*>(kPurpose.data()), kPurpose.size(), sum.data(),
             &size) != nullptr);
  return Secret(to_hex(std::span(sum.data(), size)));
}

std::vector<std::string> operator_keys(const Secret& peer_secret, const Secret& next) {
  std::vector<std::string> keys;
  for (const Secret* secret : {&peer_secret, &next}) {
    if (!secret->empty()) keys.push_back(operator_key(*secret).reveal());
  }
  return keys;
}

}  // namespace topod::config
