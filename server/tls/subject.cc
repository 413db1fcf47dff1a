#include "server/tls/subject.h"

#include <openssl/objects.h>

#include <algorithm>
#include <array>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/codecs.h"
#include "proto/base/subjects.h"

namespace topod::tls {

namespace {

// The attribute types that Java writes by name. All others are written as OIDs, their values in
// hex.
constexpr std::array<std::pair<int, std::string_view>, 9> kNamedTypes = {
    {{NID_commonName, "CN"},
     {NID_countryName, "C"},
     {NID_localityName, "L"},
     {NID_stateOrProvinceName, "ST"},
     {NID_organizationName, "O"},
     {NID_organizationalUnitName, "OU"},
     {NID_streetAddress, "STREET"},
     {NID_domainComponent, "DC"},
     {NID_userId, "UID"}}};

std::string_view name_of(const ASN1_OBJECT* type) {
  const int nid = OBJ_obj2nid(type);
  const auto* found = std::find_if(kNamedTypes.begin(), kNamedTypes.end(),
                                   [&](const auto& named) { return named.first == nid; });
  return found == kNamedTypes.end() ? std::string_view{} : found->second;
}

std::string oid_of(const ASN1_OBJECT* type) {
  std::string oid(64, '\0');
  const int length = OBJ_obj2txt(oid.data(), static_cast<int>(oid.size()), type, 1);
  if (length >= static_cast<int>(oid.size())) {
    oid.resize(static_cast<size_t>(length) + 1);
    OBJ_obj2txt(oid.data(), length + 1, type, 1);
  }
  oid.resize(static_cast<size_t>(std::max(length, 0)));
  return oid;
}

bool is_text(int type) {
  return type == V_ASN1_UTF8STRING || type == V_ASN1_PRINTABLESTRING || type == V_ASN1_IA5STRING ||
         type == V_ASN1_T61STRING;
}

bool append_hex(const ASN1_STRING* value, std::string& out) {
  // i2d_ASN1_TYPE takes it with its own tag.
  ASN1_TYPE any{};
  any.type = ASN1_STRING_type(value);
  any.value.asn1_string = const_cast<ASN1_STRING*>(value);
  unsigned char* der = nullptr;
  const int length = i2d_ASN1_TYPE(&any, &der);
  if (length < 0) return false;
  out += '#' + to_hex(std::span(der, static_cast<size_t>(length)));
  OPENSSL_free(der);
  return true;
}

bool append_value(const ASN1_STRING* value, std::string& out) {
  const int type = ASN1_STRING_type(value);
  // No current certificate has it, and clients disagree about its text.
  if (type == V_ASN1_BMPSTRING) return false;
  if (!is_text(type)) return append_hex(value, out);
  unsigned char* utf8 = nullptr;
  const int length = ASN1_STRING_to_UTF8(&utf8, value);
  if (length < 0) return false;
  append_subject_value({reinterpret_cast<const char*>(utf8), static_cast<size_t>(length)}, out);
  OPENSSL_free(utf8);
  return true;
}

// `type=value`; empty: its text is not valid.
std::string attribute(const X509_NAME_ENTRY* entry) {
  const ASN1_OBJECT* type = X509_NAME_ENTRY_get_object(entry);
  const ASN1_STRING* value = X509_NAME_ENTRY_get_data(entry);
  const std::string_view name = name_of(type);
  std::string text = name.empty() ? oid_of(type) : std::string(name);
  text += '=';
  const bool is_valid = name.empty() ? append_hex(value, text) : append_value(value, text);
  return is_valid ? text : std::string{};
}

}  // namespace

std::optional<std::string> subject_id(const X509_NAME* subject) {
  // Attributes of one RDN stand together, in encoded order; the RDNs are reversed.
  std::vector<std::string> rdns;
  int set = -1;
  for (int i = 0; i < X509_NAME_entry_count(subject); ++i) {
    const X509_NAME_ENTRY* entry = X509_NAME_get_entry(subject, i);
    const std::string text = attribute(entry);
    if (text.empty()) return std::nullopt;
    if (X509_NAME_ENTRY_set(entry) == set) {
      rdns.back() += '+' + text;
    } else {
      rdns.push_back(text);
    }
    set = X509_NAME_ENTRY_set(entry);
  }
  if (rdns.empty()) return std::nullopt;
  std::string id = rdns.back();
  for (auto rdn = rdns.rbegin() + 1; rdn != rdns.rend(); ++rdn) id += ',' + *rdn;
  return id;
}

}  // namespace topod::tls
