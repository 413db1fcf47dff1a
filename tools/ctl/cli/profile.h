// Chooses the global servers and the credentials from the command line, the environment, the
// configuration file and the server of this machine. No function here opens a session.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/cli/config_file.h"
#include "tools/ctl/cli/local_server.h"

namespace topod::ctl {

inline constexpr const char* kDefaultServers = "127.0.0.1:2181";
inline constexpr const char* kDefaultRoot = "/vitess/global";

// The options of the whole program. An option that was not given is empty.
struct GlobalOptions {
  std::string servers;
  std::string context;
  std::string cell;
  bool names_global = false;  // --cell global was given, which leaves `cell` empty.
  std::string root;
  std::string config_file;
  std::string topod_config;
  std::string auth_file;
  client::TlsFiles tls;
  double timeout_s = 10;
  bool is_timeout_explicit = false;  // If it is, topoctl also waits for servers to start.
  std::string output = "table";
  std::string colour = "auto";

  // The command sets these.
  bool uses_local_server = false;     // The environment and the configuration file are ignored.
  bool creates_config = false;        // A named configuration file may be missing.
  bool reports_config_error = false;  // The local server's bad configuration needs no warning.
};

struct Profile {
  SavedContext context;  // The options have been applied to it.
  std::optional<LocalServer>
      local;  // This is set if no servers were named, and the machine has one.
};
// `file` is not used with `uses_local_server`, and may then be empty.
[[nodiscard]] Result<Profile> resolve_profile(const GlobalOptions& options, const ConfigFile& file);

// Returns the file of topoctl's contexts: --config, TOPOCTL_CONFIG, or the one in the home
// directory.
[[nodiscard]] std::string config_file_of(const GlobalOptions& options);
[[nodiscard]] Result<ConfigFile> read_config_file(const GlobalOptions& options);
// Fails if a file that the command line names is missing, even if the command does not need it.
[[nodiscard]] Result<void> check_named_files(const GlobalOptions& options);
// The options or the environment name servers or a context.
[[nodiscard]] bool names_servers(const GlobalOptions& options);
// The user has left the choice of both the servers and the identity to topoctl.
[[nodiscard]] bool has_only_defaults(const GlobalOptions& options);
// Returns the options that select the same servers and credentials for another command.
[[nodiscard]] std::vector<std::pair<const char*, std::string>> selecting_options(
    const GlobalOptions& options);

}  // namespace topod::ctl
