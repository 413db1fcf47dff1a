// Lets the user change a value in an editor: the value goes to a file as JSON (a record) or as
// text, VISUAL or EDITOR is run on it, and what it leaves is encoded again. One thread; waits for
// the editor.
#pragma once

#include <functional>
#include <string>

#include "tools/client/core/request.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl {

// Gives the new value to `write`; if that fails, what was typed is kept in a file that the failure
// names. False: the value was left as it was. Bytes that are neither a record nor text are refused.
[[nodiscard]] Result<bool> edit_value(const std::string& path, const client::Data& data,
                                      const std::function<Result<void>(const std::string&)>& write);

}  // namespace topod::ctl
