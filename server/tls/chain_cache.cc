#include "server/tls/chain_cache.h"

#include <openssl/provider.h>

#include <algorithm>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "proto/base/check.h"

namespace topod::tls {

namespace {

using Chain = std::vector<CertificatePtr>;

class ChainCache {
 public:
  struct Entry {
    std::shared_ptr<const Chain> chain;  // null if OpenSSL decoded the public keys itself
    std::time_t accepted_s;
  };

  [[nodiscard]] std::optional<Entry> find(const std::string& der) const {
    const std::lock_guard lock(mutex_);
    const auto found = entries_.find(der);
    if (found == entries_.end()) return std::nullopt;
    return found->second;
  }

  void add(std::string der, Entry entry) {
    if (der.size() > kCachedChainBytesMax) return;
    const std::lock_guard lock(mutex_);
    if (entries_.size() == kCachedChainsMax && !entries_.contains(der)) {
      entries_.erase(std::ranges::min_element(
          entries_, {}, [](const auto& item) { return item.second.accepted_s; }));
    }
    entries_.insert_or_assign(std::move(der), std::move(entry));
  }

 private:
  mutable std::mutex mutex_;
  std::map<std::string, Entry> entries_;  // by the concatenated DER of the chain
};

int cache_index() {
  static const int kIndex = SSL_CTX_get_ex_new_index(
      0, nullptr, nullptr, nullptr, [](void*, void* cache, CRYPTO_EX_DATA*, int, long, void*) {
        delete static_cast<ChainCache*>(cache);
      });
  return kIndex;
}

// Null for a client end, whose verification also depends on the server's host name.
ChainCache* cache_of(const SSL& ssl) {
  if (SSL_is_server(&ssl) != 1) return nullptr;
  return static_cast<ChainCache*>(SSL_CTX_get_ex_data(SSL_get_SSL_CTX(&ssl), cache_index()));
}

// OpenSSL parses a certificate even if no provider can decode its public key.
OSSL_LIB_CTX* library_without_algorithms() {
  static OSSL_LIB_CTX* const kLibrary = [] {
    OSSL_LIB_CTX* library = OSSL_LIB_CTX_new();
    CHECK(library != nullptr && OSSL_PROVIDER_load(library, "null") != nullptr);
    return library;
  }();
  return kLibrary;
}

// The thread's own default library context while public keys are deferred, and otherwise null.
thread_local OSSL_LIB_CTX* suspended_library = nullptr;

std::string der_of(const STACK_OF(X509) * certificates) {
  std::string der;
  for (int i = 0; i < sk_X509_num(certificates); ++i) {
    unsigned char* bytes = nullptr;
    const int length = i2d_X509(sk_X509_value(certificates, i), &bytes);
    if (length <= 0) return {};
    der.append(reinterpret_cast<const char*>(bytes), static_cast<size_t>(length));
    OPENSSL_free(bytes);
  }
  return der;
}

// Returns null if a certificate is malformed.
std::shared_ptr<const Chain> decode_chain(const std::string& der) {
  auto chain = std::make_shared<Chain>();
  const auto* next = reinterpret_cast<const unsigned char*>(der.data());
  for (const unsigned char* end = next + der.size(); next < end;) {
    if (chain->emplace_back(d2i_X509(nullptr, &next, end - next)) == nullptr) return nullptr;
  }
  return chain;
}

// libssl keeps the untrusted stack as the peer's certificates. Without this substitution the
// client's certificate has no public key, and the handshake fails.
bool substitute(X509_STORE_CTX* check, const Chain& chain) {
  STACK_OF(X509)* presented = X509_STORE_CTX_get0_untrusted(check);
  if (chain.empty() || std::ssize(chain) != sk_X509_num(presented)) return false;
  for (int i = 0; const CertificatePtr& certificate : chain) {
    CHECK(X509_up_ref(certificate.get()) == 1);
    X509_free(sk_X509_value(presented, i));
    sk_X509_set(presented, i++, certificate.get());
  }
  X509_STORE_CTX_set_cert(check, chain.front().get());
  return true;
}

}  // namespace

void add_chain_cache(SSL_CTX& context) {
  CHECK(SSL_CTX_set_ex_data(&context, cache_index(), new ChainCache) == 1);
  SSL_CTX_set_cert_verify_callback(
      &context, [](X509_STORE_CTX* check, void*) { return verify_chain(check); }, nullptr);
}

int verify_chain(X509_STORE_CTX* check, std::time_t now_s) {
  const bool lacks_keys = resume_public_keys();
  ChainCache* cache = cache_of(*static_cast<const SSL*>(
      X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx())));
  if (cache == nullptr) return X509_verify_cert(check);

  std::string der = der_of(X509_STORE_CTX_get0_untrusted(check));
  const std::optional<ChainCache::Entry> cached = cache->find(der);
  std::shared_ptr<const Chain> chain = cached ? cached->chain : nullptr;
  if (lacks_keys && chain == nullptr) chain = decode_chain(der);
  if (der.empty() || (lacks_keys && (chain == nullptr || !substitute(check, *chain)))) {
    X509_STORE_CTX_set_error(check, X509_V_ERR_CERT_REJECTED);
    return 0;
  }
  if (cached && cached->accepted_s == now_s) return 1;

  X509_STORE_CTX_set_time(check, 0, now_s);
  const int result = X509_verify_cert(check);
  if (result == 1) cache->add(std::move(der), {std::move(chain), now_s});
  return result;
}

void defer_public_keys(const SSL& ssl) {
  const bool is_slow = OPENSSL_version_major() == 3 && OPENSSL_version_minor() < 2;
  if (!is_slow || suspended_library != nullptr || cache_of(ssl) == nullptr) return;
  suspended_library = OSSL_LIB_CTX_set0_default(library_without_algorithms());
}

bool resume_public_keys() {
  if (suspended_library == nullptr) return false;
  CHECK(OSSL_LIB_CTX_set0_default(std::exchange(suspended_library, nullptr)) != nullptr);
  return true;
}

}  // namespace topod::tls
