// --ensure of `topoctl init` and `join`, on a machine that already has a server.
#include <fmt/format.h>

#include <algorithm>

#include "tools/ctl/base/text.h"
#include "tools/ctl/members/agreed_members.h"
#include "tools/ctl/members/roles.h"
#include "tools/ctl/setup/commands.h"

namespace topod::ctl {

namespace {

tl::unexpected<Failure> differs(const std::string& option, const std::string& found) {
  return failure(ExitCode::kConflict,
                 fmt::format("this machine already has a server, but not with {}: it has {}. "
                             "Nothing was changed",
                             option, found.empty() ? "none" : found));
}

Result<void> compare_file(const config::Config& settings, const NewServer& wanted) {
  const state::ConfiguredMember* self = config::find_self(settings);
  if (self == nullptr) return differs("a server.N entry", "");
  const state::PeerAddress& own = self->addresses.front();
  if (!wanted.address.empty() && !is_same_host(wanted.address, own.host)) {
    return differs("--address " + wanted.address, own.host);
  }
  if (wanted.peer_port != own.quorum_port) {
    return differs(fmt::format("--peer-port {}", wanted.peer_port),
                   std::to_string(own.quorum_port));
  }
  if (wanted.client_port != settings.client_port &&
      wanted.client_port != settings.secure_client_port) {
    return differs(fmt::format("--client-port {}", wanted.client_port),
                   std::to_string(client_port_of(settings)));
  }
  for (const std::string& name : split<std::string>(wanted.names, ',')) {
    if (name.empty() || std::ranges::count(settings.client_tls.names, name) > 0) continue;
    return differs("--names " + name, "other certificateNames");
  }
  return {};
}

Result<void> compare_membership(const RunningServer& server, const NewServer& wanted) {
  const auto ensemble = TRY(read_members(server.znodes()));
  if (ensemble.members.empty()) return {};  // a new server has not stored its membership yet
  const state::ConfiguredMember* self = member_of(ensemble, server.settings().server_id);
  if (self == nullptr) {
    return failure(ExitCode::kConflict,
                   "the server of this machine is no longer a member: run topoctl leave here, and "
                   "move its data away");
  }
  if (wanted.cell.empty() || wanted.cell == self->cell) return {};
  return differs("--in-cell " + wanted.cell, self->cell);
}

}  // namespace

Result<std::optional<ServerId>> member_at(const RunningServer& server, const std::string& address) {
  const auto parsed = client::parse_addresses(address);
  if (!parsed || parsed->size() != 1)
    return failure(ExitCode::kUsage, address + " is not HOST or HOST:PORT");
  const auto& [host, port] = parsed->front();
  const auto ensemble = TRY(read_members(server.znodes()));
  for (const state::ConfiguredMember& member : ensemble.members) {
    const state::PeerAddress& peer = member.addresses.front();
    bool has_other_port = address.ends_with(":" + port) && port != std::to_string(peer.quorum_port);
    for (const std::optional<HostPort>& client : {member.client, member.secure_client}) {
      if (client && port == std::to_string(client->port)) has_other_port = false;
    }
    if (!has_other_port && is_same_host(host, peer.host)) return member.id;
  }
  return std::nullopt;
}

Result<int> ensure_server(const Target& target, const Installation& place, const NewServer& wanted,
                          const ServerCheck& check) {
  const auto settings = TRY(settings_of(place));
  TRY(compare_file(settings, wanted));
  Service service(place);
  const bool was_running = service.is_running();
  if (!was_running) TRY(service.start());
  auto server = RunningServer::await(target, place, service, std::chrono::minutes(1));
  if (!server && server.error().code == ExitCode::kUnreachable) {
    server.error().what += ". If the other members are stopped, start them first";
  }
  if (!server) return tl::unexpected(server.error());
  TRY(compare_membership(*server, wanted));
  const bool has_changed = TRY(check(*server)) || !was_running;
  if (service.has_systemd()) schedule_sync(target.console(), place, *server);
  const uint32_t number = settings.server_id.value();
  say(target.console(),
      fmt::format("Server {} {}{}.", number, was_running ? "is running" : "was started",
                  has_changed ? "" : ", and nothing was changed"));
  return done_with(target.console(), {{"server", number}, {"changed", has_changed}});
}

}  // namespace topod::ctl
