// topoctl leave: this server is taken out of its ensemble, for good.
#include <fmt/format.h>

#include <filesystem>
#include <thread>

#include "server/join/knock.h"
#include "tools/ctl/agreed_members.h"
#include "tools/ctl/consent.h"
#include "tools/ctl/member_change.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/setup/joining.h"

namespace topod::ctl {

namespace {

struct LeaveOptions {
  Where where;
  bool yes = false;
};

void declare_leave(CLI::App& app, LeaveOptions& options) {
  app.add_flag("-y,--yes", options.yes, "even if fewer servers may fail afterwards");
  declare_where(app, options.where);
}

Result<void> take_out(const RunningServer& server, bool yes) {
  const ServerId self = server.settings().server_id;
  const auto deadline = std::chrono::steady_clock::now() + std::chrono::minutes(1);
  for (bool is_first = true;; is_first = false) {
    const auto present = TRY(read_members(server.znodes()));
    if (present.members.size() < 2 && (present.members.empty() || member_of(present, self))) {
      return failure(ExitCode::kUsage, "this is the only server: there is no ensemble to leave");
    }
    if (member_of(present, self) == nullptr) return {};
    const auto wanted =
        TRY(wanted_members(present, MemberAction::kRemove, {std::to_string(self.value())}));
    if (is_first) TRY(accept_cost(cost_of(present, wanted), yes));
    const auto asked = ask_for_members(server.znodes(), wanted);
    if (asked) return {};
    if (asked.error().is(ErrorCode::kNewConfigNoQuorum)) {
      return failure(ExitCode::kUnreachable,
                     "nothing was changed: too few of the others run. topoctl status tells which");
    }
    const bool passes = asked.error().outcome_is_unknown() ||
                        asked.error().is(ErrorCode::kBadVersion) ||
                        asked.error().is(ErrorCode::kReconfigInProgress);
    if (!passes || std::chrono::steady_clock::now() > deadline)
      return tl::unexpected(asked.error());
    std::this_thread::sleep_for(kSetupPoll);
  }
}

Result<int> run_leave(Context& context, const LeaveOptions& options) {
  const auto place = TRY(installation_meant(context, options.where));
  const auto server = TRY(RunningServer::open(context, place));
  TRY(take_out(server, options.yes));
  server.znodes().client().close();
  // Before the stop, which ends a container and this program with it. Without its file nothing can
  // start it again, and the machine is free for another one.
  const config::Config& settings = server.settings();
  std::error_code error;
  std::filesystem::rename(place.config_file, place.config_file + ".left", error);
  std::string kept = error ? place.config_file : "";
  for (const std::string& path :
       {settings.peer_secret_file, settings.peer_secret_next_file, place.joining_file(),
        join::rekey_file(settings.peer_secret_file), settings.client_tls.authority_file}) {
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
  say(context, fmt::format("Server {} has left and is stopped. Its secrets are deleted, its data "
                           "are in {}.",
                           number, settings.data_dir));
  return done_with(context, {{"server", number}, {"dataDir", settings.data_dir}});
}

}  // namespace

Command leave_command() {
  return {"leave",
          group::kSetup,
          "take this server out, stop it, delete its secrets",
          "Its data stay, and its configuration as FILE.left. One that is lost is taken out on\n"
          "another machine, by `topoctl member remove`.",
          "topoctl leave --yes",
          with_options(declare_leave, run_leave)};
}

}  // namespace topod::ctl
