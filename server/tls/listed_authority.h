// The built-in CA as an entry of a trust store that the operator has named. Its revocations apply
// there too, but not to the certificates of the store's other CAs. Any thread may use it.
#pragma once

#include <memory>
#include <set>
#include <string>

#include "server/tls/authority.h"

namespace topod::tls {

struct ListedAuthority {
  // Returns null if the store has neither this CA nor one of its predecessors.
  [[nodiscard]] static std::shared_ptr<const ListedAuthority> find(Authority authority,
                                                                   const TrustStore& store);
  // Whether an issuer of this name is the built-in CA or one of its predecessors.
  [[nodiscard]] bool covers(const std::string& issuer) const {
    return listed.contains(issuer) || authority.expiry_s(issuer);
  }
  // This is Authority::objection for a certificate of the built-in CA, and X509_V_OK for any other.
  [[nodiscard]] int objection(X509& certificate, const Withdrawn& withdrawn,
                              const STACK_OF(X509) * chain) const;

  Authority authority;
  // The names of its entries. A store that a rotation has not updated may have a retired CA.
  std::set<std::string> listed;
};

}  // namespace topod::tls
