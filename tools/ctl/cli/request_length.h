// How long a request servers take (jute.maxbuffer). They tell nobody: on a longer one they close
// the connection, as if they had died. Found out by requests that do nothing and are as long as
// wished. One thread.
#pragma once

#include <cstddef>
#include <optional>

#include "tools/client/client.h"

namespace topod::ctl {

[[nodiscard]] size_t length_of(const client::Request& request);

// Nothing if no server answers at all.
[[nodiscard]] std::optional<bool> is_taken(client::Client& client, size_t length);
// The longest that is taken, where this length is not.
[[nodiscard]] std::optional<size_t> longest_taken(client::Client& client, size_t refused);

}  // namespace topod::ctl
