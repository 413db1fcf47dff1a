// Who may join, as it stands in one znode that only super can read or write. It holds no secret.
// Pure; times in milliseconds since 1970.
//
//   last 3
//   invitation 8f3a01c2d4 1798000000000 2 -1 192.0.2.2
//   cell 17c09be4a1 1798000000000 eyJuYW1lIjoi...
//
// The first line has the highest server id so far. An invitation has its token's id, its expiry,
// the number of machines, the server that they replace, and the addresses that have used it.
//
// An invitation to create a cell is for one machine, and has a description of the cell in base64.
// It has its own keyword, so that an older server refuses the token instead of sending the peer
// secret.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "server/join/messages.h"

namespace topod::join {

inline constexpr std::string_view kInvitationsPath = "/zookeeper/invitations";

struct Invitation {
  std::string id;  // in hexadecimal
  int64_t until_ms = 0;
  uint32_t machines = 1;
  std::optional<uint32_t> replaces = {};
  std::vector<std::string> used_by = {};
  std::string new_cell = {};  // only topoctl reads it; empty in an invitation to join
};

struct Invitations {
  uint32_t last_server = 0;
  std::vector<Invitation> open;

  // Without those that have ended, and without lines that make no sense.
  [[nodiscard]] static Invitations parse(std::string_view text, int64_t now_ms);
  [[nodiscard]] std::string text() const;

  // One use by the machine at this address. The answer has its number, which no other server has
  // had since the first invitation; or why it is not let in, and then nothing has changed.
  [[nodiscard]] JoinResponse use(const JoinRequest& request, const std::string& address,
                                 const std::vector<uint32_t>& members);
};

}  // namespace topod::join
