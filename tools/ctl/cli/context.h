// The context of a command: its output, and the servers that the options, the environment, the
// configuration file and the deployment's registry select. The class is not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/base/files.h"
#include "tools/ctl/base/output.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/cell_roots.h"
#include "tools/ctl/cli/config_file.h"
#include "tools/ctl/cli/connections.h"
#include "tools/ctl/cli/deployment.h"
#include "tools/ctl/cli/local_server.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// The options of the whole program. An option that was not given is empty.
struct GlobalOptions {
  std::string servers;
  std::string sphere;
  std::string cell;
  bool names_global = false;  // --cell global was given, which leaves `cell` empty
  std::string root;
  std::string config_file;
  std::string topod_config;
  std::string auth_file;
  client::TlsFiles tls;
  double timeout_s = 10;
  bool is_timeout_explicit = false;  // then topoctl also waits for servers to start
  std::string output = "table";
  std::string colour = "auto";
};

inline constexpr const char* kDefaultServers = "127.0.0.1:2181";
inline constexpr const char* kDefaultRoot = "/vitess/global";

class Context {
 public:
  Context(GlobalOptions options, Output output, Connections connections)
      : options_(std::move(options)), output_(output), connections_(std::move(connections)) {}

  [[nodiscard]] Output& out() { return output_; }
  [[nodiscard]] const GlobalOptions& options() const { return options_; }
  [[nodiscard]] Connections& connections() { return connections_; }
  // The timeout for details that a command can do without.
  [[nodiscard]] int64_t short_timeout_ms() const {
    return std::max<int64_t>(timeout_ms() / 10, 1'000);
  }
  // Later connections get the short timeout.
  void shorten_timeout() { options_.timeout_s = static_cast<double>(short_timeout_ms()) / 1000; }
  [[nodiscard]] int64_t timeout_ms() const {
    return static_cast<int64_t>(options_.timeout_s * 1000);
  }

  // Unless --cell is given, this path will select the ensemble. No server is asked before `route`.
  void route_by(std::string path) { routing_path_ = std::move(path); }
  // Selects the ensemble of that path, as --cell would. `znodes` calls this function itself.
  [[nodiscard]] Result<void> route();
  // The cell of --cell, or else the cell to which this path belongs. Empty means the global
  // ensemble.
  [[nodiscard]] Result<std::string> cell_of(const std::string& path);
  // The session with the ensemble of `cell_of`, for commands that take several paths.
  [[nodiscard]] Result<Znodes*> znodes_at(const std::string& path);

  // The session with the selected ensemble: that of --cell or of the path, or else the global one.
  [[nodiscard]] Result<Znodes*> znodes();
  [[nodiscard]] Result<Znodes*> global();
  // The session with a cell's ensemble. Both overloads fail if the registry names another ensemble.
  [[nodiscard]] Result<Znodes*> cell(const std::string& name);
  [[nodiscard]] Result<Znodes*> cell(const std::string& name, const std::string& addresses);
  // The session with any servers, given as "host:port,...".
  [[nodiscard]] Result<Znodes*> servers(const std::string& addresses);
  struct Place {
    Znodes* znodes = nullptr;
    std::string root;  // of the topology on those servers
  };
  // Resolves the name of a context in the configuration file, or else that of a cell.
  [[nodiscard]] Result<Place> named(const std::string& name);

  // The options with which a caller opens its own session with the global ensemble, or with a cell.
  [[nodiscard]] Result<client::Options> session_options();
  [[nodiscard]] Result<client::Options> session_options(const std::string& cell,
                                                        const std::string& addresses);
  // The name of the selected context in the configuration file, or an empty text.
  [[nodiscard]] Result<std::string> sphere_name();

  // The root path of the global topology.
  [[nodiscard]] Result<std::string> root();
  // The root path of the selected cell, or else that of the global topology.
  [[nodiscard]] Result<std::string> chosen_root();
  [[nodiscard]] Result<std::string> global_addresses();
  // The addresses of the selected ensemble.
  [[nodiscard]] Result<std::string> addresses();
  // The TLS settings for the selected ensemble. Null means plain text.
  [[nodiscard]] Result<std::shared_ptr<client::Tls>> tls();
  // Fails without such settings, which an address with the scheme https needs.
  [[nodiscard]] Result<void> must_have_tls();
  struct CellAddress {
    std::string servers;
    Result<std::string> root;  // only a CellInfo has it
  };
  // Reads a cell's CellInfo. The registry replaces a missing record and a loopback address.
  [[nodiscard]] Result<CellAddress> cell_address(const std::string& name);
  // The command will create the configuration file, so a named one may be missing.
  void allow_missing_config() { creates_config_ = true; }
  // The addresses in every valid CellInfo, by cell, as they are recorded.
  [[nodiscard]] Result<std::map<std::string, std::string>> listed_cells();

  // The deployment is read once from the global servers, or from the cache if they are down.
  [[nodiscard]] Result<const Deployment*> deployment();
  void forget_deployment();
  // The reason why the deployment was taken from the cache, if it was.
  [[nodiscard]] const std::optional<Failure>& global_failure() const { return global_failure_; }
  // The roots are read once, from the same place as the deployment.
  [[nodiscard]] Result<std::vector<CellRoot>> cell_roots();
  // Fails if --cell global was given, and the connected servers, which have this identity, are a
  // cell's.
  [[nodiscard]] Result<void> must_match_cell_option(const ClusterIdentity& found) const;
  // The name of the selected ensemble if it is known to be a cell's, and otherwise an empty text.
  [[nodiscard]] std::string cell_ensemble();
  // The identity that the selected ensemble must have. It is empty unless --cell is registered.
  [[nodiscard]] ClusterIdentity expected_identity() const;
  // A context with the same options and connections of its own, as if --cell were given and named
  // these servers, unless those are empty. An empty name selects the global servers. The copy reads
  // the present. Call `deployment` first, or the copy reads it again.
  [[nodiscard]] Context for_cell(const std::string& name, const std::string& servers);

  // Returns the server on this machine if it is the selected one, and otherwise null.
  [[nodiscard]] const LocalServer* local_server();
  // Suppresses the warning about the local server's configuration, which the command reports
  // itself.
  void hide_config_error() { warns_of_config_error_ = false; }
  // Names the local server's configuration file. The call must precede the first connection.
  void set_topod_config(std::string file) { options_.topod_config = std::move(file); }
  // Selects the local server, whatever the environment and the configuration file say.
  void use_local_server(std::string topod_config);
  // Selects the local server instead of the default context if --topod-config is given. With
  // `needs_superuser`, it is enough that the context names that server and its socket is
  // accessible.
  void prefer_local_server(bool needs_superuser);

  // Fails if a file that the command line names is missing, even if the command does not need it.
  [[nodiscard]] Result<void> check_files() const;
  // Warns of the znodes that were skipped because of their ACLs, and adjusts the exit code.
  [[nodiscard]] int code_with_left_out(int code) const;

  // From now on `znodes`, `global` and `cell` return past trees, and `deployment` is empty. `trees`
  // gets the name of a cell and its past addresses, if known; an empty name means the global tree.
  using PastTrees =
      std::function<Result<Znodes*>(const std::string& cell, const std::string& addresses)>;
  void read_past(PastTrees trees) { past_ = std::move(trees); }
  [[nodiscard]] bool reads_past() const { return past_ != nullptr; }

  // "topoctl" with the options that select these servers and credentials, for a shell.
  [[nodiscard]] std::string command_prefix() const;

  // Prints a warning on standard error.
  void warn(const std::string& what) const;
  // Replaces the line of progress on a terminal. An empty text removes that line.
  void show_progress(const std::string& text) const;
  void send_progress_to(std::function<void(const std::string&)> show) {
    progress_ = std::move(show);
  }

 private:
  [[nodiscard]] Result<const ConfigFile*> config();
  [[nodiscard]] Result<Sphere> sphere();
  [[nodiscard]] bool has_credentials() const;
  // The servers that are used if none are named.
  [[nodiscard]] Result<std::string> usual_servers();
  // The selected context, with the credentials that the configuration file has for this cell.
  [[nodiscard]] Result<Sphere> sphere_of_cell(const std::string& name);
  [[nodiscard]] Result<std::shared_ptr<client::Tls>> tls(const Sphere& sphere);
  [[nodiscard]] Result<client::Options> options_for(const std::string& addresses,
                                                    const Result<Sphere>& sphere);
  [[nodiscard]] Result<Znodes*> connect(const std::string& addresses, const Result<Sphere>& sphere);

  GlobalOptions options_;
  Output output_;
  Connections connections_;
  PastTrees past_;
  std::function<void(const std::string&)> progress_;
  std::optional<ConfigFile> config_;
  bool warns_of_config_error_ = true;
  bool has_sought_local_ = false;
  bool uses_local_server_ = false;
  std::optional<LocalServer> local_;
  std::shared_ptr<client::Tls> admin_tls_;  // signed by the CA of `local_`
  bool creates_config_ = false;
  std::optional<Deployment> deployment_;
  std::optional<Failure> global_failure_;
  std::optional<std::vector<CellRoot>> cell_roots_;
  std::string routing_path_;
  bool is_routed_ = false;                 // the path has set `options_.cell`
  std::optional<bool> is_cell_on_global_;  // of a selected cell that is not registered
  bool has_warned_of_root_ = false;
  std::optional<std::string> cell_servers_;  // of --cell, if `for_cell` has named them
};

// The file of topoctl's contexts: --config, TOPOCTL_CONFIG, or the one in the home directory.
[[nodiscard]] std::string config_file_of(const GlobalOptions& options);

}  // namespace topod::ctl
