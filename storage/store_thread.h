// The thread that owns the store: writes checkpoints, and between them scrubs all rows at a slow
// pace, compacts a tree that is mostly empty and, on a full disk, packs what deletes have
// left. One checkpoint is under way at a time; meanwhile the owner gathers the next.
//
// One other thread, the loop, calls the public functions; the callbacks run on the store thread
// and must only post. Where time is simulated there is no thread: `submit` writes the checkpoint
// before it returns, and nothing is scrubbed or packed.
//
// Errors: a full disk is a state. The checkpoint can be taken back and submitted again together
// with what has changed since, and nothing is lost, for the log still holds what it covers. Damage
// that a commit, the scrub or a reader meets is remembered in `damage`; the state in memory is
// whole, so the owner writes a new tree. Any other error of a commit is reported once by on_fatal,
// and the process must end. Nothing is written after an error of a commit.
#pragma once

#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>

#include "proto/base/error.h"
#include "proto/limits.h"
#include "storage/checkpoint.h"
#include "storage/scrub.h"
#include "storage/store.h"

namespace topod::storage {

struct StoreThreadOptions {
  std::chrono::milliseconds scrub_period{limits::kScrubPeriodMs};  // 0: nothing is scrubbed
  std::chrono::milliseconds scrub_slice{1'000};
  std::chrono::milliseconds look_for_space_after{500};  // on a full disk
  // A tree that is mostly empty is compacted once it has had few writes for so many slices.
  uint64_t quiet_slices = 10;
  // After a copy was begun, so many slices pass before the next one. After a copy that ran out of
  // space, the pause starts at `quiet_slices` and doubles up to this limit.
  uint64_t slices_between_compactions = 300;
  bool has_thread = true;
};

struct StoreCallbacks {
  // The submitted checkpoint is durable; `commit_ns` is what that took.
  std::function<void(const CheckpointMeta&, int64_t commit_ns)> on_checkpoint;
  std::function<void(const Error&)> on_fatal;
  std::function<void(bool no_space)> on_no_space;  // when it changes
  // A compaction has ended, and freed so many bytes.
  std::function<void(const Result<size_t>&)> on_compaction;
};

class StoreThread {
 public:
  StoreThread(Store store, const StoreThreadOptions& options, StoreCallbacks callbacks);
  // As `stop`.
  ~StoreThread();
  StoreThread(const StoreThread&) = delete;
  StoreThread& operator=(const StoreThread&) = delete;

  // A checkpoint is submitted and neither durable nor taken back.
  [[nodiscard]] bool busy() const;
  // Must not be busy, nor stopped.
  void submit(Checkpoint checkpoint, const CheckpointMeta& meta);
  // Compacts the tree after the submitted checkpoint. If that is not worth the work,
  // `on_compaction` reports 0 bytes, or kNoSpace on a full disk.
  void request_compaction();
  // True from the request for a compaction until its end.
  [[nodiscard]] bool is_compacting() const;
  // What was submitted, if there was no space for it.
  [[nodiscard]] std::optional<Checkpoint> take_back();
  // What was found first.
  [[nodiscard]] std::optional<Error> damage() const;
  // Found by others who read the store.
  void note_damage(const Error& error);
  // False: a commit has failed for good, and nothing more is written.
  [[nodiscard]] bool can_commit() const;
  // Waits until nothing is under way. False: it will not become durable (a fatal error, or no
  // space).
  bool drain();
  // Writes what was submitted, if there is space, and ends the thread. No callback comes after it.
  void stop();

  // Any thread, for its snapshots and its sizes in bytes.
  [[nodiscard]] const Store& store() const { return store_; }

 private:
  using Clock = std::chrono::steady_clock;
  struct Work {
    Checkpoint checkpoint;
    CheckpointMeta meta;
  };
  enum class Step { kCommit, kCompact, kScrub, kLookForSpace, kPack, kEnd };

  void run();
  Step wait_for_work();
  void commit();
  void look_for_space();
  void pack();
  void compact();
  void scrub();
  // Large checkpoints leave free memory in the heap that malloc would keep. It is returned once the
  // burst is over, since during a burst it is soon needed again.
  void trim_memory();
  void set_no_space(bool no_space);
  void fail(const Error& error);

  Store store_;
  const StoreThreadOptions options_;
  const StoreCallbacks callbacks_;
  Scrubber scrubber_;  // of the store thread alone, as all up to the mutex
  Clock::time_point scrub_at_;
  Clock::time_point look_at_;
  bool may_pack_ = false;        // there is more to win
  size_t committed_bytes_ = 0;   // since the last slice of the scrub
  uint64_t quiet_slices_ = 0;    // in a row, in which the tree was mostly empty
  uint64_t resting_slices_ = 0;  // until the next compaction may begin
  uint64_t retry_slices_ = 0;    // the last pause after a copy that ran out of space
  bool trim_due_ = false;

  mutable std::mutex mutex_;
  std::condition_variable changed_;
  std::optional<Work> work_;
  bool no_space_ = false;  // for `work_`, or for what was taken back last
  bool refused_ = false;   // `work_` waits to be taken back
  bool failed_ = false;
  bool is_compaction_due_ = false;
  std::optional<Error> damage_;
  bool stopping_ = false;
  std::thread thread_;  // last: everything else exists when it starts
};

}  // namespace topod::storage
