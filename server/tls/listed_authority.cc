#include "server/tls/listed_authority.h"

#include <utility>

namespace topod::tls {

std::shared_ptr<const ListedAuthority> ListedAuthority::find(Authority authority,
                                                             const TrustStore& store) {
  std::set<std::string> names;
  for (const CertificatePtr& one : store.certificates) {
    if (authority.descends_from(*one)) names.insert(issuer_name(*one));
  }
  if (names.empty()) return nullptr;
  return std::make_shared<ListedAuthority>(ListedAuthority{std::move(authority), std::move(names)});
}

int ListedAuthority::objection(X509& certificate, const Withdrawn& withdrawn,
                               const STACK_OF(X509) * chain) const {
  if (!covers(issuer_name(certificate))) return X509_V_OK;
  return authority.objection(certificate, withdrawn, chain);
}

}  // namespace topod::tls
