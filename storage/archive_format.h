// The two kinds of archive file: a base holds a whole tree, and a log holds committed entries. A
// backup file is a base.
//
// Both are a gzip stream, zeros up to a multiple of 512 bytes, and the SHA-256 of all that, which
// is the trailer that `etcdctl snapshot save` expects. The stream is a series of blocks, each with
// its length (u32, little-endian) in front:
//
//   base   "topod base 1"; the time in ms (i64); the meta rows "checkpoint" and "totals"
//          (tree_schema.h); then the pieces of a snapshot stream (snapshot_stream.h)
//   log    "topod log 1"; then runs of WAL records (log_format.h): transactions, and at the end one
//          kSnapshot record with the last zxid and the digest of the state there (low, high; u64)
//
// One thread at a time for each object.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "proto/base/error.h"
#include "storage/atomic_file.h"
#include "storage/file.h"
#include "storage/loader.h"
#include "storage/snapshot_stream.h"
#include "storage/wal/log_format.h"

namespace topod::storage {

inline constexpr std::string_view kBaseFormat = "topod base 1";
inline constexpr std::string_view kArchivedLogFormat = "topod log 1";
// The content of one block, before compression. Its writer can stop after each.
inline constexpr size_t kArchivePieceBytes = size_t{64} * 1024;

class BlockWriter {
 public:
  explicit BlockWriter(std::string_view format);
  ~BlockWriter();
  BlockWriter(const BlockWriter&) = delete;
  BlockWriter& operator=(const BlockWriter&) = delete;

  // Fails if the constructor lacked memory. The writer then produces nothing.
  [[nodiscard]] Result<> check() const;
  void add(std::string_view block);
  // Adds the trailer. Only `take` may follow.
  void finish();
  // Returns the bytes of the file that were produced since the last call.
  [[nodiscard]] std::string take();

 private:
  struct Codec;
  void compress(std::string_view bytes, int flush);
  void emit(std::string_view bytes);
  std::unique_ptr<Codec> codec_;
  bool is_intact_ = false;
};

class BlockReader {
 public:
  // Checks the first block and then the SHA-256, so no block of a corrupt file is returned.
  // The error is kDamaged, kNewerVersion, kForeign (another kind of file), or that of the read.
  static Result<BlockReader> open(FileSystem& files, const std::string& path,
                                  std::string_view format);
  BlockReader(BlockReader&&) noexcept;
  ~BlockReader();

  // The view is valid until the next call. Returns nothing at the end.
  [[nodiscard]] Result<std::optional<std::string_view>> next();
  [[nodiscard]] tl::unexpected<Error> corrupt(const std::string& why) const;

 private:
  struct Codec;
  BlockReader();
  Result<std::optional<std::string_view>> read_block(size_t bytes_max);
  Result<> decompress(size_t bytes);
  std::unique_ptr<Codec> codec_;
};

// Checks the SHA-256 of a file of either kind, in constant memory. kDamaged: it does not match.
[[nodiscard]] Result<> verify_archive_file(
    FileSystem& files, const std::string& path,
    const std::function<bool()>& is_cancelled = [] { return false; });

// The producer of a base. It keeps the snapshot open until it is destroyed.
[[nodiscard]] Result<Producer> base_producer(Snapshot snapshot, int64_t time_ms);

struct LoadedBase {
  Loaded tree;
  int64_t time_ms = 0;  // when it was taken
};
// Verifies everything that `load_tree` verifies. Errors as for BlockReader::open.
[[nodiscard]] Result<LoadedBase> load_base(FileSystem& files, const std::string& path,
                                           LoadVisitor& visitor);
// Verifies the SHA-256, the hash of each row and the totals, in constant memory.
[[nodiscard]] Result<LoadedBase> verify_base(FileSystem& files, const std::string& path);

// Verifies the SHA-256, and reads no row of the tree.
[[nodiscard]] Result<CheckpointMeta> read_base_checkpoint(FileSystem& files,
                                                          const std::string& path);

// The record that ends a log with the state of this checkpoint.
[[nodiscard]] RecordBatch closing_record(const CheckpointMeta& meta);

class ArchivedLogReader {
 public:
  // The entries must follow `after` without a gap and end with `through`, or the file is corrupt.
  static Result<ArchivedLogReader> open(FileSystem& files, const std::string& path, Zxid after,
                                        Zxid through);

  // The next transaction, valid until the next call; nullptr at the end.
  [[nodiscard]] Result<const LogRecordView*> next();
  // The digest of the server's state after the last entry. Known once `next` has returned nullptr.
  [[nodiscard]] uint64_t digest_low() const { return digest_[0]; }
  [[nodiscard]] uint64_t digest_high() const { return digest_[1]; }

 private:
  ArchivedLogReader(BlockReader blocks, Zxid after, Zxid through)
      : blocks_(std::move(blocks)), last_(after), through_(through) {}

  BlockReader blocks_;
  RecordCursor cursor_{{}};
  LogRecordView record_;
  Zxid last_;
  Zxid through_;
  std::array<uint64_t, 2> digest_{};
  bool has_ended_ = false;
};

}  // namespace topod::storage
