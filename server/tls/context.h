// What all TLS sessions of a port have in common: keys, whom to trust, protocols and ciphers.
#pragma once

#include <string>
#include <vector>

#include <tl/expected.hpp>

#include "server/config/tls_options.h"
#include "server/tls/openssl.h"
#include "server/tls/stores.h"

namespace topod::tls {

struct ContextOptions {
  using PeerCertificate = config::PeerCertificate;

  // Null: none of its own. A server needs one.
  const KeyStore* keys = nullptr;
  // Null: no certificate is trusted.
  const TrustStore* trusted = nullptr;
  PeerCertificate peer = PeerCertificate::kNeeded;
  bool with_tls_1_2 = true;
  bool with_tls_1_3 = true;
  // As OpenSSL names them; of a version of TLS that has none here: today's safe ones.
  std::vector<std::string> ciphers = {};
  // Also with SHA-1 or keys of 1024 bits, of either end.
  bool with_weak_certificates = false;
  // HTTP/2 is spoken to those who ask for it by ALPN.
  bool with_http2 = false;
  // Null: nobody looks whether a certificate is revoked.
  const RevocationLists* revoked = nullptr;
  // The port enforces the restrictions of access.h, and so accepts certificates that have them.
  bool enforces_access = false;
};

[[nodiscard]] tl::expected<ContextPtr, std::string> make_context(const ContextOptions& options);

}  // namespace topod::tls
