#include "storage/store.h"

#include <algorithm>
#include <cerrno>
#include <optional>
#include <utility>
#include <vector>

#include "proto/base/check.h"
#include "storage/descriptors.h"

namespace topod::storage {

namespace {

constexpr size_t kPagesPerListPage = 512;  // of the free list: all others may come free at once
// Held at the end of the file: for `settle`, and for the list of what a checkpoint frees. LMDB puts
// that list in pages side by side, which a file that was full for long may have nowhere else.
constexpr size_t kLastPages = 64;
constexpr size_t kListPages = 64;

// The log goes on meanwhile, and may need these: the segment that it prepares and one more.
constexpr size_t kLogBytes = 2 * limits::kSegmentBytes;
// The smallest step by which the file is extended.
constexpr size_t kTreeExtendBytesMin = size_t{4} * 1024 * 1024;
// The file leaves this much of the disk free, for the log and for blocks that are copied on write.
constexpr size_t kLeftFreeBytes = size_t{32} * 1024 * 1024;
// A disk is about to be full if it has less than this.
constexpr size_t kShortDiskBytes = size_t{640} * 1024 * 1024;
// A checkpoint of this size frees so many pages that the next one should reuse them.
constexpr size_t kLargeCheckpointEntries = 4'096;
constexpr size_t kLargeCheckpointBytes = size_t{8} * 1024 * 1024;
// The disk is full if a file cannot grow by this much.
constexpr size_t kProbeBytes = size_t{1} * 1024 * 1024;
constexpr int kAttemptsWithSpace = 3;
// A leaf holds so much besides the value of a znode's row: its key, and LMDB's header and index.
constexpr size_t kZnodeRowOverheadBytes = 18;

bool lacks_space(const Result<>& done) { return !done && done.error().kind == Error::kNoSpace; }
bool fills_map(const Result<>& done) { return !done && done.error().code == MDB_MAP_FULL; }

Result<TreePages> count_pages(const lmdb::Transaction& transaction, const TableHandles& tables) {
  TreePages pages;
  for (const MDB_dbi table : tables) {
    const auto stat = TRY(transaction.stat(table));
    const bool is_data = table == tables[static_cast<size_t>(Table::kData)];
    (is_data ? pages.data : pages.leaf) += stat.ms_leaf_pages;
    pages.branch += stat.ms_branch_pages;
  }
  return pages;
}

Result<Totals> read_totals(const lmdb::Transaction& transaction, const TableHandles& tables,
                           const std::string& where) {
  const auto row = TRY(transaction.get(tables[static_cast<size_t>(Table::kMeta)], kTotalsKey));
  if (!row || !row_is_intact(Table::kMeta, kTotalsKey, *row)) {
    return damaged(where + ": no intact totals row");
  }
  const auto totals = decode_totals(*row);
  if (!totals) return damaged(where + ": " + totals.error().what);
  return *totals;
}

Result<CheckpointMeta> read_meta(const lmdb::Transaction& transaction, const TableHandles& tables,
                                 const std::string& where) {
  const auto row = TRY(transaction.get(tables[static_cast<size_t>(Table::kMeta)], kCheckpointKey));
  if (!row || !row_is_intact(Table::kMeta, kCheckpointKey, *row)) {
    return damaged(where + ": no intact checkpoint row");
  }
  const auto meta = decode_checkpoint(*row);
  if (!meta) return damaged(where + ": " + meta.error().what);
  return *meta;
}

}  // namespace

Result<> explain_short_write(Result<> written, File& file) {
  if (written || written.error().code != EIO) return written;
  const Result<> probed = file.allocate(TRY(file.size()) + kProbeBytes);
  return lacks_space(probed) ? probed : written;
}

Snapshot::~Snapshot() = default;

Snapshot::Pass::~Pass() {
  if (gate != nullptr) gate->leave();
}

Result<CheckpointMeta> Snapshot::meta() const { return read_meta(transaction_, tables_, where_); }

Result<Totals> Snapshot::totals() const { return read_totals(transaction_, tables_, where_); }

Result<bool> Snapshot::scan(
    Table table, std::string_view after,
    const std::function<bool(std::string_view, std::string_view)>& visit) const {
  auto cursor = TRY(lmdb::Cursor::open(transaction_, tables_[static_cast<size_t>(table)]));
  auto row = after.empty() ? cursor.next() : cursor.seek(after);
  if (row && row->has_value() && !after.empty() && (*row)->key == after) row = cursor.next();
  while (row && row->has_value()) {
    if (!visit((*row)->key, (*row)->value)) return false;
    row = cursor.next();
  }
  if (!row) return tl::unexpected(row.error());
  return true;
}

Result<Store> Store::create(const std::string& tree_dir, const Options& options,
                            const Checkpoint& first, const CheckpointMeta& meta) {
  FileSystem& files = *options.files;
  const std::string unfinished = tree_dir + std::string(kUnfinishedSuffix);
  CHECK_MSG(!files.exists(unfinished).value_or(true), "the rest of an attempt was not removed");
  TRY(files.make_dir(unfinished));
  {
    Store store(unfinished, options);
    TRY(store.open_environment(Access::kCreate));
    TRY(store.commit(first, meta));
  }
  TRY(files.sync_dir(unfinished));
  TRY(files.rename(unfinished, tree_dir));
  TRY(files.sync_dir(parent_of(tree_dir)));
  return open(tree_dir, options);
}

Result<Store> Store::open(const std::string& tree_dir, const Options& options) {
  Store store(tree_dir, options);
  const auto exists = TRY(options.files->exists(store.file_path()));
  if (!exists) return failure(Error::kMissing, tree_dir + ": no tree here");
  TRY(store.open_environment(Access::kRead));
  if (const Result<> done = store.make_writable(); !lacks_space(done)) TRY(done);
  store.note_sizes();
  return store;
}

std::string Store::file_path() const { return dir_ + "/" + std::string(kTreeFileName); }

Result<> Store::check_path() const {
  if (environment_->is_at(file_path())) return {};
  return failure(Error::kMissing, file_path() + " was removed or replaced while it was in use");
}

// A reading environment takes no lock, so it may be open beside the one that it replaces.
Result<> Store::open_environment(Access access, bool is_new_file) {
  const bool writes = access != Access::kRead;
  auto environment = TRY(
      lmdb::Environment::open(dir_, {.map_bytes = writes ? map_bytes_ : 1, .read_only = !writes}));
  file_ = TRY(options_.files->open(file_path(), {.write = true}));
  // A writer needs no place in the lock table, all of which backups may have taken.
  auto transaction = TRY(writes ? environment.begin_write() : environment.begin_read());
  if (writes && transaction.id() != environment.last_commit() + 1) {
    // A backup has kept a lock table alive that belongs to an earlier state of the file.
    TRY(options_.files->remove(dir_ + "/" + std::string(lmdb::kLockFileName)));
    return open_environment(access, is_new_file);
  }
  const TableHandles tables = TRY(open_tables(transaction, access == Access::kCreate));
  pages_ = TRY(count_pages(transaction, tables));
  if (access != Access::kCreate) {
    totals_ = TRY(read_totals(transaction, tables, dir_));
    data_bytes_ = TRY(read_meta(transaction, tables, dir_)).data_bytes;
  }
  TRY(transaction.commit());
  is_writable_ = writes;
  page_bytes_ = environment.page_bytes();
  if (writes) map_bytes_ = environment.map_bytes();
  auto other = std::make_shared<lmdb::Environment>(std::move(environment));
  // Snapshots of the same file are not in the new lock table, so its writer would overtake them.
  if (!is_new_file) gate_->close();
  {
    const std::lock_guard lock(sizes_->mutex);
    environment_.swap(other);
    tables_ = tables;
  }
  gate_->open();
  sizes_->used_bytes = environment_->used_pages() * page_bytes_;
  return {};
}

// After a failed write of a meta page, the disk may hold a newer one than the page cache, and that
// one refers to pages which the next commit overwrites. The name of the file may also be new. Both
// are therefore made durable first, even at a start.
Result<> Store::make_writable() {
  if (is_writable_) return {};
  TRY(check_path());
  std::vector<std::byte> meta_pages(2 * page_bytes_);
  TRY(file_->read(0, meta_pages));
  TRY(file_->write(0, meta_pages));
  TRY(file_->sync());
  TRY(options_.files->sync_dir(dir_));
  return open_environment(Access::kWrite);
}

Result<> Store::replace_files(const std::string& from_dir) {
  const auto move = [&](std::string_view name) {
    return options_.files->rename(from_dir + "/" + std::string(name),
                                  dir_ + "/" + std::string(name));
  };
  TRY(check_path());
  TRY(move(kTreeFileName));
  is_writable_ = false;
  // Backups that read the old file keep its lock table. If this fails, that table is found stale.
  const bool has_own_table = move(lmdb::kLockFileName).has_value();
  const ScopedDescriptorWait wait;
  const bool is_open = has_own_table && options_.files->sync_dir(dir_) &&
                       open_environment(Access::kWrite, /*is_new_file=*/true);
  if (!is_open) TRY(open_environment(Access::kRead));
  // Clients must not find the disk full just because the new file has no step yet.
  if (std::exchange(file_bytes_, 0) > 0) return prepare();
  note_sizes();
  return {};
}

Result<> Store::prepare() {
  const Result<> done = make_writable().and_then([this] { return extend_file(); });
  if (lacks_space(done)) {
    lacks_step_ = true;
    may_grow_ = false;
  }
  note_sizes();
  return lacks_space(done) ? Result<>() : done;
}

// Before the disk is full, even a small tree gets a whole step: deletes can only make room for
// writes in a file that is several times as long as the reserve.
size_t Store::step_bytes(size_t tree_bytes) const {
  if (free_bytes_ < kShortDiskBytes) return options_.extend_bytes;
  return std::min(options_.extend_bytes, std::max(tree_bytes / 8, kTreeExtendBytesMin));
}

// Returns the size of the free pages that no reader needs, or 0 while all reader slots are taken.
size_t Store::reusable_bytes() const {
  return is_writable_ ? environment_->free_pages().value_or(0) * page_bytes_ : 0;
}

// LMDB merges leaves only when they are three quarters empty. A copy fills them, to two thirds at
// least if the rows have similar sizes. The leaves of Table::kData hold only two rows each anyway.
size_t Store::copy_bytes() const {
  const auto rows = [this](Table table) { return totals_.rows[static_cast<size_t>(table)]; };
  const size_t row_bytes =
      data_bytes_ + rows(Table::kAcls) * kRowBytesMax +
      (rows(Table::kNodes) + rows(Table::kSessions)) * (kNodeHeaderBytes + kZnodeRowOverheadBytes);
  const size_t leaves = std::min(pages_.leaf, kTableCount + row_bytes * 3 / 2 / page_bytes_);
  return (leaves + pages_.data + pages_.branch) * page_bytes_;
}

size_t Store::spare_bytes() const {
  const size_t kept_bytes =
      round_up(used_bytes() + space().reserve_bytes() + kTreeExtendBytesMin, page_bytes_);
  return uses_free_pages_ ? file_bytes_ - std::min(file_bytes_, kept_bytes) : 0;
}

void Store::release_step() {
  const size_t bytes = spare_bytes();
  if (bytes == 0) return;
  file_bytes_ -= bytes;
  file_->truncate(file_bytes_);
  note_sizes();
}

Result<> Store::extend_file() {
  const bool is_first = file_bytes_ == 0;
  file_bytes_ = TRY(file_->size());
  free_bytes_ = options_.files->free_bytes(dir_).value_or(INT64_MAX);
  // Free pages serve as the step if a longer file could take the space for their compaction.
  const size_t whole_step = step_bytes(used_bytes());
  uses_free_pages_ = free_bytes_ < copy_bytes() + kLogBytes && used_bytes() >= 2 * copy_bytes() &&
                     reusable_bytes() >= whole_step;
  const size_t step = uses_free_pages_ ? 0 : whole_step;
  const size_t reserved = used_bytes() + space().reserve_bytes();
  const size_t available = file_bytes_ + free_bytes_;
  const size_t limit =
      (available - std::min(kLeftFreeBytes, available / 4)) / page_bytes_ * page_bytes_;
  const size_t goal = round_up(reserved + step, page_bytes_);
  // Earlier releases extended the file by much more.
  if (is_first && file_bytes_ > goal + options_.extend_bytes - step) {
    file_->truncate(goal);
    file_bytes_ = goal;
  }
  const bool needs_step = file_bytes_ < reserved + step / 2;
  const size_t wanted = std::max(file_bytes_, needs_step ? std::min(goal, limit) : 0);
  // A file that was copied here may have holes.
  if (is_first || wanted > file_bytes_) {
    const Result<> done = file_->allocate(wanted);
    if (!done) file_->truncate(file_bytes_);  // It may have taken a part.
    TRY(done);
    free_bytes_ = available - wanted;
    file_bytes_ = wanted;
  }
  lacks_step_ = file_bytes_ < reserved + step / 2;
  may_grow_ = file_bytes_ < limit;
  return {};
}

Result<> Store::commit(const Checkpoint& checkpoint, const CheckpointMeta& meta) {
  const Result<> written = with_recovery([&] { return write(checkpoint, meta); });
  was_refused_ = lacks_space(written);
  note_sizes(/*is_commit_done=*/true);
  return written;
}

// A commit writes only free pages, syncs them, and then writes a meta page. A failure before that
// last step leaves the old checkpoint whole, and a retry writes all of its pages again.
Result<> Store::with_recovery(const std::function<Result<>()>& write) {
  for (int attempt = 1;; ++attempt) {
    const size_t size = TRY(file_->size());
    Result<> done = make_writable().and_then(write);
    done = explain_short_write(std::move(done), *file_);
    // LMDB does not write pages that it frees again, but earlier releases expect them in the file.
    if (done && file_->size().value_or(SIZE_MAX) < used_bytes()) file_->truncate(used_bytes());
    if (done || (!lacks_space(done) && done.error().code != EIO)) return done;
    if (is_writable_ && environment_->begin_write()) {
      file_->truncate(std::max(size, used_bytes()));
    } else if (is_writable_) {  // LMDB refuses all transactions after a failed meta write.
      TRY(open_environment(Access::kRead));
    }
    if (lacks_space(done) || attempt == kAttemptsWithSpace) return done;
  }
}

Result<> Store::write(const Checkpoint& checkpoint, const CheckpointMeta& meta) {
  const bool is_limited = !may_grow_ && file_bytes_ < map_bytes_;
  const size_t list_pages = kListPages + file_bytes_ / page_bytes_ / kPagesPerListPage;
  TRY(set_map(is_limited ? limited_map_bytes(kLastPages + list_pages) : map_bytes_));
  // The pages of a killed backup would never be reused, and the file would grow for ever.
  TRY(environment_->forget_dead_readers());
  const bool is_large = checkpoint.entries() >= kLargeCheckpointEntries ||
                        checkpoint.bytes() >= kLargeCheckpointBytes;
  const size_t pages_before = pages_.all();
  while (true) {
    const Result<> written = write_once(checkpoint, meta);
    const bool has_shrunk = pages_before >= pages_.all() + kLargeCheckpointBytes / page_bytes_;
    if (written && (is_limited || is_large || has_shrunk)) return settle();
    if (!fills_map(written)) return written;
    if (!is_limited) {
      if (map_bytes_ * 2 > limits::kMapBytesMax) {
        return failure(dir_ + ": the tree does not fit in the largest map");
      }
      map_bytes_ *= 2;
      TRY(set_map(map_bytes_));
    } else if (const size_t limit = limited_map_bytes(kLastPages);
               environment_->map_bytes() < limit) {
      // Then it can also use what the last commit has freed, if that was made before the disk was
      // full, or before a crash.
      TRY(settle());
      TRY(set_map(limit));
    } else {
      return failure(Error::kNoSpace, dir_ + ": the disk is full");
    }
  }
}

Result<bool> Store::pack() {
  if (!lacks_step_ || !is_writable_ || was_refused_ || !packer_.is_due(totals_)) return false;
  // While somebody reads, pages are taken and none comes free.
  TRY(environment_->forget_dead_readers());
  const std::optional<uint64_t> oldest_read = TRY(environment_->oldest_read());
  if (oldest_read) return false;
  const Result<> packed = with_recovery([this]() -> Result<> {
    TRY(set_map(std::min(map_bytes_, limited_map_bytes(kLastPages))));
    const uint64_t before = environment_->last_commit();
    TRY(write_again(true));
    return environment_->last_commit() == before ? Result<>() : settle();
  });
  note_sizes();
  if (lacks_space(packed) || fills_map(packed)) return false;
  return packed.map([] { return true; });
}

// On a full disk there may still be enough free pages. LMDB finds out, and takes no page beyond its
// map. It never goes below the pages that are in use, and 0 would be no limit.
size_t Store::limited_map_bytes(size_t held_pages) const {
  const size_t held_bytes = held_pages * page_bytes_;
  return std::max(file_bytes_, environment_->used_pages() * page_bytes_ + held_bytes) - held_bytes;
}

// What a commit has freed is used by the next but one, so the next one changes nothing. On a full
// disk, the last pages are held for it.
Result<> Store::settle() {
  Result<> done = write_again(false);
  if (const size_t limit = environment_->map_bytes(); fills_map(done) && limit < file_bytes_) {
    TRY(set_map(file_bytes_));
    done = write_again(false);
    TRY(set_map(limit));
  }
  return fills_map(done) ? Result<>() : done;
}

// Commits the last checkpoint again. With `pack`, nothing is written if no leaves are worth
// packing.
Result<> Store::write_again(bool pack) {
  auto transaction = TRY(environment_->begin_write());
  const auto row = TRY(transaction.get(tables_[static_cast<size_t>(Table::kMeta)], kCheckpointKey));
  const std::string_view bytes = row.value_or(std::string_view());
  const auto meta = decode_checkpoint(bytes);
  if (!meta || !row_is_intact(Table::kMeta, kCheckpointKey, bytes)) {
    return transaction.failure(MDB_CORRUPTED, "read the last checkpoint");
  }
  if (pack && !TRY(packer_.pack_next(transaction, tables_, page_bytes_))) return {};
  RowWriter writer(transaction, tables_, totals_);
  return finish(transaction, writer, *meta);
}

Result<> Store::write_once(const Checkpoint& checkpoint, const CheckpointMeta& meta) {
  auto transaction = TRY(environment_->begin_write());
  RowWriter writer(transaction, tables_, totals_);
  TRY(writer.write(checkpoint));
  packer_.note_changes(checkpoint.entries());
  return finish(transaction, writer, meta);
}

Result<> Store::finish(lmdb::Transaction& transaction, RowWriter& writer,
                       const CheckpointMeta& meta) {
  TRY(writer.finish(meta));
  const auto pages = TRY(count_pages(transaction, tables_));
  TRY(transaction.commit());
  totals_ = writer.totals();
  pages_ = pages;
  data_bytes_ = meta.data_bytes;
  sizes_->used_bytes = environment_->used_pages() * page_bytes_;
  return {};
}

Result<> Store::set_map(size_t bytes) {
  if (bytes == environment_->map_bytes()) return {};
  gate_->close();
  const Result<> done = environment_->set_map_bytes(bytes);
  gate_->open();
  return done;
}

Result<Snapshot> Store::snapshot() const {
  gate_->enter();
  Snapshot::Pass pass(gate_);
  std::unique_lock lock(sizes_->mutex);
  std::shared_ptr<const lmdb::Environment> environment = environment_;
  const TableHandles tables = tables_;
  lock.unlock();
  auto transaction = TRY(environment->begin_read());
  return Snapshot(std::move(pass), std::move(environment), std::move(transaction), tables, dir_);
}

StoreSpace Store::space() const {
  const std::lock_guard lock(sizes_->mutex);
  return sizes_->space;
}

void Store::expect(const Checkpoint& checkpoint) {
  const std::lock_guard lock(sizes_->mutex);
  sizes_->space.expected_bytes = sizes_->space.bytes_for(checkpoint.entries(), checkpoint.bytes());
}

void Store::note_sizes(bool is_commit_done) {
  const size_t used_bytes = environment_->used_pages() * page_bytes_;
  sizes_->used_bytes = used_bytes;
  sizes_->map_bytes = map_bytes_;
  const bool is_full = lacks_step_ || was_refused_ || !is_writable_;
  // Only a step shows that the reported free space is usable, because there may be a quota.
  const bool has_step = !is_full && !uses_free_pages_;
  const size_t disk_bytes = has_step ? free_bytes_ - std::min(free_bytes_, kLogBytes) : 0;
  // Free pages only matter if the file has no step.
  const size_t in_file_bytes =
      file_bytes_ - std::min(file_bytes_, used_bytes) + (has_step ? 0 : reusable_bytes());
  // A compacted file gets a reserve and a step again.
  const size_t copied_bytes = copy_bytes();
  const size_t compacted_bytes = copied_bytes + space().reserve_bytes() + step_bytes(copied_bytes);
  const size_t released_bytes = spare_bytes();
  const bool is_pinned = used_bytes >= 2 * copied_bytes &&
                         free_bytes_ < compacted_bytes + kLogBytes && file_->shares_many_blocks();
  const size_t excess_bytes =
      file_bytes_ == 0 ? SIZE_MAX : file_bytes_ - std::min(file_bytes_, compacted_bytes);
  const std::lock_guard lock(sizes_->mutex);
  sizes_->space = {.is_full = is_full,
                   .is_pinned = is_pinned,
                   .reclaimable_bytes = std::min(used_bytes - copied_bytes, excess_bytes),
                   .copy_bytes = copied_bytes,
                   .spare_bytes = released_bytes,
                   .room_bytes = is_writable_ ? in_file_bytes + disk_bytes : 0,
                   .expected_bytes = is_commit_done ? 0 : sizes_->space.expected_bytes,
                   .pages = pages_,
                   .page_bytes = page_bytes_};
  // Each of two checkpoints may copy and split all pages, and add what is gathered and outstanding.
  constexpr size_t kNewBytes = 12 * limits::kMaxGatheredBytes;
  sizes_->has_plenty = disk_bytes >= 4 * pages_.all() * page_bytes_ + kNewBytes;
}

}  // namespace topod::storage
