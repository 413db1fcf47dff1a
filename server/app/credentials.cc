#include "server/app/credentials.h"

#include <ctime>
#include <utility>

#include "server/config/operator_key.h"
#include "server/config/peer_trust.h"
#include "server/join/messages.h"
#include "server/system/logging.h"

namespace topod::server {

namespace {

using Reloaded = Result<loop::Reloader::Apply>;

constexpr const char* kClientPortName = "client";
constexpr const char* kPeerPortName = "quorum";

Result<config::Secret> read_secret_file(const std::string& path, bool is_optional) {
  if (path.empty() || (is_optional && config::mark_of(path) == config::FileMark{})) return {};
  auto secret = config::read_peer_secret(path, is_optional, config::read_small_file);
  if (!secret) return failure(secret.error());
  if (!config::is_open_to_others(path)) return std::move(*secret);
  return failure("others can read or write " + path + ": " + config::kHowToClose);
}

}  // namespace

Result<Credentials::Keys> Credentials::load_keys(const std::string& port,
                                                 const config::TlsOptions& options,
                                                 const std::string& prefix,
                                                 const std::function<void()>& renewed) {
  Keys keys = TRY(tls::PortKeys::load(options, prefix));
  watch_keys(port, keys, renewed);
  return keys;
}

Result<Credentials::Keys> Credentials::load_client_keys() {
  config::TlsOptions tls = config_.client_tls;
  tls.with_http2 = true;
  return load_keys(kClientPortName, tls, "ssl.", [this] { follow_client_keys(true); });
}

void Credentials::watch_keys(const std::string& port, const Keys& keys,
                             const std::function<void()>& renewed) {
  ports_[port].keys = keys;
  expiry_.note(port, keys->expiry(), std::time(nullptr));
  const loop::Reloader::Apply apply = [this, port, keys, renewed](bool is_changed) {
    if (!is_changed) return;
    ports_[port].is_outdated = false;
    system::log(system::Event::kKeysRenewed, system::LogLevel::kInfo, "tls", "loaded new TLS keys",
                {{"port", port}});
    expiry_.note(port, keys->expiry(), std::time(nullptr));
    renewed();
  };
  const auto load = [keys, apply]() -> Reloaded {
    TRY(keys->read());
    return apply;
  };
  const auto failed = [this, port](const std::string& why) {
    ports_[port].is_outdated = true;
    system::log_error("tls", "cannot load the new TLS keys; the old ones stay in use",
                      {{"port", port}, {"why", why}});
  };
  reloader_.add({keys->initial_marks(), [keys] { return keys->needs_renewal(); }, load, failed});
}

Result<std::shared_ptr<http::Tokens>> Credentials::load_http_tokens() {
  if (config_.http_token_file.empty()) return nullptr;
  const auto marks = config::marks_of({config_.http_token_file});
  std::shared_ptr<http::Tokens> tokens = TRY(http::Tokens::load(config_.http_token_file));
  const auto load = [tokens]() -> Reloaded {
    TRY(tokens->read());
    return [](bool is_changed) {
      if (is_changed) system::log_info("http", "loaded new tokens");
    };
  };
  const auto failed = [](const std::string& why) {
    system::log_error("http", "cannot load the new tokens; the old ones stay in use",
                      {{"why", why}});
  };
  reloader_.add({.marks = marks, .load = load, .failed = failed});
  return tokens;
}

void Credentials::watch_logins(loop::LoginAdapter& logins) {
  const auto marks =
      config::marks_of({config_.digest_users_file, config_.jaas_file, config_.sasl_password_file});
  const auto load = [&logins, settings = config_]() -> Reloaded {
    const auto users = std::make_shared<sasl::Credentials>(TRY(sasl::read_credentials(settings)));
    return [&logins, users](bool is_changed) {
      logins.use(users);
      if (is_changed) system::log_info("login", "reloaded the login files");
    };
  };
  const auto failed = [](const std::string& why) {
    system::log_error("login",
                      "cannot load the changed login files; the previous credentials stay in use",
                      {{"why", why}});
  };
  reloader_.add({.marks = marks, .load = load, .failed = failed});
}

void Credentials::watch_peer_keys(net::PeerMesh& mesh) {
  if (const Keys& keys = mesh.keys().stores()) {
    watch_keys(kPeerPortName, keys, [&mesh] { mesh.renew_distrusted_links(); });
  }
  mesh_ = &mesh;
}

void Credentials::watch_peer_secrets() {
  const std::string own = config_.peer_secret_file;
  const std::string next = config_.peer_secret_next_file;
  if (own.empty() && next.empty()) return;
  const auto load = [this, own, next]() -> Reloaded {
    const bool is_rekeying = config::mark_of(join::rekey_file(own)) != config::FileMark{};
    net::PeerSecrets secrets;
    secrets.own = TRY(read_secret_file(own, false));
    secrets.next = TRY(read_secret_file(next, true));
    return [this, secrets, is_rekeying](bool) { use_peer_secrets(secrets, is_rekeying); };
  };
  const auto failed = [this](const std::string& why) {
    are_secrets_outdated_ = true;
    system::log_error("peer", "cannot load the new peer secrets; the old ones stay in use",
                      {{"why", why}});
  };
  // The secrets were read with the configuration, so their marks are unknown. No file has this one.
  const config::FileMark unknown{.size = -1};
  const config::FileMarks marks{{own, unknown}, {next, unknown}, {join::rekey_file(own), unknown}};
  reloader_.add({.marks = marks, .load = load, .failed = failed});
}

void Credentials::use_peer_secrets(const net::PeerSecrets& secrets, bool is_rekeying) {
  are_secrets_outdated_ = false;
  if (std::exchange(peer_secrets_, secrets) != secrets) {
    system::log(system::Event::kKeysRenewed, system::LogLevel::kInfo, "peer",
                "new secrets are in force for new links",
                {{"file", config_.peer_secret_file}, {"acceptsNext", !secrets.next.empty()}});
  }
  if (mesh_ != nullptr && mesh_->keys().set_secrets(secrets, is_rekeying)) {
    mesh_->renew_distrusted_links();
  }
  // An operator on this machine authenticates with a key that is derived from the peer secret.
  if (config::members_may_change(config_)) {
    users_.replica->set_operator_keys(config::operator_keys(secrets.own, secrets.next));
  }
}

void Credentials::follow_client_list() {
  const ClientAccess::Change change = access_.follow(users_.replica->state());
  if (change == ClientAccess::Change::kNone) return;
  if (auto users = access_.digest_users()) users_.replica->set_digest_users(std::move(*users));
  for (const auto& [name, port] : ports_) {
    port.keys->withdraw(access_.withdrawn());
    port.keys->set_in_deployment(access_.is_in_deployment());
  }
  expiry_.set_clients(access_.list());
  follow_client_keys(change == ClientAccess::Change::kAuthorities);
  users_.replica->set_listed_prefixes(access_.prefixes());
  users_.replica->set_listed_names(access_.names());
  end_revoked_clients();
}

void Credentials::end_revoked_clients() {
  for (const replica::RevokedClient& revoked : access_.take_revoked()) {
    users_.replica->client_revoked(revoked);
  }
}

// topoctl reads the state of a rotation right after it has changed the CA or the client list.
void Credentials::follow_client_keys(bool has_trust_changed) {
  const auto port = ports_.find(kClientPortName);
  if (port == ports_.end()) return;
  const auto rotation = port->second.keys->rotation();
  client_ca_ = rotation ? rotation->ca : "";
  expiry_.set_rotation(kClientPortName, rotation);
  users_.listener->close_withdrawn();
  if (has_trust_changed) users_.listener->verify_certificates();
  summarize_presented();
}

void Credentials::summarize_presented() {
  const net::PresentedCertificates& presented = users_.listener->presented();
  presented_version_ = presented.version();
  expiry_.set_presented(presented.summary(client_ca_));
}

void Credentials::tick(int64_t wall_ms) {
  const int64_t now_s = wall_ms / 1'000;
  access_.tick(now_s);
  end_revoked_clients();
  expiry_.set_outdated(kPeerPortName, are_secrets_outdated_);
  for (const auto& [name, port] : ports_) {
    expiry_.note(name, port.keys->expiry(), now_s);
    expiry_.set_outdated(name,
                         port.is_outdated || (name == kPeerPortName && are_secrets_outdated_));
  }
  // A long summary is made at most once a second.
  constexpr size_t kCheapSummaryConnections = 256;
  const bool is_due = std::exchange(ticked_s_, now_s) != now_s ||
                      users_.listener->socket_count() <= kCheapSummaryConnections;
  if (is_due && presented_version_ != users_.listener->presented().version()) summarize_presented();
  expiry_.warn_of_presented(now_s);
}

void Credentials::set_users_of_file(const state::DigestUsers& users) {
  access_.set_users_of_file(users);
  users_.replica->set_digest_users(*access_.digest_users());
}

}  // namespace topod::server
