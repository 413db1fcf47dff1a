// The commands that make an ensemble and change it by one line each, and what they have in common.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "server/state/configuration.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/setup/new_cell.h"
#include "tools/ctl/setup/new_server.h"
#include "tools/ctl/setup/running_server.h"

namespace topod::ctl {

[[nodiscard]] Command init_command();
[[nodiscard]] Command join_command();
[[nodiscard]] Command invite_command();
[[nodiscard]] Command client_command();
[[nodiscard]] Command leave_command();
[[nodiscard]] Command rekey_command();
[[nodiscard]] Command adopt_command();
[[nodiscard]] Command sync_command();
[[nodiscard]] Command save_context_command();

// Declares --dir, and the option with this name that selects an instance.
std::array<CLI::Option*, 2> declare_instance(CLI::App& app, Where& where, const char* option);
// The hidden options --name and --dir, which select an existing server as --topod-config does.
void declare_where(CLI::App& app, Where& where);
void declare_new_server(CLI::App& app, NewServer& server);

// For people, and at once: more may follow much later.
void say(Console& console, const std::string& line);
// For programs, at the end.
[[nodiscard]] int done_with(Console& console, const Json& json);
// Enables the nightly backup where systemd runs, and says whether it has. A failure is only a
// warning.
void schedule_backups(Console& console, const Service& service, const NewServer& server);
// The same for `topoctl cells sync`, if this is a member of the global ensemble of a deployment.
void schedule_sync(Console& console, const Installation& place, const RunningServer& server);
void tell_if_unmanaged(Console& console, const Installation& place, const Service& service);

// `init` or `join` with --ensure, on a machine that has a server. Fails with a conflict if that
// server differs from `wanted`, or if `check` objects. Starts the server if it is stopped.
// `check` returns whether it has changed anything.
using ServerCheck = std::function<Result<bool>(const RunningServer&)>;
[[nodiscard]] Result<int> ensure_server(const Target& target, const Installation& place,
                                        const NewServer& wanted, const ServerCheck& check);

// The member at this host, which may have a peer port.
[[nodiscard]] Result<std::optional<ServerId>> member_at(const RunningServer& server,
                                                        const std::string& address);

// Adds a section to topoctl's configuration file, with absolute paths. Returns false if an equal
// section exists.
[[nodiscard]] Result<bool> save_context(const std::string& path, SavedContext context);

// Where other members reach this one. Empty: its file does not say it.
[[nodiscard]] std::string peer_address_of(const config::Config& settings);

// After a member was removed: prints the addresses that the clients need now.
void tell_new_addresses(Console& console, const config::Config& settings,
                        const state::Configuration& ensemble);

struct Invited {
  uint32_t machines = 1;
  std::optional<uint32_t> replaces = {};
  int64_t minutes = 60;
  std::optional<CellPlan> new_cell = {};
};
// Notes an invitation and says its line; the same for programs.
[[nodiscard]] Result<Json> invite(const Target& target, const RunningServer& server,
                                  const Invited& who);

}  // namespace topod::ctl
