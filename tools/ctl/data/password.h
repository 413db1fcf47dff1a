// Passwords as people hand them over: typed without being shown, or as lines of a file. Never as an
// argument, which everybody on the machine could read. One thread.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/base/result.h"

namespace topod::ctl {

// One for each of these users, in their order. Without a file (- is standard input) they are asked
// for at the terminal, twice, for nobody sees what he types. Errors never hold what was read.
[[nodiscard]] Result<std::vector<std::string>> passwords_of(const std::vector<std::string>& users,
                                                            const std::string& file);

// A secret that is typed or pasted once; without a terminal it is all of standard input.
[[nodiscard]] Result<std::string> typed_unseen(const std::string& what);

}  // namespace topod::ctl
