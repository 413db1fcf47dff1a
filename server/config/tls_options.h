// What a port is told about TLS: whose keys it shows and whom it trusts. Plain values; the files
// are read by server/tls.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "server/config/secret.h"

namespace topod::config {

// A file with keys or certificates, in PEM or PKCS12.
struct StoreFile {
  std::string path;
  Secret password;
  std::string password_path;  // of a file that has the password; it wins over `password`
  bool operator==(const StoreFile&) const = default;
};

// Whether the other end must show a certificate.
enum class PeerCertificate : uint8_t { kNone, kWanted, kNeeded };

struct TlsOptions {
  StoreFile keys;
  StoreFile trusted;
  // The ensemble's own CA stands in for each of the two that is not named. The certificate that it
  // signs has these names besides those of the machine.
  std::string authority_file;
  std::vector<std::string> names;
  // As the file has them, and what a loaded configuration makes of both and of the ciphers.
  std::vector<std::string> enabled_protocols;
  std::vector<std::string> protocol;
  bool with_tls_1_2 = true;
  bool with_tls_1_3 = true;
  std::vector<std::string> ciphers;  // as OpenSSL names them; empty: today's safe ones
  PeerCertificate peer_certificate = PeerCertificate::kNeeded;
  bool takes_weak_certificates = false;  // with SHA-1 and short keys, as ZooKeeper does
  bool with_http2 = false;               // for those who ask for it
  bool checks_revocation = false;
  std::string revocation_file;  // lists of revoked certificates, in PEM
  // The certificate of who connects must name the address that he comes from.
  bool checks_client_address = false;
  // The certificate of whom we connect to must name the host that we asked for.
  bool checks_server_name = true;
  int32_t first_bytes_max_ms = 5'000;  // a connection that has said nothing by then is closed

  [[nodiscard]] bool has_keys() const { return !keys.path.empty() || !authority_file.empty(); }
  bool operator==(const TlsOptions&) const = default;
};

}  // namespace topod::config
