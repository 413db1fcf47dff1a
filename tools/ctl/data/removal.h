// Removing a whole subtree, children before parents. One thread.
#pragma once

#include <cstddef>
#include <functional>
#include <string>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// Calls `visit` for every znode that a removal would delete, children before their parent. Refuses
// the paths that belong to the server.
[[nodiscard]] Result<void> visit_bottom_up(
    Znodes& znodes, const std::string& root,
    const std::function<Result<void>(const std::string&)>& visit);

// How many were removed. What others create meanwhile is removed as well, a few times over.
[[nodiscard]] Result<size_t> remove_subtree(Znodes& znodes, const std::string& root);

}  // namespace topod::ctl
