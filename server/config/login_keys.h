// What the keys about clients' identities mean together. Pure.
#pragma once

#include <string>
#include <vector>

#include "server/config/config.h"
#include "server/config/fault.h"

namespace topod::config {

// What would keep everybody out, or leave nobody super.
[[nodiscard]] std::vector<Fault> find_login_faults(const Config& config);

// A client must prove an identity of one of these schemes. The list is empty if no login is needed.
[[nodiscard]] std::vector<std::string> required_schemes(const Config& config);

}  // namespace topod::config
