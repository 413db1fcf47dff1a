// Keys and certificates from the files that servers of ZooKeeper have: PEM or PKCS12, told apart by
// their content. (Since Java 9, keytool writes PKCS12 into files named .jks, too.)
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include <tl/expected.hpp>

#include "server/tls/openssl.h"

namespace topod::tls {

struct KeyStore {
  KeyPtr key;
  CertificatePtr certificate;         // of this key
  std::vector<CertificatePtr> chain;  // what leads from it to a CA
};

struct TrustStore {
  std::vector<CertificatePtr> certificates;
};

struct RevocationLists {
  std::vector<RevocationListPtr> lists;
};

// X.key for a path X.crt, as in a Kubernetes TLS Secret. Empty for any other name.
[[nodiscard]] std::string key_file_beside(const std::string& path);
// The same, but only if `bytes`, the content of `path`, are PEM without a private key.
[[nodiscard]] std::string separate_key_file(const std::string& path, std::string_view bytes);

// The errors are sentences about the content; the caller names the file.
[[nodiscard]] tl::expected<KeyStore, std::string> parse_key_store(std::string_view bytes,
                                                                  const std::string& password);
[[nodiscard]] tl::expected<TrustStore, std::string> parse_trust_store(std::string_view bytes,
                                                                      const std::string& password);
// One or more in PEM, or one in DER, as CAs publish them.
[[nodiscard]] tl::expected<RevocationLists, std::string> parse_revocation_lists(
    std::string_view bytes);

}  // namespace topod::tls
