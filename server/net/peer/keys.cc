#include "server/net/peer/keys.h"

#include <algorithm>
#include <utility>

#include "server/tls/context.h"
#include "server/tls/self_signed.h"

namespace topod::net {

PeerKeys::PeerKeys(const PeerOptions& options)
    : tls_(options.tls),
      name_("server " + std::to_string(options.self.value())),
      secrets_(options.secrets) {}

Result<> PeerKeys::load() {
  if (!tls_.dials && !tls_.accepts) return {};
  config::TlsOptions files = tls_.files;
  // Both ends are of this program. What a session of the newer version exports is bound to all of
  // its handshake, without conditions.
  if (files.with_tls_1_3) files.with_tls_1_2 = false;
  if (!files.keys.path.empty()) {
    files.peer_certificate = config::PeerCertificate::kNeeded;
    stores_ = TRY(tls::PortKeys::load(files, "ssl.quorum."));
    return {};
  }
  const tls::KeyStore own = tls::make_self_signed(name_);
  auto context = tls::make_context({.keys = &own,
                                    .peer = tls::ContextOptions::PeerCertificate::kNone,
                                    .with_tls_1_2 = files.with_tls_1_2,
                                    .with_tls_1_3 = files.with_tls_1_3,
                                    .ciphers = files.ciphers});
  if (!context) return failure("ssl.quorum.*: " + context.error());
  own_context_ = std::move(*context);
  return {};
}

tls::ContextPtr PeerKeys::context() const {
  if (stores_ != nullptr) return stores_->context();
  if (own_context_ != nullptr) SSL_CTX_up_ref(own_context_.get());
  return tls::ContextPtr(own_context_.get());
}

std::vector<ServerId> PeerKeys::certified(const tls::Session& session,
                                          const std::vector<PeerMember>& members) const {
  const bool is_any = stores_ == nullptr || !tls_.files.checks_server_name;
  const tls::CertificatePtr certificate = session.peer_certificate();
  const auto is_named = [&](const HostPort& address) {
    return certificate != nullptr && tls::names_host(*certificate, address.host);
  };
  std::vector<ServerId> found;
  for (const PeerMember& member : members) {
    if (is_any || std::any_of(member.addresses.begin(), member.addresses.end(), is_named)) {
      found.push_back(member.id);
    }
  }
  return found;
}

bool PeerKeys::set_secrets(const PeerSecrets& secrets, bool is_rekeying) {
  was_rekeyed_ |= is_rekeying && context() != nullptr;
  return std::exchange(secrets_, secrets) != secrets && was_rekeyed_;
}

}  // namespace topod::net
