#include "tools/ctl/cli/target.h"

#include <fmt/format.h>

#include <utility>

#include "server/config/config.h"
#include "server/state/path.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

Target::Target(GlobalOptions options, Console console, Connections connections)
    : options_(std::move(options)),
      console_(std::make_shared<Console>(std::move(console))),
      connections_(std::make_shared<Connections>(std::move(connections))) {}

// ---- derived targets ---------------------------------------------------------------------------

Target Target::of_path(std::string path) const {
  Target derived = *this;
  derived.path_ = options_.cell.empty() && !options_.names_global ? std::move(path) : "";
  derived.cell_of_path_.reset();
  derived.is_cell_on_global_.reset();
  return derived;
}

Target Target::of_cell(const std::string& name, const std::string& servers) const {
  // Files are read here, because a pipe can be read only once. The result reports their errors.
  static_cast<void>(session_options(name, servers));
  Target derived = of_path("").with_connections(connections_->without_sessions());
  derived.options_.cell = name;
  derived.options_.names_global = names_global();
  derived.cell_servers_ = name.empty() ? "" : servers;
  derived.past_ = nullptr;
  derived.files_ = std::make_shared<Files>(*files_);
  derived.registry_ = std::make_shared<Registered>(registry_->deployment, registry_->failure);
  return derived;
}

Target Target::of_local_server(std::string topod_config) const {
  GlobalOptions options = options_;
  options.topod_config = std::move(topod_config);
  options.tls = {};
  options.auth_file.clear();
  options.uses_local_server = true;
  return with_options(std::move(options));
}

Target Target::preferring_local_server(bool needs_superuser) const {
  const bool is_named = !options_.topod_config.empty();
  if (!(is_named || needs_superuser) || !has_only_defaults(options_)) return *this;
  if (!config() || config()->default_context.empty()) return *this;
  const SavedContext& usual = config()->contexts.at(config()->default_context);
  const auto local = find_local_server(options_.topod_config).value_or(std::nullopt);
  if (!local) return *this;
  const bool can_use_socket = options_.cell.empty() && client::Address{local->address}.is_local();
  if (!is_named && !(can_use_socket && local->is_among(usual.servers))) return *this;
  // The context stays if it leads to the named server anyway, and may have the credentials for it.
  if (!can_use_socket && local->is_among(of_cell(options_.cell).addresses().value_or("")))
    return *this;
  Target derived = of_local_server(local->settings->file);
  if (options_.root.empty()) derived.options_.root = usual.root;
  return derived;
}

Target Target::with_options(GlobalOptions options) const {
  Target derived = refreshed();
  derived.options_ = std::move(options);
  derived.files_ = std::make_shared<Files>();
  if (files_->config && *files_->config) derived.files_->config = files_->config;
  return derived.of_path(path_);
}

Target Target::with_short_timeout() const {
  Target derived = *this;
  derived.options_.timeout_s = static_cast<double>(short_timeout_ms()) / 1000;
  return derived;
}

Target Target::with_connections(Connections connections) const {
  Target derived = *this;
  derived.connections_ = std::make_shared<Connections>(std::move(connections));
  return derived;
}

Target Target::with_console(Console console) const {
  Target derived = *this;
  derived.console_ = std::make_shared<Console>(std::move(console));
  return derived;
}

Target Target::refreshed() const {
  Target derived = *this;
  derived.registry_ = std::make_shared<Registered>();
  return derived;
}

Target Target::in_past(PastTrees trees) const {
  static_cast<void>(check_route());
  Target derived = *this;
  derived.past_ = std::move(trees);
  return derived;
}

// ---- credentials -------------------------------------------------------------------------------

const Result<ConfigFile>& Target::config() const {
  if (!files_->config) files_->config = read_config_file(options_);
  return *files_->config;
}

Result<const Profile*> Target::profile() const {
  std::optional<Result<Profile>>& known = files_->profile;
  if (!known) {
    known = resolve_profile(
        options_, options_.uses_local_server ? ConfigFile() : TRY(Result<ConfigFile>(config())));
    const std::string error = *known && (*known)->local ? (*known)->local->config_error : "";
    if (!error.empty() && !options_.reports_config_error) {
      console_->warn("the server of this machine cannot start with its configuration: " + error);
    }
  }
  if (!*known) return tl::unexpected(known->error());
  return &**known;
}

Result<SavedContext> Target::context_for(const std::string& cell) const {
  SavedContext context = TRY(profile())->context;
  if (cell.empty()) return context;
  context.honours_admins = registry_->deployment && registry_->deployment->cells.contains(cell);
  if (options_.uses_local_server) return context;
  const auto own = config()->contexts.find(context.name + "/" + cell);
  if (own == config()->contexts.end()) return context;
  context.auth_file = own->second.auth_file;
  context.tls = own->second.tls;
  return context;
}

Result<std::shared_ptr<client::Tls>> Target::tls_for(const SavedContext& context) const {
  const client::TlsFiles& named = options_.tls;
  const client::TlsFiles& own =
      named.certificate.empty() && named.key.empty() ? context.tls : named;
  const client::TlsFiles files = {.ca = with_home(named.ca.empty() ? context.tls.ca : named.ca),
                                  .certificate = with_home(own.certificate),
                                  .key = with_home(own.key)};
  if (!(files.ca + files.certificate + files.key).empty()) return connections_->tls(files);
  if (!files_->profile || !*files_->profile || !(*files_->profile)->local) return nullptr;
  const LocalServer& local = *(*files_->profile)->local;
  if (!context.honours_admins) return local.tls;
  if (!files_->admin_tls) files_->admin_tls = tls_of(*local.settings, tls::Access::kAdmin);
  return files_->admin_tls;
}

Result<client::Options> Target::options_for(const std::string& addresses,
                                            const SavedContext& context) const {
  std::string auth_file = options_.auth_file;
  if (auth_file.empty()) auth_file = environment_value("TOPOCTL_AUTH_FILE");
  if (auth_file.empty()) auth_file = context.auth_file;
  client::Options options;
  if (!auth_file.empty()) TRY(connections_->add_credentials(with_home(auth_file), options));
  options.tls = TRY(tls_for(context));
  options.servers = addresses;
  options.call_timeout_ms = static_cast<int32_t>(timeout_ms());
  return options;
}

Result<client::Options> Target::session_options() const {
  return session_options("", TRY(global_addresses()));
}

Result<client::Options> Target::session_options(const std::string& cell,
                                                const std::string& addresses) const {
  return options_for(addresses, TRY(context_for(cell)));
}

Result<Znodes*> Target::connect(const std::string& addresses, const SavedContext& context) const {
  auto options = TRY(options_for(addresses, context));
  options.fails_if_all_down = !options_.is_timeout_explicit;
  return connections_->connect(options, *console_);
}

// ---- the selected ensemble ---------------------------------------------------------------------

Result<void> Target::check_route() const {
  if (path_.empty()) return {};
  if (!cell_of_path_) cell_of_path_ = cell_of(path_);
  return cell_of_path_->map([](const std::string&) {});
}

const std::string& Target::cell() const {
  return !path_.empty() && check_route() ? **cell_of_path_ : options_.cell;
}

// A printed command must still reach the global ensemble when its data below a shared root is gone.
bool Target::names_global() const {
  return options_.names_global || (cell_of_path_ == std::string() && registry_->has_shared_root);
}

Result<Znodes*> Target::znodes() const {
  TRY(check_route());
  if (options_.names_global && !past_) {
    Znodes& connected = *TRY(global());
    TRY(must_match_cell_option(read_identity(connected).value_or(ClusterIdentity())));
  }
  return cell().empty() ? global() : cell_znodes(cell());
}

Result<std::string> Target::addresses() const {
  if (cell().empty()) return global_addresses();
  return TRY(cell_address(cell())).servers;
}

Result<std::shared_ptr<client::Tls>> Target::tls() const {
  return tls_for(TRY(context_for(cell())));
}

Result<void> Target::must_have_tls() const {
  if (TRY(tls())) return {};
  return failure(ExitCode::kUsage, "https needs the servers' CA: give --tls-ca FILE");
}

Result<std::string> Target::chosen_root() const {
  if (cell().empty()) return root();
  return TRY(cell_address(cell())).root.map(without_slash);
}

std::string Target::cell_ensemble() const {
  const std::optional<Deployment>& known = registry_->deployment;
  if (cell().empty()) return known && known->identity.is_cell() ? known->identity.name : "";
  const bool is_known = deployment().has_value() && known;
  if (is_known && known->cells.contains(cell())) {
    const std::string& name = known->cells.at(cell()).cluster;
    return name == state::kGlobalName ? "" : name;
  }
  if (!is_cell_on_global_) {
    is_cell_on_global_ = is_known && !past_ &&
                         share_server(addresses().value_or(""), global_addresses().value_or(""));
  }
  return *is_cell_on_global_ ? "" : cell();
}

ClusterIdentity Target::expected_identity() const {
  const std::string& name = cell();
  return registry_->deployment ? registry_->deployment->identity_of(name) : ClusterIdentity();
}

Result<void> Target::must_match_cell_option(const ClusterIdentity& found) const {
  if (!options_.names_global || !found.is_cell()) return {};
  return failure(ExitCode::kUsage,
                 "--cell names the global ensemble, but these are the servers of " +
                     found.full_name() + ": connect to the global servers");
}

const LocalServer* Target::local_server() const {
  const Profile* const chosen = profile().value_or(nullptr);
  if (chosen == nullptr || !chosen->local) return nullptr;
  return addresses() == chosen->local->address ? &*chosen->local : nullptr;
}

std::string Target::command_prefix() const {
  GlobalOptions options = options_;
  options.cell = cell();
  options.names_global = names_global();
  std::string text = "topoctl";
  for (const auto& [name, value] : selecting_options(options)) {
    text.append(" ").append(name).append(value.starts_with('-') ? "=" : " ");
    text += shell_word(value);
  }
  return text;
}

// ---- the deployment ----------------------------------------------------------------------------

Result<std::string> Target::context_name() const { return TRY(profile())->context.name; }

Result<std::string> Target::root() const { return TRY(profile())->context.root; }

Result<std::string> Target::global_addresses() const { return TRY(profile())->context.servers; }

Result<Znodes*> Target::global() const {
  return past_ ? past_("", "") : servers(TRY(global_addresses()));
}

Result<Target::CellAddress> Target::cell_address(const std::string& name) const {
  const auto no_root = failure(
      ExitCode::kNotFound, "the root path of cell " + name +
                               " is unknown, because its CellInfo is missing or cannot be read");
  if (!cell_servers_.empty() && name == options_.cell) return CellAddress{cell_servers_, no_root};
  const auto at = TRY(root());
  const Deployment& known = *TRY(deployment());
  const auto registered = known.cells.find(name);
  const std::string path = join_path(join_path(join_path(at, "cells"), name), "CellInfo");
  std::optional<Node> node;
  if (!known.is_cached) {
    Znodes& znodes = *TRY(global());
    node = TRY(znodes.get_if_there(path));
  }
  if (!node && registered != known.cells.end())
    return CellAddress{registered->second.servers, no_root};
  if (known.is_cached) {
    return failure(
        ExitCode::kUnreachable,
        "the global ensemble was not reached, and the cached registry has no cell " + name);
  }
  if (!node) {
    return failure(ExitCode::kNotFound, "there is no cell " + name + ": " + path +
                                            " does not exist (`topoctl cells` lists them)");
  }
  const auto record = decode_record("CellInfo", node->bytes());
  if (!record) return failure(ExitCode::kFailed, path + ": " + record.error());
  const std::string servers = record->value("server_address", "");
  if (servers.empty()) {
    return failure(
        ExitCode::kFailed,
        "cell " + name + " has no address: " + path +
            " names no servers; to set them: topoctl cells update --cell-servers HOST:PORT,... " +
            shell_operand(name));
  }
  CellAddress address{direct_servers(known.cells, name, servers), record->value("root", "/")};
  // A migration overwrites the record with the addresses of the old servers. The record still
  // counts if the registered servers cannot be reached, as from outside a load balancer.
  const auto is_named = [&](const auto& one) {
    return share_server(address.servers, one.second.servers);
  };
  if (registered != known.cells.end() && std::ranges::none_of(known.cells, is_named) &&
      cell_znodes(name, registered->second.servers)) {
    address.servers = registered->second.servers;
  }
  return address;
}

Result<std::map<std::string, std::string>> Target::listed_cells() const {
  const std::string directory = join_path(TRY(root()), "cells");
  Znodes& znodes = *TRY(global());
  std::vector<std::string> paths = TRY(znodes.children_if_there(directory));
  for (std::string& path : paths) path = join_path(join_path(directory, path), "CellInfo");
  std::map<std::string, std::string> cells;
  for (const Znode& znode : TRY(znodes.get_all(paths))) {
    const auto record = decode_record("CellInfo", znode.data.value_or(""));
    const std::string servers = record ? record->value("server_address", "") : "";
    if (!servers.empty()) cells.emplace(name_in(parent_of(znode.path)), servers);
  }
  return cells;
}

Result<const Deployment*> Target::deployment() const {
  static const Deployment kNone;
  if (past_) return &kNone;
  if (registry_->deployment) return &*registry_->deployment;
  const auto servers = TRY(global_addresses());
  auto read = global().and_then([](Znodes* znodes) { return read_deployment(*znodes); });
  if (read) {
    cache_deployment(servers, *read);
    return &registry_->deployment.emplace(std::move(*read));
  }
  if (read.error().code == ExitCode::kUnreachable)
    registry_->deployment = cached_deployment(servers);
  if (!registry_->deployment) return tl::unexpected(read.error());
  registry_->failure = read.error();
  console_->warn("the global ensemble was not reached at " + servers +
                 ", so the cells are taken from the cached registry");
  return &*registry_->deployment;
}

Result<std::vector<CellRoot>> Target::cell_roots() const {
  if (registry_->roots) return *registry_->roots;
  const Deployment& known = *TRY(deployment());
  const std::string servers = TRY(global_addresses());
  if (known.is_cached) return registry_->roots.emplace(cached_cell_roots(servers));
  const std::string global_root = TRY(root());
  Znodes& znodes = *TRY(global());
  auto roots = TRY(read_cell_roots(znodes, global_root, known.cells));
  if (known.identity.is_global()) cache_cell_roots(servers, roots);
  return registry_->roots.emplace(std::move(roots));
}

Result<std::string> Target::cell_of(const std::string& path) const {
  if (past_) return cell();
  if (!options_.cell.empty() || options_.names_global) return options_.cell;
  const std::string global_root = TRY(root());
  if (path == "/" || is_within(path, state::kZookeeperPath) || is_within(path, global_root))
    return "";
  const Deployment& known = *TRY(deployment());
  CellRoot found;
  if (!known.cells.empty()) {
    const auto roots = TRY(cell_roots());
    found = TRY(root_above(roots, known.cells, path));
  }
  if (found.is_in_global && !std::exchange(registry_->has_shared_root, true)) {
    console_->warn(
        fmt::format("the global ensemble is used, because it has data below {0}, but cell {1} has "
                    "the same root. Choose one with --cell {1} or --cell global",
                    found.path, found.cell));
  }
  if (found.is_in_global) found.cell.clear();
  if (found.cell.empty() && registry_->failure) {
    return failure(registry_->failure->code,
                   registry_->failure->what + ". For a path of a cell, add --cell");
  }
  return found.cell;
}

// ---- other ensembles ---------------------------------------------------------------------------

Result<Znodes*> Target::znodes_at(const std::string& path) const {
  const std::string name = TRY(cell_of(path));
  if (name.empty() && options_.names_global) return znodes();
  return name.empty() ? global() : cell_znodes(name);
}

Result<Znodes*> Target::cell_znodes(const std::string& name) const {
  if (past_) return past_(name, "");
  const auto address = TRY(cell_address(name));
  return cell_znodes(name, address.servers);
}

Result<Znodes*> Target::cell_znodes(const std::string& name, const std::string& addresses) const {
  if (past_) return past_(name, addresses);
  const Deployment* known = deployment().value_or(nullptr);
  const SavedContext context = TRY(context_for(name));
  Znodes* const znodes = TRY(connect(addresses, context));
  const ClusterIdentity expected = known == nullptr ? ClusterIdentity() : known->identity_of(name);
  if (expected.empty()) return znodes;
  const ClusterIdentity found = TRY(read_identity(*znodes));
  if (found.id == expected.id) return znodes;
  return failure(
      ExitCode::kConflict,
      "cell " + name + " belongs to " + name_beside(expected, found) + ", but " +
          znodes->client().server().text() + " is a server of " + name_beside(found, expected) +
          ". If the cell has moved there, register it with topoctl cells update --force");
}

Result<Znodes*> Target::servers(const std::string& addresses) const {
  return connect(addresses, TRY(context_for("")));
}

Result<Target::Place> Target::named(const std::string& name) const {
  if (!config()) return tl::unexpected(config().error());
  const auto found = config()->contexts.find(name);
  if (found != config()->contexts.end()) {
    const SavedContext& context = found->second;
    const auto znodes = TRY(connect(context.servers, context));
    return Place{znodes, context.root.empty() ? kDefaultRoot : context.root};
  }
  const auto address = cell_address(name);
  if (!address) {
    return failure(address.error().code,
                   "the configuration file has no context " + name +
                       ", and the cell lookup failed: " + address.error().what);
  }
  const auto znodes = TRY(cell_znodes(name, address->servers));
  const std::string root = TRY(address->root);
  return Place{znodes, root.empty() ? "/" : without_slash(root)};
}

}  // namespace topod::ctl
