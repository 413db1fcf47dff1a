#include "tools/ctl/cli/command_line.h"

#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <iterator>

#include "proto/base/log_format.h"
#include "server/config/decimal_options.h"
#include "server/config/version.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/completion.h"
#include "tools/ctl/cli/connect_string.h"
#include "tools/ctl/cli/empty_targets.h"
#include "tools/ctl/cli/habits.h"
#include "tools/ctl/cli/help_format.h"

namespace topod::ctl {

namespace {

constexpr const char* kIntroduction =
    "topoctl manages topod and ZooKeeper ensembles, and the Vitess topology in them.";

Result<void> apply_chroot(const std::string& chroot, CLI::App& app, const std::string& command,
                          Traits traits) {
  if (chroot.empty() || traits.chroot == Traits::Chroot::kIgnored) return {};
  if (traits.chroot == Traits::Chroot::kRefused) {
    return failure(ExitCode::kUsage, "`" + command + "` does not support a chroot: remove " +
                                         chroot +
                                         " from --servers, and start its paths or --root with it");
  }
  CLI::Option* option = app.get_option("path");
  const std::string path = chroot + (option->empty() ? "/" : option->results().front());
  option->clear();
  option->add_result(path);
  option->run_callback();
  return {};
}

int report_failure(const Failure& why) {
  print_error("topoctl", escaped(why.what));
  return static_cast<int>(why.code);
}

// An operand that was taken for an etcd key, and does not exist, is more likely a mistyped path.
Failure explain_missing_key(Failure why, const CLI::App& app,
                            const std::vector<std::string>& words) {
  const CLI::Option* option = app.get_option_no_throw("path");
  if (why.code != ExitCode::kNotFound || option == nullptr || option->empty()) return why;
  for (const std::string& word : words) {
    const std::string trouble = path_trouble(without_slash(word));
    if (trouble.empty() || !option->results().front().ends_with(path_of_operand(word))) continue;
    if (!word.empty()) return {ExitCode::kUsage, trouble + " (and no etcd key has that name)"};
  }
  return why;
}

// Why an option would have no effect, whatever the command does; empty: none would.
std::string useless_option(const CLI::App& program, const CLI::App& app) {
  // "locks PATH break PATH": what is said to the first word is not for the second.
  const CLI::App* parent = app.get_parent();
  if (parent == &program) return "";
  for (const CLI::Option* option : parent->get_options()) {
    if (option->count() == 0) continue;
    return option->results().front() + " has no effect before \"" + app.get_name() +
           "\": move it after the command, or remove it";
  }
  return "";
}

void add_group(std::vector<Command>& all, std::vector<Command> group) {
  all.insert(all.end(), std::make_move_iterator(group.begin()),
             std::make_move_iterator(group.end()));
}

bool wants_colour(const std::string& when) {
  if (when != "auto") return when == "always";
  const char* term = std::getenv("TERM");
  return isatty(STDOUT_FILENO) == 1 && std::getenv("NO_COLOR") == nullptr && term != nullptr &&
         std::string_view(term) != "dumb";
}

Format format_named(const std::string& name) {
  if (name == "json") return Format::kJson;
  return name == "text" ? Format::kText : Format::kTable;
}

}  // namespace

CLI::Option* takes_paths(CLI::Option* option) {
  return option->type_name(kPathType)->transform([](const std::string& text) {
    std::string valid = without_slash(text);
    if (const std::string trouble = path_trouble(valid); !trouble.empty()) {
      throw CLI::ValidationError(trouble);
    }
    return valid;
  });
}

CLI::Option* add_path(CLI::App& app, std::string& path) {
  return takes_paths(app.add_option("path", path, "znode path, such as /vitess/global"));
}

CLI::Option* add_path_or_key(CLI::App& app, std::string& path) {
  // This transformation runs before that of `add_path`.
  return add_path(app, path)
      ->transform(path_of_operand)
      ->description("znode path, such as /vitess/global, or etcd key");
}

std::vector<Command> all_commands() {
  std::vector<Command> all;
  add_group(all, data_commands());
  add_group(all, acl_commands());
  add_group(all, quota_commands());
  add_group(all, search_commands());
  add_group(all, watch_commands());
  add_group(all, transfer_commands());
  add_group(all, import_commands());
  all.push_back(history_command());
  all.push_back(undo_command());
  all.push_back(revert_command());
  add_group(all, takeover_commands());
  add_group(all, mirror_commands());
  add_group(all, cell_commands());
  add_group(all, topology_commands());
  add_group(all, lock_commands());
  add_group(all, setup_commands());
  all.push_back(proxy_command());
  add_group(all, ensemble_commands());
  add_group(all, ui_commands());
  all.push_back(top_command());
  add_group(all, listing_commands());
  add_group(all, member_commands());
  all.push_back(restart_command());
  add_group(all, maintenance_commands());
  add_group(all, backup_commands());
  add_group(all, help_commands());
  return all;
}

CommandLine::CommandLine() : app_(std::make_unique<CLI::App>(kIntroduction, "topoctl")) {
  app_->require_subcommand(1);
  app_->formatter(std::make_shared<HelpFormat>());
  // Options of the whole program may stand behind the command, as with kubectl.
  app_->fallthrough();
  add_global_options(*app_);
  refuse_empty_targets(*app_);
  for (const Command& command : all_commands()) add(command);
}

void CommandLine::add_global_options(CLI::App& app) {
  app.set_version_flag("--version", "topoctl " + std::string(config::topod_version()));
  app.add_option("--servers", options_.servers,
                 "addresses or URLs, with an optional /chroot (default: 127.0.0.1:2181)")
      ->type_name("HOST:PORT,...");
  app.add_option("--context", options_.context,
                 "use this context (named deployment) from the configuration file")
      ->type_name("NAME");
  app.add_option("--cell", options_.cell,
                 "use the servers of this cell, or `global` (default: those of the path)")
      ->type_name("NAME");
  takes_paths(app.add_option("--root", options_.root,
                             "root path of the global topology (default: /vitess/global)"));
  app.add_option("--config", options_.config_file,
                 "configuration file (default: ~/.config/topoctl/config)")
      ->type_name(kFileType);
  app.add_option("--topod-config", options_.topod_config,
                 "connect to the local server that uses this configuration file")
      ->type_name(kFileType);
  app.add_option("--auth-file", options_.auth_file,
                 "file with credentials (default: $TOPOCTL_AUTH_FILE)")
      ->type_name(kFileType);
  app.add_option("--tls-ca", options_.tls.ca, "use TLS, and trust the CA certificates in this file")
      ->type_name(kFileType);
  app.add_option("--tls-cert", options_.tls.certificate, "client certificate in PEM format")
      ->type_name(kFileType);
  app.add_option("--tls-key", options_.tls.key,
                 "its private key (default: in --tls-cert, or X.key for X.crt)")
      ->type_name(kFileType);
  app.add_option("--request-timeout", options_.timeout_s,
                 "seconds to wait for each response (default: 10), and for a server to start")
      ->type_name("S")
      ->transform(duration_in_seconds(0.05, 3'600));
  app.add_option("-o,--output", options_.output,
                 "table for people, json or text for scripts (default: table)")
      ->type_name("FORMAT")
      ->check(CLI::IsMember({"table", "json", "text"}));
  app.add_option("--color", options_.colour,
                 "when to use color; auto means only on a terminal (default: auto)")
      ->type_name("WHEN")
      ->check(CLI::IsMember({"auto", "always", "never"}));
}

CLI::App* CommandLine::parent_of(const std::string& group_name) {
  const auto& subcommands =
      app_->get_subcommands([&](const CLI::App* app) { return app->get_name() == group_name; });
  return subcommands.empty() ? nullptr : subcommands.front();
}

void CommandLine::add(const Command& command) {
  const size_t space = command.name.find(' ');
  CLI::App* parent = app_.get();
  std::string name = command.name;
  if (space != std::string::npos) {
    const std::string group_name = name.substr(0, space);
    name.erase(0, space + 1);
    parent = parent_of(group_name);
    if (parent == nullptr) {
      parent = app_->add_subcommand(group_name);
      parent->group(command.heading);
      parent->footer("Examples: topoctl " + group_name + " " + name + " --help\n");
      parent->require_subcommand(1);
      parent->fallthrough();
    }
  }
  CLI::App* app = parent->add_subcommand(name, command.summary);
  app->group(parent == app_.get() ? command.heading : "Commands");
  app->fallthrough();
  std::string examples = command.details.empty() ? "" : command.details + "\n\n";
  examples += "Examples:\n";
  for (const std::string& line : split<std::string>(trimmed(command.examples), '\n')) {
    examples += "  " + line + "\n";
  }
  app->footer(examples +
              "\n"
              "For global options, such as -o json, see topoctl help options\n");
  bound_.push_back({app, command.name, command.configure(*app), command.traits});
  config::use_decimal_numbers(*app);
  refuse_empty_targets(*app);
}

int CommandLine::complain(const CLI::ParseError& error, const std::string& unknown_word) const {
  if (error.get_exit_code() == 0) return app_->exit(error);  // help and version
  if (!unknown_word.empty()) return report_failure({ExitCode::kUsage, unknown_word});
  const CLI::App* at = app_.get();
  std::string name = "topoctl";
  while (!at->get_subcommands().empty()) {
    at = at->get_subcommands().front();
    name += " " + at->get_name();
  }
  std::string what = error.what();
  if (error.get_name() == "RequiredError" && at->get_require_subcommand_min() > 0) {
    what = "a command is missing";
  }
  if (error.get_name() == "ExcludesError") what += ": remove one of them";
  return report_failure({ExitCode::kUsage, what + "; see `" + name + " --help`"});
}

Result<int> CommandLine::run_parsed(const Bound& bound, ExplainFailure explain) {
  const ConnectString given = TRY(parse_connect_string(options_.servers));
  options_.servers = given.servers;
  options_.is_timeout_explicit = app_->count("--request-timeout") > 0;
  options_.names_global = options_.cell == state::kGlobalName;
  if (options_.names_global) options_.cell.clear();
  options_.reports_config_error = bound.traits.reports_config_error;
  TRY(check_named_files(options_));
  if ((!options_.cell.empty() || options_.names_global) && !bound.traits.takes_cell) {
    return failure(ExitCode::kUsage,
                   "`" + bound.name + "` does not connect to a cell: remove --cell");
  }
  const std::string useless = useless_option(*app_, *bound.app);
  if (!useless.empty()) return failure(ExitCode::kUsage, useless);
  if (!given.chroot.empty() && !options_.cell.empty()) {
    return failure(ExitCode::kUsage, "--cell does not support a chroot in --servers: use --root");
  }
  const Console console(Output(format_named(options_.output), wants_colour(options_.colour)));
  Target target = Target(options_, console, Connections(explain))
                      .preferring_local_server(bound.traits.needs_superuser);
  TRY(apply_chroot(given.chroot, *bound.app, bound.name, bound.traits));
  if (given.needs_tls) TRY(target.must_have_tls());
  // A command that takes several paths finds the ensemble of each one itself.
  const CLI::Option* path = bound.app->get_option_no_throw("path");
  if (path != nullptr && !path->empty() && path->get_items_expected_max() == 1) {
    target = target.of_path(without_slash(path->results().front()));
  }
  Result<int> ended = bound.run(target);
  target.console().flush();
  if (ended && target.console().failed()) {
    return failure(ExitCode::kFailed, "the output could not be written");
  }
  return ended;
}

int CommandLine::run(int count, const char* const* arguments, ExplainFailure explain) {
  const auto translation =
      translate(*app_, std::vector<std::string>(arguments + std::min(count, 1), arguments + count));
  if (!translation) return report_failure(translation.error());
  try {
    // The parser takes the words from the end.
    app_->parse(std::vector<std::string>(translation->words.rbegin(), translation->words.rend()));
  } catch (const CLI::ParseError& error) {
    return complain(error, translation->complaint);
  }
  for (const Bound& bound : bound_) {
    if (!bound.app->parsed() || !bound.app->get_subcommands().empty()) continue;
    const Result<int> ended = run_parsed(bound, explain);
    if (ended) return *ended;
    return report_failure(explain_missing_key(ended.error(), *bound.app, translation->words));
  }
  return static_cast<int>(ExitCode::kUsage);
}

}  // namespace topod::ctl
