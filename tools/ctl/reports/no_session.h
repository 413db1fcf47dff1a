// Why no server lets us in: one that serves nobody closes the connection, or says nothing, and
// answers four-letter words all the same.
#pragma once

#include "tools/client/client.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl {

// What to tell of this error, which `Client::connect` has given for these options.
[[nodiscard]] Failure no_session(const client::Error& error, const client::Options& options);

}  // namespace topod::ctl
