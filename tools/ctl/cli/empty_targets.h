// Refuses an empty value where it would select a default target, such as another ensemble, server
// or set of changes. Such a value usually comes from a shell variable that is not set.
#pragma once

#include <CLI/CLI.hpp>

namespace topod::ctl {

inline constexpr const char* kEmptyTarget =
    "the value is empty, so nothing was done: give a value, or omit it for the default";

// Returns whether an option or operand selects what its command acts on.
[[nodiscard]] bool selects_target(const CLI::Option& option);

// Makes the parser refuse an empty value for those options of `app`.
void refuse_empty_targets(CLI::App& app);

}  // namespace topod::ctl
