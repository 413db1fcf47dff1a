// Carries out what the tree says of clients (server/join/client_list.h): whose certificates no
// longer count, and who has a password. Only where the ensemble has a CA of its own, for elsewhere
// anybody may have written that znode. Loop thread only.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "server/config/config.h"
#include "server/join/client_list.h"
#include "server/replica/connection.h"
#include "server/state/state.h"

namespace topod::server {

class ClientAccess {
 public:
  explicit ClientAccess(const config::Config& config) : config_(config) {}

  enum class Change : uint8_t {
    kNone,
    kClients,
    kAuthorities,  // A CA was retired, or `is_in_deployment` has changed. The clients may have,
                   // too.
  };
  // Returns what has changed since the last call.
  [[nodiscard]] Change follow(const state::State& state);
  // Returns the revoked clients whose sessions and leases must end now. A confined client is due at
  // once. Any other client is due after the longest session timeout, so that a proxy can resume its
  // sessions with a new certificate. Revocations from before this server's start are not returned.
  [[nodiscard]] std::vector<replica::RevokedClient> take_revoked();
  // Of the file that `digestUsersFile` names.
  void set_users_of_file(state::DigestUsers users) { users_of_file_ = std::move(users); }
  // Warns, once a day, of certificates that end soon.
  void tick(int64_t now_s);

  [[nodiscard]] const join::ClientList& list() const { return list_; }
  [[nodiscard]] bool is_in_deployment() const { return is_in_deployment_; }
  [[nodiscard]] tls::Withdrawn withdrawn() const { return list_.withdrawn(); }
  [[nodiscard]] std::set<std::string> prefixes() const;
  // Returns the listed names, by the ids of their certificates.
  [[nodiscard]] std::map<ClientId, std::string> names() const;
  // Who may log in by digest. Nothing: whoever says so.
  [[nodiscard]] std::optional<state::DigestUsers> digest_users() const;

 private:
  void note_revocations(const join::ClientList& before);

  const config::Config& config_;
  std::optional<Zxid> applied_;  // when the list was looked at
  std::optional<Zxid> written_;  // the list that is known
  join::ClientList list_;
  std::multimap<int64_t, replica::RevokedClient> revoked_;  // by the second at which they are due
  int64_t now_s_ = 0;
  bool is_in_deployment_ = false;
  std::optional<state::DigestUsers> users_of_file_;
  int64_t warning_due_s_ = 0;
};

}  // namespace topod::server
