#include "storage/wal/log_repair.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <memory>
#include <utility>
#include <vector>

#include "storage/atomic_file.h"
#include "storage/wal/log_segment.h"

namespace topod::storage {
namespace {

constexpr const char* kPrefixName = "prefix.new";
// In the log's folder: what is to be logged once the log is cut. Without it, a crash in between
// would leave a log that looks whole and belongs to the old ensemble.
constexpr const char* kFoundingName = "founding";

// Copies the first `length` bytes and fills up with zeros to `size`. What cannot be read becomes
// zeros, too.
Result<> copy_file(FileSystem& file_system, const std::string& from, const std::string& to,
                   uint64_t length, uint64_t size) {
  auto source = TRY(file_system.open(from, {}));
  auto target = TRY(file_system.open(to, {.write = true, .create = true}));
  AlignedBuffer block;
  block.reserve(limits::kBatchAlignBytes);
  for (uint64_t offset = 0; offset < size; offset += limits::kBatchAlignBytes) {
    std::memset(block.data(), 0, limits::kBatchAlignBytes);
    const auto wanted = static_cast<size_t>(
        std::min<uint64_t>(limits::kBatchAlignBytes, length > offset ? length - offset : 0));
    const auto count = source->read(offset, {block.data(), wanted});
    if (!count && count.error().code != EIO) return tl::unexpected(count.error());
    const auto bytes =
        static_cast<size_t>(std::min<uint64_t>(limits::kBatchAlignBytes, size - offset));
    TRY(target->write(offset, {block.data(), bytes}));
  }
  return target->sync();
}

class Repair {
 public:
  Repair(FileSystem& file_system, const std::string& dir, const std::string& aside,
         const LogDamage& damage)
      : file_system_(file_system), dir_(dir), aside_(aside), damage_(damage) {}

  Result<> move_damaged(const std::vector<uint64_t>& segments) {
    const bool keeps_anything = damage_.begin < damage_.position;
    TRY(make_folder());
    for (const uint64_t number : segments) {
      const bool prefix = number == damage_.position.segment && damage_.position.offset > 0;
      if (keeps_anything && number < damage_.position.segment) continue;
      TRY(keeps_anything && prefix ? split(number) : move(number));
    }
    TRY(file_system_.sync_dir(aside_));
    return file_system_.sync_dir(dir_);
  }

 private:
  Result<> make_folder() {
    TRY(file_system_.make_dir(aside_));
    return file_system_.sync_dir(parent_of(aside_));
  }

  Result<> move(uint64_t number) {
    return file_system_.rename(segment_path(dir_, number), segment_path(aside_, number));
  }

  // First a copy of the whole segment: a crash must not lose what is put aside.
  Result<> split(uint64_t number) {
    const std::string path = segment_path(dir_, number);
    const std::string prefix = dir_ + "/" + kPrefixName;
    auto file = TRY(file_system_.open(path, {}));
    const auto size = TRY(file->size());
    TRY(copy_file(file_system_, path, segment_path(aside_, number), size, size));
    TRY(file_system_.sync_dir(aside_));
    const auto left_over = TRY(file_system_.exists(prefix));
    if (left_over) TRY(file_system_.remove(prefix));
    TRY(copy_file(file_system_, path, prefix, damage_.position.offset, size));
    TRY(file_system_.rename(prefix, path));
    return file_system_.sync_dir(dir_);
  }

  FileSystem& file_system_;
  const std::string& dir_;
  const std::string& aside_;
  const LogDamage& damage_;
};

// The records to repeat after the loss; true in `rebase` if the log continues from the checkpoint.
void add_promises(RecordBatch& batch, const LogContents& contents, const LogDamage& damage,
                  const std::optional<LogBase>& checkpoint, bool rebase) {
  Epoch accepted = std::max(contents.accepted_epoch(), damage.accepted_epoch_behind);
  Epoch current = std::max(contents.current_epoch(), damage.current_epoch_behind);
  if (rebase) {
    current = std::max(current, epoch_of(checkpoint->zxid));
    batch.add(LogRecordKind::kSnapshot, checkpoint->zxid, checkpoint->generation,
              checkpoint->digest);
  }
  accepted = std::max(accepted, current);
  if (accepted > contents.accepted_epoch()) {
    batch.add(LogRecordKind::kAcceptedEpoch, Zxid(), accepted.value(), {});
  }
  if (rebase || current > contents.current_epoch()) {
    batch.add(LogRecordKind::kCurrentEpoch, Zxid(), current.value(), {});
  }
}

Result<> append(Log& log, const RecordBatch& batch) {
  if (batch.records() == 0) return {};
  if (!log.has_room(batch.bytes().size())) TRY(log.begin_segment());
  const std::string_view piece = batch.bytes();
  TRY(log.append({&piece, 1}));
  return {};
}

}  // namespace

tl::expected<std::optional<LogPosition>, LogOpenError> set_aside_damaged(
    FileSystem& file_system, const std::string& dir, const std::string& aside,
    const LogIdentity& identity, const LogOptions& options, const LogDamage& damage,
    const std::optional<LogBase>& checkpoint, std::string_view founding) {
  const auto segments = TRY(list_segments(file_system, dir));
  LogOptions numbered = options;
  for (const uint64_t number : segments) {
    numbered.first_new_segment = std::max(numbered.first_new_segment, number + 1);
  }
  if (checkpoint) {
    numbered.first_new_segment =
        std::max(numbered.first_new_segment, checkpoint->position.segment + 1);
  }
  if (!founding.empty()) TRY(replace_small_file(file_system, dir, kFoundingName, founding));
  TRY(Repair(file_system, dir, aside, damage).move_damaged(segments));

  const bool kept = damage.begin < damage.position;
  auto log = TRY(Log::open(file_system, dir, identity, numbered,
                           kept ? std::optional(damage.begin) : std::nullopt));
  const LogContents& contents = log->contents();
  const bool rebase = checkpoint && (!kept || checkpoint->zxid > contents.last_zxid() ||
                                     checkpoint->position > log->end());
  if (rebase && log->end().segment <= checkpoint->position.segment) TRY(log->begin_segment());
  RecordBatch batch;
  add_promises(batch, contents, damage, checkpoint, rebase);
  TRY(append(*log, batch));
  TRY(finish_repair(*log));
  if (rebase) return log->end();
  if (checkpoint) return checkpoint->position;
  return std::nullopt;
}

Result<> finish_repair(Log& log) {
  FileSystem& files = log.file_system();
  const std::string path = log.dir() + "/" + kFoundingName;
  const auto is_unfinished = TRY(files.exists(path));
  if (!is_unfinished) return {};
  const std::string founding = TRY(read_small_file(files, path));
  RecordBatch batch;
  batch.add(LogRecordKind::kFounding, Zxid(), 0, founding);
  TRY(append(log, batch));
  TRY(files.remove(path));
  return files.sync_dir(log.dir());
}

}  // namespace topod::storage
