#include "tools/ctl/cli/local_server.h"

#include <netdb.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <filesystem>
#include <utility>

#include "proto/base/local_socket.h"
#include "server/config/config.h"
#include "server/config/config_keys.h"
#include "server/config/last_members.h"
#include "server/config/machine.h"
#include "server/config/properties.h"
#include "server/config/text_file.h"
#include "server/state/configuration.h"
#include "server/tls/key_files.h"
#include "tools/client/four_letter.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

constexpr uint16_t kUsualClientPort = 2181;
constexpr auto kLocalProbeTimeout = std::chrono::seconds(1);

constexpr std::array<std::string_view, 8> kKeysThatLocate = {
    "dataDir",           "dataLogDir",       "serverId",      "clientPort",
    "clientPortAddress", "secureClientPort", "authorityFile", "secureClientPortAddress"};

// Ignores every line that is invalid, and reads no secret.
config::Config locating_settings(const std::string& file, const std::string& bytes) {
  config::Config server;
  server.file = file;
  state::MembershipReader members;
  const std::string text = config::decoded_text(bytes).value_or("");
  for (const config::Property& property :
       config::parse_properties(text).value_or(std::vector<config::Property>())) {
    std::string_view key = property.key;
    if (key.starts_with("zookeeper.")) key.remove_prefix(key.find('.') + 1);
    if (state::MembershipReader::owns(key) && state::MembershipReader::id_in(key)) {
      members.add(key, property.value);
    } else if (std::ranges::count(kKeysThatLocate, key) > 0) {
      config::find_applied_key(key)->apply(property.value, server);
    } else if (key == "ssl.keyStore.location") {
      server.client_tls.keys.path = property.value;
    } else if (key == "ssl.trustStore.location") {
      server.client_tls.trusted.path = property.value;
    }
  }
  server.members = members.finish().value_or(std::vector<state::ConfiguredMember>());
  const std::string myid = config::read_small_file(server.data_dir + "/myid").value_or("");
  const int64_t id = server.own_id >= 0 ? server.own_id : parse_number(trimmed(myid)).value_or(1);
  server.server_id = ServerId(static_cast<uint32_t>(id));
  return server;
}

LocalServer read_local_server(const std::string& file, const std::string& bytes) {
  LocalServer local;
  auto loaded = config::load_config(file, {}, {});
  if (!loaded) {
    // The server's command line may give the port that the file lacks.
    const auto error = std::ranges::find_if(loaded.error(), [](const config::ConfigError& one) {
      return one.level == system::LogLevel::kError && (one.key != "clientPort" || one.line > 0);
    });
    if (error != loaded.error().end()) local.config_error = to_string(*error);
  }
  local.settings = std::make_shared<const config::Config>(loaded ? std::move(loaded->config)
                                                                 : locating_settings(file, bytes));
  return local;
}

// Nothing: the file names no port.
std::optional<client::Address> own_client_port(const config::Config& server) {
  const bool is_plain = server.client_port >= 0;
  const int32_t port = is_plain ? server.client_port : server.secure_client_port;
  const std::string& host = is_plain ? server.client_address : server.secure_client_address;
  if (port <= 0) return std::nullopt;
  return client::Address{host.empty() || is_any_address(host) ? "127.0.0.1" : host,
                         std::to_string(port)};
}

bool has_usual_plain_port(const config::Config& server) {
  const auto port = own_client_port(server);
  return server.client_port == kUsualClientPort && port && is_loopback(port->host);
}

enum class UsualPort { kClosed, kPlain, kOther };

UsualPort probe_usual_port() {
  const auto answer = client::four_letter_command({"127.0.0.1"}, "srvr", kLocalProbeTimeout);
  if (answer) return answer->empty() ? UsualPort::kOther : UsualPort::kPlain;
  if (answer.error().kind == client::ConnectionError::kConnect) return UsualPort::kClosed;
  // A server that hangs may well speak plain text.
  return answer.error().kind != client::ConnectionError::kNeedsTls ? UsualPort::kPlain
                                                                   : UsualPort::kOther;
}

tl::unexpected<Failure> not_permitted(const std::string& path) {
  return failure(ExitCode::kForbidden,
                 "cannot reach the server of this machine, because this user may not open " + path +
                     ": run topoctl as root, or give --servers with --tls-ca and --tls-cert");
}

// A server whose data directory was deleted has lost its socket, but still serves its port.
bool serves_without_socket(const client::Address& port, const client::Tls* tls) {
  return tls != nullptr &&
         !client::four_letter_word(port, "srvr", kLocalProbeTimeout, tls).value_or("").empty();
}

// Empty: a socket can be bound to it, or that cannot be tested.
std::string why_not_own_address(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_DGRAM;
  addrinfo* found = nullptr;
  if (getaddrinfo(host.c_str(), "0", &hints, &found) != 0) return host + " does not resolve";
  bool is_foreign = true;
  for (const addrinfo* one = found; one != nullptr && is_foreign; one = one->ai_next) {
    const int probe = socket(one->ai_family, one->ai_socktype | SOCK_CLOEXEC, 0);
    if (probe < 0) continue;
    is_foreign = bind(probe, one->ai_addr, one->ai_addrlen) != 0 && errno == EADDRNOTAVAIL;
    close(probe);
  }
  freeaddrinfo(found);
  return is_foreign ? host + " is not an address of this machine" : "";
}

}  // namespace

std::string usual_topod_config() {
  for (const char* file : {"/run/topod/topod.cfg", "/var/lib/topod/topod.cfg"}) {
    // Outside a container the server can write there, and must not tell root what to do.
    struct stat found{};
    if (lstat(file, &found) == 0 && S_ISREG(found.st_mode) && found.st_uid == geteuid())
      return file;
  }
  return kUsualTopodConfig;
}

std::string socket_of(const config::Config& server) {
  std::error_code ignored;
  return std::filesystem::absolute(server.data_dir, ignored) / kOperatorSocketName;
}

std::shared_ptr<client::Tls> tls_of(const config::Config& server, tls::Access access) {
  if (server.client_port >= 0) return nullptr;
  const config::TlsOptions& files = server.client_tls;
  if (!files.trusted.path.empty()) return tls_with_stores(files);
  const std::string& path = files.authority_file;
  const auto authority = tls::read_authority(path);
  return authority ? tls_signed_by(*authority, path, access) : nullptr;
}

std::shared_ptr<client::Tls> tls_with_stores(const config::TlsOptions& port) {
  const client::TlsFiles files{port.trusted.path, port.keys.path};
  // Without passwords, the client can also reload the files.
  if (auto loaded = client::Tls::load(files)) return std::move(*loaded);
  const auto pem_of = [](const config::StoreFile& store, const auto& parse) {
    const std::string password =
        store.password_path.empty()
            ? store.password.reveal()
            : std::string(trimmed(config::read_small_file(store.password_path).value_or("")));
    const auto parsed = parse(config::read_small_file(store.path).value_or(""), password);
    return parsed ? tls::to_pem(*parsed) : "";
  };
  return client::Tls::of(files, pem_of(port.trusted, tls::parse_trust_store),
                         pem_of(port.keys, tls::parse_key_store))
      .value_or(nullptr);
}

std::shared_ptr<client::Tls> tls_signed_by(const tls::Authority& authority, const std::string& file,
                                           tls::Access access) {
  // `topoctl ui` may run for long.
  constexpr int kDays = 365;
  const auto own =
      authority.sign_client(std::string(tls::kMemberToolName), kDays, std::time(nullptr), {access});
  return client::Tls::of({file, file}, tls::to_pem(authority.trusted()), tls::to_pem(*own))
      .value_or(nullptr);
}

bool LocalServer::is_among(const std::string& servers) const {
  const state::ConfiguredMember* self = config::find_self(*settings);
  const auto is_own = [&](const client::Address& one) {
    const bool has_port = one.port == std::to_string(settings->client_port) ||
                          one.port == std::to_string(settings->secure_client_port);
    return has_port && (is_loopback(one.host) || one.host == config::machine_name() ||
                        (self != nullptr && one.host == self->addresses.front().host));
  };
  const auto addresses = client::parse_addresses(servers);
  return addresses && std::ranges::any_of(*addresses, is_own);
}

std::string LocalServer::address_error() const {
  const state::ConfiguredMember* self = config::find_self(*settings);
  if (self == nullptr || settings->listen_for_peers_on_all) return "";
  const std::string& host = self->addresses.front().host;
  return host.empty() ? "" : why_not_own_address(host);
}

std::vector<state::ConfiguredMember> LocalServer::last_members() const {
  const std::string path = settings->data_dir + "/" + config::kLastMembersName;
  std::error_code ignored;
  if (!std::filesystem::is_regular_file(path, ignored)) return settings->members;
  auto last = config::read_small_file(path).and_then(state::parse_configuration);
  if (!last || last->members.empty()) return settings->members;
  return std::move(last->members);
}

Result<std::optional<LocalServer>> find_local_server(const std::string& topod_config) {
  bool is_named = !topod_config.empty();
  const std::string file = is_named ? topod_config : usual_topod_config();
  const auto bytes = config::read_small_file(file);
  if (!bytes) {
    const bool is_denied = access(file.c_str(), R_OK) != 0 && errno == EACCES;
    if (is_denied && (is_named || probe_usual_port() == UsualPort::kOther)) {
      return not_permitted(file);
    }
    if (is_named) return failure(ExitCode::kUsage, file + " cannot be read: " + bytes.error());
    return std::nullopt;
  }
  LocalServer local = read_local_server(file, *bytes);
  const config::Config& server = *local.settings;
  if (server.data_dir.empty()) {
    if (is_named && server.secure_client_port >= 0) {
      return failure(ExitCode::kUsage, local.config_error);
    }
    return std::nullopt;
  }
  // After a takeover, the usual port is this server's, and root must not be refused by its ACLs.
  is_named |=
      access((std::filesystem::path(file).parent_path() / kTakeoverPhaseName).c_str(), F_OK) == 0;
  const std::string socket = socket_of(server);
  const int socket_error = access(socket.c_str(), W_OK) == 0 ? 0 : errno;
  const auto port = own_client_port(server);
  const bool has_only_tls = server.client_port < 0 && server.secure_client_port >= 0;
  const bool is_closed = server.client_port < 0 && !server.client_tls.authority_file.empty();
  if (!is_named && has_usual_plain_port(server)) {
    // The file may be the package's sample, and the port that of a ZooKeeper.
    if (access((server.data_dir + "/identity").c_str(), F_OK) != 0) return std::nullopt;
    local.address = client::Address{"127.0.0.1"}.text();
    return local;
  }
  if (!is_named && socket_error != 0 && !is_closed) return std::nullopt;
  if (!is_named && server.secure_client_port != kUsualClientPort &&
      probe_usual_port() != UsualPort::kClosed) {
    return std::nullopt;
  }
  if (socket_error == EACCES && has_only_tls) return not_permitted(socket);
  local.tls = tls_of(server);
  const bool uses_port =
      socket_error != 0 && port && (!is_closed || serves_without_socket(*port, local.tls.get()));
  local.address = uses_port ? port->text() : socket;
  return local;
}

}  // namespace topod::ctl
