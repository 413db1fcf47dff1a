// help; completion: what makes a shell complete our commands.
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/command_line.h"
#include "tools/ctl/cli/completion.h"
#include "tools/ctl/cli/habits.h"
#include "tools/ctl/cli/help_format.h"

namespace topod::ctl {

namespace {

struct CompletionOptions {
  std::string shell = "bash";
};

void declare_completion(CLI::App& app, CompletionOptions& options) {
  app.add_option("shell", options.shell, "bash or zsh")
      ->type_name("SHELL")
      ->required()
      ->check(CLI::IsMember({"bash", "zsh"}));
}

Result<int> run_completion(const Target& target, const CompletionOptions& options) {
  const CommandLine line;
  target.console().print_data(options.shell == "zsh" ? zsh_completion(line.app())
                                                     : bash_completion(line.app()));
  return kDone;
}

struct HelpOptions {
  std::vector<std::string> command;
};

void declare_help(CLI::App& app, HelpOptions& options) {
  app.add_option("command", options.command,
                 "a command such as cells add, or a topic: commands, options, exit-codes")
      ->type_name("COMMAND");
}

Result<int> run_help(const Target& target, const HelpOptions& options) {
  const CommandLine line;
  const CLI::App* app = &line.app();
  const std::string topic =
      options.command.size() == 1 ? HelpFormat().topic(*app, options.command[0]) : "";
  if (!topic.empty()) {
    target.console().print_data(topic);
    return kDone;
  }
  std::string before;
  const Translation translation = TRY(translate(*app, options.command));
  for (const std::string& word : translation.words) {
    if (word.starts_with('-')) break;  // part of an alias
    before += (before.empty() ? "" : " ") + app->get_name();
    app = subcommand_named(*app, word);
    if (app == nullptr) return failure(ExitCode::kUsage, "there is no command " + word);
  }
  target.console().print_data(app->help(before));
  return kDone;
}

}  // namespace

std::vector<Command> help_commands() {
  return {
      {"help", group::kShell, "show help for topoctl or one of its commands", "",
       "topoctl help\n"
       "topoctl help cells add",
       with_options(declare_help, run_help), kWithoutCell},
      {"completion", group::kShell, "print a shell completion script for commands and paths", "",
       "source <(topoctl completion bash)\n"
       "topoctl completion bash > /etc/bash_completion.d/topoctl",
       with_options(declare_completion, run_completion), kWithoutCell}};
}

}  // namespace topod::ctl
