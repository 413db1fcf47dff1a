#include "server/config/ciphers.h"

#include <openssl/err.h>
#include <openssl/ssl.h>

#include <algorithm>
#include <iterator>
#include <memory>
#include <string_view>

#include "proto/base/check.h"

namespace topod::config {

namespace {

constexpr std::string_view kTls13[] = {"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384",
                                       "TLS_CHACHA20_POLY1305_SHA256", "TLS_AES_128_CCM_SHA256",
                                       "TLS_AES_128_CCM_8_SHA256"};

std::string upper_case(std::string text) {
  std::transform(text.begin(), text.end(), text.begin(), [](char c) {
    return c >= 'a' && c <= 'z' ? static_cast<char>(c - 'a' + 'A') : c;
  });
  return text;
}

// Whether OpenSSL would use it: it knows more ciphers than it takes for safe.
bool is_usable(const std::string& name) {
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_method()),
                                                                  &SSL_CTX_free);
  CHECK(context != nullptr);
  SSL_CTX_set_max_proto_version(context.get(), TLS1_2_VERSION);
  if (SSL_CTX_set_cipher_list(context.get(), name.c_str()) != 1) return false;
  const std::unique_ptr<SSL, decltype(&SSL_free)> session(SSL_new(context.get()), &SSL_free);
  CHECK(session != nullptr);
  STACK_OF(SSL_CIPHER)* usable = SSL_get1_supported_ciphers(session.get());
  const bool is_any = sk_SSL_CIPHER_num(usable) > 0;
  sk_SSL_CIPHER_free(usable);
  return is_any;
}

// Empty: there is none.
std::string find_tls_1_2(const std::string& name) {
  for (const std::string& spelled : {name, upper_case(name)}) {
    const std::string_view known = OPENSSL_cipher_name(spelled.c_str());
    const std::string ours = known == "(NONE)" ? spelled : std::string(known);
    if (is_usable(ours)) return ours;
  }
  return {};
}

}  // namespace

Ciphers find_ciphers(const std::vector<std::string>& names) {
  Ciphers found;
  for (const std::string& name : names) {
    const std::string upper = upper_case(name);
    if (std::find(std::begin(kTls13), std::end(kTls13), upper) != std::end(kTls13)) {
      found.tls_1_3.push_back(upper);
    } else if (std::string ours = find_tls_1_2(name); !ours.empty()) {
      found.tls_1_2.push_back(std::move(ours));
    } else {
      found.refused.push_back(name);
    }
  }
  ERR_clear_error();
  return found;
}

}  // namespace topod::config
