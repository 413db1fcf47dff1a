#include "tests/sim/log_store.h"

#include <algorithm>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/mutants.h"

namespace topod::sim {

namespace {
// Small, so that a world of a minute sees batches cut and segments change.
constexpr size_t kMaxBatchBytes = size_t{64} * 1024;
constexpr size_t kPrepareBytes = size_t{64} * 1024;
constexpr int64_t kRetrySpaceUs = 1 * kSecond;
}  // namespace

LogStore::LogStore(World& world, storage::SimulatedFileSystem& disk, storage::Log& log,
                   const DiskSpeed& speed, size_t batch_records, storage::LogPosition from,
                   Events events)
    : world_(world),
      disk_(disk),
      log_(log),
      speed_(speed),
      batch_records_(batch_records),
      events_(std::move(events)),
      reader_(disk, log.dir(), log.identity()),
      index_(log) {
  index_.start_positions(from);
}

World::Action LogStore::alive(std::function<void()> action) {
  return [is_alive = std::weak_ptr<bool>(is_alive_), action = std::move(action)] {
    if (!is_alive.expired()) action();
  };
}

void LogStore::add(const zab::Append& record) {
  events_.added(record);
  index_.add(record);
  queue_.push_back({record.kind, record.zxid, record.number, std::string(record.payload)});
  queued_bytes_ += storage::kRecordHeaderBytes + record.payload.size();
}

void LogStore::submit() {
  index_.submit();
  submitted_ = queue_.size();
  if (!flushing_) begin_flush();
}

storage::RecordBatch LogStore::take_batch() {
  storage::RecordBatch batch;
  while (submitted_ > 0 && batch.records() < batch_records_) {
    const LogRecord& record = queue_.front();
    const size_t bytes = storage::kRecordHeaderBytes + record.payload.size();
    if (batch.records() > 0 && batch.bytes().size() + bytes > kMaxBatchBytes) break;
    batch.add(record.kind, record.zxid, record.number, record.payload);
    queue_.pop_front();
    --submitted_;
  }
  return batch;
}

// Prepares space if need be; false: there is none.
bool LogStore::has_room(size_t bytes) {
  while (!log_.has_room(bytes)) {
    if (!prepare()) return false;
  }
  return true;
}

void LogStore::begin_flush() {
  if ((submitted_ == 0 && batch_.records() == 0) || failed_) return;
  flushing_ = true;
  if (batch_.records() == 0) batch_ = take_batch();
  if (!has_room(batch_.bytes().size())) {
    world_.after(kRetrySpaceUs, alive([this] { begin_flush(); }));
    return;
  }
  if (MUTANT(DurableTooEarly)) events_.durable(durable_ + batch_.records());
  flush_ends_us_ = std::max(world_.now_us(), speed_.frozen_until_us) +
                   world_.random().skewed(speed_.flush_min_us, speed_.flush_max_us);
  world_.at(flush_ends_us_, alive([this] { end_flush(); }));
}

void LogStore::end_flush() {
  const std::string_view piece = batch_.bytes();
  auto end = batch_waits_ ? log_.flush() : log_.append({&piece, 1});
  if (!batch_waits_ && !end && end.error().kind == Error::kNoSpace) end = log_.flush();
  batch_waits_ = !end && end.error().kind == Error::kNoSpace;
  if (batch_waits_) {
    note_no_space();
    return world_.after(kRetrySpaceUs, alive([this] { end_flush(); }));
  }
  if (!end) return fail(end.error());
  durable_ += batch_.records();
  queued_bytes_ -= piece.size();
  index_.durable(durable_, *end);
  batch_.clear();
  flushing_ = false;
  if (log_.preparation_is_late()) static_cast<void>(prepare());
  begin_flush();
  if (!flushing_) seal_when_idle();
  if (!MUTANT(DurableTooEarly)) events_.durable(durable_);
}

void LogStore::interrupt() {
  const std::string_view piece = batch_.bytes();
  if (!flushing_ || failed_ || (!batch_waits_ && !log_.has_room(piece.size()))) return;
  // The batch, or the head of the segment that it opens.
  const auto phase = static_cast<storage::CallPhase>(world_.random().below(3));
  disk_.crash_at_call(disk_.calls() + 1 + world_.random().below(2), phase);
  static_cast<void>(batch_waits_ ? log_.flush() : log_.append({&piece, 1}));
}

void LogStore::fail(const Error& error) {
  failed_ = true;
  world_.after(0, alive([this, error] { events_.failed(error); }));
}

// False: the disk is full, or has failed.
bool LogStore::prepare() {
  const auto ready = log_.prepare_spare(kPrepareBytes);
  if (!ready) {
    if (ready.error().kind != Error::kNoSpace) {
      fail(ready.error());
      return false;
    }
    note_no_space();
    return false;
  }
  if (batch_waits_) return !*ready;
  if (*ready && std::exchange(no_space_, false)) events_.no_space(false);
  return true;
}

void LogStore::note_no_space() {
  if (std::exchange(no_space_, true)) return;
  events_.no_space(true);
  world_.after(kRetrySpaceUs, alive([this] { try_space_again(); }));
}

// Writes are refused meanwhile, so nobody else would.
void LogStore::try_space_again() {
  while (no_space_ && !failed_ && prepare()) {
  }
  if (no_space_) world_.after(kRetrySpaceUs, alive([this] { try_space_again(); }));
}

void LogStore::seal_when_idle() {
  world_.after(limits::kSealAfterMs * kMillisecond, alive([this, then = durable_] {
                 if (flushing_ || durable_ != then || failed_) return;
                 const auto end = log_.seal();
                 if (!end && end.error().kind != Error::kNoSpace) fail(end.error());
               }));
}

void LogStore::read_history(const zab::HistoryRead& read) {
  const int64_t duration_us = world_.random().skewed(100, 20 * kMillisecond);
  world_.after(duration_us, alive([this, request = index_.request(read)] {
                 storage::HistoryAnswer answer = reader_.read(request);
                 auto entries = index_.take(request, answer, now_ms());
                 const bool gone = entries.empty();
                 events_.history(request.link, std::move(entries), gone);
               }));
}

void LogStore::trim(storage::LogPosition keep) {
  if (failed_) return;
  const auto trimmed = log_.trim(index_.needed_from(keep, now_ms()));
  if (!trimmed) fail(trimmed.error());
}

}  // namespace topod::sim
