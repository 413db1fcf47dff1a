// The commands that make an ensemble and change it by one line each, and what they have in common.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "server/state/configuration.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/setup/new_server.h"
#include "tools/ctl/setup/running_server.h"

namespace topod::ctl {

[[nodiscard]] Command init_command();
[[nodiscard]] Command join_command();
[[nodiscard]] Command invite_command();
[[nodiscard]] Command client_command();
[[nodiscard]] Command leave_command();
[[nodiscard]] Command rekey_command();

// The hidden options --name and --dir, which select an existing server as --topod-config does.
void declare_where(CLI::App& app, Where& where);
void declare_new_server(CLI::App& app, NewServer& server);

// For people, and at once: more may follow much later.
void say(Context& context, const std::string& line);
// For programs, at the end.
[[nodiscard]] int done_with(Context& context, const Json& json);
// Enables the nightly backup where systemd runs, and says whether it has. A failure is only a
// warning.
void schedule_backups(Context& context, const Service& service, const NewServer& server);
void tell_if_unmanaged(Context& context, const Installation& place, const Service& service);

// Of members, for a file.
[[nodiscard]] std::string new_secret();
// Where other members reach this one. Empty: its file does not say it.
[[nodiscard]] std::string peer_address_of(const config::Config& settings);

// The port for TLS, if there is one.
[[nodiscard]] uint16_t client_port_of(const config::Config& settings);
// Where clients reach the members. A member that publishes no address is taken to have the port of
// this server.
[[nodiscard]] std::vector<std::string> client_addresses(const config::Config& settings,
                                                        const state::Configuration& ensemble);
// After a member was removed: says what still names it, and the command that updates a CellInfo.
void tell_new_addresses(Context& context, const config::Config& settings,
                        const state::Configuration& ensemble);

struct Invited {
  uint32_t machines = 1;
  std::optional<uint32_t> replaces = {};
  int64_t minutes = 60;
};
// Notes an invitation and says its line; the same for programs.
[[nodiscard]] Result<Json> invite(Context& context, const RunningServer& server,
                                  const Invited& who);

}  // namespace topod::ctl
