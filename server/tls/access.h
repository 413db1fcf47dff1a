// What a client certificate of the built-in CA may do. A restriction is a critical X.509 extension,
// so every verifier that does not enforce it, such as an earlier topod, refuses the certificate.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

struct x509_st;

namespace topod::tls {

enum class Access : uint8_t {
  kReadWrite,  // as ACLs permit; the certificate has no extension
  kReadOnly,   // reads and watches as ACLs permit, and never writes
  kBackup,     // the same, and may download a backup
  kAdmin,      // the superuser in an ensemble of a deployment, and kReadWrite in any other
};

struct Rights {
  Access access = Access::kReadWrite;
  // The top-level znode to which the client is confined, such as "/billing", or an empty text.
  // Only kReadWrite and kReadOnly can have a prefix.
  std::string prefix = {};

  // The value of the extension, such as "backup" or "read-only /billing".
  [[nodiscard]] std::string text() const;
  bool operator==(const Rights&) const = default;
};

// The name in the certificate that topoctl signs for itself on a member's machine. No client of
// `topoctl client` can have it.
inline constexpr std::string_view kMemberToolName = "topoctl of a member";

[[nodiscard]] constexpr bool is_restricted(Access access) {
  return access == Access::kReadOnly || access == Access::kBackup;
}

// The name of an access, such as "read-only", is also its option of `topoctl client`.
[[nodiscard]] std::string_view access_name(Access access);
[[nodiscard]] std::optional<Access> parse_access(std::string_view name);
// Returns why a certificate cannot be confined to this prefix, or an empty text if it can.
[[nodiscard]] std::string trouble_with_prefix(std::string_view prefix);

// An extension with an unknown value gives kReadOnly.
[[nodiscard]] Rights rights_of(const x509_st& certificate);
// Adds the extension to a certificate that is not signed yet.
void set_rights(x509_st& certificate, const Rights& rights);
// Whether this version enforces every critical extension of the certificate.
[[nodiscard]] bool has_only_known_restrictions(const x509_st& certificate);

}  // namespace topod::tls
