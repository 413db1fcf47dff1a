#include "server/net/peer/keys.h"

#include <algorithm>
#include <chrono>
#include <utility>

#include <asio/post.hpp>

#include "server/config/peer_trust.h"
#include "server/join/messages.h"
#include "server/system/logging.h"
#include "server/tls/context.h"
#include "server/tls/self_signed.h"

namespace topod::net {

namespace {
constexpr auto kLookAtFiles = std::chrono::seconds(10);

// Reads the file if it is another one than before. An error leaves the secret as it was.
void follow(const std::string& path, bool may_be_missing,
            std::optional<config::FileMark>& known_mark, config::Secret& secret, bool& is_unusable,
            std::vector<std::string>& errors) {
  if (path.empty()) return;
  const config::FileMark mark = config::mark_of(path);
  if (mark == known_mark) return;
  known_mark = mark;
  is_unusable = false;
  if (may_be_missing && mark == config::FileMark{}) {
    secret = {};
    return;
  }
  auto read = config::read_peer_secret(path, may_be_missing, config::read_small_file);
  is_unusable = true;
  if (!read) {
    errors.push_back(read.error());
  } else if (config::is_open_to_others(path)) {
    errors.push_back("others can read or write " + path + ": " + config::kHowToClose);
  } else {
    secret = std::move(*read);
    is_unusable = false;
  }
}
}  // namespace

PeerKeys::PeerKeys(asio::io_context& io, const PeerOptions& options)
    : io_(io),
      secret_file_(options.secret_file),
      next_secret_file_(options.next_secret_file),
      tls_(options.tls),
      name_("server " + std::to_string(options.self.value())),
      secrets_(options.secrets),
      timer_(io) {}

Result<> PeerKeys::load() {
  if (!tls_.dials && !tls_.accepts) return {};
  config::TlsOptions files = tls_.files;
  // Both ends are of this program. What a session of the newer version exports is bound to all of
  // its handshake, without conditions.
  if (files.with_tls_1_3) files.with_tls_1_2 = false;
  if (!files.keys.path.empty()) {
    files.peer_certificate = config::PeerCertificate::kNeeded;
    stores_ = TRY(tls::PortKeys::load(files, "ssl.quorum."));
    expiry_ = stores_->expiry();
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

void PeerKeys::start(std::function<void()> trust_changed) {
  trust_changed_ = std::move(trust_changed);
  if (secret_file_.empty() && next_secret_file_.empty() && stores_ == nullptr) return;
  thread_ = std::make_unique<asio::thread_pool>(1);
  wait();
}

void PeerKeys::wait() {
  timer_.expires_after(kLookAtFiles);
  timer_.async_wait([this](const asio::error_code& error) {
    if (error || thread_ == nullptr) return;
    refresh();
    wait();
  });
}

void PeerKeys::stop() {
  timer_.cancel();
  thread_.reset();
}

void PeerKeys::refresh() {
  if (thread_ == nullptr) return;
  is_asked_again_ = is_reading_;
  if (std::exchange(is_reading_, true)) return;
  asio::post(*thread_, [this, known = secrets_] {
    asio::post(io_, [this, news = read(known)] { take(news); });
  });
}

PeerKeys::News PeerKeys::read(PeerSecrets known) {
  News news{.secrets = std::move(known)};
  news.is_rekeyed = config::mark_of(join::rekey_file(secret_file_)) != config::FileMark{};
  follow(secret_file_, false, secret_mark_, news.secrets.own, is_secret_unusable_, news.errors);
  follow(next_secret_file_, true, next_secret_mark_, news.secrets.next, is_next_secret_unusable_,
         news.errors);
  news.has_unusable_secret = is_secret_unusable_ || is_next_secret_unusable_;
  if (stores_ == nullptr) return news;
  if (const Result<bool> refreshed = stores_->refresh()) {
    news.has_new_keys = *refreshed;
  } else {
    news.errors.push_back(refreshed.error().text());
  }
  news.expiry = stores_->expiry();
  return news;
}

void PeerKeys::take(const News& news) {
  if (thread_ == nullptr) return;
  is_reading_ = false;
  for (const std::string& why : news.errors) {
    system::log_error("peer", "a file cannot be used: what it held before stays in force",
                      {{"why", why}});
  }
  was_rekeyed_ |= news.is_rekeyed && context() != nullptr;
  if (news.secrets != secrets_) {
    secrets_ = news.secrets;
    system::log(system::Event::kKeysRenewed, system::LogLevel::kInfo, "peer",
                "new secrets are in force for new links",
                {{"file", secret_file_}, {"acceptsNext", !secrets_.next.empty()}});
    if (was_rekeyed_) trust_changed_();
  }
  expiry_ = news.expiry;
  has_unusable_secret_ = news.has_unusable_secret;
  if (news.has_new_keys) {
    system::log(system::Event::kKeysRenewed, system::LogLevel::kInfo, "peer",
                "new keys of TLS are in force",
                {{"expiresS", news.expiry.value_or(tls::Expiry{}).certificate_s}});
    trust_changed_();
  }
  if (is_asked_again_) refresh();
}

}  // namespace topod::net
