// The options --at and --from, with which a command reads a past tree instead of the servers' tree.
#pragma once

#include <memory>
#include <string>

#include <CLI/CLI.hpp>

#include "tools/ctl/archive/local_history.h"
#include "tools/ctl/cli/context.h"
#include "tools/ctl/cli/result.h"

namespace topod::ctl {

struct PastOptions {
  std::string at;        // a time, an age or a zxid
  std::string from;      // a backup
  std::string data_dir;  // for `at`; empty for the local server
  [[nodiscard]] bool is_set() const { return !at.empty() || !from.empty(); }
};

// Declares --at and --from, and --data-dir unless the command has that option already.
void add_past_options(CLI::App& app, PastOptions& options);

// Prints the time and the zxid of the tree on standard error. `options.is_set()` must be true.
[[nodiscard]] Result<Past> load_past(Context& context, const PastOptions& options);

// Answers reads from this tree, whatever its ACLs say.
[[nodiscard]] std::shared_ptr<Znodes> znodes_of(std::shared_ptr<const Past> past);

// The past tree if one of the options is set, and otherwise `context.znodes()`.
[[nodiscard]] Result<std::shared_ptr<Znodes>> znodes_at(Context& context,
                                                        const PastOptions& options);

}  // namespace topod::ctl
