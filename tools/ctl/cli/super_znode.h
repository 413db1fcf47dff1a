// Znodes below /zookeeper that only the superuser can write. One thread.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// Empty if the znode does not exist.
[[nodiscard]] Result<std::string> read_super_znode(Znodes& znodes, std::string_view path);

// Creates the znode if necessary, so that only the superuser can read it. `change` is called again
// after a concurrent write or a lost answer, so it must be idempotent.
using ZnodeChange = std::function<Result<std::string>(std::string_view data)>;
[[nodiscard]] Result<void> change_super_znode(Znodes& znodes, std::string_view path,
                                              const ZnodeChange& change);
// The same for a child of /zookeeper/config, which every client can read.
[[nodiscard]] Result<void> change_public_znode(Znodes& znodes, std::string_view path,
                                               const ZnodeChange& change);

[[nodiscard]] bool is_superuser(Znodes& znodes);

}  // namespace topod::ctl
