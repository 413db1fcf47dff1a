// How many members, or whole cells, an ensemble may lose and go on. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "server/zab/quorum.h"

namespace topod::ctl {

// Members that fail together: one voter alone, or all those of a cell.
using FailingParts = std::vector<std::set<uint32_t>>;

// The greatest number of parts that may be lost now, whichever they are. `up`: who serves. Counted
// up to four, as nobody has an ensemble that is to survive more.
[[nodiscard]] size_t losses_survived(const zab::Quorum& quorum, const FailingParts& parts,
                                     const std::set<uint32_t>& up);
// The same as a word: "two".
[[nodiscard]] std::string losses_text(const zab::Quorum& quorum, const FailingParts& parts,
                                      const std::set<uint32_t>& up);

}  // namespace topod::ctl
