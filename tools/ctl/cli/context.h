// What every command is given: where to print, which servers to speak with, and the connections to
// them, opened when they are first needed. One thread.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/cli/config_file.h"
#include "tools/ctl/cli/deployment.h"
#include "tools/ctl/cli/local_server.h"
#include "tools/ctl/cli/output.h"
#include "tools/ctl/cli/result.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

// As the command line has them; empty: not given.
struct GlobalOptions {
  std::string servers;
  std::string sphere;
  std::string cell;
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
  Context(GlobalOptions options, Output output) : options_(std::move(options)), output_(output) {}

  [[nodiscard]] Output& out() { return output_; }
  [[nodiscard]] const GlobalOptions& options() const { return options_; }
  // The timeout for details that a command can do without.
  [[nodiscard]] int64_t short_timeout_ms() const {
    return std::max<int64_t>(timeout_ms() / 10, 1'000);
  }
  // Later connections get the short timeout.
  void shorten_timeout() { options_.timeout_s = static_cast<double>(short_timeout_ms()) / 1000; }
  [[nodiscard]] int64_t timeout_ms() const {
    return static_cast<int64_t>(options_.timeout_s * 1000);
  }

  // The servers that were asked for: of the toposphere's global topology, or of the cell.
  [[nodiscard]] Result<Znodes*> znodes();
  [[nodiscard]] Result<Znodes*> global();
  // A cell's servers, as its CellInfo names them; that may be the servers of global.
  [[nodiscard]] Result<Znodes*> cell(const std::string& name);
  // The same with known addresses. Both fail if the cell is registered with another ensemble.
  [[nodiscard]] Result<Znodes*> cell(const std::string& name, const std::string& addresses);
  // Any others: "host:port,...".
  [[nodiscard]] Result<Znodes*> servers(const std::string& addresses);
  struct Place {
    Znodes* znodes = nullptr;
    std::string root;  // where the topology lies there
  };
  // Of a toposphere of the configuration file, or else of a cell.
  [[nodiscard]] Result<Place> named(const std::string& name);
  // Ends this connection: the next question for its servers opens another one.
  void drop(const Znodes& znodes);

  // How a session with the servers of global is opened, or with those of a cell, for who does it
  // himself: on another thread, say.
  [[nodiscard]] Result<client::Options> session_options();
  [[nodiscard]] Result<client::Options> session_options(const std::string& cell,
                                                        const std::string& addresses);
  // As the configuration file calls the toposphere; empty: it does not.
  [[nodiscard]] Result<std::string> sphere_name();

  // Where the global topology lies on its servers.
  [[nodiscard]] Result<std::string> root();
  // Where the topology lies on the servers of `znodes`.
  [[nodiscard]] Result<std::string> chosen_root();
  // The addresses behind `global`, for four-letter words.
  [[nodiscard]] Result<std::string> global_addresses();
  [[nodiscard]] Result<std::string> addresses();
  // How the servers of `addresses` are spoken with; null: in plain text.
  [[nodiscard]] Result<std::shared_ptr<client::Tls>> tls();
  struct CellAddress {
    std::string servers;
    Result<std::string> root;  // only a CellInfo has it
  };
  // From its CellInfo, or from the registry if that is missing or has a loopback address.
  [[nodiscard]] Result<CellAddress> cell_address(const std::string& name);
  // The command will create the configuration file, so a named one may be missing.
  void allow_missing_config() { creates_config_ = true; }
  // The addresses in every valid CellInfo, by cell, as they are recorded.
  [[nodiscard]] Result<std::map<std::string, std::string>> listed_cells();

  // As the global servers tell it, or from the cache if they are down. It is read once.
  [[nodiscard]] Result<const Deployment*> deployment();
  void forget_deployment() { deployment_.reset(); }
  // The identity that the servers of `addresses` must have; empty unless --cell is registered.
  [[nodiscard]] ClusterIdentity expected_identity() const;
  // A context with the same options and connections of its own, as if --cell were given and named
  // these servers, unless those are empty. An empty name selects the global servers. The copy reads
  // the present. Call `deployment` first, or the copy reads it again.
  [[nodiscard]] Context for_cell(const std::string& name, const std::string& servers);

  // The server on this machine, if `addresses` are its; else null.
  [[nodiscard]] const LocalServer* local_server();
  // For a command that reports errors in that server's configuration itself. Others warn of them.
  void hide_config_error() { warns_of_config_error_ = false; }
  // Of the server on this machine that is meant. To be said before anything is read.
  void set_topod_config(std::string file) { options_.topod_config = std::move(file); }

  // Connects to that server, whatever the environment and the configuration file say.
  void use_local_server(std::string topod_config);
  // The same in place of the default context, if --topod-config is given. With `needs_superuser`,
  // also if that context names the server of this machine, and this user may open its socket.
  void prefer_local_server(bool needs_superuser);

  // That the files which the command line names are there, whether a command needs them or not.
  [[nodiscard]] Result<void> check_files() const;

  // For commands that write nothing: a server without a quorum will do, if there is no other. To be
  // said before anything is read.
  void allow_read_only() { allows_read_only_ = true; }
  // For commands that show what they may: see Znodes. To be said before anything is read.
  void leave_out_unreadable() { leaves_out_ = true; }
  // Warns of what was left out. The exit code of a command that would end with this one.
  [[nodiscard]] int code_with_left_out(int code) const;

  // From now on `znodes`, `global` and `cell` return past trees, and `deployment` is empty. `trees`
  // gets the name of a cell and its past addresses, if known; an empty name means the global tree.
  using PastTrees =
      std::function<Result<Znodes*>(const std::string& cell, const std::string& addresses)>;
  void read_past(PastTrees trees) { past_ = std::move(trees); }
  [[nodiscard]] bool reads_past() const { return past_ != nullptr; }

  // "topoctl" with the options that select these servers and credentials, for a shell.
  [[nodiscard]] std::string command_prefix() const;

  // On standard error.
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
  // Where nobody has named any.
  [[nodiscard]] Result<std::string> usual_servers();
  // The same, with what the configuration file says of this cell of it.
  [[nodiscard]] Result<Sphere> sphere_of_cell(const std::string& name);
  // What proves who we are, if nothing on the command line or in the environment does.
  [[nodiscard]] Result<std::vector<Credentials>> credentials(const std::string& usual_auth_file);
  [[nodiscard]] Result<std::shared_ptr<client::Tls>> tls(const Sphere& sphere);
  // With the credentials and the TLS of this toposphere.
  [[nodiscard]] Result<client::Options> options_for(const std::string& addresses,
                                                    const Result<Sphere>& sphere);
  [[nodiscard]] Result<Znodes*> connect(const std::string& addresses, const Result<Sphere>& sphere);
  [[nodiscard]] Result<std::unique_ptr<client::Client>> open_session(client::Options options) const;

  GlobalOptions options_;
  Output output_;
  PastTrees past_;
  std::function<void(const std::string&)> progress_;
  bool allows_read_only_ = false;
  bool leaves_out_ = false;
  std::optional<ConfigFile> config_;
  bool warns_of_config_error_ = true;
  bool has_sought_local_ = false;
  bool uses_local_server_ = false;
  std::optional<LocalServer> local_;
  std::shared_ptr<client::Tls> admin_tls_;  // signed by the CA of `local_`
  bool creates_config_ = false;
  std::optional<Deployment> deployment_;
  std::optional<std::string> cell_servers_;  // of --cell, if `for_cell` has named them
  // By file. Read once: a pipe gives them only once, and there may be several connections.
  std::map<std::string, std::vector<Credentials>> credentials_;
  std::map<std::string, std::shared_ptr<client::Tls>> tls_;     // by files
  std::map<std::string, std::unique_ptr<Znodes>> connections_;  // by addresses
};

// Where a shell has ~, also for what systemd starts, without HOME.
[[nodiscard]] std::string home_directory();
// The file of topoctl's contexts: --config, TOPOCTL_CONFIG, or the one in the home directory.
[[nodiscard]] std::string config_file_of(const GlobalOptions& options);

// Keeps a large file of the wrong kind out of memory: a file of more than `bytes` is refused,
// unless `accepts_start` accepts that many of its first bytes.
struct FileGuard {
  const char* refusal = "is too large for this option";  // follows the file's name
  bool (*accepts_start)(std::string_view) = nullptr;
  size_t bytes = size_t{1024} * 1024;
};

// Files that the user names: "-" is standard input or output.
[[nodiscard]] Result<std::string> read_file(const std::string& path,
                                            FileGuard guard = {.bytes = SIZE_MAX});
// One that an option names: if it cannot be read, the option is wrong.
[[nodiscard]] Result<std::string> read_option_file(const std::string& path, FileGuard guard = {});
[[nodiscard]] bool is_standard_output(const std::string& path);
// Writes as storage::FileUse::kOutput describes. The caller handles standard output.
[[nodiscard]] Result<void> write_file(const std::string& path, std::string_view bytes);
// The same for content that `write` produces piece by piece.
using ByteSink = std::function<Result<void>(std::string_view)>;
[[nodiscard]] Result<void> stream_file(const std::string& path,
                                       const std::function<Result<void>(const ByteSink&)>& write);

}  // namespace topod::ctl
