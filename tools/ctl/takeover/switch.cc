#include "tools/ctl/takeover/switch.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <unistd.h>

#include <thread>
#include <utility>

#include "server/state/takeover.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/setup/running_server.h"
#include "tools/ctl/takeover/barrier.h"
#include "tools/ctl/takeover/hand_back.h"
#include "tools/ctl/takeover/prepare.h"
#include "tools/ctl/takeover/voters.h"
#include "tools/ctl/takeover/zookeeper_service.h"
#include "tools/ctl/transfer/restore.h"

namespace topod::ctl::takeover {

namespace {

using std::chrono::milliseconds;
using std::chrono::seconds;

// ZooKeeper keeps its quorum this long after the barrier, so that every voter sees it passed.
constexpr auto kBarrierGrace = seconds(1);
constexpr auto kBarrierInterval = milliseconds(50);
constexpr int32_t kBarrierCallMs = 2'000;
// With ZooKeeper's restart, an abort after this time still saves sessions of 30 s.
constexpr auto kServePatience = seconds(15);
constexpr int kServePatiencePerConversion = 10;
// An attempt id that makes a server join a running topod with an empty data directory.
constexpr uint64_t kJoins = 0;

class Switch {
 public:
  explicit Switch(const Machine& machine)
      : machine_(machine), place_(machine.place()), zookeeper_(machine), topod_(place_) {}

  Result<Switched> run(Clock::duration patience) {
    if (TRY(machine_.phase()) != Phase::kZookeeper && TRY(resume())) return Switched{settings_, {}};
    TRY(place_.must_be_free());
    settings_ = TRY(settings_of(machine_.prepared_place()));
    if (const auto process = zookeeper_.process()) TRY(must_be_unchanged(machine_, *process));
    if (!Service(machine_.prepared_place()).check_configuration()) {
      return failure(ExitCode::kUsage, "nothing was stopped, because topod --check fails. Run " +
                                           machine_.command("prepare") + " again");
    }
    TRY(must_have_space(place_.data_dir, 0));
    TRY(zookeeper_.check_commands(true));
    warn_of_dropped_settings();
    TRY(zookeeper_.add_condition());
    const auto attempt = await_voters(Clock::now() + patience);
    if (!attempt) {
      zookeeper_.remove_condition();
      return tl::unexpected(attempt.error());
    }
    const auto began = Clock::now();
    if (auto replaced = replace_zookeeper(*attempt); !replaced) {
      return tl::unexpected(give_up(std::move(replaced.error())));
    }
    return Switched{settings_, Clock::now() - began};
  }

 private:
  // Returns true if topod serves, and false if the machine has returned to ZooKeeper.
  Result<bool> resume() {
    if (place_.has_server()) {
      settings_ = TRY(settings_of(place_));
      const auto started = OtherVoters(settings_).have_zookeeper_leader()
                               ? failure(ExitCode::kConflict, "The other voters run ZooKeeper")
                               : start_topod();
      if (started) return true;
      machine_.tell(started.error().what + ".");
    }
    machine_.tell("Undoing the interrupted attempt.");
    TRY(hand_back(machine_, zookeeper_, {.may_export = false, .awaits_quorum = false}));
    if (is_abort_requested()) return failure(ExitCode::kFailed, "the takeover was aborted");
    return false;
  }

  // An edit of topod's configuration may have been the reason for the return, so it is not reused.
  void warn_of_dropped_settings() const {
    const auto now = read_settings(machine_.prepared_place().config_file).value_or(Settings());
    std::vector<std::string> keys;
    for (const auto& [key, value] : read_settings(machine_.returned_config()).value_or(now)) {
      if (!now.contains(key) || now.at(key) != value) keys.push_back(key);
    }
    if (keys.empty()) return;
    machine_.target().console().warn(
        fmt::format("topod starts without these settings of its last run: {}. To keep them, copy "
                    "them from {} into its new configuration, and run topoctl member restart",
                    fmt::join(keys, ", "), machine_.returned_config()));
  }

  // Returns the id of the attempt, or kJoins.
  Result<uint64_t> await_voters(Clock::time_point deadline) {
    client::Options login = TRY(zookeeper_login(machine_, settings_));
    login.call_timeout_ms = kBarrierCallMs;
    std::string told;
    for (std::string awaited; !is_abort_requested();
         std::this_thread::sleep_for(kBarrierInterval)) {
      const auto state = poll_barrier(login);
      if (state && state->attempt != 0) {
        ignore_interrupts();
        machine_.tell("All voters are ready.");
        own_host_ = state->own_host;
        std::this_thread::sleep_for(kBarrierGrace);
        return is_observer(settings_) ? kJoins : state->attempt;
      }
      if (!state && state.error().code != ExitCode::kUnreachable)
        return tl::unexpected(state.error());
      if (!state && OtherVoters(settings_).run_topod()) {
        ignore_interrupts();
        machine_.tell("The other voters already run topod, so this server joins them.");
        return kJoins;
      }
      if (!state && !zookeeper_.process()) {
        return failure(
            ExitCode::kUnreachable,
            "ZooKeeper is not running on this machine. Start it, and repeat this command");
      }
      const std::string now = state ? state->awaited : "Waiting for ZooKeeper to have a quorum.";
      // A state that lasts for only one poll is not worth a line.
      if (std::exchange(awaited, now) == now && std::exchange(told, now) != now) machine_.tell(now);
      if (Clock::now() > deadline) {
        // The last poll may miss a voter whose own --wait has just ended.
        const std::string& cause = told.empty() ? now : told;
        return failure(ExitCode::kFindings, "nothing was stopped, because --wait is over. " +
                                                cause.substr(0, cause.size() - 1));
      }
    }
    return failure(ExitCode::kFailed, "the takeover was aborted, and nothing was stopped");
  }

  Result<Barrier::State> poll_barrier(const client::Options& login) {
    if (!barrier_) barrier_ = TRY(Barrier::connect(login, settings_));
    auto state = barrier_->poll();
    if (!state) barrier_.reset();
    return state;
  }

  Result<void> replace_zookeeper(uint64_t attempt) {
    const zookeeper::Directories directories = machine_.directories();
    TRY(directories.discard_staged());
    TRY(adopt_own_host());
    TRY(machine_.set_phase(Phase::kSwitching));
    TRY(directories.set_fence(fmt::format(
        "This file keeps ZooKeeper from starting, because topod has taken over from it.\n"
        "Do not delete it: the data in this directory are out of date.\n"
        "To return to ZooKeeper, run: {}\n",
        machine_.command("back"))));
    machine_.tell("Stopping ZooKeeper.");
    TRY(zookeeper_.stop());
    is_joining_ = attempt == kJoins;
    if (!is_joining_) TRY(convert(attempt));
    if (const client::Address port = own_client_address(settings_, false);
        accepts_connections(port)) {
      return failure(ExitCode::kFailed,
                     port.text() +
                         " is in use after ZooKeeper's stop. If a supervisor restarts "
                         "ZooKeeper, give a --stop-command that prevents that");
    }
    TRY(place_.hand_over_data());
    if (!settings_.log_dir.empty()) {
      Installation log_place = place_;
      log_place.data_dir = settings_.log_dir;
      TRY(log_place.hand_over_data());
    }
    const std::string text = TRY(read_file(machine_.prepared_place().config_file));
    TRY(place_.write(place_.config_file, text));
    machine_.tell("Starting topod.");
    return start_topod();
  }

  // topod stores each member's own line as the membership, in which a wildcard would reach nobody.
  Result<void> adopt_own_host() const {
    const std::string file = machine_.prepared_place().config_file;
    std::string text = TRY(read_file(file));
    const size_t newline = text.find(fmt::format("\nserver.{}=", settings_.server_id.value()));
    if (own_host_.empty() || newline == std::string::npos) return {};
    const std::string rest = text.substr(newline + 1);
    const std::string changed = state::with_peer_host(rest, own_host_);
    if (changed == rest) return {};
    text.resize(newline + 1);
    // The host may be a translated address, which this machine cannot bind.
    return place_.write(file, text + changed + "\nquorumListenOnAllIPs=true\n");
  }

  Result<void> convert(uint64_t attempt) {
    const Plan& plan = machine_.plan();
    auto converted = TRY(read_zookeeper(
        {plan.data_dir, plan.log_dir}, [&](const std::string& what) { machine_.tell(what + "."); },
        settings_.max_frame_bytes));
    // After a rewind, this server would win the election with old data.
    if (!converted.data.keeps_sessions) {
      return failure(ExitCode::kConflict,
                     "ZooKeeper's files in " + plan.log_dir + " lack some of its writes");
    }
    const ZookeeperData data = converted.data;
    write_system_znode(converted.state, state::kTakeoverPath,
                       fmt::format("attempt {:x}\n", attempt));
    TRY(store_converted(std::move(converted), {.data_dir = place_.data_dir,
                                               .log_dir = settings_.log_dir,
                                               .server_id = settings_.server_id.value(),
                                               .takeover = attempt}));
    machine_.tell(fmt::format("Converted {} and {}, as of zxid {}.",
                              count_text(data.znodes, "znode"),
                              count_text(data.sessions, "session"), hex_number(data.zxid.value())));
    return {};
  }

  Result<void> start_topod() {
    TRY(machine_.set_phase(Phase::kTopod));
    TRY(topod_.launch());
    const auto patience =
        kServePatience + kServePatiencePerConversion * milliseconds(machine_.plan().conversion_ms);
    const auto deadline = Clock::now() + patience;
    while (!serves({socket_of(settings_)})) {
      TRY(topod_.must_run());
      if (is_abort_requested()) return failure(ExitCode::kFailed, "an abort was requested");
      if (Clock::now() > deadline) {
        return failure(
            ExitCode::kFailed,
            fmt::format(
                "topod found no leader within {}: see the output of the other voters, and {}",
                seconds_text(patience),
                topod_.has_systemd() ? "journalctl -u " + place_.unit : place_.log_file));
      }
      std::this_thread::sleep_for(kPollInterval);
    }
    return {};
  }

  Failure give_up(Failure why) {
    machine_.tell("Aborting: " + why.what + ".");
    const auto returned =
        hand_back(machine_, zookeeper_, {.may_export = false, .has_just_joined = is_joining_});
    why.code = ExitCode::kFailed;
    why.what = returned
                   ? "the takeover was aborted, and this machine runs ZooKeeper again: " + why.what
                   : fmt::format("{}. The abort failed too: {}", why.what, returned.error().what);
    return why;
  }

  const Machine& machine_;
  const Installation& place_;
  ZookeeperService zookeeper_;
  Service topod_;
  config::Config settings_;
  // The session moves to topod with all others, and its znode is deleted when it closes.
  std::optional<Barrier> barrier_;
  std::string own_host_;
  bool is_joining_ = false;
};

}  // namespace

Result<Switched> switch_to_topod(const Machine& machine, Clock::duration patience) {
  return Switch(machine).run(patience);
}

}  // namespace topod::ctl::takeover
