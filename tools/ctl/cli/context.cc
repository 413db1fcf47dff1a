#include "tools/ctl/cli/context.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "server/config/config.h"
#include "server/state/path.h"
#include "tools/ctl/base/message.h"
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

}  // namespace

std::string config_file_of(const GlobalOptions& options) {
  if (!options.config_file.empty()) return options.config_file;
  if (std::string named = environment_value("TOPOCTL_CONFIG"); !named.empty()) return named;
  const std::string base = environment_value("XDG_CONFIG_HOME");
  return (base.empty() ? home_directory() + "/.config" : base) + "/topoctl/config";
}

Result<const ConfigFile*> Context::config() {
  if (config_) return &*config_;
  const std::string path = config_file_of(options_);
  const bool was_named =
      !options_.config_file.empty() || !environment_value("TOPOCTL_CONFIG").empty();
  // HOME may be somebody else's, as under sudo and in containers: there is none of ours there.
  std::error_code hidden;
  if ((!was_named || creates_config_) && !std::filesystem::exists(path, hidden)) {
    config_.emplace();
    return &*config_;
  }
  const auto text = TRY(read_option_file(path));
  config_ = TRY(parse_config_file(text, path));
  return &*config_;
}

Result<Sphere> Context::sphere() {
  if (uses_local_server_) {
    return Sphere{
        "", TRY(usual_servers()), options_.root.empty() ? kDefaultRoot : options_.root, "", {}};
  }
  const auto file = TRY(config());
  const std::string servers =
      options_.servers.empty() ? environment_value("TOPOCTL_SERVERS") : options_.servers;
  std::string name =
      options_.sphere.empty() ? environment_value("TOPOCTL_CONTEXT") : options_.sphere;
  if (name.empty()) name = environment_value("TOPOCTL_SPHERE");  // its name in release 0.1.0
  // Servers that are named outright belong to no toposphere of the file, unless one is named too.
  if (name.empty() && servers.empty()) {
    TRY(refuse_empty_variables(options_));
    name = file->default_sphere;
  }
  Sphere sphere;
  if (!name.empty()) {
    const auto found = file->spheres.find(name);
    if (found == file->spheres.end()) {
      return failure(ExitCode::kUsage, "the configuration file has no context " + name);
    }
    sphere = found->second;
  }
  if (!options_.servers.empty() || sphere.servers.empty()) sphere.servers = servers;
  if (sphere.servers.empty()) sphere.servers = TRY(usual_servers());
  if (!options_.root.empty()) sphere.root = options_.root;
  if (sphere.root.empty()) sphere.root = kDefaultRoot;
  return sphere;
}

void Context::use_local_server(std::string topod_config) {
  options_.topod_config = std::move(topod_config);
  options_.tls = {};
  options_.auth_file.clear();
  uses_local_server_ = true;
}

void Context::prefer_local_server(bool needs_superuser) {
  if (options_.topod_config.empty() && !needs_superuser) return;
  const bool names_servers =
      !(options_.servers + options_.sphere + environment_value("TOPOCTL_SERVERS") +
        environment_value("TOPOCTL_CONTEXT") + environment_value("TOPOCTL_SPHERE"))
           .empty();
  if (names_servers || has_credentials() || !refuse_empty_variables(options_)) return;
  const ConfigFile* file = config().value_or(nullptr);
  if (file == nullptr || file->default_sphere.empty()) return;
  const Sphere& usual = file->spheres.at(file->default_sphere);
  const auto local = find_local_server(options_.topod_config).value_or(std::nullopt);
  if (!local) return;
  const bool has_socket = client::Address{local->address}.is_local();
  if (options_.topod_config.empty()) {
    if (!has_socket || !options_.cell.empty() || !local->is_among(usual.servers)) return;
  } else if (!options_.cell.empty() || !has_socket) {
    // The context stays if it leads to the named server anyway, and may have the credentials for
    // it.
    if (local->is_among(
            Context(options_, output_, connections_.without_sessions()).addresses().value_or("")))
      return;
  }
  if (options_.root.empty()) options_.root = usual.root;
  use_local_server(local->settings->file);
}

// A user who gives credentials wants to be taken for their owner, and not for the superuser.
bool Context::has_credentials() const {
  return !options_.tls.ca.empty() || !options_.auth_file.empty() ||
         !environment_value("TOPOCTL_AUTH_FILE").empty();
}

Result<std::string> Context::usual_servers() {
  if (!has_sought_local_ && (uses_local_server_ || !has_credentials())) {
    local_ = TRY(find_local_server(options_.topod_config));
    if (local_ && !local_->config_error.empty() && warns_of_config_error_) {
      warn("the server of this machine cannot start with its configuration: " +
           local_->config_error);
    }
  }
  has_sought_local_ = true;
  return local_ ? local_->address : kDefaultServers;
}

const LocalServer* Context::local_server() {
  const auto asked = addresses();
  return asked && local_ && *asked == local_->address ? &*local_ : nullptr;
}

Result<Sphere> Context::sphere_of_cell(const std::string& name) {
  auto chosen = sphere();
  if (!chosen) return chosen;
  chosen->honours_admins = deployment_ && deployment_->cells.contains(name);
  if (!config_) return chosen;
  const auto own = config_->spheres.find(chosen->name + "/" + name);
  if (own == config_->spheres.end()) return chosen;
  chosen->auth_file = own->second.auth_file;
  chosen->tls = own->second.tls;
  return chosen;
}

Result<std::shared_ptr<client::Tls>> Context::tls(const Sphere& sphere) {
  const client::TlsFiles& usual_files = sphere.tls;
  const client::TlsFiles& named = options_.tls;
  const bool has_own = !named.certificate.empty() || !named.key.empty();
  const client::TlsFiles& own = has_own ? named : usual_files;
  const client::TlsFiles files = {.ca = with_home(named.ca.empty() ? usual_files.ca : named.ca),
                                  .certificate = with_home(own.certificate),
                                  .key = with_home(own.key)};
  if (files.ca.empty() && files.certificate.empty() && files.key.empty()) {
    if (!local_ || !sphere.honours_admins) return local_ ? local_->tls : nullptr;
    if (!admin_tls_) admin_tls_ = tls_of(*local_->settings, tls::Access::kAdmin);
    return admin_tls_;
  }
  return connections_.tls(files);
}

Result<std::shared_ptr<client::Tls>> Context::tls() {
  const auto chosen = TRY(options_.cell.empty() ? sphere() : sphere_of_cell(options_.cell));
  return tls(chosen);
}

Result<void> Context::must_have_tls() {
  if (TRY(tls())) return {};
  return failure(ExitCode::kUsage, "https needs the servers' CA: give --tls-ca FILE");
}

Result<client::Options> Context::options_for(const std::string& addresses,
                                             const Result<Sphere>& sphere) {
  TRY(sphere);
  std::string auth_file = options_.auth_file;
  if (auth_file.empty()) auth_file = environment_value("TOPOCTL_AUTH_FILE");
  if (auth_file.empty()) auth_file = sphere->auth_file;
  client::Options options;
  if (!auth_file.empty()) TRY(connections_.add_credentials(with_home(auth_file), options));
  options.tls = TRY(tls(*sphere));
  options.servers = addresses;
  options.call_timeout_ms = static_cast<int32_t>(timeout_ms());
  return options;
}

Result<Znodes*> Context::connect(const std::string& addresses, const Result<Sphere>& sphere) {
  auto options = TRY(options_for(addresses, sphere));
  options.fails_if_all_down = !options_.is_timeout_explicit;
  return connections_.connect(options, [this](const std::string& what) { warn(what); });
}

Result<client::Options> Context::session_options() {
  const auto chosen = TRY(global_addresses());
  return options_for(chosen, sphere());
}

Result<client::Options> Context::session_options(const std::string& cell,
                                                 const std::string& addresses) {
  return options_for(addresses, sphere_of_cell(cell));
}

Result<std::string> Context::sphere_name() { return TRY(sphere()).name; }

Result<std::string> Context::root() { return TRY(sphere()).root; }

Result<std::string> Context::chosen_root() {
  if (options_.cell.empty()) return root();
  const CellAddress address = TRY(cell_address(options_.cell));
  return address.root.map(without_slash);
}

Result<std::string> Context::global_addresses() { return TRY(sphere()).servers; }

Result<std::string> Context::addresses() {
  if (options_.cell.empty()) return global_addresses();
  return TRY(cell_address(options_.cell)).servers;
}

Result<Znodes*> Context::global() {
  if (past_) return past_("", "");
  const auto chosen = TRY(global_addresses());
  return connect(chosen, sphere());
}

Result<Context::CellAddress> Context::cell_address(const std::string& name) {
  const auto no_root = failure(
      ExitCode::kNotFound, "the root path of cell " + name +
                               " is unknown, because its CellInfo is missing or cannot be read");
  if (cell_servers_ && name == options_.cell) return CellAddress{*cell_servers_, no_root};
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
    return failure(ExitCode::kUnreachable,
                   "the global servers do not answer, and the cached registry has no cell " + name);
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
      cell(name, registered->second.servers)) {
    address.servers = registered->second.servers;
  }
  return address;
}

Result<std::map<std::string, std::string>> Context::listed_cells() {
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

Result<const Deployment*> Context::deployment() {
  static const Deployment kNone;
  if (past_) return &kNone;
  if (deployment_) return &*deployment_;
  const auto servers = TRY(global_addresses());
  auto read = global().and_then([](Znodes* znodes) { return read_deployment(*znodes); });
  if (read) {
    cache_deployment(servers, *read);
    return &deployment_.emplace(std::move(*read));
  }
  if (read.error().code == ExitCode::kUnreachable) deployment_ = cached_deployment(servers);
  if (!deployment_) return tl::unexpected(read.error());
  global_failure_ = read.error();
  warn("the global servers do not answer, so the cells are taken from the cached registry");
  return &*deployment_;
}

void Context::forget_deployment() {
  deployment_.reset();
  global_failure_.reset();
  cell_roots_.reset();
}

Result<std::vector<CellRoot>> Context::cell_roots() {
  if (cell_roots_) return *cell_roots_;
  const Deployment& known = *TRY(deployment());
  const std::string servers = TRY(global_addresses());
  if (known.is_cached) return cell_roots_.emplace(cached_cell_roots(servers));
  const std::string global_root = TRY(root());
  Znodes& znodes = *TRY(global());
  auto roots = TRY(read_cell_roots(znodes, global_root, known.cells));
  if (known.identity.is_global()) cache_cell_roots(servers, roots);
  return cell_roots_.emplace(std::move(roots));
}

std::string Context::cell_ensemble() {
  const std::string& cell = options_.cell;
  if (cell.empty())
    return deployment_ && deployment_->identity.is_cell() ? deployment_->identity.name : "";
  const bool is_known = deployment().has_value() && deployment_;
  if (is_known && deployment_->cells.contains(cell)) {
    const std::string& name = deployment_->cells.at(cell).cluster;
    return name == state::kGlobalName ? "" : name;
  }
  if (!is_cell_on_global_) {
    is_cell_on_global_ = is_known && !past_ &&
                         share_server(addresses().value_or(""), global_addresses().value_or(""));
  }
  return *is_cell_on_global_ ? "" : cell;
}

ClusterIdentity Context::expected_identity() const {
  return deployment_ ? deployment_->identity_of(options_.cell) : ClusterIdentity();
}

Context Context::for_cell(const std::string& name, const std::string& servers) {
  // Files are read here, because a pipe can be read only once. The copy reports their errors.
  static_cast<void>(name.empty() ? session_options() : session_options(name, servers));
  Context copy(options_, output_, connections_.without_sessions());
  copy.options_.cell = name;
  if (!name.empty() && !servers.empty()) copy.cell_servers_ = servers;
  copy.config_ = config_;
  copy.has_sought_local_ = has_sought_local_;
  copy.uses_local_server_ = uses_local_server_;
  copy.local_ = local_;
  copy.admin_tls_ = admin_tls_;
  copy.deployment_ = deployment_;
  copy.global_failure_ = global_failure_;
  copy.progress_ = progress_;
  return copy;
}

Result<Znodes*> Context::cell(const std::string& name) {
  if (past_) return past_(name, "");
  const auto address = TRY(cell_address(name));
  return cell(name, address.servers);
}

Result<Znodes*> Context::cell(const std::string& name, const std::string& addresses) {
  if (past_) return past_(name, addresses);
  const Deployment* known = deployment().value_or(nullptr);
  Znodes* const znodes = TRY(connect(addresses, sphere_of_cell(name)));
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

Result<std::string> Context::cell_of(const std::string& path) {
  if (past_ || (!is_routed_ && (!options_.cell.empty() || options_.names_global)))
    return options_.cell;
  const std::string global_root = TRY(root());
  if (path == "/" || is_within(path, state::kZookeeperPath) || is_within(path, global_root))
    return "";
  const Deployment& known = *TRY(deployment());
  CellRoot found;
  if (!known.cells.empty()) {
    const auto roots = TRY(cell_roots());
    found = TRY(root_above(roots, known.cells, path));
  }
  if (found.is_in_global && !std::exchange(has_warned_of_root_, true)) {
    warn(
        fmt::format("the global ensemble is used, because it has data below {0}, but cell {1} has "
                    "the same root. Choose one with --cell {1} or --cell global",
                    found.path, found.cell));
  }
  if (found.is_in_global) found.cell.clear();
  if (found.cell.empty() && global_failure_) {
    return failure(global_failure_->code,
                   global_failure_->what + ". For a path of a cell, add --cell");
  }
  return found.cell;
}

Result<void> Context::route() {
  const std::string path = std::exchange(routing_path_, "");
  if (path.empty() || !options_.cell.empty() || options_.names_global) return {};
  options_.cell = TRY(cell_of(path));
  // A printed command must still reach the global ensemble when its data there is gone.
  options_.names_global = has_warned_of_root_ && options_.cell.empty();
  is_routed_ = true;
  return {};
}

Result<Znodes*> Context::znodes_at(const std::string& path) {
  const std::string name = TRY(cell_of(path));
  if (name.empty() && options_.names_global) return znodes();
  return name.empty() ? global() : cell(name);
}

Result<void> Context::must_match_cell_option(const ClusterIdentity& found) const {
  if (!options_.names_global || !found.is_cell()) return {};
  return failure(ExitCode::kUsage,
                 "--cell names the global ensemble, but these are the servers of " +
                     found.full_name() + ": connect to the global servers");
}

Result<Znodes*> Context::znodes() {
  TRY(route());
  if (options_.names_global && !past_) {
    Znodes& connected = *TRY(global());
    TRY(must_match_cell_option(read_identity(connected).value_or(ClusterIdentity())));
  }
  return options_.cell.empty() ? global() : cell(options_.cell);
}

Result<Znodes*> Context::servers(const std::string& addresses) {
  return connect(addresses, sphere());
}

Result<Context::Place> Context::named(const std::string& name) {
  const auto file = TRY(config());
  const auto found = file->spheres.find(name);
  if (found != file->spheres.end()) {
    const Sphere& sphere = found->second;
    const auto znodes = TRY(connect(sphere.servers, sphere));
    return Place{znodes, sphere.root.empty() ? kDefaultRoot : sphere.root};
  }
  const auto address = cell_address(name);
  if (!address) {
    return failure(address.error().code,
                   "the configuration file has no context " + name +
                       ", and the cell lookup failed: " + address.error().what);
  }
  const auto znodes = TRY(cell(name, address->servers));
  const std::string root = TRY(address->root);
  return Place{znodes, root.empty() ? "/" : without_slash(root)};
}

Result<void> Context::check_files() const {
  const client::TlsFiles& tls = options_.tls;
  for (const std::string& file :
       {options_.config_file, options_.topod_config, with_home(options_.auth_file),
        with_home(tls.ca), with_home(tls.certificate), with_home(tls.key)}) {
    std::error_code error;
    // After an error, such as a directory that is closed to this user, reading it says why.
    if (file.empty() || file == "-" || std::filesystem::exists(file, error) || error) continue;
    return failure(ExitCode::kUsage, "there is no file " + file);
  }
  return {};
}

int Context::code_with_left_out(int code) const {
  constexpr size_t kNamed = 10;
  size_t count = 0;
  for (const std::string& path : connections_.left_out()) {
    if (++count <= kNamed) warn(path + " was skipped: its ACL does not permit reading");
  }
  if (count > kNamed) warn("and " + std::to_string(count - kNamed) + " more");
  return code == 0 && count > 0 ? static_cast<int>(ExitCode::kForbidden) : code;
}

std::string Context::command_prefix() const {
  const std::string cell =
      options_.cell.empty() && options_.names_global ? "global" : options_.cell;
  const std::pair<const char*, const std::string&> given[] = {
      {"--servers", options_.servers},
      {"--context", options_.sphere},
      {"--cell", cell},
      {"--root", options_.root},
      {"--config", options_.config_file},
      {"--topod-config", options_.topod_config},
      {"--auth-file", options_.auth_file},
      {"--tls-ca", options_.tls.ca},
      {"--tls-cert", options_.tls.certificate},
      {"--tls-key", options_.tls.key}};
  std::string text = "topoctl";
  for (const auto& [name, value] : given) {
    if (value.empty()) continue;
    text.append(" ").append(name).append(value.starts_with('-') ? "=" : " ");
    text += shell_word(value);
  }
  return text;
}

void Context::show_progress(const std::string& text) const {
  if (progress_) return progress_(text);
  if (isatty(STDERR_FILENO) != 1) return;
  static std::atomic<size_t> shown_width = 0;
  const size_t width = shown_width.exchange(text.size());
  if (width + text.size() == 0) return;
  std::fprintf(stderr, "\r%-*s\r", static_cast<int>(width), text.c_str());
}

void Context::warn(const std::string& what) const {
  if (!progress_) show_progress("");
  std::fprintf(stderr, "topoctl: %s\n", escaped(what).c_str());
}

}  // namespace topod::ctl
