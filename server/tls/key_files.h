// Reads a certificate with its private key: from one file, or from X.crt and X.key, as in a
// Kubernetes TLS Secret. Errors are sentences that name the files. Any thread.
#pragma once

#include <string>
#include <vector>

#include <tl/expected.hpp>

#include "server/tls/authority.h"

namespace topod::tls {

struct KeyFiles {
  std::string path;
  std::string key_path;  // empty: the key is in `path`
  std::string bytes;     // of both files

  [[nodiscard]] static tl::expected<KeyFiles, std::string> read(const std::string& path);
  // For a caller that has read `path` itself.
  [[nodiscard]] static tl::expected<KeyFiles, std::string> of(std::string path, std::string bytes);

  // "tls.crt with tls.key", as the subject of an error.
  [[nodiscard]] std::string name() const;
  // Empty if only the owner and the group have access to the private key.
  [[nodiscard]] std::string why_exposed() const;
  [[nodiscard]] tl::expected<Authority, std::string> authority() const;
  // For a CA in two files: the certificates that lead from it to a root, beginning with its own.
  [[nodiscard]] std::vector<CertificatePtr> intermediates() const;
};

[[nodiscard]] tl::expected<Authority, std::string> read_authority(const std::string& path);

}  // namespace topod::tls
