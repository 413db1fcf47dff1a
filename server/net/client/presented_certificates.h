// The open client connections, grouped by the certificate chain that they have presented. A fleet
// shares few certificates, so a question about all connections is answered once for each group.
// Loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "proto/ids.h"
#include "server/tls/expiry.h"
#include "server/tls/session.h"

namespace topod::net {

class PresentedCertificates {
 public:
  struct Group {
    std::string name;  // the common name, by which a client is revoked
    std::string shown_name;
    std::string issuer;
    int64_t issued_s = 0;
    int64_t until_s = 0;
    std::set<ConnectionId> connections;  // never empty
    std::map<std::string, size_t> by_address;
  };
  // The key consists of the chain's signatures.
  using Groups = std::map<std::string, Group>;

  // Returns the connection's group, or null if the client has presented no certificate.
  const Groups::value_type* add(ConnectionId id, const std::string& address,
                                const tls::Session& session);
  // Does nothing for a connection that is in no group.
  void remove(ConnectionId id, const std::string& address);

  [[nodiscard]] const Groups& groups() const { return groups_; }
  // The number grows whenever a connection is added or removed.
  [[nodiscard]] uint64_t version() const { return version_; }
  // `ca` is the name of the current built-in CA, or empty if the port has none.
  [[nodiscard]] std::vector<tls::Presented> summary(const std::string& ca) const;

 private:
  Groups groups_;
  std::unordered_map<ConnectionId, Groups::iterator> group_of_;
  uint64_t version_ = 0;
};

}  // namespace topod::net
