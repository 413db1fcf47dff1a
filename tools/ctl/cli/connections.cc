#include "tools/ctl/cli/connections.h"

#include <algorithm>
#include <utility>

#include "tools/ctl/base/files.h"
#include "tools/ctl/login/logins.h"

namespace topod::ctl {

namespace {

// A server may ask for no certificates, and then it does not know whose ours is. One that cannot
// tell is older than that.
bool is_known_by_certificate(client::Client& client, const client::Tls* tls) {
  if (tls == nullptr || !tls->has_certificate()) return false;
  const auto identities = client.who_am_i();
  return !identities || std::ranges::any_of(*identities, [](const client::Identity& identity) {
    return identity.scheme == "x509";
  });
}

std::function<std::unique_ptr<client::Login>(const std::string&)> login_of(const Credentials& one) {
  if (one.scheme == kKerberos) return ticket_login;
  const size_t colon = one.secret.find(':');
  return [user = one.secret.substr(0, colon), password = one.secret.substr(colon + 1)](
             const std::string&) { return password_login(user, password); };
}

}  // namespace

Connections Connections::without_sessions(std::optional<Leniency> leniency) const {
  Connections copy(explain_);
  copy.leniency_ = leniency.value_or(std::min(leniency_, Leniency::kStaleData));
  copy.credentials_ = credentials_;
  copy.tls_ = tls_;
  return copy;
}

Result<std::unique_ptr<client::Client>> Connections::open(const client::Options& options,
                                                          ExplainFailure explain) {
  auto client = client::Client::connect(options);
  if (client) return std::move(*client);
  return tl::unexpected(explain == nullptr ? Failure(client.error())
                                           : explain(client.error(), options));
}

int Connections::code_with_gaps(int code, const Console& console) const {
  constexpr size_t kNamed = 10;
  size_t count = 0;
  for (const auto& [addresses, znodes] : sessions_) {
    for (const std::string& path : znodes->left_out()) {
      if (++count <= kNamed) console.warn(path + " was skipped: its ACL does not permit reading");
    }
  }
  if (count > kNamed) console.warn("and " + std::to_string(count - kNamed) + " more");
  return code == 0 && count > 0 ? static_cast<int>(ExitCode::kForbidden) : code;
}

Result<std::shared_ptr<client::Tls>> Connections::tls(const client::TlsFiles& files) {
  if (files.ca.empty()) {
    return failure(ExitCode::kUsage,
                   "a client certificate requires TLS: also give the servers' CA with --tls-ca");
  }
  std::shared_ptr<client::Tls>& known =
      tls_[files.ca + "\n" + files.certificate + "\n" + files.key];
  if (known) return known;
  auto loaded = client::Tls::load(files);
  if (!loaded) return failure(ExitCode::kUsage, loaded.error());
  return known = std::move(*loaded);
}

Result<void> Connections::add_credentials(const std::string& auth_file, client::Options& options) {
  if (!credentials_.contains(auth_file)) {
    const auto text = TRY(read_option_file(auth_file));
    auto parsed = TRY(parse_auth_file(text, auth_file));
    credentials_[auth_file] = std::move(parsed);
  }
  for (const Credentials& one : credentials_[auth_file]) {
    if (one.scheme == kSasl || one.scheme == kKerberos) {
      options.log_in = login_of(one);
    } else {
      options.identities.push_back({one.scheme, one.secret});
    }
  }
  return {};
}

Result<std::unique_ptr<client::Client>> Connections::open_session(client::Options options,
                                                                  const Console& console) const {
  options.allows_read_only = leniency_ != Leniency::kNone;
  auto client = TRY(open(options, explain_));
  if (!client->is_read_only()) return client;
  // Another server may have a quorum, and it would answer at once.
  constexpr int32_t kLookMs = 1'000;
  options.allows_read_only = false;
  client::Options look = options;
  look.call_timeout_ms = std::min(options.call_timeout_ms, kLookMs);
  if (open(look)) return open(options);
  console.warn(client->server().text() + " has no quorum and is read-only: its data may be stale");
  return client;
}

Result<Znodes*> Connections::connect(const client::Options& options, const Console& console) {
  if (sessions_.contains(options.servers)) return sessions_[options.servers].get();
  auto client = TRY(open_session(options, console));
  const bool has_identity =
      options.has_identity() || is_known_by_certificate(*client, options.tls.get());
  std::unique_ptr<Znodes>& session = sessions_[options.servers];
  session = std::make_unique<Znodes>(options.servers, options.tls, has_identity, std::move(client));
  if (leniency_ == Leniency::kGaps) session->leave_out_unreadable();
  return session.get();
}

void Connections::drop(const Znodes& znodes) {
  std::erase_if(sessions_, [&](const auto& one) { return one.second.get() == &znodes; });
}

}  // namespace topod::ctl
