// topoctl leave: this server is taken out of its ensemble, for good.
#include <fmt/format.h>

#include <filesystem>
#include <thread>
#include <utility>

#include "server/join/messages.h"
#include "tools/ctl/cli/client_addresses.h"
#include "tools/ctl/members/agreed_members.h"
#include "tools/ctl/members/maintenance.h"
#include "tools/ctl/members/standby.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/rekeying.h"

namespace topod::ctl {

namespace {

constexpr auto kLeavePatience = std::chrono::minutes(1);
// The leader takes a few heartbeats to see that a server is in sync, and only then lets it vote.
constexpr auto kCatchUpPatience = std::chrono::seconds(5);

struct LeaveOptions {
  Where where;
  bool yes = false;
};

void declare_leave(CLI::App& app, LeaveOptions& options) {
  app.add_flag("-y,--yes", options.yes,
               "proceed even if the ensemble tolerates fewer failures afterwards");
  declare_where(app, options.where);
}

struct Departure {
  std::string role_changes;   // as sentences for the user
  state::Configuration rest;  // the remaining members, with their client addresses
};

Result<Departure> take_out(const Target& target, const RunningServer& server, bool yes) {
  using std::chrono::steady_clock;
  const ServerId self = server.settings().server_id;
  Znodes& znodes = server.znodes();
  auto began = steady_clock::now();
  Departure departure;
  std::string checked_plan;
  while (true) {
    const auto members = TRY(read_members(znodes));
    if (members.members.size() < 2 && (members.members.empty() || member_of(members, self))) {
      return failure(ExitCode::kUsage, "this is the only server: there is no ensemble to leave");
    }
    departure.rest = TRY(read_client_addresses(znodes));
    std::erase_if(departure.rest.members, [&](const auto& one) { return one.id == self; });
    if (member_of(members, self) == nullptr) return departure;
    const auto present = TRY(read_roster(znodes, members));
    const auto wanted = TRY(wanted_roster(target, znodes, present, MemberAction::kRemove,
                                          {std::to_string(self.value())}));
    // The plan changes if another server has left or failed since the last attempt.
    const std::string plan =
        state::version_line(members.version) + state::lines_of(wanted.ensemble.members);
    if (std::exchange(checked_plan, plan) != plan) {
      TRY(await_safe_change(target, znodes, members, wanted.ensemble, yes,
                            std::chrono::duration<double>(kCatchUpPatience).count()));
      began = steady_clock::now();
    }
    departure.role_changes = role_changes(present, wanted);
    const bool has_standby = !present.standby.empty() || !wanted.standby.empty();
    if (has_standby) TRY(record_standby(znodes, present, wanted));
    const auto asked = ask_for_members(znodes, wanted.ensemble);
    if (asked) {
      if (has_standby) static_cast<void>(prune_standby(znodes, present, wanted));  // only tidies up
      return departure;
    }
    const auto waited = steady_clock::now() - began;
    const bool lacks_quorum = asked.error().is(ErrorCode::kNewConfigNoQuorum);
    if (lacks_quorum && waited > kCatchUpPatience) {
      return failure(ExitCode::kUnreachable,
                     "nothing was changed: too few of the other members are running. topoctl "
                     "status shows which");
    }
    const bool passes = lacks_quorum || asked.error().outcome_is_unknown() ||
                        asked.error().is(ErrorCode::kBadVersion) ||
                        asked.error().is(ErrorCode::kReconfigInProgress);
    if (!passes || waited > kLeavePatience) return tl::unexpected(asked.error());
    std::this_thread::sleep_for(kSetupPoll);
  }
}

Result<int> run_leave(const Target& target, const LeaveOptions& options) {
  const auto place = TRY(installation_meant(target, options.where));
  TRY(place.must_be_changeable());
  const auto server = TRY(RunningServer::open(target, place));
  const config::Config& settings = server.settings();
  const Departure departure = TRY(take_out(target, server, options.yes));
  server.znodes().client().close();
  // Before the stop, which ends a container and this program with it. Without its file nothing can
  // start it again, and the machine is free for another one.
  std::error_code error;
  std::filesystem::rename(place.config_file, place.config_file + ".left", error);
  std::string kept = error ? place.config_file : "";
  for (const std::string& path :
       {settings.peer_secret_file, settings.peer_secret_next_file, place.joining_file(),
        place.new_cell_file(), join::rekey_file(settings.peer_secret_file),
        settings.client_tls.authority_file, key_file_of_authority(settings)}) {
    if (!path.empty() && !std::filesystem::remove(path, error) && error) kept = path;
  }
  TRY(Service(place).stop(server.socket()));
  const uint32_t number = settings.server_id.value();
  if (!kept.empty()) {
    return failure(ExitCode::kFailed,
                   fmt::format("server {} has left and is stopped, but {} cannot "
                               "be deleted",
                               number, kept));
  }
  say(target.console(),
      fmt::format("Server {} has left and is stopped. Its secrets are deleted; its data is in {}.",
                  number, settings.data_dir));
  if (!departure.role_changes.empty()) say(target.console(), departure.role_changes);
  tell_new_addresses(target.console(), settings, departure.rest);
  return done_with(target.console(), {{"server", number}, {"dataDir", settings.data_dir}});
}

}  // namespace

Command leave_command() {
  return {
      "leave",
      group::kSetup,
      "decommission this server: remove it, stop it and delete its secrets",
      "The data is kept, and the configuration is renamed to FILE.left. To remove a server whose\n"
      "machine is lost, run `topoctl member remove` on another member.",
      "topoctl leave --yes",
      with_options(declare_leave, run_leave),
      kWithoutCell};
}

}  // namespace topod::ctl
