#include "server/app/credentials.h"

#include <utility>

#include "server/config/operator_key.h"

namespace topod::server {

Result<std::shared_ptr<tls::PortKeys>> Credentials::load_client_keys() {
  config::TlsOptions tls = config_.client_tls;
  tls.with_http2 = true;
  client_keys_ = TRY(tls::PortKeys::load(tls, "ssl."));
  reloader_.add("client", client_keys_, [this] { users_.listener->check_certificates(); });
  return client_keys_;
}

void Credentials::follow_client_list() {
  if (!access_.follow(users_.replica->state())) return;
  if (auto users = access_.digest_users()) users_.replica->set_digest_users(std::move(*users));
  for (const auto& [port, keys] : users_.monitoring->keys()) keys->withdraw(access_.withdrawn());
  if (client_keys_) client_keys_->withdraw(access_.withdrawn());
  expiry_.set_clients(access_.list());
  users_.listener->check_certificates();
}

void Credentials::tick(int64_t wall_ms) {
  const int64_t now_s = wall_ms / 1'000;
  access_.tick(now_s);
  if (client_keys_) expiry_.set_rotation("client", client_keys_->rotation());
  // The peer and monitoring ports reload their keys themselves.
  if (const auto peers = users_.links->keys_expiry()) expiry_.note("quorum", *peers, now_s);
  for (const auto& [port, keys] : users_.monitoring->keys()) {
    expiry_.note(port, keys->expiry(), now_s);
    expiry_.set_outdated(port, keys->is_outdated());
  }
  expiry_.set_outdated("quorum", users_.links->has_unusable_keys());
  // An operator on this machine authenticates with a key that is derived from the peer secret.
  const net::PeerSecrets* secrets = users_.links->take_new_secrets();
  if (secrets != nullptr && config::members_may_change(config_)) {
    users_.replica->set_operator_keys(config::operator_keys(secrets->own, secrets->next));
  }
}

void Credentials::reload() {
  users_.links->refresh_keys();
  reloader_.look();
}

void Credentials::set_users_of_file(const state::DigestUsers& users) {
  access_.set_users_of_file(users);
  users_.replica->set_digest_users(*access_.digest_users());
}

}  // namespace topod::server
