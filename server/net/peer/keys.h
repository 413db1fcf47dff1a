// The secrets and TLS keys with which this member authenticates to the others. Loop thread only.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "proto/base/error.h"
#include "server/net/peer/options.h"
#include "server/tls/openssl.h"
#include "server/tls/port_keys.h"
#include "server/tls/session.h"

namespace topod::net {

class PeerKeys {
 public:
  explicit PeerKeys(const PeerOptions& options);

  // Makes or reads the keys of TLS, if links are to have it.
  [[nodiscard]] Result<> load();
  // Replaces the secrets for new links. `is_rekeying` says that `topoctl rekey` is in progress.
  // Returns whether an existing link may now have a retired secret.
  [[nodiscard]] bool set_secrets(const PeerSecrets& secrets, bool is_rekeying);

  [[nodiscard]] const PeerSecrets& secrets() const { return secrets_; }
  // `topoctl rekey` has taken it away. Links outlast secrets that are changed by hand.
  [[nodiscard]] bool is_retired(const config::Secret& secret) const {
    return was_rekeyed_ && secret != secrets_.own && secret != secrets_.next;
  }
  // Null where its certificates say nothing.
  [[nodiscard]] const tls::Session* certifying(const tls::Session* session) const {
    return stores_ == nullptr ? nullptr : session;
  }
  // For sessions of either end. Null: links have no TLS.
  [[nodiscard]] tls::ContextPtr context() const;
  // Whoever connects may ask for it.
  [[nodiscard]] bool accepts_tls() const { return tls_.accepts; }
  // Those of the members that the certificate of the other end is good for: it names one of their
  // hosts. Without stores certificates say nothing, and it may be any of them.
  [[nodiscard]] std::vector<ServerId> certified(const tls::Session& session,
                                                const std::vector<PeerMember>& members) const;
  // Null if no key store is configured.
  [[nodiscard]] const std::shared_ptr<tls::PortKeys>& stores() const { return stores_; }

 private:
  PeerTls tls_;
  std::string name_;  // of this member
  PeerSecrets secrets_;
  std::shared_ptr<tls::PortKeys> stores_;
  tls::ContextPtr own_context_;  // without stores
  bool was_rekeyed_ = false;
};

}  // namespace topod::net
