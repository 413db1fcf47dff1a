#include "server/app/client_access.h"

#include <algorithm>
#include <utility>

#include "server/state/cluster_identity.h"
#include "server/system/logging.h"

namespace topod::server {

ClientAccess::Change ClientAccess::follow(const state::State& state) {
  if (config_.client_tls.authority_file.empty()) return Change::kNone;
  if (std::exchange(applied_, state.applied) == state.applied) return Change::kNone;
  const state::NodeSlot slot = state.tree.find(join::kClientsPath);
  const bool is_there = slot != state::kNoNode;
  const Zxid written = is_there ? state.tree.fields(slot).mzxid : Zxid();
  const bool is_named = state.tree.find(state::kClusterPath) != state::kNoNode;
  const bool has_opted = std::exchange(is_in_deployment_, is_named) != is_named;
  if (std::exchange(written_, written) == written)
    return has_opted ? Change::kAuthorities : Change::kNone;
  const std::string sole_authority = list_.sole_authority;
  list_ = join::ClientList::parse(is_there ? state.tree.data(slot).value_or("") : "");
  return has_opted || list_.sole_authority != sole_authority ? Change::kAuthorities
                                                             : Change::kClients;
}

void ClientAccess::tick(int64_t now_s) {
  constexpr int64_t kSecondsPerDay = 86'400;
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
