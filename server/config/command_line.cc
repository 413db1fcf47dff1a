#include "server/config/command_line.h"

#include <CLI/CLI.hpp>

#include "server/config/decimal_options.h"
#include "server/config/version.h"

namespace topod::config {
namespace {

constexpr const char* kDescription =
    "topod: a replicated coordination service that speaks the ZooKeeper protocol and the etcd v3 "
    "API.";

constexpr const char* kExamples =
    "Examples:\n"
    "  topod --data-dir /var/lib/topod --client-port 2181\n"
    "      run a standalone server without a configuration file\n"
    "  topod --config /etc/topod/topod.cfg\n"
    "      run with a configuration file in the format of ZooKeeper's zoo.cfg\n"
    "  topod --config zoo.cfg --check --strict\n"
    "      validate a configuration without starting the server\n"
    "  topod --verify --data-dir /var/lib/topod\n"
    "      check the data of a stopped server for corruption\n\n"
    "SIGTERM shuts the server down gracefully. Exit codes: 0 success, 1 failure, 2 invalid "
    "command\n"
    "line or configuration, 3 corrupt data. The log goes to standard error.";

struct Flags {
  bool check = false;
  bool verify = false;
  bool version = false;
  std::string log_level;
};

void declare(CLI::App& app, CommandLine& line, Flags& flags) {
  app.add_option("-c,--config", line.config_file, "Configuration file (zoo.cfg format)")
      ->type_name("FILE");
  app.add_option("-d,--data-dir", line.overrides.data_dir, "Data directory; overrides dataDir")
      ->type_name("DIR");
  app.add_option("-p,--client-port", line.overrides.client_port,
                 "Port for clients, or 0 for any free port; overrides clientPort")
      ->check(CLI::Range(0, 65535))
      ->type_name("PORT");
  app.add_option("--client-address", line.overrides.client_address,
                 "Address to listen on for clients (default: all addresses)")
      ->type_name("ADDRESS");
  app.add_option("--port-file", line.port_file,
                 "Write the client port to this file once clients are served")
      ->type_name("FILE");
  app.add_option("--log-level", flags.log_level,
                 "trace, debug, info, warn or error (default: info)")
      ->type_name("LEVEL");
  app.add_flag("--strict", line.options.strict,
               "Treat unknown settings and suspicious paths as errors");
  app.add_flag("--check", flags.check, "Validate the command line and configuration, then exit");
  app.add_flag("--verify", flags.verify,
               "Check the data of a stopped server for corruption, then exit");
  app.add_flag("--discard-damaged", line.discard_damaged,
               "Start without corrupt data, which may lose writes; the files are kept");
  app.add_flag("--version", flags.version, "Print the version");
  app.set_help_flag("-h,--help", "Print this help");
  app.footer(kExamples);
  use_decimal_numbers(app);
}

tl::unexpected<CommandLineExit> mistake(const std::string& text) {
  return tl::unexpected(
      CommandLineExit{kExitBadConfig, "topod: " + text + "\nTry 'topod --help' for examples.\n"});
}

// What the options mean together.
tl::expected<CommandLine, CommandLineExit> settle(CommandLine line, const Flags& flags) {
  if (!flags.log_level.empty()) {
    line.overrides.log_level = system::parse_log_level(flags.log_level);
    if (!line.overrides.log_level) {
      return mistake("--log-level: expected trace, debug, info, warn or error");
    }
  }
  if (flags.check && flags.verify) return mistake("--check and --verify exclude each other");
  if (line.discard_damaged && (flags.check || flags.verify)) {
    return mistake("--discard-damaged cannot be used with --check or --verify");
  }
  if (flags.check) line.task = CommandLine::Task::kCheck;
  if (flags.verify) line.task = CommandLine::Task::kVerify;
  line.options.requires_client_port = !flags.verify;
  if (line.config_file) return line;
  if (!line.overrides.data_dir) return mistake("--config FILE or --data-dir DIR is needed");
  if (!line.overrides.client_port && line.options.requires_client_port) {
    return mistake("--client-port PORT is needed when there is no configuration file");
  }
  return line;
}

}  // namespace

tl::expected<CommandLine, CommandLineExit> parse_command_line(int count,
                                                              const char* const* arguments) {
  CommandLine line;
  Flags flags;
  CLI::App app(kDescription, "topod");
  declare(app, line, flags);
  // CLI11 reports by exceptions; none leaves this function.
  try {
    app.parse(count, arguments);
  } catch (const CLI::CallForHelp&) {
    return tl::unexpected(CommandLineExit{0, app.help()});
  } catch (const CLI::ParseError& error) {
    return mistake(error.what());
  }
  if (flags.version) {
    // The fixed date after the comma is only there for clients that parse `srvr`.
    const std::string_view protocol = protocol_version().substr(0, protocol_version().find(','));
    std::string text = "topod " + std::string(topod_version()) + " (ZooKeeper protocol " +
                       std::string(protocol) + ")\n";
    return tl::unexpected(CommandLineExit{0, std::move(text)});
  }
  return settle(std::move(line), flags);
}

}  // namespace topod::config
