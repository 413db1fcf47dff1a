// A server of the ensemble: the real loop and replica between a simulated disk, a simulated
// network and a clock of its own. What arrives waits for the next turn of its loop, as in the real
// server, so that a process that stands still loses nothing that the kernel holds for it.
//
// It starts as the real server does, by the same functions: its log lies on a simulated disk, its
// stored tree in a temporary folder. After every turn what it has applied is compared with the
// history. One thread: checkpoints are written at once.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "server/config/config.h"
#include "server/loop/event_loop.h"
#include "server/loop/interfaces.h"
#include "server/recovery/startup.h"
#include "server/replica/replica.h"
#include "server/system/clock.h"
#include "server/system/entropy.h"
#include "storage/snapshot_stream.h"
#include "tests/sim/durable_logs.h"
#include "tests/sim/files.h"
#include "tests/sim/history.h"
#include "tests/sim/links.h"
#include "tests/sim/log_store.h"
#include "tests/sim/network.h"
#include "tests/sim/replays.h"
#include "tests/unit/storage/simulated_file.h"
#include "tests/unit/storage/temporary_folder.h"

namespace topod::sim {

class Takeover;

enum class Stop : uint8_t {
  kProcess,  // the kernel goes on and keeps what was written
  kPower,
};

// What all members have in common.
struct Ensemble {
  std::vector<ServerId>
      machines;         // numbered without a gap; the founders, then those that come later
  size_t founders = 0;  // of these: voters, then observers
  std::vector<zab::Voter> voters;  // of the founders, with their weights and groups
  bool changes = false;            // of members, while they serve
  // Files say beginsEmpty=false from when a server has data. A single founder has them before its
  // first start, and others join it as topoctl join does it.
  bool has_key = false;
  Takeover* takeover = nullptr;  // The founders were converted from ZooKeeper's files.
  bool serves_etcd = false;      // all members know etcd's API
  int32_t tick_ms = 1'000;
  size_t segment_bytes = size_t{256} * 1024;
  size_t retain_bytes = size_t{1} * 1024 * 1024;
  size_t batch_records = 256;  // the most in one flush
  std::optional<uint64_t> apply_budget;
  std::optional<uint64_t> log_window_max;
  state::IndexOptions index;  // the reference state keeps the defaults
  bool read_only_service = false;
  bool local_sessions = false;
  bool checks_every_turn = false;
  bool has_copies = false;              // of machines, at this moment
  std::optional<uint64_t> replay_seed;  // while members archive their logs: see replays.h
};

class Member final : public StreamHandler, private system::Clock, private system::Entropy {
 public:
  Member(World& world, Network& network, History& history, Configurations& configurations,
         DurableLogs& durable_logs, const Ensemble& ensemble, ServerId id);
  // A clone of that machine's disks as they are now, at another place. It does not run yet.
  Member(const Member& original, Place place);
  ~Member() override;

  // ---- the machine ---------------------------------------------------------------------------
  // It comes, with an empty disk. Until then nothing happens to it.
  void install();
  // It is gone for good, and its disk with it.
  void destroy();
  [[nodiscard]] bool is_there() const { return is_there_; }
  // Its file has these server lines at each start, until it knows a configuration.
  void dictate(Lines lines) { dictated_ = std::move(lines); }
  [[nodiscard]] bool has_no_lines() const { return dictated_ && dictated_->empty(); }
  [[nodiscard]] Lines founders() const;
  // It comes with a disk from elsewhere, that has served alone. `succeeded`: in the place of this
  // ensemble.
  void install_foreign(std::optional<EnsembleId> succeeded);
  // It comes with a disk that holds nothing but a promise, as to a candidate that failed.
  void install_with_promise(Epoch epoch);
  // Fills its empty disk as this attempt of a takeover does.
  void convert(const state::State& state, uint64_t attempt);

  // ---- faults --------------------------------------------------------------------------------
  void start();
  void crash(Stop kind);
  // Stops the process as SIGTERM does, and calls `ended` once it has exited.
  void stop(std::function<void()> ended);
  void pause();
  void resume();
  // As an operator asks for it at this member.
  void move_leader(std::optional<ServerId> successor);
  void imitate(Release release) {
    release_ = release;
    if (release != Release::kCurrent) history_.allow_refusals();
  }
  [[nodiscard]] Release release() const { return release_; }
  // From its next start on.
  void set_sync_limit(int32_t ticks) { config_.sync_limit_ticks = ticks; }
  // A turn that leaves committed entries to the next one takes this long.
  void set_apply_time(int64_t us) { apply_us_ = us; }
  // Its state differs from that of the others at the same zxid, as after an epoch was used twice.
  // Oracle: it does not serve that state after it has joined a leader again.
  void change_state();
  [[nodiscard]] bool has_changed_state() const { return changed_in_search_.has_value(); }
  // The disk is replaced by an empty one; it must not be running.
  void wipe();
  // A bit of its log flips, or a sector cannot be read any more. A start that meets the damage
  // begins anew, as a learner.
  void rot();
  void jump_wall_clock(int64_t by_ms) { wall_offset_ms_ += by_ms; }
  // Its monotonic clock stands still for so long, while it goes on.
  void stop_clock(int64_t for_us);
  void free_clock();
  // Called after each turn.
  void set_onlooker(std::function<void()> onlooker) { onlooker_ = std::move(onlooker); }
  void set_drift(int64_t per_million) { drift_per_million_ = per_million; }
  // Nothing more can be allocated until further notice.
  void fill_disk();
  void free_disk();
  // The next write to its log fails, which ends the process.
  void fail_disk(std::function<void()> ended);
  void mend_disk() { disk_->clear_faults(); }
  // Dies while it reads and mends its log.
  void crash_in_start();
  DiskSpeed& disk_speed() { return disk_speed_; }

  // ---- for oracles and faults ----------------------------------------------------------------
  [[nodiscard]] ServerId id() const { return id_; }
  // Its data directory; zeros: it has none.
  [[nodiscard]] const InstanceId& directory() const { return instance_; }
  // It has lost its disk, and this later configuration counts on that all the same.
  [[nodiscard]] bool is_missed_by(const Configuration& configuration) const {
    return lost_directory_ != InstanceId{} && configuration.made_by > lost_under_ &&
           configuration.names(id_, lost_directory_);
  }
  [[nodiscard]] Place place() const { return place_; }
  // Another member has told it that it is a copy, and its process has ended.
  [[nodiscard]] bool has_ended_as_copy() const { return has_ended_as_copy_; }
  // Its data directory cannot be opened for a start. It must not be running.
  [[nodiscard]] bool refuses_to_start() { return !open_data().has_value(); }
  [[nodiscard]] bool is_running() const { return process_ != nullptr; }
  // The process runs at full speed, and neither its disk nor its clock has a fault.
  [[nodiscard]] bool is_healthy() const;
  [[nodiscard]] int64_t log_backlog_us() const;
  [[nodiscard]] bool is_stopping() const;
  [[nodiscard]] bool is_paused() const { return is_paused_; }
  [[nodiscard]] bool has_stopped_clock() const { return world_.now_us() < clock_resumes_us_; }
  [[nodiscard]] uint64_t life() const { return life_; }
  // Returns the time of the last turn after which it was leading.
  [[nodiscard]] int64_t led_us() const { return led_us_; }
  [[nodiscard]] const replica::Replica* replica() const;
  // It changes with every start, and the server lines do not have it.
  [[nodiscard]] uint16_t client_port() const {
    return static_cast<uint16_t>(1 + life_ % UINT16_MAX);
  }
  // Of its last checkpoint: up to where it goes, and the sums of its rows. It must be running.
  [[nodiscard]] std::pair<Zxid, storage::SnapshotSums> stored_tree() const;
  // Of the batch that is being written to the log; 0: none is.
  [[nodiscard]] size_t flushing_bytes() const;
  // The file with which it started has added this server to the members.
  [[nodiscard]] bool lists_as_new(ServerId id) const { return newly_listed_.contains(id); }
  [[nodiscard]] size_t applied_count() const { return applied_count_; }
  // Something on its disk has decayed and was not met yet.
  [[nodiscard]] bool is_rotten() const { return is_rotten_; }
  // Its data directory has been admitted, and it will know after any restart.
  [[nodiscard]] bool is_voter() const { return stays_voter_; }

  bool stream_opened(StreamId stream, Place from) override;
  void stream_received(StreamId stream, std::string bytes) override;
  void stream_trickles(StreamId stream) override;
  void stream_closed(StreamId stream) override;

 private:
  struct Process;  // all that a crash destroys
  class Sockets;   // its client port
  class EtcdSockets;

  // Runs in the next turn of the loop.
  void deliver(std::function<void()> input);
  void schedule_turn();
  void turn();
  void schedule_tick();
  void tick();
  void exit_if_stopped();
  void note_listed();
  [[nodiscard]] std::set<ServerId> departed_servers() const;
  void link_with_members();
  void end_as_copy();
  // Under which `durable_logs_` keeps this machine's log: a copy has the id of its original.
  [[nodiscard]] ServerId machine() const { return ServerId(static_cast<uint32_t>(place_)); }
  void observe();
  void observe_installation();
  void observe_leader();
  // Of the leader that it is up to date with; 0: there is none.
  [[nodiscard]] Epoch followed_epoch() const;

  // start-up
  void write_file();
  [[nodiscard]] Lines draw_lines();
  void prepare_disk(
      const std::function<void(const storage::DirectoryIdentity&, storage::RecordBatch&)>& write);
  [[nodiscard]] Result<recovery::OpenedData> open_data();
  void refused(const Error& error);
  void look_for_rot(const recovery::OpenedData& data);
  void replay();
  void new_disk();
  void stop_disk(Stop kind);
  void data_are_lost();
  [[nodiscard]] LogStore::Events log_events();
  void logged(const zab::Append& record);
  void write_checkpoint_if_due();
  void check_replays();
  void broken(const char* oracle, std::string what);

  [[nodiscard]] Moment now() const override;
  [[nodiscard]] int64_t monotonic_us() const;
  void fill(std::span<uint8_t> bytes) override;
  [[nodiscard]] replica::ReplicaConfig replica_config(const recovery::OpenedData& data) const;

  World& world_;
  Network& network_;
  History& history_;
  Configurations& configurations_;
  DurableLogs& durable_logs_;
  const Ensemble& ensemble_;
  ServerId id_;
  Place place_ = static_cast<Place>(id_.value());

  // Of the machine.
  storage::TemporaryFolder folder_;
  config::Config config_;
  std::unique_ptr<storage::SimulatedFileSystem> disk_;  // of the log
  DiskSpeed disk_speed_;
  InstanceId instance_{};  // of its data directory; 0: it has none
  InstanceId lost_directory_{};
  Zxid lost_under_;  // the configuration of that moment
  bool is_there_ = false;
  std::optional<Lines> dictated_;
  bool knows_founders_ = false;  // its data do, so that its file may say what it likes
  bool is_converted_ = false;    // The data directory was made from ZooKeeper's files.
  bool knows_members_ = false;   // they have a configuration
  bool is_foreign_ = false;      // they are those of another ensemble
  bool is_full_ = false;
  Release release_ = Release::kCurrent;
  int64_t apply_us_ = 0;
  std::optional<uint64_t> changed_in_search_;
  bool has_ended_as_copy_ = false;
  int64_t wall_offset_ms_ = 0;
  int64_t drift_per_million_ = 0;
  // Of the monotonic clock: since when it stands still, until when, and how much it has lost so.
  int64_t clock_stopped_us_ = 0;
  int64_t clock_resumes_us_ = 0;
  int64_t clock_lost_us_ = 0;

  uint32_t feature_level_ = state::kFirstFeatureLevel;  // that it takes part in
  uint64_t life_ = 0;                                   // of the process
  bool is_paused_ = false;
  bool is_rotten_ = false;
  bool stays_voter_ = false;  // whatever becomes of the process
  Epoch synchronising_;       // the last epoch in which it led so far
  Epoch established_;
  int64_t led_us_ = 0;
  size_t applied_count_ = 0;
  std::set<ServerId> newly_listed_;
  std::function<void()> onlooker_;
  std::function<void()> disk_failed_;
  uint64_t turns_ = 0;
  std::unique_ptr<Replays> replays_;
  std::unique_ptr<Process> process_;
};

}  // namespace topod::sim
