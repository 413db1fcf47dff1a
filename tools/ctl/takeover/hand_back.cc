#include "tools/ctl/takeover/hand_back.h"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <csignal>
#include <filesystem>
#include <thread>
#include <utility>

#include "server/state/configuration.h"
#include "server/state/takeover.h"
#include "storage/backup.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/reports/fetch.h"
#include "tools/ctl/setup/running_server.h"
#include "tools/ctl/takeover/barrier.h"
#include "tools/ctl/takeover/prepare.h"
#include "tools/ctl/takeover/voters.h"
#include "tools/ctl/transfer/to_zookeeper.h"

namespace topod::ctl::takeover {

namespace {

namespace fs = std::filesystem;
using std::chrono::milliseconds;
using std::chrono::seconds;

constexpr auto kCheckpointPatience = seconds(3);
constexpr auto kUnlockPatience = seconds(60);
// The other voters get this long to start ZooKeeper, if they have stopped topod.
constexpr auto kOthersPatience = seconds(3);
constexpr auto kQuorumPatience = seconds(60);
constexpr int kQuorumPatiencePerConversion = 20;
constexpr auto kQuorumInterval = milliseconds(100);

// Other directories may belong to other instances, or to an earlier takeover.
bool is_server_data(const fs::directory_entry& entry) {
  std::error_code ignored;
  const std::string name = entry.path().filename();
  return !entry.is_directory(ignored) || name == "wal" || name == storage::kHistoryName ||
         name.starts_with(storage::kRestoredDraftName) || name.starts_with("tree.") ||
         name.starts_with(storage::kDamagedPrefix);
}

// Deletes a server's data, or moves them into returned-N. Returns that path, if there is one.
Result<std::string> clear_directory(const std::string& directory, bool keeps) {
  storage::FileSystem& files = storage::posix_file_system();
  if (directory.empty() || !TRY(files.exists(directory))) return "";
  const std::string draft = directory + "/returned.new";
  std::error_code error;
  for (const auto& entry : std::vector(fs::directory_iterator(directory, error), {})) {
    if (!is_server_data(entry)) continue;
    if (keeps) {
      TRY(files.make_dir(draft));
      TRY(files.rename(entry.path(), draft / entry.path().filename()));
    } else if (fs::remove_all(entry.path(), error); error) {
      return failure(ExitCode::kFailed,
                     entry.path().string() + " cannot be deleted: " + error.message());
    }
  }
  std::string kept;
  for (int number = 1; TRY(files.exists(draft)); ++number) {
    kept = fmt::format("{}/returned-{}", directory, number);
    if (!TRY(files.exists(kept))) TRY(files.rename(draft, kept));
  }
  TRY(files.sync_dir(directory));
  return kept;
}

class HandBack {
 public:
  HandBack(const Machine& machine, ZookeeperService& zookeeper, const ReturnOptions& options)
      : machine_(machine),
        place_(machine.place()),
        plan_(machine.plan()),
        options_(options),
        zookeeper_(zookeeper),
        directories_(machine.directories()),
        topod_(place_) {}

  Result<Returned> run() {
    prepared_ = TRY(lenient_settings(machine_.prepared_place().config_file));
    const Phase phase = TRY(machine_.phase());
    if (phase != Phase::kZookeeper) {
      if (place_.has_server()) {
        TRY(leave_topod());
      } else if (phase == Phase::kTopod) {
        return failure(ExitCode::kNotFound,
                       "ZooKeeper's files may be out of date, and topod's cannot be read without " +
                           place_.config_file + ". Restore that file first");
      }
      ignore_interrupts();
      TRY(release_zookeeper());
    }
    if (!zookeeper_.process()) machine_.tell("Starting ZooKeeper.");
    TRY(zookeeper_.start());
    const auto awaited = options_.awaits_quorum ? await_quorum() : Result<void>();
    zookeeper_.remove_condition();
    TRY(awaited);
    return std::move(returned_);
  }

 private:
  // The way back must also work if topod cannot start because of an error in this file.
  static Result<config::Config> lenient_settings(const std::string& file) {
    const auto local = TRY(find_local_server(file));
    if (local) return *local->settings;
    return failure(ExitCode::kUsage, file + " has no dataDir. Restore that line first");
  }

  // ---- While topod still has its configuration -------------------------------------------------

  Result<void> leave_topod() {
    settings_ = TRY(lenient_settings(place_.config_file));
    const bool was_running = topod_.is_running();
    const bool is_serving = was_running && serves({socket_of(settings_)});
    if (is_serving && !options_.may_export) return tl::unexpected(needs_back());
    if (options_.may_export) {
      TRY(read_zookeeper_settings());
      TRY(zookeeper_.check_commands(false));
    }
    if (was_running && options_.may_export) TRY(check_running());
    ignore_interrupts();
    if (was_running) machine_.tell("Stopping topod.");
    const auto phase = stop_and_stage();
    if (!phase) {
      directory_.reset();
      if (was_running) machine_.tell("Starting topod again.");
      if (was_running && !topod_.launch())
        machine_.target().console().warn("topod could not be restarted");
      return tl::unexpected(phase.error());
    }
    TRY(machine_.set_phase(*phase));
    storage::FileSystem& files = storage::posix_file_system();
    TRY(files.rename(place_.config_file, machine_.returned_config()));
    TRY(files.sync_dir(storage::parent_of(place_.config_file)));
    return {};
  }

  [[nodiscard]] Failure needs_back() const {
    return {ExitCode::kConflict,
            fmt::format("topod has taken over, and may have accepted writes that ZooKeeper's files "
                        "lack. To return with them, run `{}` on every machine",
                        machine_.command("back"))};
  }

  Result<void> read_zookeeper_settings() {
    zookeeper_config_ = TRY(read_zookeeper_config(plan_.config_file, plan_.directory));
    if (zookeeper_config_.data_dir != plan_.data_dir ||
        zookeeper_config_.log_dir != plan_.log_dir) {
      return failure(
          ExitCode::kConflict,
          fmt::format("nothing was changed: {} no longer names {} and {}. Undo that edit first",
                      plan_.config_file, plan_.data_dir, plan_.log_dir));
    }
    if (zookeeper_config_.members.size() > 1 &&
        read_my_id(plan_.data_dir).value_or(std::nullopt) != settings_.server_id.value()) {
      return failure(ExitCode::kConflict,
                     fmt::format("nothing was changed: ZooKeeper needs {}/myid, with the number {}",
                                 plan_.data_dir, settings_.server_id.value()));
    }
    return {};
  }

  // Checks a copy of the last checkpoint, so that a refusal interrupts nobody. Whatever keeps the
  // copy from being made is found after the stop.
  Result<void> check_running() {
    if (is_observer(prepared_)) return {};
    const MemberReport own = ask_member({socket_of(settings_)}, {2'000});
    has_etcd_clients_ = own.metrics().etcd_connections() > 0;
    const Zxid current = own.zxid();
    const auto deadline = Clock::now() + kCheckpointPatience;
    while (true) {
      const auto tree =
          storage::current_tree(settings_.data_dir)
              .and_then([&](const auto& path) {
                return storage::copy_tree(path, machine_.scratch_dir());
              })
              .and_then([&] { return recovery::load_stored_tree(machine_.scratch_dir()); });
      machine_.remove_scratch();
      if (!tree) return {};
      if (tree->state.applied >= current || Clock::now() > deadline) {
        if (tree->state.applied == Zxid() && current == Zxid())
          return check_without_export("it has none yet");
        return check_export(tree->state);
      }
      std::this_thread::sleep_for(2 * kQuorumInterval);
    }
  }

  Result<void> check_export(const state::State& state) {
    const ServerId self = settings_.server_id;
    const Members members = state::configuration_of(state).members;
    const std::string own = voters_text(members.empty() ? prepared_.members : members, self);
    if (const std::string theirs = voters_text(zookeeper_config_.members, self); own != theirs) {
      return failure(ExitCode::kConflict,
                     fmt::format("nothing was changed: topod has the voters {}, but {} names {}. "
                                 "Make them equal first, with topoctl member or in that file",
                                 own, plan_.config_file, theirs));
    }
    auto summary = zookeeper::summarize_export(state, static_cast<size_t>(plan_.max_buffer));
    Settings& theirs = zookeeper_config_.settings;
    const auto is_on = [&](const char* key) { return equal_ignoring_case(theirs[key], "true"); };
    if (!summary.first_ttl_node.empty() && !plan_.has_ttl_option &&
        !is_on("extendedTypesEnabled")) {
      return failure(
          ExitCode::kConflict,
          fmt::format("nothing was changed: {} is a TTL node. Add extendedTypesEnabled=true "
                      "to {} on every machine first",
                      summary.first_ttl_node, plan_.config_file));
    }
    TRY(must_have_space(plan_.data_dir, summary.bytes));
    if (!settings_.client_tls.authority_file.empty()) {
      summary.losses.emplace_back("clients that use TLS with topod's CA cannot connect");
    }
    if (std::error_code ignored; !plan_.jar.empty() && !fs::exists(plan_.jar, ignored)) {
      summary.losses.push_back("nothing will serve unless another version has replaced " +
                               plan_.jar + ", which is gone");
    }
    if (has_etcd_clients_) {
      summary.losses.emplace_back(
          "the programs that are connected by the etcd API or through topoctl proxy get no "
          "service");
    }
    if (const auto moved = moved_servers(members, zookeeper_config_.members); !moved.empty()) {
      summary.losses.push_back(fmt::format("{} must be reachable at the earlier address in {}",
                                           servers_text(moved), plan_.config_file));
    }
    const std::string losses = fmt::to_string(fmt::join(summary.losses, "; "));
    // What changes between the check and the stop must not leave the machine without a server.
    if (has_consent_ && losses != accepted_losses_ && !losses.empty())
      machine_.target().console().warn(losses);
    if (std::exchange(has_consent_, true)) return {};
    accepted_losses_ = losses;
    if (options_.accepts_losses && !losses.empty()) machine_.target().console().warn(losses);
    return accept_cost(losses.empty() ? "" : "after the return to ZooKeeper, " + losses,
                       options_.accepts_losses);
  }

  // A server that is still loading its data has no socket yet, by which it would be found.
  Result<void> stop_topod(std::optional<storage::DataDir>& directory, std::string& why_unread) {
    const auto deadline = Clock::now() + kUnlockPatience;
    while (true) {
      TRY(topod_.stop(socket_of(settings_)));
      auto opened =
          storage::DataDir::open_existing(storage::posix_file_system(), settings_.data_dir);
      if (opened) directory = std::move(*opened);
      if (opened) return {};
      why_unread = opened.error().what;
      if (opened.error().kind != Error::kLocked) return {};
      if (Clock::now() > deadline) return tl::unexpected(opened.error());
      signal_lock_holder(settings_.data_dir + "/lock", "topod", SIGTERM);
      std::this_thread::sleep_for(kQuorumInterval);
    }
  }

  // Returns the phase that follows.
  Result<Phase> stop_and_stage() {
    std::string why;
    TRY(stop_topod(directory_, why));
    TRY(directories_.discard_staged());
    if (directory_) {
      const auto data = recovery::read_stopped(*directory_);
      why = data ? why_not_exported(*data, directory_->identity()) : data.error().what;
      if (data && has_nothing_new(*data)) return stage_nothing(*data);
      if (data && why.empty()) return stage_export(*data);
    }
    TRY(check_without_export(why));
    return Phase::kReturning;
  }

  // ZooKeeper's old files are safe only on a server that cannot win an election with them.
  [[nodiscard]] Result<void> check_without_export(const std::string& why) const {
    if (is_observer(prepared_) || OtherVoters(prepared_).have_zookeeper_leader()) return {};
    return failure(ExitCode::kConflict,
                   "this member cannot give ZooKeeper its data: " + why +
                       ". Return on the other voters first, and repeat this once they serve");
  }

  [[nodiscard]] bool has_nothing_new(const recovery::StoppedData& data) const {
    const TakeoverOrigin& origin = directory_->identity().takeover;
    if (options_.has_just_joined) return data.tree.state.applied == Zxid();
    return origin.attempt != 0 &&
           data.tree.state.applied == state::conversion_zxid(data.tree.state);
  }

  // Another member may have logged an entry of the same leader. If that one returns late, its
  // export must not outrank what ZooKeeper has committed meanwhile.
  Result<Phase> stage_nothing(const recovery::StoppedData& data) {
    const TakeoverOrigin& origin = directory_->identity().takeover;
    if (origin.attempt != 0 && data.promises.current_epoch > origin.epoch) {
      TRY(directories_.raise_accepted_epoch(data.promises));
    }
    return Phase::kAborting;
  }

  Result<Phase> stage_export(const recovery::StoppedData& data) {
    if (!options_.may_export) return tl::unexpected(needs_back());
    TRY(check_export(data.tree.state));
    TRY(directories_.stage(data.tree.state, data.promises));
    returned_.exported = zookeeper::exported_zxid(data.tree.state, data.promises);
    machine_.tell(fmt::format("Wrote ZooKeeper's snapshot, as of zxid {}.",
                              hex_number(returned_.exported->value())));
    return Phase::kReturning;
  }

  // ---- Afterwards ------------------------------------------------------------------------------

  Result<void> release_zookeeper() {
    const Phase phase = TRY(machine_.phase());
    const bool keeps = phase == Phase::kReturning;
    const config::Config last =
        phase == Phase::kSwitching
            ? prepared_
            : lenient_settings(machine_.returned_config()).value_or(prepared_);
    const std::string kept_log = TRY(clear_directory(last.log_dir, keeps));
    returned_.kept = TRY(clear_directory(last.data_dir, keeps));
    if (!kept_log.empty() && !returned_.kept.empty()) {
      TRY(write_file(returned_.kept + "/" + std::string(storage::kLogLocationName),
                     kept_log + "\n"));
    }
    TRY(directories_.install_staged());
    TRY(directories_.lift_fence());
    return machine_.set_phase(Phase::kZookeeper);
  }

  // Returns at once while topod has a quorum, so that the machines can return one after another.
  Result<void> await_quorum() {
    const client::Options login = TRY(zookeeper_login(machine_, prepared_));
    const client::Address address = own_client_address(prepared_, login.tls != nullptr);
    const auto deadline = Clock::now() + kQuorumPatience +
                          kQuorumPatiencePerConversion * milliseconds(plan_.conversion_ms);
    std::optional<Clock::time_point> listens_since;
    bool has_restarted = false;
    bool is_complete = false;
    for (; Clock::now() < deadline; std::this_thread::sleep_for(kQuorumInterval)) {
      returned_.serves = serves(address, login.tls.get());
      if (returned_.serves) return {};
      if (zookeeper_.has_exited() && !zookeeper_.process()) {
        // A server exits if its leader tells it to truncate a snapshot. It then gets a new one.
        if (std::exchange(has_restarted, true)) {
          return failure(ExitCode::kFailed, "ZooKeeper has exited: " + zookeeper_.where_to_look());
        }
        TRY(zookeeper_.start());
      }
      if (is_complete || !accepts_connections(address)) continue;
      if (!listens_since) listens_since = Clock::now();
      const OtherVoters others(prepared_);
      is_complete = others.complete_zookeeper();
      if (!is_complete && (others.run_topod() || Clock::now() > *listens_since + kOthersPatience)) {
        returned_.awaited = others.without_zookeeper();
        return {};
      }
    }
    return failure(
        ExitCode::kFindings,
        "ZooKeeper runs, but does not serve yet. If its log says that the leader's epoch "
        "is less than the accepted epoch, restart that leader");
  }

  const Machine& machine_;
  const Installation& place_;
  const Plan& plan_;
  const ReturnOptions options_;
  ZookeeperService& zookeeper_;
  const zookeeper::Directories directories_;
  Service topod_;
  config::Config prepared_;  // These settings have ZooKeeper's ports and members.
  config::Config settings_;
  ZookeeperConfig zookeeper_config_;
  std::optional<storage::DataDir> directory_;  // Its lock keeps topod from starting.
  bool has_etcd_clients_ = false;              // Every proxy is such a client of every member.
  bool has_consent_ = false;
  std::string accepted_losses_;
  Returned returned_;
};

}  // namespace

Result<Returned> hand_back(const Machine& machine, ZookeeperService& zookeeper,
                           const ReturnOptions& options) {
  return HandBack(machine, zookeeper, options).run();
}

}  // namespace topod::ctl::takeover
