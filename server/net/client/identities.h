// What a client's certificate proves about it. Any thread.
#pragma once

#include <openssl/x509.h>

#include <string>
#include <vector>

#include "server/loop/etcd_interfaces.h"
#include "server/loop/interfaces.h"
#include "server/net/client/options.h"

namespace topod::net {

// The certificate's ids of the scheme x509, and `super` for a configured subject or an admin
// certificate that the ensemble honours. An empty or invalid subject gives none of these. A
// read-only or backup certificate adds a `restricted` id. A certificate with a prefix adds a
// `confined` id, and never gives `super`.
[[nodiscard]] std::vector<state::AuthId> identities_of(const X509& certificate,
                                                       const ClientTls& tls);

// A backup has all data and secrets, whatever their ACLs. The history also has deleted ones, so a
// backup certificate does not get it.
[[nodiscard]] bool may_download(replica::EtcdMethod method, const std::vector<state::AuthId>& ids);

// Of a subject or issuer, not longer than a line of the log should be.
[[nodiscard]] std::string name_for_log(const X509_NAME* name);

}  // namespace topod::net
