#include "tools/ctl/cli/help_format.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "tools/ctl/cli/command.h"

namespace topod::ctl {

namespace {

constexpr const char* kMoreHelp = R"(
More help:
  topoctl COMMAND --help    the options and examples of one command
  topoctl help commands     what each command does
  topoctl help options      global options, such as --servers, --cell, -o json
  topoctl help exit-codes   the exit codes, for scripts
)";

constexpr const char* kSelectingServers = R"(
topoctl takes the servers from the first of these that is set: --servers, the context in
--context or TOPOCTL_CONTEXT, TOPOCTL_SERVERS, the default context of the configuration file,
127.0.0.1:2181. If the local server has no plain-text port there, or --topod-config names it,
topoctl connects to the socket in its data directory, where root is the superuser.

save-context adds a section to the configuration file, ~/.config/topoctl/config or TOPOCTL_CONFIG:
  default = prod
  [prod]
  # the servers and the root path of the global topology
  servers = g1:2181,g2:2181,g3:2181
  root = /vitess/global
  # PEM files without a password; tls-key works likewise
  tls-ca = ~/.config/topoctl/ca.pem
  tls-cert = ~/.config/topoctl/alice.pem
  # a cell's own section replaces auth-file and the TLS files
  [prod/zone1]
  # lines such as digest:user:password, sasl:user:password, or kerberos: for the ticket of kinit
  auth-file = ~/.config/topoctl/auth
)";

std::vector<const CLI::App*> commands_under(const CLI::App& program, const char* heading) {
  return program.get_subcommands([&](const CLI::App* one) { return one->get_group() == heading; });
}

}  // namespace

HelpFormat::HelpFormat() {
  column_width(28);
  label("SUBCOMMAND", "COMMAND");
  label("REQUIRED", "(required)");
}

std::string HelpFormat::make_help(const CLI::App* app, std::string name,
                                  CLI::AppFormatMode mode) const {
  if (app->get_parent() != nullptr) return Formatter::make_help(app, name, mode);
  std::string text = make_description(app) + make_usage(app, name) + "\nCommands:\n";
  for (const char* heading : group::kAll) {
    std::vector<std::string> names;
    for (const CLI::App* one : commands_under(*app, heading)) names.push_back(one->get_name());
    text += fmt::format("  {:24}  {}\n", heading, fmt::join(names, ", "));
  }
  return text + kMoreHelp;
}

std::string HelpFormat::make_option_opts(const CLI::Option* option) const {
  const std::string text = Formatter::make_option_opts(option);
  return text.substr(0, std::min(text.find(" Needs:"), text.find(" Excludes:")));
}

std::string HelpFormat::topic(const CLI::App& program, const std::string& name) const {
  if (name == "exit-codes") return kExitCodesText;
  if (name == "options") {
    return make_groups(&program, CLI::AppFormatMode::Normal).substr(1) + kSelectingServers;
  }
  if (name != "commands") return "";
  std::string text = "Commands:\n";
  for (const char* heading : group::kAll) {
    for (const CLI::App* one : commands_under(program, heading)) {
      if (one->get_require_subcommand_min() == 0) {
        text += fmt::format("  {:16}  {}\n", one->get_name(), one->get_description());
      }
      for (const CLI::App* part : one->get_subcommands({})) {
        text += fmt::format("  {:16}  {}\n", one->get_name() + " " + part->get_name(),
                            part->get_description());
      }
    }
  }
  return text;
}

}  // namespace topod::ctl
