// The zxids that an undo takes back, as they are typed: 0x1..0x5@global,0x7@zone1,0x9@zone1.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "proto/ids.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl {

struct ZxidRange {
  Zxid first;
  Zxid last;  // included
};

// The ranges of each ensemble rise, and do not overlap. An empty name means the selected ensemble.
using Selection = std::map<std::string, std::vector<ZxidRange>>;

[[nodiscard]] Result<Selection> parse_selection(const std::string& text);
[[nodiscard]] std::string selection_text(const Selection& selection);

}  // namespace topod::ctl
