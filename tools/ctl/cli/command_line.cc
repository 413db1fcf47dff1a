#include "tools/ctl/cli/command_line.h"

#include <unistd.h>

#include <algorithm>
#include <array>
#include <cstdlib>
#include <iterator>

#include "server/config/version.h"
#include "tools/ctl/cli/completion.h"
#include "tools/ctl/cli/text.h"

namespace topod::ctl {

namespace {

constexpr const char* kIntroduction =
    "topoctl manages topod and other servers that speak the ZooKeeper protocol: their data, locks\n"
    "and members, and the cells, keyspaces, shards and tablets of a Vitess topology.";

constexpr const char* kFooter =
    "topoctl takes the servers from the first of these that is set: --servers, the toposphere (a\n"
    "named deployment) in --sphere or TOPOCTL_SPHERE, TOPOCTL_SERVERS, the default toposphere of\n"
    "the configuration file, 127.0.0.1:2181. If the local server has no plain-text port there,\n"
    "topoctl connects to the socket in its data directory, where root is the superuser.\n\n"
    "The configuration file, ~/.config/topoctl/config or TOPOCTL_CONFIG:\n"
    "  default = production\n"
    "  [production]\n"
    "  # the servers and the root path of the global topology\n"
    "  servers = topo1:2181,topo2:2181,topo3:2181\n"
    "  root = /vitess/global\n"
    "  # a file with lines such as digest:user:password\n"
    "  auth-file = ~/.config/topoctl/auth\n"
    "  # same as --tls-ca; tls-cert and tls-key work likewise\n"
    "  tls-ca = ~/.config/topoctl/ca.pem\n"
    "The file does not list cells: --cell NAME reads their addresses from the global topology.\n\n"
    "Examples:\n"
    "  topoctl tree /vitess\n"
    "  topoctl --sphere production tablets --keyspace commerce\n"
    "  topoctl status -o json | jq .\n"
    "  topoctl get --help\n\n";

// They ask the global topology, or no server at all. What describes a toposphere (--servers, --root
// and the like) may stand before every command, as in an alias; --cell says what is asked.
constexpr std::array<std::string_view, 19> kWithoutCell = {
    "cells",    "cell add", "cell update", "cell delete", "keyspaces", "shards",     "show",
    "validate", "ui",       "backup",      "restore",     "help",      "completion", "init",
    "join",     "invite",   "client",      "leave",       "rekey"};

bool ignores_cell(const std::string& command) {
  return std::find(kWithoutCell.begin(), kWithoutCell.end(), command) != kWithoutCell.end();
}

// Why an option would have no effect, whatever the command does; empty: none would.
std::string useless_option(const GlobalOptions& options, const CLI::App& program,
                           const CLI::App& app, const std::string& command) {
  if (!options.cell.empty() && ignores_cell(command)) {
    return "`" + command + "` does not connect to a cell: remove --cell";
  }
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

std::vector<Command> all_commands() {
  std::vector<Command> all;
  add_group(all, data_commands());
  add_group(all, acl_commands());
  add_group(all, search_commands());
  add_group(all, watch_commands());
  add_group(all, transfer_commands());
  add_group(all, mirror_commands());
  add_group(all, cell_commands());
  add_group(all, topology_commands());
  add_group(all, ui_commands());
  add_group(all, lock_commands());
  add_group(all, setup_commands());
  add_group(all, ensemble_commands());
  all.push_back(top_command());
  add_group(all, member_commands());
  add_group(all, maintenance_commands());
  add_group(all, backup_commands());
  add_group(all, help_commands());
  return all;
}

CommandLine::CommandLine() : app_(std::make_unique<CLI::App>(kIntroduction, "topoctl")) {
  app_->require_subcommand(1);
  app_->footer(std::string(kFooter) + kExitCodesText);
  app_->get_formatter()->column_width(28);
  app_->get_formatter()->label("SUBCOMMAND", "COMMAND");
  app_->get_formatter()->label("REQUIRED", "(required)");
  // Options of the whole program may stand behind the command, as with kubectl.
  app_->fallthrough();
  add_global_options(*app_);
  for (const Command& command : all_commands()) add(command);
}

void CommandLine::add_global_options(CLI::App& app) {
  app.set_version_flag("--version", "topoctl " + std::string(config::topod_version()));
  app.add_option("--servers", options_.servers,
                 "comma-separated server addresses (default: 127.0.0.1:2181)")
      ->type_name("HOST:PORT,...");
  app.add_option("--sphere", options_.sphere,
                 "use this toposphere (named deployment) from the configuration file")
      ->type_name("NAME");
  app.add_option("--cell", options_.cell,
                 "connect to the servers of this cell instead of the global topology")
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
                 "private key of the client certificate (default: the --tls-cert file)")
      ->type_name(kFileType);
  app.add_option("--request-timeout", options_.timeout_s,
                 "seconds to wait for each response (default: 10)")
      ->type_name("S")
      ->check(CLI::Range(0.05, 3'600.0).description(""));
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
      parent = app_->add_subcommand(group_name, command.summary);
      parent->group(command.heading);
      parent->footer("Examples: topoctl " + group_name + " " + name + " --help\n");
      parent->require_subcommand(1);
      parent->fallthrough();
    } else if (group_name == "cell") {  // of the others, the first says it all
      parent->description(parent->get_description() + "; " + command.summary);
    }
  }
  CLI::App* app = parent->add_subcommand(name, command.summary);
  if (parent == app_.get()) app->group(command.heading);
  app->fallthrough();
  std::string examples = command.details.empty() ? "" : command.details + "\n\n";
  examples += "Examples:\n";
  for (const std::string& line : split(trimmed(command.examples), '\n')) {
    examples += "  " + line + "\n";
  }
  app->footer(examples +
              "\n"
              "For global options, such as -o json, see topoctl --help\n");
  bound_.push_back({app, command.name, command.configure(*app)});
}

int CommandLine::complain(const CLI::ParseError& error) const {
  if (error.get_exit_code() == 0) return app_->exit(error);  // help and version
  const CLI::App* at = app_.get();
  std::string name = "topoctl";
  while (!at->get_subcommands().empty()) {
    at = at->get_subcommands().front();
    name += " " + at->get_name();
  }
  std::string what = error.what();
  // What the parser calls a missing command may be one that it does not know.
  const std::vector<std::string> rest = app_->remaining(true);
  if (error.get_name() == "RequiredError" && at->get_require_subcommand_min() > 0) {
    what = rest.empty() ? "a command is missing" : "there is no command " + rest.front();
  }
  if (error.get_name() == "ExcludesError") what += ": remove one of them";
  std::fprintf(stderr, "topoctl: %s; see `%s --help`\n", escaped(what).c_str(), name.c_str());
  return static_cast<int>(ExitCode::kUsage);
}

int CommandLine::run(int count, const char* const* arguments) {
  try {
    app_->parse(count, arguments);
  } catch (const CLI::ParseError& error) {
    return complain(error);
  }
  Context context(options_, Output(format_named(options_.output), wants_colour(options_.colour)));
  for (const Bound& bound : bound_) {
    if (!bound.app->parsed() || !bound.app->get_subcommands().empty()) continue;
    const auto files = context.check_files();
    const std::string useless =
        files ? useless_option(options_, *app_, *bound.app, bound.name) : files.error().what;
    const Result<int> ended =
        useless.empty() ? bound.run(context) : failure(ExitCode::kUsage, useless);
    context.out().flush();
    if (!ended) {
      std::fprintf(stderr, "topoctl: %s\n", escaped(ended.error().what).c_str());
      return static_cast<int>(ended.error().code);
    }
    if (context.out().failed()) {
      std::fprintf(stderr, "topoctl: the output could not be written\n");
      return static_cast<int>(ExitCode::kFailed);
    }
    return *ended;
  }
  return static_cast<int>(ExitCode::kUsage);
}

}  // namespace topod::ctl
