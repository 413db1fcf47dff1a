// The command line of topoctl: made from the table of commands, parsed, and carried out. Also the
// answer for what is asked wrongly: one sentence and the way to the help.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/target.h"

namespace topod::ctl {

// A parser with all commands. `chosen` is set while it parses.
class CommandLine {
 public:
  CommandLine();

  // Parses, runs, prints; the exit code of the process.
  [[nodiscard]] int run(int count, const char* const* arguments, ExplainFailure explain);

  [[nodiscard]] const CLI::App& app() const { return *app_; }

 private:
  struct Bound {
    CLI::App* app = nullptr;
    std::string name;
    Run run;
    Traits traits;
  };
  void add_global_options(CLI::App& app);
  void add(const Command& command);
  [[nodiscard]] CLI::App* parent_of(const std::string& group_name);
  [[nodiscard]] int complain(const CLI::ParseError& error, const std::string& unknown_word) const;
  [[nodiscard]] Result<int> run_parsed(const Bound& bound, ExplainFailure explain);

  GlobalOptions options_;
  std::unique_ptr<CLI::App> app_;
  std::vector<Bound> bound_;
};

}  // namespace topod::ctl
