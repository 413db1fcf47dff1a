// What this machine is called. No name server is asked. Any thread.
#pragma once

#include <string>
#include <vector>

namespace topod::config {

[[nodiscard]] std::string machine_name();
// Those at which other machines may reach it, IPv4 first.
[[nodiscard]] std::vector<std::string> machine_addresses();

}  // namespace topod::config
