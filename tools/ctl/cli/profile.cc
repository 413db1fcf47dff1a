#include "tools/ctl/cli/profile.h"

#include <fmt/format.h>

#include <cstdlib>
#include <filesystem>

#include "tools/ctl/base/files.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

// An empty variable usually has its value from another one that is not set.
Result<void> refuse_empty_variables(const GlobalOptions& options) {
  if (!options.topod_config.empty() || !options.config_file.empty()) return {};
  for (const char* name :
       {"TOPOCTL_SERVERS", "TOPOCTL_CONTEXT", "TOPOCTL_SPHERE", "TOPOCTL_CONFIG"}) {
    const char* const value = std::getenv(name);
    if (value == nullptr || *value != '\0') continue;
    return failure(
        ExitCode::kUsage,
        fmt::format("{} is set but empty: give it a value, or unset it for the default servers",
                    name));
  }
  return {};
}

// A user who gives credentials wants to be taken for their owner, and not for the superuser.
bool has_credentials(const GlobalOptions& options) {
  return !(options.tls.ca + options.auth_file + environment_value("TOPOCTL_AUTH_FILE")).empty();
}

Result<SavedContext> chosen_context(const GlobalOptions& options, const ConfigFile& file) {
  std::string name =
      options.context.empty() ? environment_value("TOPOCTL_CONTEXT") : options.context;
  if (name.empty()) name = environment_value("TOPOCTL_SPHERE");  // Release 0.1.0 had this name.
  // Servers that are named outright belong to no context of the file, unless one is named too.
  if (!names_servers(options)) {
    TRY(refuse_empty_variables(options));
    name = file.default_context;
  }
  if (!name.empty() && !file.contexts.contains(name)) {
    return failure(ExitCode::kUsage, "the configuration file has no context " + name);
  }
  SavedContext context = name.empty() ? SavedContext() : file.contexts.at(name);
  if (!options.servers.empty()) context.servers = options.servers;
  if (context.servers.empty()) context.servers = environment_value("TOPOCTL_SERVERS");
  return context;
}

}  // namespace

Result<Profile> resolve_profile(const GlobalOptions& options, const ConfigFile& file) {
  Profile profile;
  SavedContext& context = profile.context;
  if (!options.uses_local_server) context = TRY(chosen_context(options, file));
  if (context.servers.empty()) {
    if (options.uses_local_server || !has_credentials(options)) {
      profile.local = TRY(find_local_server(options.topod_config));
    }
    context.servers = profile.local ? profile.local->address : kDefaultServers;
  }
  if (!options.root.empty()) context.root = options.root;
  if (context.root.empty()) context.root = kDefaultRoot;
  return profile;
}

std::string config_file_of(const GlobalOptions& options) {
  if (!options.config_file.empty()) return options.config_file;
  if (std::string named = environment_value("TOPOCTL_CONFIG"); !named.empty()) return named;
  const std::string base = environment_value("XDG_CONFIG_HOME");
  return (base.empty() ? home_directory() + "/.config" : base) + "/topoctl/config";
}

Result<ConfigFile> read_config_file(const GlobalOptions& options) {
  const std::string path = config_file_of(options);
  const bool was_named = !(options.config_file + environment_value("TOPOCTL_CONFIG")).empty();
  // Under sudo and in containers, HOME may be a directory that this user cannot enter.
  std::error_code hidden;
  if ((!was_named || options.creates_config) && !std::filesystem::exists(path, hidden)) return {};
  return parse_config_file(TRY(read_option_file(path)), path);
}

Result<void> check_named_files(const GlobalOptions& options) {
  const client::TlsFiles& tls = options.tls;
  for (const std::string& file :
       {options.config_file, options.topod_config, with_home(options.auth_file), with_home(tls.ca),
        with_home(tls.certificate), with_home(tls.key)}) {
    std::error_code error;
    // After an error, such as a directory that is closed to this user, reading it says why.
    if (file.empty() || file == "-" || std::filesystem::exists(file, error) || error) continue;
    return failure(ExitCode::kUsage, "there is no file " + file);
  }
  return {};
}

bool names_servers(const GlobalOptions& options) {
  return !(options.servers + options.context + environment_value("TOPOCTL_SERVERS") +
           environment_value("TOPOCTL_CONTEXT") + environment_value("TOPOCTL_SPHERE"))
              .empty();
}

bool has_only_defaults(const GlobalOptions& options) {
  return !names_servers(options) && !has_credentials(options) && refuse_empty_variables(options);
}

std::vector<std::pair<const char*, std::string>> selecting_options(const GlobalOptions& options) {
  std::vector<std::pair<const char*, std::string>> given = {
      {"--servers", options.servers},
      {"--context", options.context},
      {"--cell", options.cell.empty() && options.names_global ? "global" : options.cell},
      {"--root", options.root},
      {"--config", options.config_file},
      {"--topod-config", options.topod_config},
      {"--auth-file", options.auth_file},
      {"--tls-ca", options.tls.ca},
      {"--tls-cert", options.tls.certificate},
      {"--tls-key", options.tls.key}};
  std::erase_if(given, [](const auto& option) { return option.second.empty(); });
  return given;
}

}  // namespace topod::ctl
