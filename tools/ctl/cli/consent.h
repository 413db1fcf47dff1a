// Asks a person before something that has a price. One thread.
#pragma once

#include <string>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/target.h"

namespace topod::ctl {

// `cost`: a sentence without a full stop; empty: there is none. `yes`: it was accepted on the
// command line, which is the only way for scripts.
[[nodiscard]] Result<void> accept_cost(const std::string& cost, bool yes);
// The same of what scripts have always done: to them the cost is told, and they go on.
[[nodiscard]] Result<void> accept_or_tell(Console& console, const std::string& cost, bool yes);

// Standard input and standard error are terminals, so a person sees a question and can answer it.
[[nodiscard]] bool is_interactive();

}  // namespace topod::ctl
