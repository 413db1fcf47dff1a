#include "storage/compaction.h"

#include <algorithm>
#include <string>
#include <utility>

#include "storage/data_dir.h"
#include "storage/snapshot_stream.h"

namespace topod::storage {

namespace {

// A compaction must free so much: an automatic one, and one that an operator requests.
constexpr size_t kLeastFreedBytes = size_t{16} * 1024 * 1024;
constexpr size_t kLeastRequestedBytes = size_t{1} * 1024 * 1024;
constexpr size_t kLeftFreeDuringCopyBytes = size_t{16} * 1024 * 1024;
constexpr size_t kCopiedPieceBytes = size_t{256} * 1024;

Result<> copy_rows(const Store& store, const std::string& to,
                   const std::function<bool()>& is_cancelled) {
  auto snapshot = TRY(store.snapshot());
  auto source = TRY(SnapshotSource::open(std::move(snapshot), kCopiedPieceBytes));
  // This map is small, because the address space may be limited.
  const size_t map_bytes = 2 * store.space().copy_bytes + kLeastFreedBytes;
  const auto sink = TRY(SnapshotSink::create(
      to, {.map_bytes = map_bytes, .files = store.options().files}, source.meta()));
  for (SnapshotPiece piece; !is_cancelled || !is_cancelled();) {
    if (!TRY(source.next(piece))) return sink->finish(source.sums());
    TRY(sink->add(piece));
  }
  return failure("the server stops");
}

}  // namespace

bool is_mostly_free(const Store& store) {
  return store.used_bytes() > 2 * store.space().copy_bytes + kLeastFreedBytes;
}

bool is_worth_compacting(const Store& store) {
  const StoreSpace space = store.space();
  return space.reclaimable_bytes > std::max(space.copy_bytes / 8, kLeastRequestedBytes);
}

size_t bytes_to_compact(const Store& store) {
  const StoreSpace space = store.space();
  const size_t bytes = space.copy_bytes + kLeftFreeDuringCopyBytes;
  return bytes - std::min(bytes, space.spare_bytes);
}

bool has_space_to_compact(const Store& store) {
  const auto free = store.options().files->free_bytes(store.dir());
  return !store.space().is_pinned && (!free || *free >= bytes_to_compact(store));
}

Result<size_t> compact(Store& store, const std::function<bool()>& is_cancelled) {
  TRY(store.check_path());
  if (store.space().is_pinned) {
    return failure(Error::kNoSpace,
                   store.dir() +
                       ": a snapshot or a copy shares its blocks, so a compaction would use up the "
                       "free space. Remove that snapshot or copy, or enlarge the disk");
  }
  if (has_space_to_compact(store)) store.release_step();
  // The released blocks may be shared, or another program may have taken them.
  if (!has_space_to_compact(store)) {
    return failure(Error::kNoSpace, store.dir() + ": the disk has no room for a copy of its " +
                                        std::to_string(store.space().copy_bytes >> 20) +
                                        " MiB of live data");
  }
  FileSystem& files = *store.options().files;
  const size_t before = store.used_bytes();
  // The next start removes a directory with this suffix.
  const std::string copy = store.dir() + std::string(kUnfinishedSuffix);
  if (TRY(files.exists(copy))) TRY(remove_folder(files, copy));
  const Result<> done =
      copy_rows(store, copy, is_cancelled).and_then([&] { return store.replace_files(copy); });
  static_cast<void>(remove_folder(files, copy));
  TRY(done);
  return before - std::min(before, store.used_bytes());
}

}  // namespace topod::storage
