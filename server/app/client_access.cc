#include "server/app/client_access.h"

#include <algorithm>
#include <utility>

#include "server/state/cluster_identity.h"
#include "server/system/logging.h"

namespace topod::server {

namespace {

ClientId id_of_certificate(const std::string& name) {
  return replica::client_of(state::kSchemeX509, "CN=" + name);
}

}  // namespace

ClientAccess::Change ClientAccess::follow(const state::State& state) {
  if (config_.client_tls.authority_file.empty()) return Change::kNone;
  if (std::exchange(applied_, state.applied) == state.applied) return Change::kNone;
  const state::NodeSlot slot = state.tree.find(join::kClientsPath);
  const bool is_there = slot != state::kNoNode;
  const Zxid written = is_there ? state.tree.fields(slot).mzxid : Zxid();
  const bool is_named = state.tree.find(state::kClusterPath) != state::kNoNode;
  const bool has_opted = std::exchange(is_in_deployment_, is_named) != is_named;
  const bool is_first = !written_;
  if (std::exchange(written_, written) == written)
    return has_opted ? Change::kAuthorities : Change::kNone;
  const join::ClientList before = std::exchange(
      list_, join::ClientList::parse(is_there ? state.tree.data(slot).value_or("") : ""));
  if (!is_first) note_revocations(before);
  return has_opted || list_.sole_authority != before.sole_authority ? Change::kAuthorities
                                                                    : Change::kClients;
}

// A cell lists the confined clients of the global ensemble without their credentials, so only the
// times tell whether one of them is revoked.
void ClientAccess::note_revocations(const join::ClientList& before) {
  const auto is_in_use = [&](const std::string& prefix) {
    return std::ranges::any_of(list_.clients, [&](const auto& other) {
      return other.second.rights.prefix == prefix && other.second.made_s > other.second.revoked_s;
    });
  };
  for (const auto& [name, client] : list_.clients) {
    const auto known = before.clients.find(name);
    if (client.revoked_s <= (known == before.clients.end() ? 0 : known->second.revoked_s)) continue;
    const std::string& prefix = client.rights.prefix;
    const int64_t due_s = prefix.empty() ? now_s_ + config_.max_session_timeout_ms / 1'000 + 1 : 0;
    revoked_.insert({due_s,
                     {{id_of_certificate(name), replica::client_of(state::kSchemeDigest, name)},
                      client.revoked_s,
                      prefix.empty() || is_in_use(prefix) ? "" : prefix}});
  }
}

std::vector<replica::RevokedClient> ClientAccess::take_revoked() {
  std::vector<replica::RevokedClient> due;
  while (!revoked_.empty() && revoked_.begin()->first <= now_s_) {
    due.push_back(std::move(revoked_.extract(revoked_.begin()).mapped()));
  }
  return due;
}

std::set<std::string> ClientAccess::prefixes() const {
  std::set<std::string> prefixes;
  for (const auto& [name, client] : list_.clients) {
    if (!client.rights.prefix.empty()) prefixes.insert(client.rights.prefix);
  }
  return prefixes;
}

std::map<ClientId, std::string> ClientAccess::names() const {
  std::map<ClientId, std::string> names;
  for (const auto& [name, client] : list_.clients) names[id_of_certificate(name)] = name;
  return names;
}

void ClientAccess::tick(int64_t now_s) {
  constexpr int64_t kSecondsPerDay = 86'400;
  now_s_ = now_s;
  if (now_s < warning_due_s_) return;
  warning_due_s_ = now_s + kSecondsPerDay;
  for (const auto& [name, client] : list_.clients) {
    if (!client.ends_soon(now_s)) continue;
    system::log_warn("tls", "a client certificate expires soon: renew it with topoctl client",
                     {{"client", name}, {"days", (client.until_s - now_s) / kSecondsPerDay}});
  }
}

std::optional<state::DigestUsers> ClientAccess::digest_users() const {
  const auto& schemes = config_.enforce_auth_schemes;
  const bool passwords_let_in = config_.enforce_auth &&
                                !config_.client_tls.authority_file.empty() &&
                                std::ranges::find(schemes, state::kSchemeDigest) != schemes.end();
  if (!passwords_let_in && !users_of_file_) return std::nullopt;
  state::DigestUsers users = list_.digest_users();
  if (users_of_file_) users.insert(users_of_file_->begin(), users_of_file_->end());
  return users;
}

}  // namespace topod::server
