#include "storage/wal/log.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/mutants.h"

namespace topod::storage {
namespace {

constexpr size_t kZeroBytes = size_t{1} << 20;

std::span<const std::byte> zeros(size_t size) {
  static const AlignedBuffer buffer = [] {
    AlignedBuffer fresh;
    fresh.reserve(kZeroBytes);
    std::memset(fresh.data(), 0, kZeroBytes);
    return fresh;
  }();
  return {buffer.data(), std::min(size, kZeroBytes)};
}

Result<> write_zeros(File& file, uint64_t begin, uint64_t end) {
  while (begin < end) {
    const auto piece = zeros(static_cast<size_t>(end - begin));
    TRY(file.write(begin, piece));
    begin += piece.size();
  }
  return {};
}

}  // namespace

// ---- opening -------------------------------------------------------------------------------

Log::Log(FileSystem& file_system, std::string dir, const LogIdentity& identity,
         const LogOptions& options)
    : file_system_(file_system),
      dir_(std::move(dir)),
      identity_(identity),
      options_(options),
      builder_(identity) {
  CHECK(options_.segment_bytes % limits::kBatchAlignBytes == 0);
  CHECK(options_.segment_bytes >= 8 * limits::kBatchAlignBytes &&
        options_.segment_bytes <= UINT32_MAX);
}

tl::expected<std::unique_ptr<Log>, LogOpenError> Log::open(FileSystem& file_system, std::string dir,
                                                           const LogIdentity& identity,
                                                           const LogOptions& options,
                                                           std::optional<LogPosition> from) {
  // The folder's name must be durable before anything in it counts as durable.
  TRY(file_system.make_dir(dir));
  TRY(file_system.sync_dir(parent_of(dir)));
  auto scan = TRY(scan_log(file_system, dir, identity, from));
  if (scan.damage) return tl::unexpected(*scan.damage);
  std::unique_ptr<Log> log(new Log(file_system, std::move(dir), identity, options));
  TRY(log->start(std::move(scan)));
  return log;
}

Result<> Log::start(LogScan scan) {
  recovered_ = std::move(scan);
  contents_ = recovered_.contents;
  end_ = recovered_.end;
  hash_ = recovered_.end_hash;
  sealed_ = recovered_.sealed || recovered_.batches == 0;
  for (const DirtyRange& range : recovered_.dirty) {
    if (MUTANT(TornTailKept)) break;
    waiting_.push_back({{range.segment, range.begin}, range.end - range.begin, {}});
  }
  TRY(adopt_unfinished_spare());
  TRY(adopt_segments());
  durable_end_ = end_;
  TRY(open_current());
  if (const auto cleared = flush(); !cleared && !has_waiting_writes()) TRY(cleared);
  return give_up_pending_snapshot();
}

Result<> Log::adopt_unfinished_spare() {
  spare_exists_ = TRY(file_system_.exists(dir_ + "/" + std::string(kSpareName)));
  return {};
}

Result<> Log::adopt_segments() {
  if (recovered_.segments.empty()) return create_first_segment();
  for (const uint64_t number : recovered_.segments) {
    auto file = TRY(file_system_.open(segment_path(dir_, number), {}));
    const auto size = TRY(file->size());
    const Segment segment{number, size};
    if (number < end_.segment) old_.push_back(segment);
    if (number == end_.segment) current_ = segment;
    if (number > end_.segment) spares_.push_back(segment);
  }
  CHECK(current_.number == end_.segment);
  return {};
}

Result<> Log::create_first_segment() {
  TRY(prepare_whole_spare());
  current_ = spares_.front();
  spares_.pop_front();
  end_ = {current_.number, 0};
  return {};
}

Result<> Log::open_current() {
  // One durable write, past the page cache, against write + fdatasync, which is as safe: the same
  // time for 4 KiB, 0.8 of it for 32 KiB to 128 KiB and 0.75 for 1 MiB, with one system call
  // instead of two and no copy in the kernel.
  file_ = TRY(file_system_.open(segment_path(dir_, current_.number),
                                {.write = true, .direct = true, .durable = true}));
  block_bytes_ = file_->block_bytes();
  // If the process died between write and flush, a batch may be readable but not durable yet. It
  // must be durable before anybody relies on it.
  TRY(file_->sync());
  return file_system_.sync_dir(dir_);
}

Result<> Log::give_up_pending_snapshot() {
  if (!contents_.pending_snapshot()) return {};
  recovered_.contents.give_up_pending_snapshot();
  RecordBatch batch;
  batch.add(LogRecordKind::kTruncate, contents_.last_zxid_before_pending(), 0, {});
  if (!has_room(batch.bytes().size())) TRY(prepare_whole_spare());
  const std::string_view piece = batch.bytes();
  if (const auto end = append({&piece, 1}); !end && !has_waiting_writes()) TRY(end);
  return {};
}

// ---- appending -----------------------------------------------------------------------------

bool Log::fits_current(size_t record_bytes) const {
  const uint64_t used = end_.offset == 0 ? head_bytes() : end_.offset;
  return used + batch_bytes(record_bytes) <= current_.size;
}

bool Log::has_room(size_t record_bytes) const {
  if (fits_current(record_bytes)) return true;
  return !spares_.empty() && head_bytes() + batch_bytes(record_bytes) <= spares_.front().size;
}

Result<> Log::enlarge_segments_for(size_t record_bytes) {
  const size_t needed = head_bytes() + batch_bytes(record_bytes);
  if (needed > options_.segment_bytes && options_.segment_bytes < limits::kSegmentBytes) {
    options_.segment_bytes = limits::kSegmentBytes;
    spare_file_.reset();
    spare_written_ = 0;
  }
  if (needed > options_.segment_bytes) return {};
  while (!spares_.empty() && spares_.front().size < needed) {
    TRY(flush());
    TRY(sync_names());
    TRY(file_system_.remove(segment_path(dir_, spares_.back().number)));
    spares_.pop_back();
    are_names_synced_ = false;
    TRY(sync_names());
  }
  return {};
}

size_t Log::head_bytes() const {
  RecordBatch batch;
  contents_.repeat_into(batch);
  return round_up(batch_bytes(batch.bytes().size()), block_bytes_);
}

Result<LogPosition> Log::append(std::span<const std::string_view> pieces) {
  size_t record_bytes = 0;
  for (const std::string_view piece : pieces) record_bytes += piece.size();
  CHECK_MSG(has_room(record_bytes), "appended without room");
  if (!fits_current(record_bytes)) {
    TRY(enter_next_segment());
  } else if (end_.offset == 0) {
    TRY(write_head());
  }
  BatchHeader header;
  for (const std::string_view piece : pieces) {
    RecordCursor cursor(piece);
    while (const auto record = cursor.next()) {
      const auto applied = contents_.apply(*record, {end_, header.record_count}, false);
      CHECK_MSG(applied.has_value(), applied.error().what.c_str());
      ++header.record_count;
      if (record->kind == LogRecordKind::kTransaction && header.first_zxid == 0) {
        header.first_zxid = record->zxid.value();
      }
    }
    CHECK_MSG(!cursor.malformed(), "a piece is cut inside a record");
  }
  TRY(write_batch(pieces, record_bytes, header));
  sealed_ = false;
  return outcome();
}

Result<LogPosition> Log::seal() {
  if (sealed_ || !fits_current(0)) return outcome();
  BatchHeader header;
  header.flags = kFlagSeal;
  TRY(write_batch({}, 0, header));
  sealed_ = true;
  return outcome();
}

Result<LogPosition> Log::outcome() const {
  if (waiting_.empty()) return end_;
  return io_failure("write", segment_path(dir_, waiting_.front().place.segment), ENOSPC);
}

// A failed flush may have dropped the bytes from the cache, so each attempt writes them again.
Result<LogPosition> Log::flush() {
  CHECK_MSG(!failed_, "the log is used after an error");
  for (; !waiting_.empty(); waiting_.pop_front()) {
    const auto written = write_durably(waiting_.front());
    if (written) continue;
    failed_ = written.error().kind != Error::kNoSpace;
    if (failed_) waiting_.clear();
    return tl::unexpected(written.error());
  }
  return durable_end_ = end_;
}

Result<> Log::write_durably(const WaitingWrite& write) {
  // The path is not used for the current segment, because its directory may have been deleted.
  std::unique_ptr<File> other;
  if (write.place.segment != current_.number) {
    other = TRY(file_system_.open(segment_path(dir_, write.place.segment),
                                  {.write = true, .direct = true, .durable = true}));
  }
  File& file = other ? *other : *file_;
  const uint64_t offset = write.place.offset;
  if (write.batch.size() == 0) return write_zeros(file, offset, offset + write.size);
  if (MUTANT(FailedWriteOnlySynced)) return file.sync();
  return file.write(offset, {write.batch.data(), write.size});
}

Result<> Log::claim_room(uint64_t bytes) {
  const uint64_t here = std::min(bytes, current_.size - end_.offset);
  TRY(write_durably({end_, here, {}}));
  if (spares_.empty() || here == bytes) return {};
  const Segment& next = spares_.front();
  return write_durably({{next.number, 0}, std::min(bytes - here, next.size), {}});
}

Result<> Log::write_batch(std::span<const std::string_view> pieces, size_t record_bytes,
                          BatchHeader header) {
  CHECK_MSG(!failed_, "the log is used after an error");
  header.segment = end_.segment;
  header.offset = static_cast<uint32_t>(end_.offset);
  header.last_zxid = contents_.last_zxid().value();
  header.previous_hash = hash_;
  const uint64_t end = end_.offset + batch_bytes(record_bytes);
  const uint64_t block_end = std::min(round_up(end, block_bytes_), current_.size);
  const RecordBatch filler =
      block_end > end ? filler_record(record_bytes, block_end - end_.offset) : RecordBatch();
  header.record_count += filler.records();
  builder_.begin(record_bytes + filler.bytes().size());
  for (const std::string_view piece : pieces) builder_.add(piece);
  builder_.add(filler.bytes());
  const auto bytes = builder_.finish(header);
  CHECK(end_.offset + bytes.size() <= current_.size);
  const Result<> written = waiting_.empty() ? file_->write(end_.offset, bytes) : Result<>();
  failed_ = !written && written.error().kind != Error::kNoSpace;
  if (failed_) return written;
  if (!written || !waiting_.empty()) {
    WaitingWrite& write = waiting_.emplace_back(WaitingWrite{end_, bytes.size(), {}});
    write.batch.reserve(bytes.size());
    std::ranges::copy(bytes, write.batch.data());
  }
  end_.offset += bytes.size();
  hash_ = header.hash;
  if (waiting_.empty()) durable_end_ = end_;
  return {};
}

Result<> Log::write_head() {
  RecordBatch batch;
  contents_.repeat_into(batch);
  BatchHeader header;
  header.flags = kFlagHead;
  header.record_count = batch.records();
  const std::string_view piece = batch.bytes();
  return write_batch({&piece, 1}, piece.size(), header);
}

Result<LogPosition> Log::begin_segment() {
  if (end_.offset == 0) return outcome();  // it stands before one
  TRY(prepare_whole_spare());
  TRY(enter_next_segment());
  return outcome();
}

Result<> Log::enter_next_segment() {
  const Segment next = spares_.front();
  auto file = file_system_.open(segment_path(dir_, next.number),
                                {.write = true, .direct = true, .durable = true});
  if (!file) {
    failed_ = true;
    return tl::unexpected(file.error());
  }
  file_ = std::move(*file);
  old_.push_back(current_);
  current_ = next;
  spares_.pop_front();
  end_ = {current_.number, 0};
  TRY(write_head());
  // Now the oldest may be one too many. By the next checkpoint a new file would be in preparation,
  // and this one would have to be removed, which stops some disks for a tenth of a second.
  const Result<> trimmed = trim(keep_);
  return !trimmed && trimmed.error().kind == Error::kNoSpace ? Result<>() : trimmed;
}

// ---- preparing space -----------------------------------------------------------------------

Result<bool> Log::prepare_spare(size_t budget_bytes) {
  if (!spares_.empty()) return true;
  if (!spare_file_) {
    if (const auto begun = begin_spare(); !begun) return give_up_spare(begun.error());
  }
  const uint64_t end = std::min<uint64_t>(spare_written_ + budget_bytes, options_.segment_bytes);
  if (const auto done = write_zeros(*spare_file_, spare_written_, end); !done) {
    return give_up_spare(done.error());
  }
  spare_written_ = end;
  if (spare_written_ < options_.segment_bytes) return false;
  if (const auto done = finish_spare(); !done) return give_up_spare(done.error());
  return true;
}

Result<> Log::prepare_whole_spare() {
  while (true) {
    const auto ready = TRY(prepare_spare(options_.segment_bytes));
    if (ready) return {};
  }
}

Result<> Log::begin_spare() {
  TRY(sync_names());
  const std::string path = dir_ + "/" + std::string(kSpareName);
  if (spare_exists_) {
    auto file = TRY(file_system_.open(path, {.write = true, .direct = true}));
    const auto size = TRY(file->size());
    if (size == options_.segment_bytes) {
      spare_file_ = std::move(file);
      return {};
    }
    TRY(file_system_.remove(path));
    spare_exists_ = false;
  }
  auto file = TRY(file_system_.open(path, {.write = true, .create = true, .direct = true}));
  spare_exists_ = true;
  spare_file_ = std::move(file);
  return spare_file_->allocate(options_.segment_bytes, true);
}

Result<> Log::finish_spare() {
  TRY(spare_file_->sync());
  spare_file_.reset();
  spare_written_ = 0;
  const Segment segment{std::max(current_.number + 1, options_.first_new_segment),
                        options_.segment_bytes};
  if (const auto renamed = file_system_.rename(dir_ + "/" + std::string(kSpareName),
                                               segment_path(dir_, segment.number));
      !renamed) {
    return renamed;
  }
  spare_exists_ = false;
  TRY(file_system_.sync_dir(dir_));
  spares_.push_back(segment);
  return {};
}

Result<bool> Log::give_up_spare(const Error& error) {
  spare_file_.reset();
  spare_written_ = 0;
  if (error.kind != Error::kNoSpace) return tl::unexpected(error);
  if (spare_exists_) {
    // Frees its space for others.
    TRY(file_system_.remove(dir_ + "/" + std::string(kSpareName)));
    spare_exists_ = false;
  }
  if (!oldest_is_superfluous()) return tl::unexpected(error);
  TRY(give_up_oldest());
  return false;  // to be gone on with
}

bool Log::preparation_is_late() const {
  return spares_.empty() &&
         spare_written_ * current_.size < 2 * end_.offset * options_.segment_bytes;
}

// ---- retention -----------------------------------------------------------------------------

uint64_t Log::retained_bytes() const {
  uint64_t bytes = current_.size;
  for (const Segment& segment : old_) bytes += segment.size;
  return bytes;
}

LogPosition Log::begin() const { return {old_.empty() ? current_.number : old_.front().number, 0}; }

bool Log::oldest_is_superfluous() const {
  uint64_t first_kept = keep_.segment;
  if (const auto& pending = contents_.pending_snapshot()) {
    first_kept = std::min(first_kept, pending->place.batch.segment);
  }
  return !old_.empty() && old_.front().number < first_kept;
}

Result<> Log::trim(LogPosition keep) {
  keep_ = keep;
  while (oldest_is_superfluous() && retained_bytes() - old_.front().size >= options_.retain_bytes) {
    TRY(give_up_oldest());
  }
  return {};
}

Result<> Log::shrink() {
  const bool is_due =
      oldest_is_superfluous() && retained_bytes() - old_.front().size >= options_.rest_bytes;
  return is_due ? give_up_oldest() : Result<>();
}

Result<> Log::release() {
  while (oldest_is_superfluous()) {
    TRY(give_up_oldest());
  }
  if (spares_.empty() || !spare_exists_ || spare_file_) return {};
  TRY(file_system_.remove(dir_ + "/" + std::string(kSpareName)));
  spare_exists_ = false;
  return {};
}

uint64_t Log::room_bytes() const {
  uint64_t bytes = current_.size - end_.offset;
  for (const Segment& spare : spares_) bytes += spare.size;
  return bytes;
}

// Each change is durable before the next, and before anything is overwritten: a crash leaves no gap
// in the middle and no segment with another's bytes.
Result<> Log::give_up_oldest() {
  TRY(sync_names());
  const std::string path = segment_path(dir_, old_.front().number);
  const bool reuse = !spare_exists_ && old_.front().size == options_.segment_bytes;
  TRY(reuse ? file_system_.rename(path, dir_ + "/" + std::string(kSpareName))
            : file_system_.remove(path));
  if (reuse) spare_exists_ = true;
  old_.erase(old_.begin());
  are_names_synced_ = false;
  return sync_names();
}

Result<> Log::sync_names() {
  if (!are_names_synced_) TRY(file_system_.sync_dir(dir_));
  are_names_synced_ = true;
  return {};
}

}  // namespace topod::storage
