#include "server/net/client/identities.h"

#include <openssl/x509v3.h>

#include <algorithm>
#include <memory>
#include <string_view>

#include "server/tls/access.h"
#include "server/tls/openssl.h"
#include "server/tls/subject.h"

namespace topod::net {

namespace {

constexpr size_t kLoggedNameBytesMax = 256;
constexpr std::string_view kScheme = "x509";

struct FreeNames {
  void operator()(GENERAL_NAMES* names) const { GENERAL_NAMES_free(names); }
};

void add_san_ids(const X509& certificate, std::vector<state::AuthId>& ids) {
  const std::unique_ptr<GENERAL_NAMES, FreeNames> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(&certificate, NID_subject_alt_name, nullptr, nullptr)));
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    int type = 0;
    const auto* value = static_cast<const ASN1_STRING*>(
        GENERAL_NAME_get0_value(sk_GENERAL_NAME_value(names.get(), i), &type));
    if (type != GEN_URI && type != GEN_DNS) continue;
    const std::string_view text(reinterpret_cast<const char*>(ASN1_STRING_get0_data(value)),
                                static_cast<size_t>(ASN1_STRING_length(value)));
    // One with a NUL inside is made to be read as another.
    if (text.empty() || text.find('\0') != std::string_view::npos) continue;
    ids.push_back({std::string(kScheme), (type == GEN_URI ? "URI:" : "DNS:") + std::string(text)});
  }
}

}  // namespace

std::vector<state::AuthId> identities_of(const X509& certificate, const ClientTls& tls) {
  std::vector<state::AuthId> ids;
  const auto [access, prefix] = tls::rights_of(certificate);
  if (const auto subject = tls::subject_id(X509_get_subject_name(&certificate))) {
    ids.push_back({std::string(kScheme), *subject});
    const std::vector<std::string>& supers = tls.super_subjects;
    const bool is_admin = access == tls::Access::kAdmin && tls.keys && tls.keys->honours_admins();
    if (is_admin || (prefix.empty() && std::ranges::find(supers, *subject) != supers.end())) {
      ids.push_back({std::string(state::kSchemeSuper), ""});
    }
  }
  if (tls.with_san_ids) add_san_ids(certificate, ids);
  if (tls::is_restricted(access)) {
    ids.push_back({std::string(state::kSchemeRestricted), std::string(tls::access_name(access))});
  }
  if (!prefix.empty()) ids.push_back({std::string(state::kSchemeConfined), prefix});
  return ids;
}

bool may_download(replica::EtcdMethod method, const std::vector<state::AuthId>& ids) {
  if (std::ranges::count(ids, state::kSchemeConfined, &state::AuthId::scheme) > 0) return false;
  const auto restricted = std::ranges::find(ids, state::kSchemeRestricted, &state::AuthId::scheme);
  if (restricted != ids.end()) {
    return method == replica::EtcdMethod::kSnapshot &&
           restricted->id == tls::access_name(tls::Access::kBackup);
  }
  return std::ranges::find(ids, state::kSchemeSuper, &state::AuthId::scheme) != ids.end();
}

std::string name_for_log(const X509_NAME* name) {
  return tls::subject_id(name).value_or("").substr(0, kLoggedNameBytesMax);
}

}  // namespace topod::net
