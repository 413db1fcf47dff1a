// What a client writes whose session began as a local one: whether it may, and what it is shown
// then. Pure functions.
#pragma once

#include <string>
#include <string_view>

#include "proto/codes.h"
#include "proto/ids.h"

namespace topod::replica {

// Whether the request would create an ephemeral znode. One that cannot be decoded does not.
[[nodiscard]] bool makes_ephemeral(OpCode op, std::string_view body);

// The error of such a request where local sessions may have none. A multi has one for each of its
// operations, which are appended to `out`, and is itself answered Ok.
[[nodiscard]] ErrorCode refuse_ephemeral(OpCode op, std::string_view body, std::string& out);

// In the result of a write, the client finds itself as the owner of its znodes: `session`, as the
// ensemble calls it, is replaced by `shown`, the id that the client knows. `bytes` end with the
// result, which begins at `place`.
void show_owner(OpCode op, SessionId session, SessionId shown, std::string& bytes, size_t place);

}  // namespace topod::replica
