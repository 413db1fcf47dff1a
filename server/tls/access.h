// What a client certificate of the built-in CA may do. A restriction is a critical X.509 extension,
// so every verifier that does not enforce it, such as an earlier topod, refuses the certificate.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

struct x509_st;

namespace topod::tls {

enum class Access : uint8_t {
  kReadWrite,  // as ACLs permit; the certificate has no extension
  kReadOnly,   // reads and watches as ACLs permit, and never writes
  kBackup,     // the same, and may download a backup
  kAdmin,      // the superuser in an ensemble of a deployment, and kReadWrite in any other
};

// The name in the certificate that topoctl signs for itself on a member's machine. No client of
// `topoctl client` can have it.
inline constexpr std::string_view kMemberToolName = "topoctl of a member";

[[nodiscard]] constexpr bool is_restricted(Access access) {
  return access == Access::kReadOnly || access == Access::kBackup;
}

// "read-only" and so on: the option of `topoctl client`, and the extension's value.
[[nodiscard]] std::string_view access_name(Access access);
[[nodiscard]] std::optional<Access> parse_access(std::string_view name);

// An extension with an unknown value gives kReadOnly.
[[nodiscard]] Access access_of(const x509_st& certificate);
// Adds the extension to a certificate that is not signed yet.
void set_access(x509_st& certificate, Access access);
// Whether this version enforces every critical extension of the certificate.
[[nodiscard]] bool has_only_known_restrictions(const x509_st& certificate);

}  // namespace topod::tls
