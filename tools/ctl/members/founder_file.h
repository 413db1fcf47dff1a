// The configuration file of a server that began alone. As it is, it would found an empty ensemble
// beside the one that has grown from it if its disk were lost. One thread.
#pragma once

#include <string>

#include "server/state/configuration.h"

namespace topod::ctl {

// Writes beginsEmpty=false into the file if it names fewer than two servers, says nothing about
// that key, and belongs to one of `members` on this machine. A sentence about what was done, or
// what is left to do; empty: nothing of this applies.
[[nodiscard]] std::string keep_from_founding(const std::string& file,
                                             const state::Configuration& members);

}  // namespace topod::ctl
