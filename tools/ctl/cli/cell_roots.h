// The root paths of the cells, by which a path names its ensemble.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/cli/deployment.h"

namespace topod::ctl {

struct CellRoot {
  std::string cell;
  std::string path;
  bool is_in_global = false;  // the global ensemble has data at or below this path
};

// A registered cell without a readable CellInfo has the usual root, /vitess/CELL.
[[nodiscard]] Result<std::vector<CellRoot>> read_cell_roots(Znodes& global, const std::string& root,
                                                            const Registry& registry);

// A copy in the user's cache directory serves while the global ensemble at `servers` is down.
void cache_cell_roots(const std::string& servers, const std::vector<CellRoot>& roots);
[[nodiscard]] std::vector<CellRoot> cached_cell_roots(const std::string& servers);

// Returns the deepest root of a registered cell that contains `path`. The cell of the result is
// empty if the path belongs to the global ensemble. Fails if two ensembles have that root.
[[nodiscard]] Result<CellRoot> root_above(const std::vector<CellRoot>& roots,
                                          const Registry& registry, const std::string& path);

}  // namespace topod::ctl
