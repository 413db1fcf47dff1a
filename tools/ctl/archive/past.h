// The options --at and --from, with which a command reads a past tree instead of the servers' tree.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "tools/ctl/archive/history_source.h"
#include "tools/ctl/cli/command.h"

namespace topod::ctl {

struct PastOptions {
  std::string at;                 // a time, an age or a zxid
  std::vector<std::string> from;  // backups; several only for a topology
  std::string data_dir;           // for `at`; empty for the servers that topoctl connects to
  [[nodiscard]] bool is_set() const { return !at.empty() || !from.empty(); }
  [[nodiscard]] bool is_offline() const { return !from.empty() || !data_dir.empty(); }
};

// Declares --at and --from, and --data-dir unless the command has that option already.
void add_past_options(CLI::App& app, PastOptions& options);

// Prints the time and the zxid of the tree on standard error. `options.is_set()` must be true.
[[nodiscard]] Result<Past> load_past(const Target& target, const PastOptions& options,
                                     const PastScope& scope = {});

// Answers reads from this tree, whatever its ACLs say.
[[nodiscard]] std::shared_ptr<Znodes> znodes_of(std::shared_ptr<const Past> past);

// The part of the past that a command reads: some levels of its path, or all ensembles.
enum class Reads { kZnode, kChildren, kSubtree, kTopology };

// Gives a reading command the options --at and --from. With one of them, its target returns past
// trees, so the command itself needs to know nothing of them.
[[nodiscard]] std::function<Run(CLI::App&)> at_any_time(Reads reads,
                                                        std::function<Run(CLI::App&)> configure);

}  // namespace topod::ctl
