// topoctl member restart: one step of a rolling restart, on the member's own machine.
#include <fmt/format.h>

#include <chrono>
#include <filesystem>
#include <thread>

#include "server/config/machine.h"
#include "server/recovery/log_place.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/members/held_locks.h"
#include "tools/ctl/members/maintenance.h"
#include "tools/ctl/setup/commands.h"

namespace topod::ctl {

namespace {

// This ephemeral znode keeps two members from deciding at the same moment that they may stop. Only
// the superuser can create it. If it expires, the others see by themselves that a member is down.
constexpr const char* kRestartLockPath = "/zookeeper/config/restarting";
// A Vitess command holds its lock for seconds. Another client may hold one for good.
constexpr double kLockHoldersWaitS = 30;
// An ordinary restart gets this long even with --wait 0, which only refuses to wait for the others.
constexpr double kRestartWaitMinS = 5;

struct RestartOptions {
  double wait_s = 600;
  bool if_upgraded = false;
  bool force = false;
};

void declare_restart(CLI::App& app, RestartOptions& options) {
  app.add_option("--wait", options.wait_s,
                 "seconds to wait before the stop, and again after it (default: 600)")
      ->type_name("S")
      ->transform(duration_in_seconds());
  app.add_flag("--if-upgraded", options.if_upgraded,
               "leave the server running if its binary is still the installed one");
  app.add_flag("--force", options.force, "skip all checks, even if that stops the ensemble");
}

std::string why_not_caught_up(const std::vector<MemberReport>& reports, uint32_t id) {
  for (const status::Member& member : members_in(reports)) {
    if (member.id() == id) return why_unavailable(reports, member);
  }
  // A standalone server and a guest are in no list of members.
  const bool serves = std::ranges::any_of(reports, [](const MemberReport& one) {
    return one.is_local && one.has_leader() && !one.lags();
  });
  return serves ? "" : "it does not serve";
}

std::string why_not_restart(const std::vector<MemberReport>& reports, uint32_t id) {
  for (const MemberReport& one : reports) {
    if (one.id != id || one.config().restart_error().empty()) continue;
    return "it would not start again: " + one.config().restart_error();
  }
  return why_not_stop(reports, {id});
}

// Waiting cannot help if all other members together are no quorum.
bool is_indispensable(const std::vector<MemberReport>& reports, uint32_t id) {
  const MemberEntries members = members_in(reports);
  if (members.empty())
    return std::ranges::count(reports, status::STANDALONE, &MemberReport::mode) > 0;
  return !QuorumCheck(quorum_of(members)).survives({id});
}

// The output of a loop over many machines must tell them apart.
std::string server_here(uint32_t id) {
  return fmt::format("server {} on {}", id, config::machine_name());
}

// Finds the server, and refuses a machine that has only the package's sample configuration.
Result<Installation> member_installation(const Target& target) {
  auto place = installation_meant(target, {});
  if (!place && place.error().code == ExitCode::kForbidden) place.error().what = "run this as root";
  TRY(place);
  std::error_code ignored;
  if (!place->has_server() && !std::filesystem::exists(place->data_dir + "/identity", ignored)) {
    return failure(ExitCode::kNotFound, "nothing was restarted, because " + place->config_file +
                                            " names no member on " + config::machine_name() +
                                            ". Run this on a member");
  }
  TRY(place->must_be_changeable());
  return place;
}

// The WAL can be moved only while its server is stopped.
Result<void> must_keep_wal(const config::Config& settings) {
  const auto in_use = storage::log_path(storage::posix_file_system(), settings.data_dir);
  if (!in_use || *in_use == storage::absolute_path(recovery::log_folder(settings))) return {};
  return failure(ExitCode::kUsage,
                 "nothing was restarted, because the WAL is in " + *in_use +
                     ". To change dataLogDir, stop the server and move that directory");
}

std::vector<MemberReport> ask_members_once(const Servers& servers) {
  return poll_members(servers, 0, [](const auto&) { return true; }, Answers::kFresh);
}

// Takes the lock and checks the members again. Returns why this member must wait, if it must.
std::string take_restart_lock(const Target& target, const Servers& servers, uint32_t id) {
  const auto znodes = target.znodes();
  if (!znodes) return znodes.error().what;
  client::Client& client = (*znodes)->client();
  const std::string own = std::to_string(id);
  const auto created = client.create(
      kRestartLockPath, own, {.mode = CreateMode::kEphemeral, .acls = {{.perms = kPermRead}}});
  if (!created && created.error().failure != client::Failure::kRefused) {
    return Failure(created.error()).what;
  }
  // Any other refusal, as from a full server, must not prevent the restart that may cure it.
  if (!created && created.error().is(ErrorCode::kNodeExists)) {
    const auto holder = (*znodes)->get(kRestartLockPath);
    if (!holder || holder->bytes() != own) return "another member is restarting";
  }
  std::string why = why_not_restart(ask_members_once(servers), id);
  if (!why.empty()) static_cast<void>(client.remove(kRestartLockPath, kAnyVersion));
  return why;
}

Result<void> await_safe_stop(const Target& target, uint32_t id, double wait_s) {
  using std::chrono::steady_clock;
  const Servers servers = TRY(find_servers(target));
  const auto began = steady_clock::now();
  double next_note_s = 0;
  OutageTimer outage;
  while (true) {
    const auto reports = ask_members_once(servers);
    const auto waited = steady_clock::now() - began;
    const double waited_s = std::chrono::duration<double>(waited).count();
    std::string why = why_not_restart(reports, id);
    // A member that is out of service cannot take the lock, and no other relies on it. A short
    // outage proves nothing: the leader may have stopped just after it gave its report.
    const std::string own_fault = why.empty() ? why_not_caught_up(reports, id) : "";
    if (outage.has_lasted(!own_fault.empty(), waited / std::chrono::milliseconds(1))) return {};
    if (!own_fault.empty()) {
      why = own_fault + ", which may be due to an election";
    } else if (why.empty()) {
      const auto locks = locks_held_on(target, {id}, servers, reports);
      std::string held;
      if (!locks.empty()) {
        held = fmt::format("its client {} holds the lock of {}", locks.begin()->second,
                           locks.begin()->first);
      }
      const bool awaits_holder = !held.empty() && waited_s < std::min(wait_s, kLockHoldersWaitS);
      why = awaits_holder ? held : take_restart_lock(target, servers, id);
      if (why.empty() && !held.empty()) {
        target.console().warn(fmt::format("server {} restarts although {}", id, held));
      }
      if (why.empty()) return {};
    }
    if (own_fault.empty() && (is_indispensable(reports, id) || waited_s >= wait_s)) {
      return failure(ExitCode::kFindings,
                     fmt::format("{} was not restarted: {}. Run topoctl doctor, or add "
                                 "--force to accept an outage",
                                 server_here(id), why));
    }
    if (waited_s >= next_note_s) {
      target.console().note(fmt::format("Server {} waits: {}", id, why));
      next_note_s = waited_s + 30;
    }
    std::this_thread::sleep_for(5 * kSetupPoll);
  }
}

Result<int> run_restart(const Target& given, const RestartOptions& options) {
  auto place = TRY(member_installation(given));
  const config::Config settings = TRY(settings_of(place));
  const uint32_t id = settings.server_id.value();
  place.data_dir = settings.data_dir;
  const Target target = given.of_local_server(place.config_file);
  Service service(place);
  if (!service.is_managed()) {
    return failure(ExitCode::kUsage,
                   "nothing was restarted, because neither systemd nor topoctl runs this server. "
                   "Restart it between `topoctl member can-stop` and `topoctl status --wait`");
  }
  const bool restarts = !options.if_upgraded || !service.runs_installed_binary();
  if (restarts && !options.force) {
    TRY(service.check_configuration());
    if (service.is_active() || service.is_running()) {
      TRY(must_keep_wal(settings));
      TRY(await_safe_stop(target, id, options.wait_s));
    }
  }
  if (restarts) TRY(service.restart(std::max(options.wait_s, kRestartWaitMinS)));
  Result<void> running;
  const Servers servers = TRY(find_servers(target));
  const auto reports = poll_members(servers, options.wait_s, [&](const auto& latest) {
    running = service.must_run();
    return !running || why_not_caught_up(latest, id).empty();
  });
  TRY(running);
  if (const std::string why = why_not_caught_up(reports, id); !why.empty()) {
    return failure(ExitCode::kFindings,
                   fmt::format("{} has not caught up: {}. Run topoctl doctor before you "
                               "restart another member",
                               server_here(id), why));
  }
  target.console().print_done(fmt::format("{} {}", server_here(id),
                                          restarts ? "was restarted, and has caught up"
                                                   : "already runs the installed binary"),
                              {{"server", id}, {"changed", restarts}});
  return kDone;
}

}  // namespace

Command restart_command() {
  return {"member restart",
          group::kMembers,
          "restart this machine's member as soon as that is safe",
          "Checks the configuration, waits until the other members keep a quorum, restarts the\n"
          "server, and waits until it has caught up. Members that run this at the same time take\n"
          "turns. A Vitess lock that a ZooKeeper client of this member holds delays the restart\n"
          "by up to 30 s. A stopped server is started. The exit code is 7 if the stop did not\n"
          "become safe, or if the server did not catch up, and 1 if it failed to stop or start.",
          "topoctl member restart\n"
          "for host in g1 g2 g3; do ssh $host topoctl member restart || exit; done",
          with_options(declare_restart, run_restart),
          kWithoutCell};
}

}  // namespace topod::ctl
