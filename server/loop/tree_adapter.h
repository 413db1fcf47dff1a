// Connects the loop to the store thread: collects after-images in a checkpoint, which is written
// about once a second together with its zxid and log position, always between two entries. Loop
// thread only, except for the callbacks, which only post.
//
// Opening, replacing and removing a stored tree run as jobs on another thread, one at a time. Until
// the new tree is open, changes are collected and no checkpoint begins.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <future>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <asio/io_context.hpp>

#include "proto/base/error.h"
#include "proto/base/worker.h"
#include "server/config/config.h"
#include "server/loop/interfaces.h"
#include "server/loop/space_budget.h"
#include "server/replica/replica.h"
#include "storage/checkpoint.h"
#include "storage/data_dir.h"
#include "storage/store_thread.h"
#include "storage/wal/log_format.h"

namespace topod::loop {

class TreeAdapter final : public TreeStore {
 public:
  // Called on the loop.
  struct Events {
    // A restart no longer needs the log before this place.
    std::function<void(storage::LogPosition)> log_trimmable;
    std::function<void(const std::string&)> fatal;
  };

  // Without threads everything is done at once, for worlds in which time is simulated.
  TreeAdapter(asio::io_context& io, storage::Store store, uint64_t generation,
              const config::Config& config, const storage::DirectoryIdentity& identity,
              Events events, storage::FileSystem& files = storage::posix_file_system(),
              bool has_threads = true);

  void collect(const state::State& state, const state::Changes& changes) override;
  void switch_generation(uint64_t generation, ReplacedTree replaced) override;
  void compact(const Compacted& answer) override { asking_compaction_.push_back(answer); }
  [[nodiscard]] std::string path() const override {
    return storage::tree_path(config_.data_dir, generation_);
  }
  [[nodiscard]] size_t gathered_bytes() const override {
    return gathering_.bytes() - std::min(gathering_.bytes(), refused_bytes_);
  }
  [[nodiscard]] bool has_room_for(size_t requests, size_t bytes) const override;
  // All that is in no checkpoint yet, also what there was no space for.
  [[nodiscard]] size_t pending_bytes() const { return gathering_.bytes(); }
  [[nodiscard]] Histogram checkpoint_durations_us() const override { return durations_us_; }
  [[nodiscard]] size_t gathered_entries() const { return gathering_.entries(); }
  // Age of the oldest change that is not in a durable checkpoint; 0: there is none.
  [[nodiscard]] int64_t checkpoint_age_ms(int64_t now_ms) const;
  [[nodiscard]] StoreUse use(int64_t now_ms) const override {
    return {checkpoint_age_ms(now_ms), store()->used_bytes(), store()->map_bytes()};
  }
  [[nodiscard]] std::optional<StoredCheckpoint> last_checkpoint() const override { return last_; }

  [[nodiscard]] DueCompaction due_compaction() const override;

  [[nodiscard]] uint64_t generation() const { return generation_; }
  // For snapshots on another thread, which may keep it beyond a switch to the next generation.
  [[nodiscard]] std::shared_ptr<const storage::Store> store() const {
    return {thread_, &thread_->store()};
  }

  // Who reads `store` has found this. The tree may have been replaced since.
  void note_damage(const storage::Store& store, const Error& error) {
    if (&store == &thread_->store()) thread_->note_damage(error);
  }

  // A restart with what is applied so far would begin at this place in the log.
  void set_position(storage::LogPosition position) { position_ = position; }
  // A restart now would begin here.
  [[nodiscard]] storage::LogPosition durable_position() const { return previous_; }
  // The disk has no space for a checkpoint.
  [[nodiscard]] bool lacks_space() const;
  // With so many outstanding requests of this total length.
  [[nodiscard]] SpaceBudget budget(size_t requests = 0, size_t bytes = 0) const;
  // Clients are told that there is no space.
  void set_refuses_writes(bool refuses) { refuses_writes_ = refuses; }
  // Of the changes that are gathered or being written.
  [[nodiscard]] size_t memory_bytes() const {
    return gathering_.bytes() + (busy_ ? under_way_bytes_ : 0);
  }
  [[nodiscard]] size_t page_bytes() const { return page_bytes_; }
  // Writers wait, and a checkpoint starts, when writing it would take so much memory.
  void set_memory_limit(size_t bytes) { memory_limit_ = bytes; }
  // For the replay at a start, before the loop runs. Writes a checkpoint if enough was collected,
  // and waits for it. `position` is where the replay began.
  void checkpoint_replayed(const state::State& state, const zab::Promises& promises,
                           storage::LogPosition position);
  // Starts a checkpoint if enough time has passed or enough was collected.
  void checkpoint_if_due(const replica::Replica& replica, int64_t now_ms);
  // Makes the next checkpoint due at once. Returns the zxid from which on `store` holds every
  // change that was collected up to `applied`.
  [[nodiscard]] Zxid request_checkpoint(Zxid applied);
  // Makes a checkpoint due at once if it would let a restart begin after this WAL segment.
  void request_checkpoint_after(uint64_t segment) {
    is_requested_ |= !busy_ && position_.segment > segment;
  }
  // `store` is about to be replaced, and may belong to an earlier generation.
  [[nodiscard]] bool is_replacing() const { return replacements_ > 0; }
  // A checkpoint is under way.
  [[nodiscard]] bool is_busy() const { return busy_; }
  // Writes the rest, waits until it is durable and ends the thread.
  void stop(const replica::Replica& replica);

 private:
  // Runs on another thread, and returns what the loop does next.
  using Job = std::function<std::function<void()>()>;

  void run_job(Job job);
  void start_next_job();
  // Only between two turns, when all changes of the state are collected.
  void finish_jobs(bool waits);
  void start(storage::Store store);
  // Forgets what was gathered and under way for the tree before.
  void start_over();
  // The state in memory is whole when the stored one is not.
  void replace_damaged(const replica::Replica& replica, const std::string& why, int64_t now_ms);
  void write_anew(const replica::Replica& replica, const std::string& why, int64_t now_ms);
  void put_off_replacement(const std::string& why, uint64_t needed_bytes, int64_t now_ms);
  [[nodiscard]] bool may_replace(int64_t now_ms) const;
  [[nodiscard]] storage::Store::Options store_options() const {
    return {.map_bytes = config_.map_bytes,
            .extend_bytes = config_.tree_extend_bytes,
            .files = &files_};
  }
  [[nodiscard]] bool is_due(int64_t now_ms) const;
  [[nodiscard]] bool is_over_memory_limit() const;
  void take_back(storage::Checkpoint refused);
  void begin(const replica::Replica& replica);
  void done(int64_t commit_ns);
  // Continues with this store. A job ends the thread of the old one, then calls `dispose`.
  void take_over(storage::Store store, std::function<Result<>()> dispose);

  asio::io_context& io_;
  const config::Config& config_;
  storage::DirectoryIdentity identity_;
  Events events_;
  storage::FileSystem& files_;
  const bool has_threads_;
  Histogram durations_us_;
  std::optional<StoredCheckpoint> last_;
  int64_t gathering_since_ms_ = 0;  // when `gathering_` was first found not to be empty; 0: it is
  int64_t under_way_since_ms_ = 0;  // the same, of the checkpoint being written
  Zxid under_way_zxid_;
  uint64_t generation_;
  uint64_t threads_ = 0;                // started so far
  std::optional<int64_t> no_space_ms_;  // when there was none to replace a damaged tree

  storage::Checkpoint gathering_;
  size_t refused_bytes_ = 0;  // of `gathering_`: there was no space for them
  storage::LogPosition position_;
  storage::LogPosition under_way_;  // the position of the checkpoint being written
  storage::LogPosition previous_;   // of the last one that is durable
  size_t under_way_bytes_ = 0;
  size_t memory_limit_ = SIZE_MAX;
  size_t page_bytes_ = 0;
  std::vector<Compacted> asking_compaction_;    // They wait for the next checkpoint to begin.
  std::vector<Compacted> awaiting_compaction_;  // They wait for the store thread.
  bool has_compaction_failed_ = false;
  size_t replay_callbacks_ = 0;  // still to come, for checkpoints that the replay waited for
  bool is_requested_ = false;
  bool busy_ = false;
  bool lacks_space_ = false;
  bool refuses_writes_ = false;
  int64_t last_begin_ms_ = 0;
  std::vector<NodeId> changed_nodes_;  // reused
  int replacements_ = 0;               // that have begun and not ended
  std::deque<Job> jobs_;
  std::future<std::function<void()>> running_job_;
  std::optional<Worker> worker_;                  // from the first job on
  std::shared_ptr<storage::StoreThread> thread_;  // last: its callbacks use the rest
};

}  // namespace topod::loop
