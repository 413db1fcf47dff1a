// The CA that an ensemble has by itself: `authority.pem`, which lies on every member. It signs what
// servers and clients show to each other, so nobody needs openssl for that. Any thread.
#pragma once

#include <cstdint>
#include <ctime>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <tl/expected.hpp>

#include "server/tls/access.h"
#include "server/tls/stores.h"
#include "server/tls/withdrawn.h"

namespace topod::tls {

class Authority {
 public:
  // With a key on P-256, for ten years.
  [[nodiscard]] static Authority make();
  // The error is a sentence about the content; the caller names the file.
  [[nodiscard]] static tl::expected<Authority, std::string> parse(std::string_view pem);
  [[nodiscard]] std::string pem() const;

  // The common name, or a hash of the subject if the CA has no printable common name.
  [[nodiscard]] std::string name() const;
  // This CA, followed by its predecessors from the newest to the oldest.
  [[nodiscard]] TrustStore trusted() const;
  // The names of the CAs in `trusted`.
  [[nodiscard]] std::vector<std::string> names() const;
  // When the CA of this name expires, in seconds since 1970. Nothing: the file has no such CA.
  [[nodiscard]] std::optional<int64_t> expiry_s(const std::string& name) const;
  [[nodiscard]] int64_t valid_from_s() const;
  // Why certificates of this CA are refused at that time; empty if the CA is valid then.
  [[nodiscard]] std::string why_invalid(std::time_t now_s) const;

  // For both ends of a connection. `names`: host names and addresses, one at least; those that no
  // certificate can hold are left out. No certificate outlasts the CA.
  [[nodiscard]] KeyStore sign_server(const std::vector<std::string>& names, int days,
                                     std::time_t made_s = std::time(nullptr)) const;
  // `name`: its common name, which is its id in ACLs. Refused: an empty one, one of more than 64
  // characters or with characters that cannot be seen. `made_s`: since 1970.
  [[nodiscard]] tl::expected<KeyStore, std::string> sign_client(
      const std::string& name, int days, std::time_t made_s = std::time(nullptr),
      const Rights& rights = {}) const;
  // Why a certificate that `trusted` lets pass does not count, as OpenSSL's number; or X509_V_OK.
  // `chain` is what the client sent with it. If given, a CA in it that an unretired CA has signed
  // counts as unretired, too.
  [[nodiscard]] int objection(X509& certificate, const Withdrawn& withdrawn,
                              const STACK_OF(X509) * chain = nullptr) const;

  // A new CA that is self-signed, and cross-signed by this one. Clients that trust this CA or any
  // of its predecessors accept the new CA's certificates, so they can get new files one by one.
  [[nodiscard]] Authority successor() const;
  // False if a path length constraint makes clients refuse the successor's cross-certificate.
  [[nodiscard]] bool can_cross_sign() const;
  // Whether this is one of the trusted CAs, or has cross-signed one of them.
  [[nodiscard]] bool descends_from(X509& authority) const;

  // The same CA without the roots and cross-certificates of earlier CAs.
  [[nodiscard]] Authority without_predecessors() const;
  [[nodiscard]] bool has_predecessors() const { return predecessors() > 0; }
  [[nodiscard]] size_t predecessors() const { return trusted().certificates.size() - 1; }
  // The same CA without the predecessors that are older than the CA named `oldest`. Their
  // cross-certificates stay, for clients that only verify the server, such as those with a
  // password. Nothing changes if the file has no CA of that name.
  [[nodiscard]] Authority without_retired(const std::string& oldest) const;

 private:
  explicit Authority(KeyStore own) : own_(std::move(own)) {}
  // What is sent with a certificate, so that it leads to the root of each predecessor.
  [[nodiscard]] std::vector<CertificatePtr> bridges() const;

  KeyStore own_;  // the chain has a cross-certificate and a root for each predecessor, newest first
};

// The name of the CA that has signed it, as `Authority::name` gives it.
[[nodiscard]] std::string issuer_name(const X509& certificate);

// The name by which a client is revoked. It is empty if the subject has no common name.
[[nodiscard]] std::string common_name_of(const X509& certificate);
// The `made_s` with which a built-in CA has signed this certificate.
[[nodiscard]] int64_t issued_s(const X509& certificate);

// The key, its certificate and what leads to a CA: one file, as every kind of client takes it.
[[nodiscard]] std::string to_pem(const KeyStore& store);
[[nodiscard]] std::string to_pem(const TrustStore& store);

}  // namespace topod::tls
