// The commands that make an ensemble and change it by one line each, and what they have in common.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/cli/command.h"
#include "tools/ctl/doctor/finding.h"
#include "tools/ctl/setup/new_server.h"
#include "tools/ctl/setup/running_server.h"

namespace topod::ctl {

[[nodiscard]] Command init_command();
[[nodiscard]] Command join_command();
[[nodiscard]] Command invite_command();
[[nodiscard]] Command client_command();
[[nodiscard]] Command leave_command();
[[nodiscard]] Command rekey_command();

void declare_where(CLI::App& app, Where& where);
void declare_new_server(CLI::App& app, NewServer& server);

// For people, and at once: more may follow much later.
void say(Context& context, const std::string& line);
// For programs, at the end.
[[nodiscard]] int done_with(Context& context, const Json& json);
// Enables the nightly backup where systemd runs. A failure is only a warning.
void schedule_backups(Context& context, const Service& service);
void tell_if_unmanaged(Context& context, const Installation& place, const Service& service);

// Of members, for a file.
[[nodiscard]] std::string new_secret();
// Where other members reach this one. Empty: its file does not say it.
[[nodiscard]] std::string peer_address_of(const config::Config& settings);

struct Invited {
  uint32_t machines = 1;
  std::optional<uint32_t> replaces = {};
  int64_t minutes = 60;
};
// Notes an invitation and says its line; the same for programs.
[[nodiscard]] Result<Json> invite(Context& context, const RunningServer& server,
                                  const Invited& who);

// For the doctor on a member: clients whose certificates end soon.
[[nodiscard]] std::vector<Finding> ending_clients(Context& context);

}  // namespace topod::ctl
