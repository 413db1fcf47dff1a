// The sessions and leases that own locks, as the members of an ensemble report them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/cli/target.h"
#include "tools/ctl/reports/discovery.h"

namespace topod::ctl {

struct Lease {
  int64_t ttl_ms = 0;
  // The time until the lease expires, or -1 if the leader has not answered.
  int64_t left_ms = -1;
  // The time since the last renewal that any member remembers, or since the lock was requested.
  int64_t idle_ms = INT64_MAX;
  // Every member that has answered takes the lock for abandoned (server/monitor/lock_owner.h).
  bool is_abandoned = true;

  // "renewed 5m ago, expires in 23h"
  [[nodiscard]] std::string text() const;
};

struct Owner {
  // The two ends of the owner's connection. Both are empty if no member has reported one.
  std::string client;
  std::string server;
  std::optional<Lease> lease;
  std::string login = {};
};

enum class OwnerState : uint8_t {
  kUnknown,  // a member that may have the connection has not answered
  kConnected,
  kDisconnected,  // the owner may still return
  kUnrenewed,     // the connection is open, but a long lease has not been renewed for minutes
  kAbandoned,     // the connection is closed, and a long lease has not been renewed since
  kPermanent,     // the key has no session or lease
};
[[nodiscard]] const char* name_of(OwnerState state);

struct Owners {
  // Adds one server's connections, and its answer to lcks.
  void add(const std::vector<Connection>& connections, std::string_view lcks,
           const std::string& server);

  [[nodiscard]] Owner of(int64_t session) const;
  [[nodiscard]] OwnerState state_of(int64_t session) const;
  // Explains why a lock of this owner needs an operator. The text is empty if it does not.
  [[nodiscard]] std::string trouble_of(int64_t session) const;

  // The session 0 is listed if a permanent key is in a lock's queue.
  std::map<int64_t, Owner> by_session;
  // Every member that may be serving clients has answered.
  bool is_complete = false;
};

// The list of sessions can be long, so it is only fetched `with_sessions`.
[[nodiscard]] Owners ask_owners(const std::vector<MemberReport>& members, const Asking& asking,
                                bool with_sessions = true);
// Asks the members behind this connection, and does not wait long for a silent one.
[[nodiscard]] Owners find_owners(const Target& target, const Znodes& znodes);

}  // namespace topod::ctl
