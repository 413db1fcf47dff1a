#include "storage/wal/log_thread.h"

#include <algorithm>
#include <cerrno>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/worker.h"
#include "storage/descriptors.h"

namespace topod::storage {
namespace {

// Size of one preparing step: short, so that a record that arrives meanwhile hardly waits.
constexpr size_t kPrepareStepBytes = size_t{256} << 10;
// Unused batches that are kept for reuse, and how much memory each may hold.
constexpr size_t kKeepBatchBytes = size_t{1} << 20;
constexpr size_t kKeepBatches = 16;

}  // namespace

LogThread::LogThread(std::unique_ptr<Log> log, const LogThreadOptions& options,
                     LogCallbacks callbacks)
    : options_(options),
      callbacks_(std::move(callbacks)),
      log_(std::move(log)),
      reserve_(log_->file_system(), log_->dir(), options.reserve_bytes) {
  prepare_at_ = Clock::now();
  seal_at_ = Clock::now() + options_.seal_after;
  room_bytes_ = log_->room_bytes();
  thread_ = std::thread([this] {
    name_this_thread("wal-writer");
    run();
  });
}

LogThread::~LogThread() { stop(); }

// ---- the loop's side -----------------------------------------------------------------------

RecordBatchPtr LogThread::make_batch() {
  {
    const std::lock_guard lock(mutex_);
    if (!free_.empty()) {
      RecordBatchPtr batch = std::move(free_.back());
      free_.pop_back();
      return batch;
    }
  }
  return std::make_unique<RecordBatch>();
}

uint64_t LogThread::submit(RecordBatchPtr batch) {
  const uint32_t records = batch->records();
  const size_t bytes = batch->bytes().size();
  bool wake = false;
  uint64_t last = 0;
  queued_bytes_.fetch_add(bytes, std::memory_order_relaxed);
  {
    const std::lock_guard lock(mutex_);
    CHECK(!stopping_);
    last = submitted_ += records;
    auto& list = records == 0 ? free_ : queue_;
    list.push_back(std::move(batch));
    wake = sleeping_ && records != 0;
  }
  if (wake) wake_.notify();
  return last;
}

void LogThread::free_segments(Trim trim) {
  {
    const std::lock_guard lock(mutex_);
    trim.releases |= trim_ && trim_->releases;
    trim_ = trim;
  }
  wake_.notify();
}

void LogThread::stop() {
  {
    const std::lock_guard lock(mutex_);
    stopping_ = true;
  }
  wake_.notify();
  if (thread_.joinable()) thread_.join();
}

// ---- the log thread ------------------------------------------------------------------------

void LogThread::run() {
  const ScopedDescriptorWait wait;
  if (!look_for_space(Clock::now())) return;
  while (wait_for_work()) {
    if (!write_queue() || !housekeep()) return;
  }
  if (const auto sealed = log_->seal(); !sealed && sealed.error().kind != Error::kNoSpace) {
    fail(sealed.error());
  }
}

LogThread::Clock::time_point LogThread::next_deadline() const {
  // Other programs may fill the disk or free it while the log is idle.
  Clock::time_point deadline = Clock::now() + options_.retry_space_after;
  if (unsealed_) deadline = std::min(deadline, seal_at_);
  if (!spare_ready_ && !missing_file_) deadline = std::min(deadline, prepare_at_);
  return deadline;
}

bool LogThread::wait_for_work() {
  std::unique_lock lock(mutex_);
  const auto ready = [this] { return !queue_.empty() || trim_.has_value() || stopping_; };
  for (const auto deadline = next_deadline(); !ready() && Clock::now() < deadline;) {
    sleeping_ = true;
    lock.unlock();
    wake_.wait_until(deadline);
    lock.lock();
    sleeping_ = false;
  }
  for (RecordBatchPtr& batch : taken_) {
    if (free_.size() < kKeepBatches && batch->capacity() <= kKeepBatchBytes) {
      free_.push_back(std::move(batch));
    }
  }
  taken_.clear();
  taken_.swap(queue_);
  taken_trim_ = std::exchange(trim_, std::nullopt);
  return !taken_.empty() || taken_trim_.has_value() || !stopping_;
}

// Groups what was taken into batches within the limits. A submitted batch that does not fit is
// cut between two records; one record alone may be larger than the limit.
bool LogThread::write_queue() {
  uint64_t records = 0;
  size_t bytes = 0;
  const auto flush = [&] {
    const bool written = write_pieces(records, bytes);
    pieces_.clear();
    records = 0;
    bytes = 0;
    return written;
  };
  const auto fits = [&](uint64_t more_records, size_t more_bytes) {
    return records + more_records <= options_.max_batch_records &&
           bytes + more_bytes <= options_.max_batch_bytes;
  };
  for (const RecordBatchPtr& batch : taken_) {
    std::string_view rest = batch->bytes();
    if (fits(batch->records(), rest.size())) {
      pieces_.push_back(rest);
      records += batch->records();
      bytes += rest.size();
      continue;
    }
    RecordCursor cursor(rest);
    size_t cut = 0;  // bytes of `rest` that are in the current batch
    while (const auto record = cursor.next()) {
      const size_t size = kRecordHeaderBytes + record->payload.size();
      if (records > 0 && !fits(1, size)) {
        if (cut > 0) pieces_.push_back(rest.substr(0, cut));
        if (!flush()) return false;
        rest.remove_prefix(cut);
        cut = 0;
      }
      cut += size;
      bytes += size;
      ++records;
    }
    if (cut > 0) pieces_.push_back(rest.substr(0, cut));
  }
  if (records > 0 && !flush()) return false;
  for (RecordBatchPtr& batch : taken_) batch->clear();
  return true;
}

bool LogThread::write_pieces(uint64_t records, size_t bytes) {
  if (!wait_for_room(bytes)) return false;
  auto begin = Clock::now();
  auto end = log_->append(pieces_);
  if (!end && end.error().kind == Error::kNoSpace) end = flush_with_reserve();
  while (!end && end.error().kind == Error::kNoSpace) {
    if (!wait_for_retry(Clock::now() + options_.retry_space_after) || !trim_log()) return false;
    begin = Clock::now();
    end = flush_with_reserve();
  }
  if (!end) {
    fail(end.error());
    return false;
  }
  const auto now = Clock::now();
  durable_ += records;
  unsealed_ = true;
  seal_at_ = now + options_.seal_after;
  queued_bytes_.fetch_sub(bytes, std::memory_order_relaxed);
  note_space();
  const auto flush_ns = std::chrono::duration_cast<std::chrono::nanoseconds>(now - begin).count();
  callbacks_.on_durable({durable_, *end, flush_ns, records, bytes});
  // Twice what is written: the next segment is ready when this one is half full.
  spare_ready_ = log_->spare_ready();
  if (log_->preparation_is_late() && now >= prepare_at_) {
    return prepare(std::max(kPrepareStepBytes, 2 * batch_bytes(bytes)));
  }
  return true;
}

// True when the batch fits; false when the thread must end without it.
bool LogThread::wait_for_room(size_t bytes) {
  while (!log_->has_room(bytes)) {
    if (missing_file_) {
      fail(*missing_file_);
      return false;
    }
    if (!trim_log()) return false;
    if (const auto enlarged = log_->enlarge_segments_for(bytes); !enlarged) {
      if (!postpone_or_fail(enlarged.error())) return false;
      if (!wait_for_retry(Clock::now() + options_.retry_space_after)) return false;
      continue;
    }
    if (Clock::now() < prepare_at_) {
      if (!wait_for_retry(prepare_at_)) return false;
      continue;
    }
    if (!prepare(kPrepareStepBytes)) return false;
    CHECK_MSG(!spare_ready_ || log_->has_room(bytes), "a record is larger than a segment");
  }
  return true;
}

// Gives the waiting writes what is not needed for a restart. The rest of that space goes to the
// room of the log at once, because another writer would soon take it.
Result<LogPosition> LogThread::flush_with_reserve() {
  reserve_.spend();
  if (!missing_file_) {
    const auto released = log_->release();
    if (!released && released.error().code == ENOENT) missing_file_ = released.error();
  }
  const auto end = log_->flush();
  if (end && !missing_file_) static_cast<void>(log_->claim_room(options_.reserve_bytes / 2));
  note_space();
  return end;
}

// False after a fatal error.
bool LogThread::look_for_space(Clock::time_point now) {
  if (now < look_at_) return true;
  look_at_ = now + options_.retry_space_after;
  if (log_->has_waiting_writes()) {
    const auto end = flush_with_reserve();
    if (!end && end.error().kind != Error::kNoSpace) {
      fail(end.error());
      return false;
    }
  } else if (!missing_file_) {
    reserve_.renew();
  }
  note_space();
  return true;
}

// False when the thread must end.
bool LogThread::wait_for_retry(Clock::time_point retry_at) {
  wake_.wait_until(retry_at);
  const std::lock_guard lock(mutex_);
  if (stopping_) return false;
  taken_trim_ = std::exchange(trim_, std::nullopt);
  return true;
}

// Carries out what `trim` asked for; false after a fatal error.
bool LogThread::trim_log() {
  const auto trim = std::exchange(taken_trim_, std::nullopt);
  if (!trim || missing_file_) return true;
  auto trimmed = log_->trim(trim->keep);
  if (trimmed && trim->releases) trimmed = log_->release();
  if (!trimmed) return postpone_or_fail(trimmed.error());
  // The space that was freed may be what the next segment waits for.
  if (spare_lacks_space_) prepare_at_ = Clock::now();
  return true;
}

// Removing a file can stall the disk, so the segments of a burst go one by one, and only after it.
bool LogThread::shrink_log(Clock::time_point now) {
  if (std::exchange(segment_, log_->end().segment) != log_->end().segment) {
    shrink_at_ = now + options_.shrink_after;
  }
  if (now < shrink_at_ || missing_file_) return true;
  shrink_at_ = now + std::chrono::seconds(1);
  const auto shrunk = log_->shrink();
  return shrunk || postpone_or_fail(shrunk.error());
}

bool LogThread::housekeep() {
  const auto now = Clock::now();
  if (!trim_log() || !shrink_log(now)) return false;
  if (unsealed_ && now >= seal_at_) {
    const auto sealed = log_->seal();
    if (!sealed && sealed.error().kind != Error::kNoSpace) {
      fail(sealed.error());
      return false;
    }
    if (!sealed) look_at_ = now;
    unsealed_ = false;
  }
  if (!look_for_space(now)) return false;
  // With records waiting, preparing goes on between flushes, and only as much as needed.
  if (taken_.empty() && !spare_ready_ && now >= prepare_at_) return prepare(kPrepareStepBytes);
  return true;
}

// False after a fatal error.
bool LogThread::prepare(size_t budget_bytes) {
  if (missing_file_) return true;
  const auto ready = log_->prepare_spare(budget_bytes);
  if (!ready) {
    if (ready.error().kind != Error::kNoSpace) return postpone_or_fail(ready.error());
    prepare_at_ = Clock::now() + options_.retry_space_after;
    spare_lacks_space_ = true;
    note_space();
    return true;
  }
  spare_ready_ = *ready;
  if (spare_ready_) spare_lacks_space_ = false;
  note_space();
  return true;
}

void LogThread::note_space() {
  const bool waits = log_->has_waiting_writes();
  room_bytes_.store(waits ? 0 : log_->room_bytes(), std::memory_order_relaxed);
  lacks_reserve_.store(reserve_.is_spent(), std::memory_order_relaxed);
  const bool no_space = spare_lacks_space_ || waits || reserve_.is_spent();
  if (no_space_ == no_space) return;
  no_space_ = no_space;
  callbacks_.on_no_space(no_space);
}

// If the directory has been deleted, the server's memory may hold the last copy of its data. The
// step is never repeated, because another server may use the same path by then.
bool LogThread::postpone_or_fail(const Error& error) {
  if (error.kind == Error::kNoSpace) return true;  // The next trim or preparation repeats it.
  if (error.code == ENOENT) {
    missing_file_ = error;
  } else {
    fail(error);
  }
  return error.code == ENOENT;
}

void LogThread::fail(const Error& error) { callbacks_.on_fatal(error); }

}  // namespace topod::storage
