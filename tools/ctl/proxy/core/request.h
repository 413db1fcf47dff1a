// Classifies a ZooKeeper request by what the proxy must do if its connection breaks before the
// reply. Pure.
#pragma once

#include <string_view>

#include "proto/codes.h"

namespace topod::ctl::proxy {

enum class RequestKind {
  kRepeatable,       // is sent again
  kWrite,            // fails with ConnectionLoss
  kCreateEphemeral,  // is settled by looking for its znode
  kDelete,           // becomes one of the others, once the znode's owner is known
  kDeleteExisting,   // is settled by looking for its znode
  kUnsettleable,     // closes the client's connection
  kPinning,          // does so even after its reply, because its effect cannot be restored
};

// `has_ephemerals`: the session may own ephemeral znodes.
[[nodiscard]] RequestKind classify(OpCode op, std::string_view body, bool has_ephemerals);

}  // namespace topod::ctl::proxy
