// What people have written for topoctl in an editor, on Windows perhaps. Pure functions; errors
// name the place.
#pragma once

#include <string>

#include "tools/ctl/base/json.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl {

// The text of a file with these bytes; `name` stands in errors.
[[nodiscard]] Result<std::string> written_text(std::string bytes, const std::string& name);
// The same for JSON: what cannot be read is named with its line and column.
[[nodiscard]] Result<Json> written_json(std::string bytes, const std::string& name);

}  // namespace topod::ctl
