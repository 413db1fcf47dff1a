#include "server/tls/context.h"

#include <openssl/err.h>

#include <algorithm>
#include <array>
#include <string_view>

#include "proto/base/check.h"
#include "server/tls/access.h"
#include "server/tls/chain_cache.h"

namespace topod::tls {

namespace {

constexpr const char* kCiphers =
    "ECDHE-ECDSA-AES128-GCM-SHA256:ECDHE-RSA-AES128-GCM-SHA256:ECDHE-ECDSA-AES256-GCM-SHA384:"
    "ECDHE-RSA-AES256-GCM-SHA384:ECDHE-ECDSA-CHACHA20-POLY1305:ECDHE-RSA-CHACHA20-POLY1305";

tl::unexpected<std::string> openssl_failure(const std::string& what) {
  return tl::unexpected(what + ": " + take_error());
}

tl::expected<void, std::string> use_keys(SSL_CTX* context, const KeyStore& keys) {
  if (SSL_CTX_use_certificate(context, keys.certificate.get()) != 1) {
    return openssl_failure("the certificate cannot be used");
  }
  if (SSL_CTX_use_PrivateKey(context, keys.key.get()) != 1) {
    return openssl_failure("the private key cannot be used");
  }
  for (const CertificatePtr& certificate : keys.chain) {
    if (SSL_CTX_add1_chain_cert(context, certificate.get()) != 1) {
      return openssl_failure("a certificate of the chain cannot be used");
    }
  }
  return {};
}

tl::expected<void, std::string> use_trusted(SSL_CTX* context, const TrustStore& trusted) {
  X509_STORE* store = SSL_CTX_get_cert_store(context);
  for (const CertificatePtr& certificate : trusted.certificates) {
    if (X509_STORE_add_cert(store, certificate.get()) != 1 ||
        SSL_CTX_add_client_CA(context, certificate.get()) != 1) {
      return openssl_failure("a trusted certificate cannot be used");
    }
  }
  // A trust store may name an intermediate CA, or a leaf, without the root above it; so does Java.
  X509_STORE_set_flags(store, X509_V_FLAG_PARTIAL_CHAIN);
  // For a key store without a chain, OpenSSL builds one from the trust store in every handshake,
  // and verifies it. That is only useful for an intermediate CA: the peer must have the root.
  const auto is_root = [](const auto& one) { return X509_self_signed(one.get(), 0) == 1; };
  if (std::ranges::all_of(trusted.certificates, is_root)) {
    SSL_CTX_set_mode(context, SSL_MODE_NO_AUTO_CHAIN);
  }
  return {};
}

// Of the CA that signed the certificate itself there must be a list, unless the certificate is one
// of those that are trusted by themselves. Those above it are looked at as far as they are there
// and can be judged: a path may end before the one who has signed them.
int allow_missing_lists(int is_fine, X509_STORE_CTX* check) {
  static constexpr std::array kAllowed{
      X509_V_ERR_UNABLE_TO_GET_CRL, X509_V_ERR_UNABLE_TO_GET_CRL_ISSUER,
      X509_V_ERR_CRL_HAS_EXPIRED,   X509_V_ERR_CRL_SIGNATURE_FAILURE,
      X509_V_ERR_CRL_NOT_YET_VALID, X509_V_ERR_DIFFERENT_CRL_SCOPE};
  const int error = X509_STORE_CTX_get_error(check);
  const bool is_allowed = std::find(kAllowed.begin(), kAllowed.end(), error) != kAllowed.end();
  const bool is_needed =
      X509_STORE_CTX_get_error_depth(check) == 0 && X509_STORE_CTX_get_num_untrusted(check) > 0;
  if (is_fine == 1 || !is_allowed || is_needed) return is_fine;
  X509_STORE_CTX_set_error(check, X509_V_OK);
  return 1;
}

// A store has only one callback. Without revocation lists, OpenSSL reports none as missing.
int allow_restrictions(int is_fine, X509_STORE_CTX* check) {
  const bool is_enforced =
      is_fine != 1 && X509_STORE_CTX_get_error(check) == X509_V_ERR_UNHANDLED_CRITICAL_EXTENSION &&
      X509_STORE_CTX_get_error_depth(check) == 0 &&
      has_only_known_restrictions(*X509_STORE_CTX_get0_cert(check));
  if (!is_enforced) return allow_missing_lists(is_fine, check);
  X509_STORE_CTX_set_error(check, X509_V_OK);
  return 1;
}

tl::expected<void, std::string> use_revoked(SSL_CTX* context, const RevocationLists& revoked) {
  X509_STORE* store = SSL_CTX_get_cert_store(context);
  for (const RevocationListPtr& list : revoked.lists) {
    if (X509_STORE_add_crl(store, list.get()) != 1) {
      return openssl_failure("a revocation list cannot be used");
    }
  }
  X509_STORE_set_flags(store, X509_V_FLAG_CRL_CHECK | X509_V_FLAG_CRL_CHECK_ALL);
  X509_STORE_set_verify_cb(store, allow_missing_lists);
  return {};
}

// Those of TLS 1.3 have a list of their own, and names that begin alike.
tl::expected<void, std::string> use_ciphers(SSL_CTX* context,
                                            const std::vector<std::string>& names) {
  std::string earlier;
  std::string later;
  for (const std::string& name : names) {
    std::string& list = name.starts_with("TLS_") ? later : earlier;
    if (!list.empty()) list += ':';
    list += name;
  }
  if (!later.empty() && SSL_CTX_set_ciphersuites(context, later.c_str()) != 1) {
    return openssl_failure("the ciphers " + later + " are not known");
  }
  if (SSL_CTX_set_cipher_list(context, earlier.empty() ? kCiphers : earlier.c_str()) != 1) {
    return openssl_failure("the ciphers " + earlier + " are not known");
  }
  return {};
}

// Whoever does not ask for HTTP/2 is not refused: the first bytes decide what is spoken.
int choose_http2(SSL*, const unsigned char** chosen, unsigned char* size,
                 const unsigned char* offered, unsigned offered_size, void*) {
  static constexpr unsigned char kHttp2[] = {2, 'h', '2'};
  unsigned char* found = nullptr;
  if (SSL_select_next_proto(&found, size, kHttp2, sizeof kHttp2, offered, offered_size) !=
      OPENSSL_NPN_NEGOTIATED) {
    return SSL_TLSEXT_ERR_NOACK;
  }
  *chosen = found;
  return SSL_TLSEXT_ERR_OK;
}

int verify_mode(ContextOptions::PeerCertificate peer) {
  switch (peer) {
    case ContextOptions::PeerCertificate::kNone: return SSL_VERIFY_NONE;
    case ContextOptions::PeerCertificate::kWanted: return SSL_VERIFY_PEER;
    case ContextOptions::PeerCertificate::kNeeded: break;
  }
  return SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT;
}

}  // namespace

tl::expected<ContextPtr, std::string> make_context(const ContextOptions& options) {
  ERR_clear_error();
  ContextPtr context(SSL_CTX_new(TLS_method()));
  CHECK(context != nullptr);
  SSL_CTX_set_min_proto_version(context.get(),
                                options.with_tls_1_2 ? TLS1_2_VERSION : TLS1_3_VERSION);
  SSL_CTX_set_max_proto_version(context.get(),
                                options.with_tls_1_3 ? TLS1_3_VERSION : TLS1_2_VERSION);
  // kazoo and the C client close their connections without saying so. Nobody resumes sessions.
  SSL_CTX_set_options(context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_IGNORE_UNEXPECTED_EOF |
                                         SSL_OP_NO_TICKET | SSL_OP_NO_COMPRESSION);
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  SSL_CTX_set_num_tickets(context.get(), 0);
  // Idle connections keep no buffers.
  SSL_CTX_set_mode(context.get(), SSL_MODE_RELEASE_BUFFERS);
  SSL_CTX_set_verify(context.get(), verify_mode(options.peer), nullptr);
  add_chain_cache(*context);
  if (options.with_weak_certificates) SSL_CTX_set_security_level(context.get(), 0);
  if (options.with_http2) SSL_CTX_set_alpn_select_cb(context.get(), choose_http2, nullptr);
  if (auto done = use_ciphers(context.get(), options.ciphers); !done)
    return tl::unexpected(done.error());
  if (options.keys != nullptr) {
    if (auto done = use_keys(context.get(), *options.keys); !done)
      return tl::unexpected(done.error());
  }
  if (options.trusted != nullptr) {
    if (auto done = use_trusted(context.get(), *options.trusted); !done) {
      return tl::unexpected(done.error());
    }
  }
  if (options.revoked != nullptr) {
    if (auto done = use_revoked(context.get(), *options.revoked); !done) {
      return tl::unexpected(done.error());
    }
  }
  if (options.enforces_access) {
    X509_STORE_set_verify_cb(SSL_CTX_get_cert_store(context.get()), allow_restrictions);
  }
  return context;
}

}  // namespace topod::tls
