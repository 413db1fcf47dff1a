// Refuses a mirror whose operands are probably a mistake, before it changes anything.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/mirror/side.h"

namespace topod::ctl {

// Connects both sides. It fails if they are one tree, if a root belongs to the servers, or if
// `overwrite` would empty the target.
[[nodiscard]] Result<void> check_mirror_sides(MirrorSide& from, MirrorSide& to,
                                              const std::vector<std::string>& roots,
                                              bool overwrite);

}  // namespace topod::ctl
