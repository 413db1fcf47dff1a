#include "server/loop/login_adapter.h"

#include <algorithm>
#include <array>
#include <utility>

#include <asio/post.hpp>

#include "proto/base/codecs.h"
#include "server/system/logging.h"

namespace topod::loop {

namespace {

// Whom Apache ZooKeeper lets pass everywhere, whatever `superUser` says.
constexpr std::string_view kSuperUser = "super";

std::vector<state::AuthId> ids_of(const std::string& user, const config::Config& config) {
  std::vector<state::AuthId> ids = {{std::string(state::kSchemeSasl), user}};
  const std::vector<std::string>& supers = config.sasl_supers;
  if (user == kSuperUser || std::find(supers.begin(), supers.end(), user) != supers.end()) {
    ids.push_back({std::string(state::kSchemeSuper), user});
  }
  return ids;
}

}  // namespace

LoginAdapter::LoginAdapter(asio::io_context& io, const config::Config& config,
                           system::Entropy& entropy, Events events)
    : io_(io), config_(config), entropy_(entropy), events_(std::move(events)) {}

Result<> LoginAdapter::start() {
  use(std::make_shared<const sasl::Credentials>(TRY(sasl::read_credentials(config_))));
  if (!credentials_->passwords.empty()) {
    system::log_warn("login",
                     "DIGEST-MD5 logins are enabled: this obsolete mechanism (RFC 6331) protects "
                     "passwords poorly against eavesdroppers. Prefer certificates or Kerberos",
                     {{"users", credentials_->passwords.size()}});
  }
  return {};
}

void LoginAdapter::use(std::shared_ptr<const sasl::Credentials> credentials) {
  credentials_ = std::move(credentials);
  if (credentials_->digest_users) events_.digest_users_read(*credentials_->digest_users);
}

void LoginAdapter::step(replica::LoginStep step) {
  std::shared_ptr<sasl::Login>& login = logins_[step.connection];
  if (login == nullptr) login = std::make_shared<sasl::Login>(credentials_, new_nonce());
  // A login has one step at a time, so that no other thread uses it meanwhile.
  worker_.post([this, login, step = std::move(step)] {
    asio::post(
        io_, [this, id = step.connection, reply = login->take(step.token)] { answer(id, reply); });
  });
}

void LoginAdapter::answer(ConnectionId id,
                          const tl::expected<sasl::LoginReply, std::string>& reply) {
  const auto login = logins_.find(id);
  if (login == logins_.end()) return;  // its connection has closed
  replica::LoginAnswer answer{.connection = id};
  if (!reply) {
    answer.refusal = reply.error();
  } else {
    answer.token = reply->token;
    if (!reply->user.empty()) answer.ids = ids_of(reply->user, config_);
  }
  if (!reply || !reply->user.empty()) logins_.erase(login);
  events_.answered(std::move(answer));
}

std::string LoginAdapter::new_nonce() {
  std::array<uint8_t, 16> bytes{};
  entropy_.fill(bytes);
  return to_hex(bytes);
}

}  // namespace topod::loop
