// The servers that a command works on, with the credentials for them and the identity that they
// must have. A target is immutable: a command that needs other servers derives another target.
//
// Many commands need no servers, so each part is resolved when it is first used, and only once. A
// target and those derived from it belong to one thread, except for the result of `of_cell`.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/base/console.h"
#include "tools/ctl/base/files.h"
#include "tools/ctl/cli/cell_roots.h"
#include "tools/ctl/cli/connections.h"
#include "tools/ctl/cli/deployment.h"
#include "tools/ctl/cli/profile.h"

namespace topod::ctl {

class Target {
 public:
  Target(GlobalOptions options, Console console, Connections connections);

  [[nodiscard]] const GlobalOptions& options() const { return options_; }
  [[nodiscard]] Console& console() const { return *console_; }
  [[nodiscard]] Connections& connections() const { return *connections_; }
  [[nodiscard]] int64_t timeout_ms() const {
    return static_cast<int64_t>(options_.timeout_s * 1000);
  }
  // This is the timeout for details that a command can do without.
  [[nodiscard]] int64_t short_timeout_ms() const {
    return std::max<int64_t>(timeout_ms() / 10, 1'000);
  }

  // ---- derived targets -------------------------------------------------------------------------

  // Unless --cell is given, this path selects the ensemble. An empty path selects none.
  [[nodiscard]] Target of_path(std::string path) const;
  // The result is as if --cell were given and named these servers, unless those are empty. An empty
  // name selects the global servers. It has its own sessions, and reads the present.
  [[nodiscard]] Target of_cell(const std::string& name, const std::string& servers = "") const;
  // Selects the local server, whatever the environment and the configuration file say.
  [[nodiscard]] Target of_local_server(std::string topod_config) const;
  // Selects the local server instead of the default context if --topod-config is given. With
  // `needs_superuser`, it is enough that the context names that server and its socket is
  // accessible.
  [[nodiscard]] Target preferring_local_server(bool needs_superuser) const;
  // The result resolves everything anew, and so also reads the deployment again.
  [[nodiscard]] Target with_options(GlobalOptions options) const;
  [[nodiscard]] Target with_short_timeout() const;
  [[nodiscard]] Target with_connections(Connections connections) const;
  [[nodiscard]] Target with_console(Console console) const;
  // The result reads the deployment again.
  [[nodiscard]] Target refreshed() const;
  // The result's sessions are past trees, and its deployment is empty. `trees` gets the name of a
  // cell and its past addresses, if known. An empty name means the global tree.
  using PastTrees =
      std::function<Result<Znodes*>(const std::string& cell, const std::string& addresses)>;
  [[nodiscard]] Target in_past(PastTrees trees) const;

  // ---- the selected ensemble -------------------------------------------------------------------

  // Fails if the ensemble of the path cannot be found out.
  [[nodiscard]] Result<void> check_route() const;
  // Returns the cell of --cell or of the path. An empty name means the global ensemble.
  [[nodiscard]] const std::string& cell() const;
  // The global ensemble is selected by --cell global, or by a path that a cell could have too.
  [[nodiscard]] bool names_global() const;
  [[nodiscard]] Result<Znodes*> znodes() const;
  [[nodiscard]] Result<std::string> addresses() const;
  // Null means plain text.
  [[nodiscard]] Result<std::shared_ptr<client::Tls>> tls() const;
  // Fails without TLS settings, which an address with the scheme https needs.
  [[nodiscard]] Result<void> must_have_tls() const;
  // Returns the root path of the selected cell, or else that of the global topology.
  [[nodiscard]] Result<std::string> chosen_root() const;
  // Returns the name of the selected ensemble if it is known to be a cell's, or an empty text.
  [[nodiscard]] std::string cell_ensemble() const;
  // The identity is empty unless the selected cell is registered.
  [[nodiscard]] ClusterIdentity expected_identity() const;
  // Fails if --cell global was given, and the connected servers have the identity of a cell.
  [[nodiscard]] Result<void> must_match_cell_option(const ClusterIdentity& found) const;
  // Returns the server on this machine if it is the selected one, and otherwise null.
  [[nodiscard]] const LocalServer* local_server() const;
  [[nodiscard]] bool reads_past() const { return past_ != nullptr; }
  // Returns "topoctl" with the options that select these servers and credentials, for a shell.
  [[nodiscard]] std::string command_prefix() const;

  // ---- the deployment --------------------------------------------------------------------------

  // Returns the name of the context in the configuration file, or an empty text.
  [[nodiscard]] Result<std::string> context_name() const;
  [[nodiscard]] Result<std::string> root() const;
  [[nodiscard]] Result<std::string> global_addresses() const;
  [[nodiscard]] Result<Znodes*> global() const;
  // The deployment is read from the global servers, or from the cache if they are down.
  [[nodiscard]] Result<const Deployment*> deployment() const;
  // Returns why the deployment was taken from the cache, if it was.
  [[nodiscard]] const std::optional<Failure>& global_failure() const { return registry_->failure; }
  [[nodiscard]] Result<std::vector<CellRoot>> cell_roots() const;
  struct CellAddress {
    std::string servers;
    Result<std::string> root;  // Only a CellInfo has the root.
  };
  // Reads a cell's CellInfo. The registry replaces a missing record and a loopback address.
  [[nodiscard]] Result<CellAddress> cell_address(const std::string& name) const;
  // Returns the addresses in every valid CellInfo, by cell, as they are recorded.
  [[nodiscard]] Result<std::map<std::string, std::string>> listed_cells() const;
  // Returns the cell of --cell, or else the cell to which this path belongs.
  [[nodiscard]] Result<std::string> cell_of(const std::string& path) const;

  // ---- other ensembles -------------------------------------------------------------------------

  [[nodiscard]] Result<Znodes*> znodes_at(const std::string& path) const;
  // Both overloads fail if the registry names another ensemble for the cell.
  [[nodiscard]] Result<Znodes*> cell_znodes(const std::string& name) const;
  [[nodiscard]] Result<Znodes*> cell_znodes(const std::string& name,
                                            const std::string& addresses) const;
  // Returns the session with any servers, given as "host:port,...".
  [[nodiscard]] Result<Znodes*> servers(const std::string& addresses) const;
  struct Place {
    Znodes* znodes = nullptr;
    std::string root;  // The topology on those servers is below this path.
  };
  // Resolves the name of a context in the configuration file, or else that of a cell.
  [[nodiscard]] Result<Place> named(const std::string& name) const;
  // These return the options for a separate session with the global ensemble, or with a cell.
  [[nodiscard]] Result<client::Options> session_options() const;
  [[nodiscard]] Result<client::Options> session_options(const std::string& cell,
                                                        const std::string& addresses) const;

 private:
  // The parts that are resolved from this machine's files.
  struct Files {
    std::optional<Result<ConfigFile>> config;
    std::optional<Result<Profile>> profile;
    std::shared_ptr<client::Tls> admin_tls;  // The local server's CA has signed its certificate.
  };
  // The parts that are read from the global ensemble.
  struct Registered {
    std::optional<Deployment> deployment;
    std::optional<Failure> failure;
    std::optional<std::vector<CellRoot>> roots = {};
    bool has_shared_root = false;  // A path is below a cell's root, but the global ensemble has it.
  };

  [[nodiscard]] const Result<ConfigFile>& config() const;
  [[nodiscard]] Result<const Profile*> profile() const;
  // Returns the context with the credentials for this cell. An empty name means the global
  // ensemble.
  [[nodiscard]] Result<SavedContext> context_for(const std::string& cell) const;
  [[nodiscard]] Result<std::shared_ptr<client::Tls>> tls_for(const SavedContext& context) const;
  [[nodiscard]] Result<client::Options> options_for(const std::string& addresses,
                                                    const SavedContext& context) const;
  [[nodiscard]] Result<Znodes*> connect(const std::string& addresses,
                                        const SavedContext& context) const;

  GlobalOptions options_;
  std::string path_;
  std::string cell_servers_;  // If this is not empty, it replaces the CellInfo of --cell.
  PastTrees past_;
  std::shared_ptr<Console> console_;
  std::shared_ptr<Connections> connections_;
  std::shared_ptr<Files> files_ = std::make_shared<Files>();
  std::shared_ptr<Registered> registry_ = std::make_shared<Registered>();
  mutable std::optional<Result<std::string>> cell_of_path_;
  mutable std::optional<bool> is_cell_on_global_;  // This concerns a cell that is not registered.
};

}  // namespace topod::ctl
