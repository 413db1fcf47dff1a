// The command line and the output of `topoctl takeover`.
#include <fmt/format.h>
#include <unistd.h>

#include "server/state/takeover.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/setup/commands.h"
#include "tools/ctl/takeover/hand_back.h"
#include "tools/ctl/takeover/prepare.h"
#include "tools/ctl/takeover/switch.h"
#include "tools/ctl/takeover/voters.h"

namespace topod::ctl {

namespace {

using takeover::Machine;

struct TakeoverOptions {
  NewServer server;  // Only `where` and `skips_backups` are used.
  takeover::PrepareOptions prepare;
  double wait_s = 600;
  bool yes = false;
};

void declare_takeover(CLI::App& app, TakeoverOptions& options) {
  declare_instance(app, options.server.where, "--instance");
}

void declare_takeover_prepare(CLI::App& app, TakeoverOptions& options) {
  takeover::PrepareOptions& prepare = options.prepare;
  app.add_option("file", prepare.config_file,
                 "ZooKeeper's configuration file (default: that of the running server)")
      ->type_name(kFileType);
  app.add_option("--secret-file", prepare.secret_file,
                 "peer secret of the first machine, or - for standard input")
      ->type_name(kFileType);
  app.add_option("--settings", prepare.settings_file,
                 "KEY=VALUE lines that override ZooKeeper's; KEY= removes a setting")
      ->type_name(kFileType);
  app.add_option("--unit", prepare.unit, "ZooKeeper's systemd unit (default: that of its process)")
      ->type_name("NAME");
  CLI::Option* stop =
      app.add_option("--stop-command", prepare.stop_command, "shell command that stops ZooKeeper")
          ->type_name("COMMAND");
  stop->needs(
      app.add_option("--start-command", prepare.start_command, "shell command that starts it")
          ->type_name("COMMAND")
          ->needs(stop));
  declare_takeover(app, options);
}

void declare_takeover_start(CLI::App& app, TakeoverOptions& options) {
  app.add_option("--wait", options.wait_s,
                 "wait up to S seconds for the other voters (default: 600)")
      ->type_name("S")
      ->transform(duration_in_seconds(0, 86'400));
  app.add_flag("--no-backups", options.server.skips_backups,
               "do not enable nightly backups under systemd");
  declare_takeover(app, options);
}

void declare_takeover_back(CLI::App& app, TakeoverOptions& options) {
  app.add_flag("-y,--yes", options.yes, "proceed even if ZooKeeper cannot keep everything");
  declare_takeover(app, options);
}

Result<Machine> prepared_machine(const Target& target, const Where& where,
                                 bool interrupts = false) {
  Installation place = TRY(installation_meant(target, where));
  TRY(place.must_be_changeable());
  Machine machine(target, std::move(place));
  TRY(machine.load_plan());
  takeover::outlive_terminal();
  TRY(machine.lock(interrupts));
  // The command that held the lock may have been `prepare`.
  TRY(machine.load_plan());
  return machine;
}

// The log keeps the error for an operator whose connection has dropped.
template <class T>
Result<T> logged(const Machine& machine, Result<T> result) {
  if (!result) machine.log("Failed: " + result.error().what + ".");
  return result;
}

void print_preparation(Console& console, const Machine& machine,
                       const takeover::Preparation& found) {
  const config::Config& settings = found.settings;
  const takeover::Plan& plan = machine.plan();
  say(console, fmt::format("Server {} is prepared: {}, {} and {} of data in {}.",
                           settings.server_id.value(), count_text(found.data.znodes, "znode"),
                           count_text(found.data.sessions, "session"),
                           size_text(found.data.data_bytes), plan.data_dir));
  say(console, "ZooKeeper will be stopped with: " +
                   (plan.stop_command.empty() ? "systemctl stop " + plan.unit : plan.stop_command));
  say(console,
      fmt::format(
          "Writes will pause for about {}. Sessions with a shorter timeout, which may expire: {}.",
          takeover::seconds_text(std::chrono::milliseconds(found.pause_ms)),
          found.sessions_at_risk));
  if (!found.notes.empty()) say(console, "What changes:");
  for (const std::string& note : found.notes) say(console, "  - " + note);
  say(console, "topod's settings are in " + machine.prepared_place().config_file + ".");
  if (found.has_new_secret && settings.members.size() > 1) {
    say(console,
        fmt::format("All machines need the same peer secret. If this is the first, copy {} "
                    "to the others, and run there: topoctl takeover prepare --secret-file COPY",
                    machine.place().secret_file()));
  }
  say(console, fmt::format("To switch, run this{}: {}",
                           settings.members.size() > 1 ? " on every machine, in parallel" : "",
                           machine.command("start")));
}

Result<int> run_takeover_prepare(const Target& target, const TakeoverOptions& options) {
  if (target.options().topod_config.empty()) TRY(prepare_installation(options.server.where));
  Installation place = TRY(installation_meant(target, options.server.where));
  TRY(place.must_be_changeable());
  Machine machine(target, std::move(place));
  TRY(machine.lock());
  const takeover::Preparation found = TRY(takeover::prepare(machine, options.prepare));
  print_preparation(target.console(), machine, found);
  return done_with(target.console(), {{"server", found.settings.server_id.value()},
                                      {"znodes", found.data.znodes},
                                      {"sessions", found.data.sessions},
                                      {"pauseMs", found.pause_ms},
                                      {"sessionsAtRisk", found.sessions_at_risk},
                                      {"changes", found.notes}});
}

Result<int> run_takeover_start(const Target& target, const TakeoverOptions& options) {
  const Machine machine = TRY(prepared_machine(target, options.server.where));
  const auto patience = std::chrono::duration_cast<takeover::Clock::duration>(
      std::chrono::duration<double>(options.wait_s));
  const auto switched = TRY(logged(machine, takeover::switch_to_topod(machine, patience)));
  const uint32_t id = switched.settings.server_id.value();
  machine.tell(switched.pause ? fmt::format("topod serves as server {}, {} after ZooKeeper's stop.",
                                            id, takeover::seconds_text(*switched.pause))
                              : fmt::format("topod serves as server {}.", id));
  const Service service(machine.place());
  schedule_backups(target.console(), service, options.server);
  // systemctl does not make the links of enabled units durable.
  if (service.has_systemd()) takeover::sync_file_system("/etc/systemd/system");
  tell_if_unmanaged(target.console(), machine.place(), service);
  target.console().note(
      fmt::format("To return, run `{}` on every machine. To stay, run `{}` on one.",
                  machine.command("back"), machine.command("finish")));
  Json json = {{"server", id}, {"changed", switched.pause.has_value()}};
  if (switched.pause) {
    json["pauseMs"] =
        std::chrono::duration_cast<std::chrono::milliseconds>(*switched.pause).count();
  }
  return done_with(target.console(), json);
}

Result<int> return_to_zookeeper(const Target& target, const TakeoverOptions& options,
                                bool may_export) {
  const Machine machine = TRY(prepared_machine(target, options.server.where, !may_export));
  takeover::ZookeeperService zookeeper(machine);
  const auto returned =
      TRY(logged(machine, hand_back(machine, zookeeper,
                                    {.may_export = may_export, .accepts_losses = options.yes})));
  machine.tell(returned.serves
                   ? "ZooKeeper serves."
                   : fmt::format("ZooKeeper runs, and serves once a quorum has returned. "
                                 "Run the same command on {}.",
                                 servers_text(returned.awaited)));
  if (!returned.kept.empty())
    target.console().note("topod's data are kept in " + returned.kept + ".");
  Json json = {{"serves", returned.serves}};
  if (returned.exported) json["zxid"] = hex_number(returned.exported->value());
  return done_with(target.console(), json);
}

Result<int> run_takeover_abort(const Target& target, const TakeoverOptions& options) {
  return return_to_zookeeper(target, options, false);
}

Result<int> run_takeover_back(const Target& target, const TakeoverOptions& options) {
  return return_to_zookeeper(target, options, true);
}

Result<int> run_takeover_finish(const Target& target, const TakeoverOptions& options) {
  const Installation place = TRY(installation_meant(target, options.server.where));
  if (Machine machine(target, place); !place.has_server() && machine.load_plan()) {
    return failure(ExitCode::kNotFound, "topod has not taken over on this machine. Run " +
                                            machine.command("start") + " first");
  }
  const auto server = TRY(RunningServer::open(target, place));
  const auto removed = server.znodes().remove(std::string(state::kTakeoverPath), kAnyVersion);
  if (!removed && removed.error().code != ExitCode::kNotFound)
    return tl::unexpected(removed.error());
  say(target.console(),
      removed ? "The takeover is finished. New sessions get random passwords, and would "
                "expire in a return to ZooKeeper."
              : "No takeover is unfinished, and nothing was changed.");
  return done_with(target.console(), {{"changed", removed.has_value()}});
}

}  // namespace

std::vector<Command> takeover_commands() {
  return {
      {"takeover prepare", group::kCopies, "check that topod can replace this machine's ZooKeeper",
       "Reads the running server's configuration and JVM options, writes topod's settings with "
       "the\n"
       "same ports and members, and rehearses the conversion. It prints the expected pause, and\n"
       "what will change. ZooKeeper is not disturbed.\n\n"
       "Run it as root on every machine. The first one creates the peer secret, and the others "
       "need\n"
       "a copy. Without systemd, give the commands that stop and start ZooKeeper. They run as you\n"
       "do, and the stop command must also keep a supervisor from restarting it.",
       "topoctl takeover prepare\n"
       "ssh zk1 cat /etc/topod/peer.secret | topoctl takeover prepare --secret-file -\n"
       "topoctl takeover prepare --stop-command 'zkServer.sh stop' --start-command 'zkServer.sh "
       "start'",
       with_options(declare_takeover_prepare, run_takeover_prepare), kWithoutCell},
      {"takeover start", group::kCopies, "replace the running ZooKeeper, and keep all sessions",
       "Run it on every machine, in any order. Nothing stops until it waits on all voters. Then "
       "it\n"
       "stops ZooKeeper, converts its files, and starts topod on the same ports. If topod does "
       "not\n"
       "serve in time, ZooKeeper is started again. Observers may follow later.\n\n"
       "The command continues if your connection drops, and can be repeated after any failure.",
       "topoctl takeover start", with_options(declare_takeover_start, run_takeover_start),
       kWithoutCell},
      {"takeover abort", group::kCopies, "undo a takeover in which topod has not served",
       "Ends a waiting `takeover start`, or restarts ZooKeeper on its own files. It is refused if\n"
       "topod may have accepted a write: use `takeover back` then.",
       "topoctl takeover abort", with_options(declare_takeover, run_takeover_abort), kWithoutCell},
      {"takeover back", group::kCopies, "return to ZooKeeper, with all writes and sessions",
       "Run it on every machine, in any order, also while topod is down. It stops topod, writes "
       "its\n"
       "data as a ZooKeeper snapshot, and starts ZooKeeper. Writes pause from when topod loses "
       "its\n"
       "quorum until ZooKeeper has one. The old files of both products are kept.\n\n"
       "If ZooKeeper cannot keep something, such as etcd leases, the command lists it and asks "
       "first.",
       "topoctl takeover back", with_options(declare_takeover_back, run_takeover_back),
       kWithoutCell},
      {"takeover finish", group::kCopies,
       "give new sessions random passwords, once you stay with topod",
       "Until then, anybody who knows a session's id can compute its password, as in ZooKeeper. "
       "Run\n"
       "it on one member. `takeover back` still works afterwards, but younger sessions then "
       "expire.",
       "topoctl takeover finish", with_options(declare_takeover, run_takeover_finish),
       kWithoutCell},
  };
}

}  // namespace topod::ctl
