#include "storage/store_thread.h"

#include <malloc.h>

#include <algorithm>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/worker.h"
#include "storage/compaction.h"
#include "storage/descriptors.h"

namespace topod::storage {

namespace {
constexpr size_t kManyBytes = size_t{4} * 1024 * 1024;
}  // namespace

StoreThread::StoreThread(Store store, const StoreThreadOptions& options, StoreCallbacks callbacks)
    : store_(std::move(store)),
      options_(options),
      callbacks_(std::move(callbacks)),
      scrubber_(store_),
      scrub_at_(Clock::now() + options.scrub_slice) {
  if (options_.has_thread) {
    thread_ = std::thread([this] {
      name_this_thread("store");
      run();
    });
  } else {
    look_for_space();
  }
}

StoreThread::~StoreThread() { stop(); }

bool StoreThread::busy() const {
  const std::lock_guard lock(mutex_);
  return work_.has_value();
}

bool StoreThread::is_compacting() const {
  const std::lock_guard lock(mutex_);
  return is_compaction_due_;
}

std::optional<Error> StoreThread::damage() const {
  const std::lock_guard lock(mutex_);
  return damage_;
}

bool StoreThread::can_commit() const {
  const std::lock_guard lock(mutex_);
  return !failed_;
}

void StoreThread::note_damage(const Error& error) {
  const std::lock_guard lock(mutex_);
  if (!damage_) damage_ = error;
}

std::optional<Checkpoint> StoreThread::take_back() {
  const std::lock_guard lock(mutex_);
  if (!std::exchange(refused_, false)) return std::nullopt;
  Checkpoint checkpoint = std::move(work_->checkpoint);
  work_.reset();
  return checkpoint;
}

void StoreThread::submit(Checkpoint checkpoint, const CheckpointMeta& meta) {
  {
    const std::lock_guard lock(mutex_);
    CHECK(!work_.has_value() && !stopping_);
    store_.expect(checkpoint);
    work_.emplace(Work{std::move(checkpoint), meta});
    changed_.notify_all();
  }
  if (!options_.has_thread) commit();
}

void StoreThread::request_compaction() {
  {
    const std::lock_guard lock(mutex_);
    is_compaction_due_ = true;
    changed_.notify_all();
  }
  if (!options_.has_thread) compact();
}

bool StoreThread::drain() {
  std::unique_lock lock(mutex_);
  changed_.wait(lock, [this] { return !work_.has_value() || refused_ || failed_; });
  return !work_.has_value();
}

void StoreThread::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
    changed_.notify_all();
  }
  if (thread_.joinable()) thread_.join();
}

void StoreThread::run() {
  look_for_space();
  while (true) {
    switch (wait_for_work()) {
      case Step::kCommit: commit(); break;
      case Step::kCompact: compact(); break;
      case Step::kLookForSpace: look_for_space(); break;
      case Step::kPack: pack(); break;
      case Step::kScrub: scrub(); break;
      case Step::kEnd: return;
    }
  }
}

StoreThread::Step StoreThread::wait_for_work() {
  std::unique_lock lock(mutex_);
  while (true) {
    const auto now = Clock::now();
    if (failed_) return Step::kEnd;
    if (work_.has_value() && !refused_) return Step::kCommit;
    if (stopping_) return Step::kEnd;
    if (is_compaction_due_) return Step::kCompact;
    if (now >= scrub_at_) return Step::kScrub;
    if (store_.space().is_full && now >= look_at_) return Step::kLookForSpace;
    if (may_pack_) return Step::kPack;
    changed_.wait_until(lock, store_.space().is_full ? std::min(look_at_, scrub_at_) : scrub_at_);
  }
}

void StoreThread::commit() {
  // `work_` stays in place: only this thread takes it away.
  const auto begin = Clock::now();
  const ScopedDescriptorWait wait;
  // The first `prepare` notices a disk that others have filled, the second replaces what was used.
  const Result<> done =
      store_.prepare()
          .and_then([this] { return store_.commit(work_->checkpoint, work_->meta); })
          .and_then([this] { return store_.prepare(); });
  const auto duration = Clock::now() - begin;
  if (!done && done.error().kind == Error::kNoSpace) {
    set_no_space(true);
    const std::lock_guard lock(mutex_);
    refused_ = true;
    changed_.notify_all();
    return;
  }
  if (!done) return fail(done.error());
  set_no_space(false);
  const CheckpointMeta meta = work_->meta;
  committed_bytes_ += work_->checkpoint.bytes();
  std::optional<Work> finished;  // freed outside of the lock
  {
    const std::lock_guard lock(mutex_);
    finished = std::exchange(work_, std::nullopt);
    changed_.notify_all();
  }
  callbacks_.on_checkpoint(meta,
                           std::chrono::duration_cast<std::chrono::nanoseconds>(duration).count());
}

void StoreThread::look_for_space() {
  look_at_ = Clock::now() + options_.look_for_space_after;
  // Any other error is met again by the next checkpoint.
  static_cast<void>(store_.prepare());
  may_pack_ = true;
}

void StoreThread::pack() {
  const Result<bool> more = store_.pack();
  if (!more) return fail(more.error());
  may_pack_ = *more;
}

void StoreThread::compact() {
  const auto is_cancelled = [this] {
    const std::lock_guard lock(mutex_);
    return stopping_;
  };
  Result<size_t> freed = 0;
  quiet_slices_ = 0;
  if (is_worth_compacting(store_)) {
    // An attempt that fails before it copies anything is cheap, and does not delay the next one.
    bool has_begun = false;
    freed = storage::compact(store_, [&] {
      has_begun = true;
      return is_cancelled();
    });
    if (has_begun) {
      const bool lacked_space = !freed && freed.error().kind == Error::kNoSpace;
      const uint64_t longest = options_.slices_between_compactions;
      retry_slices_ =
          lacked_space ? std::min(longest, std::max(2 * retry_slices_, options_.quiet_slices)) : 0;
      resting_slices_ = lacked_space ? retry_slices_ : longest;
    }
  } else if (store_.space().is_full) {
    freed = failure(Error::kNoSpace, store_.dir() + ": the disk is full, and few pages are free");
  }
  if (is_cancelled()) return;
  if (!freed && freed.error().kind == Error::kDamaged) note_damage(freed.error());
  {
    const std::lock_guard lock(mutex_);
    is_compaction_due_ = false;
  }
  callbacks_.on_compaction(freed);
}

void StoreThread::fail(const Error& error) {
  if (error.kind == Error::kDamaged) {
    note_damage(error);
  } else {
    callbacks_.on_fatal(error);
  }
  const std::lock_guard lock(mutex_);
  failed_ = true;
  changed_.notify_all();
}

void StoreThread::scrub() {
  scrub_at_ = Clock::now() + options_.scrub_slice;
  quiet_slices_ = committed_bytes_ < kManyBytes && is_mostly_free(store_) ? quiet_slices_ + 1 : 0;
  if (resting_slices_ > 0) --resting_slices_;
  if (quiet_slices_ >= options_.quiet_slices && resting_slices_ == 0 &&
      is_worth_compacting(store_) && has_space_to_compact(store_)) {
    request_compaction();
  }
  trim_memory();
  look_for_space();  // others use the disk, too
  if (options_.scrub_period.count() == 0) return;
  const double share = std::chrono::duration<double>(options_.scrub_slice) / options_.scrub_period;
  // First: rows are read from a cache that the disk has to agree with.
  if (const auto same = scrubber_.check_disk(share); !same) {
    return note_damage(same.error());
  }
  const Result<uint64_t> seen = scrubber_.step(scrubber_.rows_in(share));
  if (!seen && seen.error().kind == Error::kDamaged) note_damage(seen.error());
}

void StoreThread::trim_memory() {
  if (committed_bytes_ >= kManyBytes) {
    trim_due_ = true;
  } else if (trim_due_) {
    malloc_trim(0);
    trim_due_ = false;
  }
  committed_bytes_ = 0;
}

void StoreThread::set_no_space(bool no_space) {
  {
    const std::lock_guard lock(mutex_);
    if (no_space_ == no_space) return;
    no_space_ = no_space;
    changed_.notify_all();
  }
  callbacks_.on_no_space(no_space);
}

}  // namespace topod::storage
