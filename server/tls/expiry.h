// When the files end that a port for TLS depends on. Plain values and a pure function.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

struct asn1_string_st;

namespace topod::tls {

struct KeyStore;
struct RevocationLists;
struct TrustStore;

// In seconds since 1970.
struct Expiry {
  // The first certificate that the port shows, or the last CA that it trusts.
  int64_t certificate_s = 0;
  // The first revocation list: from then on all certificates of its CA are refused. 0: there is
  // none that ends.
  int64_t list_s = 0;
  int64_t list_lifetime_s = 0;  // from its making to its end
  int64_t valid_from_s = 0;     // before this time, clients refuse the port's certificate
  // The built-in CA, or else the last CA of the trust store. 0: the port trusts no CA.
  int64_t authority_s = 0;
  bool operator==(const Expiry&) const = default;
};

// What `topoctl rekey` has left to do at a port that trusts the ensemble's own CA.
struct Rotation {
  std::string ca;          // the name of the current CA
  size_t old_cas = 0;      // still trusted
  size_t retired_cas = 0;  // refused since `--finish`, but still in the file
};

// The open connections from one address that present the same client certificate.
struct Presented {
  std::string client;  // the common name or else the subject, escaped for display
  std::string address;
  int64_t until_s = 0;
  size_t connections = 0;
  bool has_old_ca = false;  // The issuer is not the current built-in CA.
};

// Seconds since 1970, or 0 for a time that cannot be read.
[[nodiscard]] int64_t seconds_of(const asn1_string_st* time);
// Such as 2027-01-31T08:00:00Z.
[[nodiscard]] std::string date_of(int64_t time_s);

// CAs make a new list when little is left of the old one's time, whether that is a day or a month.
// So much should always be left.
[[nodiscard]] constexpr int64_t list_reserve_s(int64_t lifetime_s) { return lifetime_s / 10; }

// Returns when the last CA of the store expires. From then on, nobody is trusted.
[[nodiscard]] int64_t end_of_trust(const TrustStore& trusted);
// `trusted`: null if nobody is asked for a certificate.
[[nodiscard]] Expiry expiry_of(const KeyStore& keys, const TrustStore* trusted,
                               const RevocationLists& revoked);

}  // namespace topod::tls
