// On the machine of a member its operator is super, without a password: by a key made of the secret
// that the members share. topod's configuration file says where that is. One thread.
#pragma once

#include <string>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/local_server.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// True: this session is super now. False: there is nothing here that proves it. `topod_config`:
// empty: the usual one, if it is there.
[[nodiscard]] Result<bool> log_in_as_operator(Znodes& znodes, const std::string& topod_config);

}  // namespace topod::ctl
