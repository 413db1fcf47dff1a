#include "storage/archive.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cinttypes>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <tuple>
#include <utility>

#include "storage/atomic_file.h"
#include "storage/descriptors.h"

namespace topod::storage {

namespace {

// History leaves this much of the disk free, and as much again as the stored tree takes.
constexpr uint64_t kKeptFreeBytes = uint64_t{256} * 1024 * 1024;
// The longest time for which entries are only in the WAL, where a snapshot would void them.
constexpr int64_t kLogEveryMs = 3'600'000;
// A base keeps the tree's pages from being reused, so it waits for the end of a burst of writes:
// until the WAL has not entered a new segment for kBurstMs, but no longer than kBaseWaitMsMax.
constexpr int64_t kBurstMs = 5'000;
constexpr int64_t kBaseWaitMsMax = 3'600'000;
constexpr int64_t kAfterFailureMs = 60'000;
// A new segment may be the start of a burst if the previous one has lasted this long.
constexpr int64_t kQuietMs = 60'000;
// Deleting a smaller history would not help a full disk.
constexpr uint64_t kWorthDeletingBytes = uint64_t{1} * 1024 * 1024;

std::string history_dir(const std::string& data_dir) {
  return data_dir + "/" + std::string(kHistoryName);
}

// A clock that was set back must not make anything wait until it has caught up.
bool has_passed(int64_t span_ms, int64_t since_ms, int64_t now_ms) {
  return std::abs(now_ms - since_ms) >= span_ms;
}

tl::unexpected<Error> history_yields() {
  return failure(Error::kNoSpace, "the disk is short of space");
}

}  // namespace

std::string name_of(const HistoryFile& file) {
  const auto after = static_cast<uint64_t>(file.after.value());
  const auto through = static_cast<uint64_t>(file.through.value());
  std::array<char, 80> name{};
  if (file.is_base) {
    std::snprintf(name.data(), name.size(), "base-%016" PRIx64 "-%" PRId64, through, file.time_ms);
  } else {
    std::snprintf(name.data(), name.size(), "log-%016" PRIx64 "-%016" PRIx64 "-%" PRId64, after,
                  through, file.time_ms);
  }
  return name.data();
}

std::optional<HistoryFile> parse_history_name(const std::string& name) {
  HistoryFile file;
  uint64_t after = 0;
  uint64_t through = 0;
  file.is_base =
      std::sscanf(name.c_str(), "base-%16" SCNx64 "-%18" SCNd64, &through, &file.time_ms) == 2;
  if (!file.is_base && std::sscanf(name.c_str(), "log-%16" SCNx64 "-%16" SCNx64 "-%18" SCNd64,
                                   &after, &through, &file.time_ms) != 3) {
    return std::nullopt;
  }
  file.through = Zxid(static_cast<int64_t>(through));
  file.after = file.is_base ? file.through : Zxid(static_cast<int64_t>(after));
  if (name_of(file) != name) return std::nullopt;
  return file;
}

std::optional<size_t> last_base_before(const std::vector<HistoryFile>& files, Zxid zxid,
                                       int64_t time_ms) {
  std::optional<size_t> base;
  for (size_t i = 0; i < files.size(); ++i) {
    if (files[i].through > zxid || files[i].time_ms > time_ms) break;
    if (files[i].is_base) base = i;
  }
  return base;
}

Result<Producer> log_producer(const ArchiveOptions& options, Zxid after, const CheckpointMeta& meta,
                              LogPosition end, std::function<bool()> is_cancelled) {
  const auto reader = std::make_shared<HistoryReader>(*options.log_files, options.log_dir,
                                                      options.identity, std::move(is_cancelled));
  const auto blocks = std::make_shared<BlockWriter>(kArchivedLogFormat);
  TRY(blocks->check());
  return [reader, blocks, last = after, meta, end](std::string& bytes) mutable -> Result<bool> {
    const auto answer = reader->read({LinkId(1), last, meta.zxid, kArchivePieceBytes, end});
    if (answer.transactions.empty()) return failure(answer.why);
    RecordBatch batch;
    for (const LogRecord& record : answer.transactions) {
      batch.add(record.kind, record.zxid, record.number, record.payload);
    }
    blocks->add(batch.bytes());
    last = answer.transactions.back().zxid;
    if (last == meta.zxid) {
      blocks->add(closing_record(meta).bytes());
      blocks->finish();
    }
    bytes = blocks->take();
    return last != meta.zxid;
  };
}

Result<std::vector<HistoryFile>> list_history(FileSystem& files, const std::string& data_dir) {
  std::vector<HistoryFile> found;
  const std::string dir = history_dir(data_dir);
  const bool exists = TRY(files.exists(dir));
  if (!exists) return found;
  const auto names = TRY(files.list(dir));
  for (const std::string& name : names) {
    auto file = parse_history_name(name);
    if (!file) continue;
    file->path.append(dir).append("/").append(name);
    const auto opened = files.open(file->path, {});
    if (!opened && opened.error().code == ENOENT) continue;
    if (opened) file->bytes = (*opened)->size().value_or(0);
    found.push_back(std::move(*file));
  }
  std::ranges::sort(found, {}, [](const HistoryFile& file) {
    return std::tuple(file.through, file.is_base, file.time_ms);
  });
  return found;
}

Result<> Archive::step(const Store& store, const DurableLog& log, bool is_disk_full,
                       int64_t now_ms) {
  if (!is_open_ ||
      (!files_.empty() && !options_.files->exists(files_.back().path).value_or(true))) {
    const auto opened = open();
    if (!opened) ++failures_;
    TRY(opened);
  }
  if (options_.retain_ms == 0) return {};
  kept_free_bytes_ = kKeptFreeBytes + store.used_bytes();
  // A base is smaller than the stored tree.
  if (is_disk_full || !has_free(files_.empty() ? store.used_bytes() : 0)) {
    TRY(pause(store, is_disk_full, now_ms));
    return history_yields();
  }
  if (failed_ms_ && !has_passed(kAfterFailureMs, *failed_ms_, now_ms)) {
    return tl::unexpected(failure_);
  }
  failed_ms_.reset();
  if (const auto done = advance(store, log, now_ms); !done) {
    ++failures_;
    failed_ms_ = now_ms;
    failure_ = done.error();
    is_open_ = false;  // the file may exist all the same
    if (failure_.kind == Error::kNoSpace) TRY(pause(store, false, now_ms));
    return done;
  }
  TRY(expire(now_ms));
  return scrub(now_ms);
}

// A shortage is often brief, and the WAL keeps the new entries meanwhile. Files are therefore
// deleted early only if the server needs their space.
Result<> Archive::pause(const Store& store, bool is_disk_full, int64_t now_ms) {
  if (!files_.empty() && store.dir() != tree_dir_) {
    const auto snapshot = TRY(store.snapshot());
    checkpoint_ = TRY(snapshot.meta());
    TRY(remove_after(checkpoint_.zxid));
    tree_dir_ = store.dir();
  }
  is_log_due_ = true;
  TRY(expire(now_ms));
  if (files_.empty()) return {};
  // No new base can replace the last one, but deleted values must not stay for ever.
  const bool is_overdue = now_ms - files_.front().time_ms >= 2 * options_.retain_ms &&
                          now_ms - files_.back().time_ms >= options_.retain_ms;
  return is_overdue || (is_disk_full && bytes() >= kWorthDeletingBytes) ? remove_oldest()
                                                                        : Result<>();
}

Result<> Archive::open() {
  FileSystem& files = *options_.files;
  const std::string dir = history_dir(options_.data_dir);
  const bool exists = TRY(files.exists(dir));
  if (exists && options_.retain_ms == 0) {
    TRY(remove_folder(files, dir));
    TRY(files.sync_dir(options_.data_dir));
  } else if (exists) {
    const auto names = TRY(files.list(dir));
    for (const std::string& name : names) {
      if (name.ends_with(kDraftSuffix)) TRY(files.remove(dir + "/" + name));
    }
  }
  files_ = TRY(list_history(files, options_.data_dir));
  if (!files_.empty() && !files_.front().is_base) TRY(remove_oldest());
  is_open_ = true;
  return {};
}

Result<> Archive::advance(const Store& store, const DurableLog& log, int64_t now_ms) {
  std::optional<Snapshot> snapshot;
  auto taken = TRY(store.snapshot());
  snapshot.emplace(std::move(taken));
  const CheckpointMeta meta = TRY(snapshot->meta());
  const bool is_same_tree = store.dir() == tree_dir_;
  const CheckpointMeta previous = std::exchange(checkpoint_, meta);
  const bool is_new_segment = is_same_tree && meta.log_segment > previous.log_segment;
  const bool was_quiet = !new_segment_ms_ || has_passed(kQuietMs, *new_segment_ms_, now_ms);
  if (is_new_segment && previous.log_segment > 0) new_segment_ms_ = now_ms;
  if (!is_same_tree || meta.log_segment != previous.log_segment) is_log_due_ = true;
  tree_dir_ = store.dir();
  if (!base_ms_) base_ms_ = now_ms;
  TRY(remove_after(meta.zxid));

  const bool may_write_base = !new_segment_ms_ || has_passed(kBurstMs, *new_segment_ms_, now_ms) ||
                              has_passed(kBaseWaitMsMax, *base_ms_, now_ms);
  if (!may_write_base || !needs_base(meta.zxid, now_ms)) snapshot.reset();
  const Store* const held = snapshot ? &store : nullptr;
  const auto lacks = [this](Zxid zxid) {
    return !files_.empty() && !has_gap_ && files_.back().through < zxid;
  };
  // A burst can outrun the archiver, and an unfinished file is lost. The entries before the burst
  // get their own file, which is small and does not wait for an idle CPU.
  if (is_new_segment && was_quiet && lacks(previous.zxid) && previous.zxid <= log.last) {
    TRY(write_log(previous, log.end, held, now_ms, Priority::kNormal));
  }
  if (lacks(meta.zxid)) {
    if (log.last < meta.zxid) return {};  // a follower may apply entries before its own fsync
    if (held != nullptr || is_log_due_ || has_passed(kLogEveryMs, files_.back().time_ms, now_ms)) {
      TRY(write_log(meta, log.end, held, now_ms));
      if (has_gap_ && held == nullptr && may_write_base) return advance(store, log, now_ms);
    }
  }
  is_log_due_ = false;
  if (!snapshot) return {};
  base_ms_ = now_ms;
  const Producer produce = TRY(base_producer(std::move(*snapshot), now_ms));
  TRY(write({.path = {}, .is_base = true, .after = meta.zxid, .through = meta.zxid}, held, now_ms,
            produce));
  has_gap_ = false;
  return {};
}

// Sets `has_gap_` instead if the entries are gone, or if the logs have outgrown their limit.
Result<> Archive::write_log(const CheckpointMeta& meta, LogPosition end, const Store* held,
                            int64_t now_ms, Priority priority) {
  has_gap_ = held == nullptr && share_of_logs() > 2;
  if (has_gap_) return {};
  const Zxid last = files_.back().through;
  const Producer entries =
      TRY(log_producer(options_, last, meta, end, [&] { return must_stop(held); }));
  const auto produce = [&](std::string& bytes) {
    const ScopedDescriptorWait wait;  // A failed read would leave a gap in the history.
    auto has_more = entries(bytes);
    has_gap_ = !has_more && !must_stop(held);
    return has_more;
  };
  auto written =
      write({.path = {}, .after = last, .through = meta.zxid}, held, now_ms, produce, priority);
  if (!has_gap_) return written;
  // The empty tree of a member that had not synchronized yet is nobody's past.
  return files_.back().through == Zxid() ? remove_oldest() : Result<>();
}

Result<> Archive::write(HistoryFile file, const Store* held, int64_t now_ms,
                        const Producer& produce, Priority priority) {
  FileSystem& files = *options_.files;
  const std::string dir = history_dir(options_.data_dir);
  if (files_.empty()) {
    TRY(files.make_dir(dir));
    TRY(files.sync_dir(options_.data_dir));
  }
  file.time_ms = now_ms;
  file.path = dir + "/" + name_of(file);
  const Producer checked = [&](std::string& bytes) -> Result<bool> {
    if (must_stop(held)) return failure("writing " + file.path + " was interrupted");
    if (!has_free(0)) return history_yields();
    const bool has_more = TRY(produce(bytes));
    file.bytes += bytes.size();
    return has_more;
  };
  const auto write_file = [&] { return write_whole_file(files, file.path, checked); };
  TRY(priority == Priority::kLow ? options_.run(write_file) : write_file());
  files_.push_back(std::move(file));
  return {};
}

// Verifies one file in each step. No part of a corrupt file is usable, so it is removed. That
// leaves an ordinary gap, which the WAL fills or a new base ends.
Result<> Archive::scrub(int64_t now_ms) {
  if (options_.scrub_period_ms == 0) return {};
  if (unverified_.empty() &&
      (!scrub_ms_ || has_passed(options_.scrub_period_ms, *scrub_ms_, now_ms))) {
    scrub_ms_ = now_ms;
    for (const HistoryFile& file : files_) unverified_.push_back(file.path);
  }
  if (unverified_.empty()) return {};
  const auto file = std::ranges::find(files_, unverified_.back(), &HistoryFile::path);
  unverified_.pop_back();
  if (file == files_.end()) return {};
  auto verified = options_.run(
      [&] { return verify_archive_file(*options_.files, file->path, options_.is_cancelled); });
  if (verified || options_.is_cancelled()) return {};
  ++failures_;
  const Error& why = verified.error();
  if (why.kind != Error::kDamaged && why.code != EIO && why.code != ENOENT) return verified;
  if (why.code != ENOENT) TRY(options_.files->remove(file->path));
  TRY(open());
  return damaged(why.what);
}

// The newest base always stays. An older one stays while the window and the size limit allow.
Result<> Archive::expire(int64_t now_ms) {
  while (std::ranges::count_if(files_, &HistoryFile::is_base) > 1) {
    // A base that is dated in the future, or before the oldest one, was written under a wrong
    // clock. The date of its successor counts instead.
    const int64_t oldest_ms = files_.front().time_ms;
    const auto next = std::find_if(files_.begin() + 1, files_.end(), [&](const HistoryFile& file) {
      return file.is_base && file.time_ms <= now_ms &&
             (file.time_ms >= oldest_ms || oldest_ms > now_ms);
    });
    const bool has_expired = next != files_.end() && now_ms - next->time_ms >= options_.retain_ms;
    if (!has_expired && bytes() <= options_.max_bytes) break;
    TRY(remove_oldest());
  }
  return {};
}

// Data that were replaced by older ones may have another future than the archived one.
Result<> Archive::remove_after(Zxid zxid) {
  while (!files_.empty() && files_.back().through > zxid) {
    TRY(options_.files->remove(files_.back().path));
    files_.pop_back();
  }
  return {};
}

// Removes the oldest base and the logs up to the next one.
Result<> Archive::remove_oldest() {
  do {
    const auto removed = options_.files->remove(files_.front().path);
    if (!removed && removed.error().code != ENOENT) return removed;
    files_.erase(files_.begin());
  } while (!files_.empty() && !files_.front().is_base);
  return {};
}

bool Archive::must_stop(const Store* held) const {
  return options_.is_cancelled() || (held != nullptr && held->awaits_snapshots());
}

bool Archive::has_free(uint64_t bytes) const {
  const auto free = options_.files->free_bytes(options_.data_dir);
  return !free || *free >= kept_free_bytes_ + bytes;
}

bool Archive::needs_base(Zxid zxid, int64_t now_ms) const {
  const auto base = std::find_if(files_.rbegin(), files_.rend(),
                                 [](const HistoryFile& file) { return file.is_base; });
  if (base == files_.rend()) return true;
  return base->through < zxid &&
         (first_base_without_gap() == nullptr ||
          has_passed(options_.retain_ms, base->time_ms, now_ms) || share_of_logs() > 1);
}

// The size of the logs after the newest base, as a multiple of the size that justifies a new base.
double Archive::share_of_logs() const {
  uint64_t logs = 0;
  auto file = files_.rbegin();
  for (; file != files_.rend() && !file->is_base; ++file) logs += file->bytes;
  const uint64_t base = file == files_.rend() ? 0 : file->bytes;
  return static_cast<double>(logs) /
         static_cast<double>(std::max<uint64_t>({options_.max_bytes / 2, base, 1}));
}

// The oldest base from which a replay reaches the present; null if there is none.
const HistoryFile* Archive::first_base_without_gap() const {
  const HistoryFile* base = nullptr;
  for (size_t at = has_gap_ ? 0 : files_.size(); at-- > 0;) {
    if (files_[at].is_base) base = &files_[at];
    if (at > 0 && files_[at - 1].through != files_[at].after) break;
  }
  return base;
}

int64_t Archive::begin_ms() const {
  const HistoryFile* const base = first_base_without_gap();
  return base == nullptr ? 0 : base->time_ms;
}

uint64_t Archive::bytes() const {
  uint64_t bytes = 0;
  for (const HistoryFile& file : files_) bytes += file.bytes;
  return bytes;
}

}  // namespace topod::storage
