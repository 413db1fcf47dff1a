#include "tools/ctl/setup/running_server.h"

#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <thread>

#include "server/config/machine.h"
#include "storage/file.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/local_server.h"
#include "tools/ctl/reports/no_session.h"

namespace topod::ctl {

namespace {
client::Options by_socket(const Target& target, const config::Config& settings) {
  return {.servers = socket_of(settings),
          .call_timeout_ms = static_cast<int32_t>(target.timeout_ms()),
          .tls = tls_of(settings)};
}

// A user other than root needs access to the server's files and to its socket.
Result<Installation> accessible_installation(const Where& where) {
  auto place = TRY(Installation::locate(where));
  if (place.unit.empty() || geteuid() == 0) return place;
  const auto settings = settings_of(place);
  if (!settings && settings.error().code == ExitCode::kNotFound) return place;
  if (settings && (access(socket_of(*settings).c_str(), W_OK) == 0 || errno != EACCES))
    return place;
  return failure(
      ExitCode::kForbidden,
      "run this as root, or as the user of the server: " +
          (settings ? "this user may not open " + socket_of(*settings) : settings.error().what));
}
}  // namespace

Result<Installation> installation_meant(const Target& target, const Where& where) {
  const GlobalOptions& options = target.options();
  if (!options.servers.empty() || !options.context.empty()) {
    return failure(ExitCode::kUsage,
                   "this command needs the secrets of a member, and acts on the local server: run "
                   "it on a member, without --servers and --context");
  }
  if (!where.name.empty() || !where.dir.empty()) return accessible_installation(where);
  const std::string file =
      options.topod_config.empty() ? usual_topod_config() : options.topod_config;
  const std::filesystem::path path = std::filesystem::absolute(file).lexically_normal();
  if (path == kUsualTopodConfig) return accessible_installation({});
  if (path.parent_path() == storage::parent_of(kUsualTopodConfig) && path.extension() == ".cfg") {
    return accessible_installation({.name = path.stem(), .dir = ""});
  }
  auto place = TRY(Installation::at({.name = "", .dir = path.parent_path()}));
  place.config_file = path;
  return place;
}

Result<config::Config> settings_of(const Installation& place) {
  std::error_code hidden;
  if (!std::filesystem::exists(place.config_file, hidden) && !hidden) {
    return failure(ExitCode::kNotFound,
                   "this machine has no server: there is no " + place.config_file +
                       ". Run this on a member, or create a server with topoctl init");
  }
  auto loaded = config::load_config(place.config_file, {}, {.requires_client_port = false});
  if (!loaded) return failure(ExitCode::kUsage, to_string(loaded.error().front()));
  return std::move(loaded->config);
}

uint16_t client_port_of(const config::Config& settings) {
  return static_cast<uint16_t>(settings.secure_client_port >= 0 ? settings.secure_client_port
                                                                : settings.client_port);
}

std::vector<std::string> client_addresses(const config::Config& settings,
                                          const state::Configuration& ensemble) {
  std::vector<std::string> addresses;
  for (const state::ConfiguredMember& line : ensemble.members) {
    const state::ConfiguredMember member = with_client_hosts(line);
    const auto& address = settings.secure_client_port >= 0 ? member.secure_client : member.client;
    if (address) addresses.push_back(to_string(*address));
  }
  if (addresses.empty()) {
    const state::ConfiguredMember* const self = config::find_self(settings);
    const std::string host =
        self == nullptr ? config::machine_name() : self->addresses.front().host;
    addresses.push_back(to_string(HostPort{host, client_port_of(settings)}));
  }
  return addresses;
}

RunningServer::RunningServer(config::Config settings, std::unique_ptr<client::Client> client)
    : settings_(std::move(settings)),
      znodes_(std::make_unique<Znodes>(socket_of(settings_), tls_of(settings_), false,
                                       std::move(client))) {}

Result<RunningServer> RunningServer::open(const Target& target, const Installation& place) {
  auto settings = TRY(settings_of(place));
  const client::Options options = by_socket(target, settings);
  if (access(options.servers.c_str(), F_OK) != 0) {
    return failure(ExitCode::kUnreachable, "the server of " + place.config_file +
                                               " is not running: there is no " + options.servers);
  }
  auto client = TRY(Connections::open(options, no_session));
  return RunningServer(std::move(settings), std::move(client));
}

Result<RunningServer> RunningServer::await(const Target& target, const Installation& place,
                                           Service& service, std::chrono::seconds patience) {
  TRY(settings_of(place));
  const auto deadline = std::chrono::steady_clock::now() + patience;
  while (true) {
    if (auto server = open(target, place); server || std::chrono::steady_clock::now() > deadline) {
      return server;
    }
    TRY(service.must_run());
    std::this_thread::sleep_for(kSetupPoll / 5);
  }
}

}  // namespace topod::ctl
