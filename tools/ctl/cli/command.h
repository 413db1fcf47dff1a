// One sub-command: its name, help, options and what it does. The table of all commands is the only
// list of them: parsing, help and shell completion are made from it.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include <CLI/CLI.hpp>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/target.h"

namespace topod::ctl {

// The exit code of a command that did what it was asked: kOk, kFindings, or for `lock` whatever
// its command ended with.
using Run = std::function<Result<int>(const Target&)>;

inline constexpr int kDone = static_cast<int>(ExitCode::kOk);
inline constexpr int kFound = static_cast<int>(ExitCode::kFindings);

// The overview of `topoctl --help` lists the commands under these headings.
namespace group {
inline constexpr const char* kSetup = "Set up ensembles";
inline constexpr const char* kClients = "Connect clients";
inline constexpr const char* kHealth = "Check health";
inline constexpr const char* kConnections = "Inspect servers";
inline constexpr const char* kMembers = "Maintain members";
inline constexpr const char* kRecovery = "Recover";
inline constexpr const char* kTopology = "Inspect Vitess";
inline constexpr const char* kReading = "Read znodes";
inline constexpr const char* kWriting = "Change znodes";
inline constexpr const char* kLocks = "Use locks";
inline constexpr const char* kCopies = "Copy and migrate";
inline constexpr const char* kShell = "Other";
inline constexpr std::array kAll = {kSetup,   kClients,  kHealth,   kConnections,
                                    kMembers, kRecovery, kTopology, kReading,
                                    kWriting, kLocks,    kCopies,   kShell};
// The help omits a command with this heading, which is an earlier name of another one.
inline constexpr const char* kHidden = "";
}  // namespace group

// Says how the global options apply to a command.
struct Traits {
  enum class Chroot : uint8_t {
    kRefused,
    kIgnored,   // the command reads no znodes
    kPrefixed,  // the command's only path is its operand "path"
  };
  Chroot chroot = Chroot::kRefused;
  bool takes_cell = true;
  // The command prefers the local server's socket to the default context.
  bool needs_superuser = false;
  // The command itself reports that the local server's configuration is invalid.
  bool reports_config_error = false;
};
inline constexpr Traits kOnOnePath{.chroot = Traits::Chroot::kPrefixed};
inline constexpr Traits kOnServers{.chroot = Traits::Chroot::kIgnored};
inline constexpr Traits kOnMembers{.chroot = Traits::Chroot::kIgnored, .needs_superuser = true};
// The command asks the global ensemble, or no server at all.
inline constexpr Traits kWithoutCell{.takes_cell = false};

struct Command {
  std::string name;  // "ls", or "member add" of the group "member"
  std::string heading;
  std::string summary;
  std::string details;   // may be empty
  std::string examples;  // lines of a shell
  // Declares options, bound to values that live as long as the returned function.
  std::function<Run(CLI::App&)> configure;
  Traits traits = {};
};

// Of a command that has no options of its own.
struct NoOptions {};
inline void declare_nothing(CLI::App& /*app*/, NoOptions& /*options*/) {}

// For `configure`: makes the options, declares them, and binds them to what runs.
template <class Options>
[[nodiscard]] std::function<Run(CLI::App&)> with_options(void (*declare)(CLI::App&, Options&),
                                                         Result<int> (*run)(const Target&,
                                                                            const Options&)) {
  return [=](CLI::App& app) -> Run {
    auto options = std::make_shared<Options>();
    declare(app, *options);
    return [options, run](const Target& target) { return run(target, *options); };
  };
}

// The same for a command that writes nothing.
template <class Options>
[[nodiscard]] std::function<Run(CLI::App&)> reading(void (*declare)(CLI::App&, Options&),
                                                    Result<int> (*run)(const Target&,
                                                                       const Options&),
                                                    Leniency leniency = Leniency::kStaleData) {
  return [configure = with_options(declare, run), leniency](CLI::App& app) -> Run {
    return [bound = configure(app), leniency](const Target& given) -> Result<int> {
      const Target target =
          given.reads_past()
              ? given
              : given.with_connections(given.connections().without_sessions(leniency));
      const int code = TRY(bound(target));
      return leniency == Leniency::kGaps
                 ? target.connections().code_with_gaps(code, target.console())
                 : code;
    };
  };
}

// Of an option whose number cannot be less than nothing.
[[nodiscard]] inline CLI::Validator not_negative() { return CLI::Range(0.0, 1e15).description(""); }

// Transforms a duration, such as 90s or 1h30m, into a number of the option's unit, which a plain
// number already has. The limits are in that unit too.
[[nodiscard]] CLI::Validator duration_in_seconds(double least = 0, double most = 1e15);
// The same for an option that holds a whole number. A fraction of the unit is refused.
[[nodiscard]] CLI::Validator duration_in_units(int64_t unit_ms, int64_t least, int64_t most);

// Completion of shells: an option whose type name is one of these is completed by what it means.
inline constexpr const char* kPathType = "PATH";
inline constexpr const char* kFileType = "FILE";
inline constexpr const char* kDirectoryType = "DIR";

// Of an option: paths of znodes that can be, without a slash at their end.
CLI::Option* takes_paths(CLI::Option* option);
// A path of a znode; a slash at its end is taken away.
CLI::Option* add_path(CLI::App& app, std::string& path);
// The same for reading commands, `undo` and `revert`. An invalid path is taken as an etcd key.
CLI::Option* add_path_or_key(CLI::App& app, std::string& path);

[[nodiscard]] Command put_command();
[[nodiscard]] std::vector<Command> data_commands();
[[nodiscard]] std::vector<Command> acl_commands();
[[nodiscard]] std::vector<Command> quota_commands();
[[nodiscard]] std::vector<Command> search_commands();
[[nodiscard]] std::vector<Command> watch_commands();
[[nodiscard]] std::vector<Command> transfer_commands();
[[nodiscard]] std::vector<Command> import_commands();
[[nodiscard]] Command history_command();
[[nodiscard]] Command undo_command();
[[nodiscard]] Command revert_command();
[[nodiscard]] std::vector<Command> mirror_commands();
[[nodiscard]] std::vector<Command> cell_commands();
[[nodiscard]] std::vector<Command> topology_commands();
[[nodiscard]] std::vector<Command> ui_commands();
[[nodiscard]] std::vector<Command> lock_commands();
[[nodiscard]] std::vector<Command> setup_commands();
[[nodiscard]] std::vector<Command> takeover_commands();
[[nodiscard]] std::vector<Command> ensemble_commands();
[[nodiscard]] Command doctor_command();
[[nodiscard]] Command record_command();
[[nodiscard]] Command top_command();
[[nodiscard]] Command proxy_command();
[[nodiscard]] std::vector<Command> listing_commands();
[[nodiscard]] std::vector<Command> member_commands();
[[nodiscard]] Command recover_command();
[[nodiscard]] Command restart_command();
[[nodiscard]] std::vector<Command> maintenance_commands();
[[nodiscard]] std::vector<Command> backup_commands();
[[nodiscard]] std::vector<Command> help_commands();

// All of the above, in the order of `--help`.
[[nodiscard]] std::vector<Command> all_commands();

}  // namespace topod::ctl
