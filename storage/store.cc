#include "storage/store.h"

#include <algorithm>
#include <bit>
#include <optional>
#include <utility>

#include "proto/base/check.h"

namespace topod::storage {

namespace {

constexpr size_t kPagesPerListPage = 512;  // of the free list: all others may come free at once
// Held at the end of the file: for `settle`, and for the list of what a checkpoint frees. LMDB puts
// that list in pages side by side, which a file that was full for long may have nowhere else.
constexpr size_t kLastPages = 64;
constexpr size_t kListPages = 64;

// The log goes on meanwhile, and may need these: the segment that it prepares and one more.
constexpr size_t kLogBytes = 2 * limits::kSegmentBytes;
// Where files are copy-on-write, the tree leaves the log this much, for sessions and deletes.
constexpr size_t kLogReserveBytes = limits::kSegmentBytes / 4;

// A disk is about to be full if it has fewer of the largest steps left.
constexpr size_t kShortDiskSteps = 8;

// Pages that the transaction may take beyond the end of the file.
size_t pages_estimate(const Checkpoint& checkpoint, const TreePages& pages, size_t page_bytes) {
  const StoreSpace space{.pages = pages, .page_bytes = page_bytes};
  return space.bytes_for(checkpoint.entries(), checkpoint.bytes()) / page_bytes + kFixedTreePages +
         pages.all() / kPagesPerListPage;
}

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

}  // namespace

Snapshot::~Snapshot() = default;

Snapshot::Pass::~Pass() {
  if (gate != nullptr) gate->leave();
}

Result<CheckpointMeta> Snapshot::meta() const {
  const auto row =
      TRY(transaction_.get(tables_[static_cast<size_t>(Table::kMeta)], kCheckpointKey));
  if (!row || !row_is_intact(Table::kMeta, kCheckpointKey, *row)) {
    return damaged(where_ + ": no intact checkpoint row");
  }
  const auto meta = decode_checkpoint(*row);
  if (!meta) return damaged(where_ + ": " + meta.error().what);
  return *meta;
}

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

Store::Store(std::string dir, const Options& options, lmdb::Environment environment,
             std::unique_ptr<File> file)
    : dir_(std::move(dir)),
      options_(options),
      environment_(std::move(environment)),
      file_(std::move(file)),
      page_bytes_(environment_.page_bytes()),
      map_bytes_(environment_.map_bytes()),
      mapped_bytes_(map_bytes_),
      gate_(std::make_shared<ReaderGate>()) {}

Result<Store> Store::open_environment(const std::string& dir, const Options& options, bool create) {
  auto environment = TRY(lmdb::Environment::open(dir, {.map_bytes = options.map_bytes}));
  OpenFlags flags;
  flags.write = true;
  auto file = TRY(options.files->open(dir + "/" + std::string(kTreeFileName), flags));
  Store store(dir, options, std::move(environment), std::move(file));

  auto transaction = TRY(store.environment_.begin_write());
  const auto tables = TRY(open_tables(transaction, create));
  store.tables_ = tables;
  const auto pages = TRY(count_pages(transaction, tables));
  store.pages_ = pages;
  if (!create) {
    // Here, and not in a snapshot: backups may have taken all places for readers.
    const Totals totals = TRY(read_totals(transaction, tables, dir));
    store.totals_ = totals;
  }
  TRY(transaction.commit());
  store.note_disk();
  store.note_sizes();
  return store;
}

Result<Store> Store::create(const std::string& tree_dir, const Options& options,
                            const Checkpoint& first, const CheckpointMeta& meta) {
  FileSystem& files = *options.files;
  const std::string unfinished = tree_dir + std::string(kUnfinishedSuffix);
  CHECK_MSG(!files.exists(unfinished).value_or(true), "the rest of an attempt was not removed");
  TRY(files.make_dir(unfinished));
  {
    Store store = TRY(open_environment(unfinished, options, true));
    TRY(store.commit(first, meta));
  }
  TRY(files.sync_dir(unfinished));
  TRY(files.rename(unfinished, tree_dir));
  TRY(files.sync_dir(parent_of(tree_dir)));
  return open(tree_dir, options);
}

Result<Store> Store::open(const std::string& tree_dir, const Options& options) {
  const auto exists = TRY(options.files->exists(tree_dir + "/" + std::string(kTreeFileName)));
  if (!exists) return failure(Error::kMissing, tree_dir + ": no tree here");
  return open_environment(tree_dir, options, false);
}

size_t Store::overwritable_bytes(size_t wanted) const {
  const size_t bytes = file_->overwritable_bytes(wanted + kLogReserveBytes);
  return bytes - std::min(bytes, kLogReserveBytes);
}

// The file's length after it, at most.
size_t Store::bytes_with(const Checkpoint& checkpoint) const {
  return (environment_.used_pages() + pages_estimate(checkpoint, pages_, page_bytes_)) *
         page_bytes_;
}

Result<> Store::prepare(const Checkpoint& checkpoint) {
  const size_t least = bytes_with(checkpoint) + space().reserve_bytes();
  const size_t next =
      std::max(step_bytes() / 2, pages_estimate(checkpoint, pages_, page_bytes_) * page_bytes_);
  asked_bytes_ = std::max(asked_bytes_, least + next);
  TRY(extend_file(least + next, least));
  const size_t wanted = least + next - environment_.used_pages() * page_bytes_;
  const size_t writable = overwritable_bytes(wanted);
  writable_bytes_ = writable < wanted ? std::optional(writable) : std::nullopt;
  is_full_ = extended_bytes_ < least + next || writable < wanted;
  note_disk();
  note_sizes();
  return {};
}

void Store::shrink() {
  const size_t asked_bytes = std::exchange(asked_bytes_, 0);
  const size_t bytes = in_steps(std::max(asked_bytes, bytes_with({}) + space().reserve_bytes()));
  if (asked_bytes == 0 || bytes >= extended_bytes_ || !has_plenty()) return;
  // First, so that nobody counts on it. If the file stays longer, `extend_file` finds that.
  extended_bytes_ = bytes;
  note_sizes();
  file_->shrink(bytes);
}

Result<> Store::commit(const Checkpoint& checkpoint, const CheckpointMeta& meta) {
  const Result<> written = write(checkpoint, meta);
  note_sizes(/*is_commit_done=*/true);
  return written;
}

Result<> Store::write(const Checkpoint& checkpoint, const CheckpointMeta& meta) {
  const size_t bytes = bytes_with(checkpoint);
  TRY(extend_file(bytes, bytes));
  const size_t used_bytes = environment_.used_pages() * page_bytes_;
  if (extended_bytes_ < used_bytes) return no_space();
  if (overwritable_bytes(bytes - used_bytes) < bytes - used_bytes) return no_space();
  const bool is_limited = (is_full_ || bytes > extended_bytes_) && extended_bytes_ < map_bytes_;
  const size_t list_pages = kListPages + extended_bytes_ / page_bytes_ / kPagesPerListPage;
  TRY(set_map(is_limited ? limited_map_bytes(kLastPages + list_pages) : map_bytes_));
  // The pages of a killed backup would never be reused, and the file would grow for ever.
  TRY(environment_.forget_dead_readers());
  while (true) {
    const Result<> written = write_once(checkpoint, meta);
    if (written) return is_limited ? settle() : Result<>();
    if (written.error().code != MDB_MAP_FULL) return written;
    if (!is_limited) {
      TRY(grow_map());
    } else if (const size_t limit = limited_map_bytes(kLastPages); mapped_bytes_ < limit) {
      // Then it can also use what the last commit has freed, if that was made before the disk was
      // full, or before a crash.
      TRY(settle());
      TRY(set_map(limit));
    } else {
      return no_space();
    }
  }
}

Result<bool> Store::pack() {
  if (!is_full_ || writable_bytes_ || !packer_.is_due(totals_)) return false;
  if (extended_bytes_ < environment_.used_pages() * page_bytes_) return false;
  // While somebody reads, pages are taken and none comes free.
  TRY(environment_.forget_dead_readers());
  const std::optional<uint64_t> oldest_read = TRY(environment_.oldest_read());
  if (oldest_read) return false;
  TRY(set_map(std::min(map_bytes_, limited_map_bytes(kLastPages))));
  const Result<bool> packed = write_again(true);
  if (!packed && packed.error().code == MDB_MAP_FULL) return false;
  if (!packed) return packed;
  if (!*packed) return true;
  TRY(settle());
  note_sizes();
  return true;
}

// On a full disk there may still be enough free pages. LMDB finds out, and takes no page beyond its
// map: within a commit, an error of the disk would end the process.
size_t Store::limited_map_bytes(size_t held_pages) const {
  const size_t held_bytes = held_pages * page_bytes_;
  return std::max(extended_bytes_, held_bytes + page_bytes_) - held_bytes;  // 0 would be no limit
}

// What a commit has freed is used by the next but one. On a full disk that would be too late, so
// the next one changes nothing; the last pages are held for it.
Result<> Store::settle() {
  Result<bool> done = write_again(false);
  if (!done && done.error().code == MDB_MAP_FULL) {
    const size_t limit = mapped_bytes_;
    TRY(set_map(extended_bytes_));
    done = write_again(false);
    TRY(set_map(limit));
  }
  if (done || done.error().code == MDB_MAP_FULL) return {};
  return tl::unexpected(done.error());
}

// The last checkpoint. False: there was nothing to pack, and nothing is written.
Result<bool> Store::write_again(bool pack) {
  auto transaction = TRY(environment_.begin_write());
  const auto row = TRY(transaction.get(tables_[static_cast<size_t>(Table::kMeta)], kCheckpointKey));
  const std::string_view bytes = row.value_or(std::string_view());
  const auto meta = decode_checkpoint(bytes);
  if (!meta || !row_is_intact(Table::kMeta, kCheckpointKey, bytes)) {
    return transaction.failure(MDB_CORRUPTED, "read the last checkpoint");
  }
  if (pack) {
    const auto packed = packer_.pack_next(transaction, tables_, page_bytes_);
    if (!packed || !*packed) return packed;
  }
  RowWriter writer(transaction, tables_, totals_);
  return finish(transaction, writer, *meta).map([] { return true; });
}

tl::unexpected<Error> Store::no_space() const {
  return failure(Error::kNoSpace, dir_ + ": the disk is full");
}

Result<> Store::write_once(const Checkpoint& checkpoint, const CheckpointMeta& meta) {
  auto transaction = TRY(environment_.begin_write());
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
  return {};
}

// Before the disk is full, even a small tree gets a whole step: deletes can only make room for
// writes in a file that is several times as long as the reserve.
size_t Store::step_bytes() const {
  if (disk_bytes_ < kShortDiskSteps * options_.extend_bytes) return options_.extend_bytes;
  const size_t eighth = std::bit_floor(environment_.used_pages() * page_bytes_ / 8);
  return std::min(options_.extend_bytes, std::max(eighth, kTreeExtendBytesMin));
}

size_t Store::in_steps(size_t bytes) const {
  const size_t step = step_bytes();
  return (bytes + step - 1) / step * step;
}

// To so many bytes and the rest of a step; on a full disk to what it has, if that is not less than
// `least_bytes`.
Result<> Store::extend_file(size_t bytes, size_t least_bytes) {
  if (bytes <= extended_bytes_) return {};
  const auto size = TRY(file_->size());
  const size_t used_bytes = environment_.used_pages() * page_bytes_;
  for (const size_t wanted : {in_steps(bytes), bytes, least_bytes, used_bytes}) {
    // A longer file may still have holes, if it was copied here.
    const size_t target = std::max<size_t>(wanted, size);
    if (target <= extended_bytes_) return {};
    const auto done = file_->allocate(target);
    if (done) {
      extended_bytes_ = target;
      return {};
    }
    if (done.error().kind != Error::kNoSpace) return done;
  }
  return {};
}

Result<> Store::set_map(size_t bytes) {
  if (bytes == mapped_bytes_) return {};
  gate_->close();
  const Result<> done = environment_.set_map_bytes(bytes);
  gate_->open();
  if (!done) return done;
  mapped_bytes_ = bytes;
  return {};
}

Result<> Store::grow_map() {
  if (map_bytes_ * 2 > limits::kMapBytesMax) {
    return failure(dir_ + ": the tree does not fit in the largest map");
  }
  map_bytes_ *= 2;
  return set_map(map_bytes_);
}

Result<Snapshot> Store::snapshot() const {
  gate_->enter();
  Snapshot::Pass pass(gate_);
  auto transaction = TRY(environment_.begin_read());
  return Snapshot(std::move(pass), std::move(transaction), tables_, dir_);
}

void Store::note_disk() {
  // When it has refused to give more, it may still say that it has: there are quotas.
  const uint64_t bytes = is_full_ ? 0 : options_.files->free_bytes(dir_).value_or(0);
  disk_bytes_ = bytes - std::min<uint64_t>(bytes, kLogBytes);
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
  const size_t used_bytes = environment_.used_pages() * page_bytes_;
  sizes_->used_bytes = used_bytes;
  sizes_->map_bytes = map_bytes_;
  // Free pages in the file only matter once the disk is full. If all reader slots are taken, the
  // next commit counts them.
  const size_t free_pages = is_full_ ? environment_.free_pages().value_or(0) : 0;
  const size_t prepared_bytes =
      std::min(extended_bytes_ - std::min(extended_bytes_, used_bytes) + free_pages * page_bytes_,
               writable_bytes_.value_or(SIZE_MAX));
  const std::lock_guard lock(sizes_->mutex);
  sizes_->space = {.is_full = is_full_,
                   .prepared_bytes = prepared_bytes,
                   .room_bytes = prepared_bytes + disk_bytes_,
                   .expected_bytes = is_commit_done ? 0 : sizes_->space.expected_bytes,
                   .pages = pages_,
                   .page_bytes = page_bytes_};
  // Each of two checkpoints may copy and split all pages, and add what is gathered and outstanding.
  constexpr size_t kNewBytes = 12 * limits::kMaxGatheredBytes;
  sizes_->has_plenty = !is_full_ && disk_bytes_ >= 4 * pages_.all() * page_bytes_ + kNewBytes;
}

}  // namespace topod::storage
