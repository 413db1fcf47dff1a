#include "server/tls/access.h"

#include <openssl/objects.h>
#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>
#include <string>

#include "proto/base/check.h"
#include "server/tls/openssl.h"

namespace topod::tls {

namespace {

// A UUID below the arc that Microsoft provides for self-assigned identifiers. The usual arc for
// UUIDs, 2.25, needs a 128-bit component, and Go cannot parse such a certificate.
constexpr const char* kAccessOid =
    "1.2.840.113556.1.8000.2554.54212.60734.13050.19643.35269.10083639.2180527";

const ASN1_OBJECT* access_oid() {
  static const ASN1_OBJECT* const kObject = OBJ_txt2obj(kAccessOid, 1);
  CHECK(kObject != nullptr);
  return kObject;
}

// A UTF8String in DER. The text is shorter than 128 bytes, so its length takes one byte.
std::string extension_value(const Rights& rights) {
  const std::string text = rights.text();
  return std::string{char{V_ASN1_UTF8STRING}, static_cast<char>(text.size())}.append(text);
}

std::optional<Rights> restriction_in(X509_EXTENSION* extension) {
  if (OBJ_cmp(X509_EXTENSION_get_object(extension), access_oid()) != 0) return std::nullopt;
  const ASN1_OCTET_STRING* data = X509_EXTENSION_get_data(extension);
  const std::string_view value(reinterpret_cast<const char*>(ASN1_STRING_get0_data(data)),
                               static_cast<size_t>(ASN1_STRING_length(data)));
  for (const Access access : {Access::kReadOnly, Access::kBackup, Access::kAdmin}) {
    if (value == extension_value({access})) return Rights{access};
  }
  // The search skips the length byte, which can have the value of a slash.
  const size_t slash = value.find('/', 2);
  if (slash == std::string_view::npos || !trouble_with_prefix(value.substr(slash)).empty())
    return std::nullopt;
  for (const Access access : {Access::kReadWrite, Access::kReadOnly}) {
    Rights confined{access, std::string(value.substr(slash))};
    if (value == extension_value(confined)) return confined;
  }
  return std::nullopt;
}

}  // namespace

std::string_view access_name(Access access) {
  switch (access) {
    case Access::kReadWrite: return "read-write";
    case Access::kBackup: return "backup";
    case Access::kAdmin: return "admin";
    case Access::kReadOnly: break;
  }
  return "read-only";
}

std::optional<Access> parse_access(std::string_view name) {
  for (const Access access :
       {Access::kReadWrite, Access::kReadOnly, Access::kBackup, Access::kAdmin}) {
    if (name == access_name(access)) return access;
  }
  return std::nullopt;
}

std::string Rights::text() const {
  return std::string(access_name(access)) + (prefix.empty() ? "" : " ") + prefix;
}

std::string trouble_with_prefix(std::string_view prefix) {
  constexpr size_t kNameLengthMax = 64;
  const std::string_view name = prefix.substr(std::min<size_t>(prefix.size(), 1));
  const bool is_plain = std::ranges::all_of(name, [](char one) {
    return (one >= 'a' && one <= 'z') || (one >= 'A' && one <= 'Z') || (one >= '0' && one <= '9') ||
           one == '.' || one == '-' || one == '_' || one == '@';
  });
  if (!prefix.starts_with('/') || !is_plain || name.empty() || name.size() > kNameLengthMax ||
      name == "." || name == "..") {
    return "a prefix is one top-level name, such as /billing, of up to 64 letters, digits, dots, "
           "@, - and _";
  }
  return name == "zookeeper" ? "/zookeeper belongs to the servers: choose another prefix" : "";
}

Rights rights_of(const X509& certificate) {
  const int index = X509_get_ext_by_OBJ(&certificate, access_oid(), -1);
  if (index < 0) return {};
  return restriction_in(X509_get_ext(&certificate, index)).value_or(Rights{Access::kReadOnly});
}

void set_rights(X509& certificate, const Rights& rights) {
  if (rights == Rights{}) return;
  const std::string value = extension_value(rights);
  const std::unique_ptr<ASN1_OCTET_STRING, Free<ASN1_OCTET_STRING_free>> data(
      ASN1_OCTET_STRING_new());
  CHECK(data != nullptr &&
        ASN1_OCTET_STRING_set(data.get(), reinterpret_cast<const unsigned char*>(value.data()),
                              static_cast<int>(value.size())) == 1);
  const std::unique_ptr<X509_EXTENSION, Free<X509_EXTENSION_free>> extension(
      X509_EXTENSION_create_by_OBJ(nullptr, access_oid(), /*crit=*/1, data.get()));
  CHECK(extension != nullptr && X509_add_ext(&certificate, extension.get(), -1) == 1);
}

bool has_only_known_restrictions(const X509& certificate) {
  for (int i = 0; i < X509_get_ext_count(&certificate); ++i) {
    X509_EXTENSION* extension = X509_get_ext(&certificate, i);
    const bool is_unhandled =
        X509_EXTENSION_get_critical(extension) == 1 && X509_supported_extension(extension) != 1;
    if (is_unhandled && !restriction_in(extension)) return false;
  }
  return true;
}

}  // namespace topod::tls
