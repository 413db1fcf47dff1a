#include "tools/ctl/cli/context.h"

#include <pwd.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <iostream>
#include <utility>

#include "storage/atomic_file.h"
#include "tools/ctl/cli/logins.h"
#include "tools/ctl/cli/message.h"
#include "tools/ctl/cli/no_session.h"
#include "tools/ctl/cli/text.h"

namespace topod::ctl {

namespace {

std::string environment(const char* name) {
  const char* value = std::getenv(name);
  return value == nullptr ? "" : value;
}

std::string with_home(const std::string& path) {
  return path.starts_with("~/") ? home_directory() + path.substr(1) : path;
}

// A server may ask for no certificates, and then it does not know whose ours is. One that cannot
// tell is older than that.
bool is_known_by_certificate(client::Client& client, const client::Tls* tls) {
  if (tls == nullptr || !tls->has_certificate()) return false;
  const auto identities = client.who_am_i();
  return !identities || std::ranges::any_of(*identities, [](const client::Identity& identity) {
    return identity.scheme == "x509";
  });
}

std::function<std::unique_ptr<client::Login>(const std::string&)> login_of(const Credentials& one) {
  if (one.scheme == kKerberos) return ticket_login;
  const size_t colon = one.secret.find(':');
  return [user = one.secret.substr(0, colon), password = one.secret.substr(colon + 1)](
             const std::string&) { return password_login(user, password); };
}

}  // namespace

std::string home_directory() {
  const std::string named = environment("HOME");
  const passwd* user = named.empty() ? getpwuid(geteuid()) : nullptr;
  return user == nullptr ? named : user->pw_dir;
}

std::string config_file_of(const GlobalOptions& options) {
  if (!options.config_file.empty()) return options.config_file;
  if (std::string named = environment("TOPOCTL_CONFIG"); !named.empty()) return named;
  const std::string base = environment("XDG_CONFIG_HOME");
  return (base.empty() ? home_directory() + "/.config" : base) + "/topoctl/config";
}

Result<std::string> read_file(const std::string& path, FileGuard guard) {
  std::ifstream file;
  if (path != "-") file.open(path, std::ios::binary);
  if (!file || (file.is_open() && std::filesystem::is_directory(path))) {
    return failure(ExitCode::kNotFound, path + " cannot be read: " +
                                            (file ? "it is a directory" : std::strerror(errno)));
  }
  std::string bytes;
  std::istream& input = file.is_open() ? file : std::cin;
  std::array<char, BUFSIZ> piece{};
  while (input.read(piece.data(), piece.size()).gcount() > 0) {
    const bool is_accepted = bytes.size() > guard.bytes;
    bytes.append(piece.data(), static_cast<size_t>(input.gcount()));
    if (is_accepted || bytes.size() <= guard.bytes) continue;
    if (guard.accepts_start == nullptr || !guard.accepts_start({bytes.data(), guard.bytes})) {
      return failure(ExitCode::kUsage,
                     (file.is_open() ? path : "standard input") + " " + guard.refusal);
    }
  }
  if (input.bad()) {
    return failure(ExitCode::kFailed, path + " cannot be read: " + std::strerror(errno));
  }
  return bytes;
}

Result<std::string> read_option_file(const std::string& path, FileGuard guard) {
  auto text = read_file(path, guard);
  if (!text) text.error().code = ExitCode::kUsage;
  return text;
}

bool is_standard_output(const std::string& path) { return path == "-" || path == "/dev/stdout"; }

Result<void> write_file(const std::string& path, std::string_view bytes) {
  return stream_file(path, [&](const ByteSink& append) { return append(bytes); });
}

Result<void> stream_file(const std::string& path,
                         const std::function<Result<void>(const ByteSink&)>& write) {
  const auto explain = [&](const Error& error) {
    return Failure(ExitCode::kFailed, path + " cannot be written: " + std::strerror(error.code));
  };
  storage::AtomicFile file(storage::posix_file_system(), path, {storage::FileUse::kOutput});
  TRY(write([&](std::string_view bytes) { return file.append(bytes).map_error(explain); }));
  return file.commit().map_error(explain);
}

// ---- which servers -----------------------------------------------------------------------------

Result<const ConfigFile*> Context::config() {
  if (config_) return &*config_;
  const std::string path = config_file_of(options_);
  const bool was_named = !options_.config_file.empty() || !environment("TOPOCTL_CONFIG").empty();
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
      options_.servers.empty() ? environment("TOPOCTL_SERVERS") : options_.servers;
  std::string name = options_.sphere.empty() ? environment("TOPOCTL_CONTEXT") : options_.sphere;
  if (name.empty()) name = environment("TOPOCTL_SPHERE");  // its name in release 0.1.0
  // Servers that are named outright belong to no toposphere of the file, unless one is named too.
  if (name.empty() && servers.empty()) name = file->default_sphere;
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
  const bool names_servers = !(options_.servers + options_.sphere + environment("TOPOCTL_SERVERS") +
                               environment("TOPOCTL_CONTEXT") + environment("TOPOCTL_SPHERE"))
                                  .empty();
  if (names_servers || has_credentials()) return;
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
    if (local->is_among(Context(options_, output_).addresses().value_or(""))) return;
  }
  if (options_.root.empty()) options_.root = usual.root;
  use_local_server(local->settings->file);
}

// A user who gives credentials wants to be taken for their owner, and not for the superuser.
bool Context::has_credentials() const {
  return !options_.tls.ca.empty() || !options_.auth_file.empty() ||
         !environment("TOPOCTL_AUTH_FILE").empty();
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

Result<std::vector<Credentials>> Context::credentials(const std::string& usual_auth_file) {
  std::string file = options_.auth_file;
  if (file.empty()) file = environment("TOPOCTL_AUTH_FILE");
  if (file.empty()) file = usual_auth_file;
  if (file.empty()) return std::vector<Credentials>();
  file = with_home(file);
  const auto read = credentials_.find(file);
  if (read != credentials_.end()) return read->second;
  const auto text = TRY(read_option_file(file));
  auto parsed = parse_auth_file(text, file);
  if (parsed) credentials_[file] = *parsed;
  return parsed;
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
  if (files.ca.empty()) {
    return failure(ExitCode::kUsage,
                   "a client certificate requires TLS: also give the servers' CA with --tls-ca");
  }
  std::shared_ptr<client::Tls>& known =
      tls_[files.ca + "\n" + files.certificate + "\n" + files.key];
  if (known) return known;
  auto loaded = client::Tls::load(files);
  if (!loaded) return failure(ExitCode::kUsage, loaded.error());
  return known = std::move(*loaded);
}

Result<std::shared_ptr<client::Tls>> Context::tls() {
  const auto chosen = TRY(options_.cell.empty() ? sphere() : sphere_of_cell(options_.cell));
  return tls(chosen);
}

Result<std::unique_ptr<client::Client>> Context::open_session(client::Options options) const {
  options.allows_read_only = allows_read_only_;
  options.fails_if_all_down = !options_.is_timeout_explicit;
  auto client = client::Client::connect(options);
  if (!client) return tl::unexpected(no_session(client.error(), options));
  if (!(*client)->is_read_only()) return std::move(*client);
  // Another server may have a quorum, and it would answer at once.
  constexpr int32_t kLookMs = 1'000;
  options.allows_read_only = false;
  client::Options look = options;
  look.call_timeout_ms = std::min(options.call_timeout_ms, kLookMs);
  if (client::Client::connect(std::move(look))) {
    client = client::Client::connect(std::move(options));
    if (!client) return tl::unexpected(client.error());
  } else {
    warn((*client)->server().text() + " has no quorum and is read-only: its data may be stale");
  }
  return std::move(*client);
}

Result<client::Options> Context::options_for(const std::string& addresses,
                                             const Result<Sphere>& sphere) {
  TRY(sphere);
  const auto known = TRY(credentials(sphere->auth_file));
  client::Options options;
  options.tls = TRY(tls(*sphere));
  options.servers = addresses;
  options.call_timeout_ms = static_cast<int32_t>(timeout_ms());
  for (const Credentials& one : known) {
    if (one.scheme == kSasl || one.scheme == kKerberos) {
      options.log_in = login_of(one);
    } else {
      options.identities.push_back({one.scheme, one.secret});
    }
  }
  return options;
}

Result<Znodes*> Context::connect(const std::string& addresses, const Result<Sphere>& sphere) {
  TRY(sphere);
  std::unique_ptr<Znodes>& connection = connections_[addresses];
  if (connection) return connection.get();
  const auto options = TRY(options_for(addresses, sphere));
  auto client = TRY(open_session(options));
  const bool has_identity =
      options.has_identity() || is_known_by_certificate(*client, options.tls.get());
  connection = std::make_unique<Znodes>(addresses, options.tls, has_identity, std::move(client));
  if (leaves_out_) connection->leave_out_unreadable();
  return connection.get();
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
            " names no servers; to set them: topoctl cell update --cell-servers HOST:PORT,... " +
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
  warn("the global servers do not answer, so the cells are taken from the cached registry");
  return &*deployment_;
}

ClusterIdentity Context::expected_identity() const {
  return deployment_ ? deployment_->identity_of(options_.cell) : ClusterIdentity();
}

Context Context::for_cell(const std::string& name, const std::string& servers) {
  // Files are read here, because a pipe can be read only once. The copy reports their errors.
  static_cast<void>(name.empty() ? session_options() : session_options(name, servers));
  Context copy(options_, output_);
  copy.options_.cell = name;
  if (!name.empty() && !servers.empty()) copy.cell_servers_ = servers;
  copy.config_ = config_;
  copy.allows_read_only_ = allows_read_only_;
  copy.has_sought_local_ = has_sought_local_;
  copy.uses_local_server_ = uses_local_server_;
  copy.local_ = local_;
  copy.admin_tls_ = admin_tls_;
  copy.deployment_ = deployment_;
  copy.credentials_ = credentials_;
  copy.tls_ = tls_;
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
  return failure(ExitCode::kConflict,
                 "cell " + name + " belongs to " + name_beside(expected, found) + ", but " +
                     znodes->client().server().text() + " is a server of " +
                     name_beside(found, expected) +
                     ". If the cell has moved there, register it with topoctl cell update --force");
}

Result<Znodes*> Context::znodes() { return options_.cell.empty() ? global() : cell(options_.cell); }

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

void Context::drop(const Znodes& znodes) {
  std::erase_if(connections_, [&](const auto& one) { return one.second.get() == &znodes; });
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
  for (const auto& [addresses, znodes] : connections_) {
    if (!znodes) continue;  // it could not be made
    for (const std::string& path : znodes->left_out()) {
      if (++count > kNamed) continue;
      warn(path + " was skipped: its ACL does not permit reading");
    }
  }
  if (count > kNamed) warn("and " + std::to_string(count - kNamed) + " more");
  return code == 0 && count > 0 ? static_cast<int>(ExitCode::kForbidden) : code;
}

std::string Context::command_prefix() const {
  const std::pair<const char*, const std::string&> given[] = {
      {"--servers", options_.servers},
      {"--context", options_.sphere},
      {"--cell", options_.cell},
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
