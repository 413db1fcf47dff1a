// The stored tree: one LMDB environment in DATA_DIR/tree.<generation>. A checkpoint becomes durable
// in one fully synchronous write transaction, together with its zxid and its place in the log. So
// after any crash the environment holds exactly the previous checkpoint or exactly the new one.
//
// Threads: one thread commits; snapshots may be taken and used by others meanwhile. The Store
// must outlive its snapshots. Only one Store of a directory may exist in a process.
//
// A full disk: the file is extended in advance, and a part of it is held in reserve for checkpoints
// that delete, for LMDB copies what it changes before it frees anything. What they free is used
// again. A checkpoint that does not fit may never fit, whatever is deleted later, so its owner must
// not let it grow so large: `StoreSpace` says when.
//
// Errors: kNoSpace from `commit` leaves everything as it was, the same checkpoint may be tried
// again. Any other error is final: what the disk holds is unknown until it is read again, so the
// owner ends the process and starts over from the log.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/error.h"
#include "proto/limits.h"
#include "storage/checkpoint.h"
#include "storage/file.h"
#include "storage/leaf_packer.h"
#include "storage/lmdb.h"
#include "storage/reader_gate.h"
#include "storage/row_writer.h"
#include "storage/store_space.h"
#include "storage/tree_schema.h"

namespace topod::storage {

// A frozen image of one checkpoint. It pins every page that later checkpoints free, so the file
// grows while it lives: keep it short, or watch the growth.
class Snapshot {
 public:
  Snapshot(Snapshot&&) noexcept = default;
  Snapshot& operator=(Snapshot&&) = delete;
  ~Snapshot();

  [[nodiscard]] Result<CheckpointMeta> meta() const;
  [[nodiscard]] Result<Totals> totals() const;
  // Rows of a table in key order from the first key that is greater than `after` (empty: all),
  // until `visit` says false. Views live as long as the snapshot. True: the end was reached.
  [[nodiscard]] Result<bool> scan(
      Table table, std::string_view after,
      const std::function<bool(std::string_view key, std::string_view value)>& visit) const;

 private:
  friend class Store;
  // Leaves the gate. Declared before the transaction, so that it is destroyed after it.
  struct Pass {
    explicit Pass(std::shared_ptr<ReaderGate> gate_entered) : gate(std::move(gate_entered)) {}
    Pass(Pass&&) noexcept = default;
    Pass& operator=(Pass&&) = delete;
    ~Pass();
    std::shared_ptr<ReaderGate> gate;
  };
  Snapshot(Pass pass, lmdb::Transaction transaction, const TableHandles& tables, std::string where)
      : pass_(std::move(pass)),
        transaction_(std::move(transaction)),
        tables_(tables),
        where_(std::move(where)) {}

  Pass pass_;
  lmdb::Transaction transaction_;
  TableHandles tables_;
  std::string where_;
};

class Store {
 public:
  struct Options {
    size_t map_bytes = limits::kMapBytes;
    // The file is extended in advance, so that a full disk is noticed before a transaction and not
    // within one. A step is about an eighth of the tree, from kTreeExtendBytesMin up to this size.
    size_t extend_bytes = limits::kTreeExtendBytes;
    // For all but LMDB's own calls; must outlive the store.
    FileSystem* files = &posix_file_system();
  };

  // A new environment that holds this checkpoint. It appears at `tree_dir` whole or not at all;
  // nothing may be there.
  static Result<Store> create(const std::string& tree_dir, const Options& options,
                              const Checkpoint& first, const CheckpointMeta& meta);
  // One that `create` made and the loader has found intact.
  static Result<Store> open(const std::string& tree_dir, const Options& options);

  // Extends the file for this checkpoint, for one that is gathered meanwhile, and for the reserve.
  // That there is no space is no error: `is_full` tells. By the thread that commits.
  Result<> prepare(const Checkpoint& checkpoint);
  // Gives the disk back what no `prepare` has asked for since the last call: for large checkpoints
  // the file was extended to more than twice the tree. Only while the disk has plenty, so that the
  // file can have it again. By the thread that commits.
  void shrink();
  // If the map is full this waits for all snapshots to end, and doubles it.
  Result<> commit(const Checkpoint& checkpoint, const CheckpointMeta& meta);
  // On a full disk: frees some of the pages that deletes have left half empty, and changes nothing
  // else. To be repeated; false: there is nothing to win for now. By the thread that commits.
  Result<bool> pack();

  [[nodiscard]] Result<Snapshot> snapshot() const;
  // A larger map is needed, and a checkpoint waits for all snapshots to end. Any thread.
  [[nodiscard]] bool awaits_snapshots() const { return gate_->closed(); }

  // Any thread. `used_bytes` includes what checkpoints have freed for later ones.
  [[nodiscard]] size_t used_bytes() const { return sizes_->used_bytes; }
  [[nodiscard]] size_t map_bytes() const { return sizes_->map_bytes; }

  // Any thread. A consistent value, as of the last `prepare`, `expect` or commit.
  [[nodiscard]] StoreSpace space() const;
  // Any thread, without a lock. The disk has more space than two checkpoints could take.
  [[nodiscard]] bool has_plenty() const { return sizes_->has_plenty; }
  // Counts this checkpoint in `expected_bytes` until its commit is done.
  void expect(const Checkpoint& checkpoint);

  [[nodiscard]] const Totals& totals() const { return totals_; }
  [[nodiscard]] const std::string& dir() const { return dir_; }

 private:
  // Copies: LMDB reads them through the map, which a commit may be replacing.
  struct Sizes {
    std::atomic<size_t> used_bytes = 0;
    std::atomic<size_t> map_bytes = 0;
    std::atomic<bool> has_plenty = false;
    std::mutex mutex;  // guards `space`
    StoreSpace space;
  };

  Store(std::string dir, const Options& options, lmdb::Environment environment,
        std::unique_ptr<File> file);
  static Result<Store> open_environment(const std::string& dir, const Options& options,
                                        bool create);
  Result<> write(const Checkpoint& checkpoint, const CheckpointMeta& meta);
  Result<> write_once(const Checkpoint& checkpoint, const CheckpointMeta& meta);
  Result<> settle();
  Result<bool> write_again(bool pack);
  Result<> finish(lmdb::Transaction& transaction, RowWriter& writer, const CheckpointMeta& meta);
  [[nodiscard]] size_t limited_map_bytes(size_t held_pages) const;
  [[nodiscard]] tl::unexpected<Error> no_space() const;
  [[nodiscard]] size_t overwritable_bytes(size_t wanted) const;
  [[nodiscard]] size_t bytes_with(const Checkpoint& checkpoint) const;
  [[nodiscard]] size_t step_bytes() const;
  [[nodiscard]] size_t in_steps(size_t bytes) const;
  Result<> extend_file(size_t bytes, size_t least_bytes);
  Result<> set_map(size_t bytes);
  Result<> grow_map();
  void note_disk();
  void note_sizes(bool is_commit_done = false);

  std::string dir_;
  Options options_;
  lmdb::Environment environment_;
  std::unique_ptr<File> file_;  // data.mdb, to extend it
  size_t extended_bytes_ = 0;   // of the file; the disk has all of them
  size_t asked_bytes_ = 0;      // the most of them since `shrink`
  size_t disk_bytes_ = 0;       // that the disk has besides, and that nobody else is known to need
  // What a copy-on-write file may still take of a disk that is short of space.
  std::optional<size_t> writable_bytes_;
  bool is_full_ = false;
  size_t page_bytes_;
  size_t map_bytes_;     // as long as the disk is not full
  size_t mapped_bytes_;  // now
  TreePages pages_;      // after the last commit
  TableHandles tables_{};
  Totals totals_;
  LeafPacker packer_;
  std::shared_ptr<ReaderGate> gate_;
  std::unique_ptr<Sizes> sizes_ = std::make_unique<Sizes>();
};

// Name of LMDB's file within the folder of a tree.
inline constexpr std::string_view kTreeFileName = "data.mdb";
// Suffix of a tree that is being made; at start, of one whose creation was interrupted.
inline constexpr std::string_view kUnfinishedSuffix = ".new";

}  // namespace topod::storage
