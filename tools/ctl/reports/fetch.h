// Asks one server for its status or for a listing. Only `topoctl four` sends a four-letter command
// in another way. The functions block, and any thread may call them.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "tools/client/address.h"
#include "tools/client/tls.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/reports/connections.h"
#include "tools/ctl/reports/member.h"

namespace topod::ctl {

struct LocalServer;

// Says how members are asked.
struct Asking {
  int64_t timeout_ms = 0;
  const client::Tls* tls = nullptr;  // Null means plain text.
  // If set, the only server to ask is this one, and its files name the others if it cannot.
  const LocalServer* local = nullptr;
  state::ClusterIdentity expected = {};  // If this is empty, the identity of most servers counts.
  // These endpoints have just failed to answer. Their reports are used again instead of asking.
  std::map<std::string, MemberReport> unanswered = {};
};

// ZooKeeper and older members need a connection for each part, so a caller names the last part that
// it needs. A current member always sends all of them.
enum class UpTo : uint8_t { kState, kMetrics, kConfig };
[[nodiscard]] MemberReport ask_member(const client::Address& server, const Asking& asking,
                                      UpTo last = UpTo::kConfig);
// Asks a member again at the place where it was asked before.
[[nodiscard]] MemberReport ask_again(const MemberReport& member, const Asking& asking, UpTo last);

// Returns the answer to a command such as cons. The exit code of a failure is kForbidden if topoctl
// lacks the credentials, and kFailed if the whitelist lacks the command.
[[nodiscard]] Result<std::string> ask_listing(const MemberReport& member, std::string_view command,
                                              const Asking& asking);
// Returns a member's client connections, with their logins if it tells them.
[[nodiscard]] Result<std::vector<Connection>> ask_connections(const MemberReport& member,
                                                              const Asking& asking);

}  // namespace topod::ctl
