// The stored tree: one LMDB environment in DATA_DIR/tree.<generation>. A checkpoint becomes durable
// in one fully synchronous write transaction, together with its zxid and its place in the log. So
// after any crash the environment holds exactly the previous checkpoint or exactly the new one.
//
// Threads: one thread commits; snapshots may be taken and used by others meanwhile. The Store
// must outlive its snapshots. Only one Store of a directory may exist in a process.
//
// A full disk: the file is extended by one step in advance, and a part of it is held in reserve for
// checkpoints that delete, because LMDB copies what it changes before it frees anything. A
// checkpoint that does not fit may never fit, whatever is deleted later, so its owner must not let
// it grow so large: `StoreSpace` says when. Any write may still fail for lack of space. If even
// LMDB's lock table or meta page cannot be written, the store is open only for reading until
// `prepare` or `commit` finds space.
//
// Errors: after kNoSpace from `commit`, the store holds the old checkpoint or the new one, and the
// same changes may be committed again. Any other error is final: what the disk holds is unknown
// until it is read again, so the owner ends the process and starts over from the log.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>

#include "proto/base/error.h"
#include "proto/limits.h"
#include "storage/checkpoint.h"
#include "storage/file.h"
#include "storage/leaf_packer.h"
#include "storage/lmdb/lmdb.h"
#include "storage/lmdb/reader_gate.h"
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
  Snapshot(Pass pass, std::shared_ptr<const lmdb::Environment> environment,
           lmdb::Transaction transaction, const TableHandles& tables, std::string where)
      : pass_(std::move(pass)),
        environment_(std::move(environment)),
        transaction_(std::move(transaction)),
        tables_(tables),
        where_(std::move(where)) {}

  Pass pass_;
  std::shared_ptr<const lmdb::Environment> environment_;  // It outlasts a compaction.
  lmdb::Transaction transaction_;
  TableHandles tables_;
  std::string where_;
};

class Store {
 public:
  struct Options {
    size_t map_bytes = limits::kMapBytes;
    // The largest step by which the file is extended in advance.
    size_t extend_bytes = limits::kTreeExtendBytes;
    // The file system for all but LMDB's own calls. It must outlive the store.
    FileSystem* files = &posix_file_system();
  };

  // Makes a new environment that holds this checkpoint. It appears at `tree_dir` whole or not at
  // all; nothing may be there.
  static Result<Store> create(const std::string& tree_dir, const Options& options,
                              const Checkpoint& first, const CheckpointMeta& meta);
  // Opens an environment that the loader has found intact. This succeeds on a full disk.
  static Result<Store> open(const std::string& tree_dir, const Options& options);

  // ---- for the thread that commits -----------------------------------------------------------
  // Measures the disk, and gives the file its reserve and its step. A lack of space is no error
  // here: `space` reports it.
  Result<> prepare();
  // Makes the checkpoint durable. If the map is full, this waits for all snapshots to end.
  Result<> commit(const Checkpoint& checkpoint, const CheckpointMeta& meta);
  // On a full disk, frees some of the pages that deletes have left half empty. Returns false once
  // there is nothing more to gain.
  Result<bool> pack();
  // Returns the file's step to the disk if free pages can take its place.
  void release_step();
  // Takes over the files of another tree, which must hold the same checkpoint. Open snapshots go on
  // reading the old file.
  Result<> replace_files(const std::string& from_dir);
  // Fails if the directory was deleted, because another server may use the same path by now.
  [[nodiscard]] Result<> check_path() const;
  [[nodiscard]] const Totals& totals() const { return totals_; }

  // ---- for any thread ------------------------------------------------------------------------
  [[nodiscard]] Result<Snapshot> snapshot() const;
  // True while the map cannot be replaced because snapshots are open.
  [[nodiscard]] bool awaits_snapshots() const { return gate_->closed(); }
  // The size of all pages that were ever used, including those that are free now.
  [[nodiscard]] size_t used_bytes() const { return sizes_->used_bytes; }
  [[nodiscard]] size_t map_bytes() const { return sizes_->map_bytes; }
  // Returns a consistent value, as of the last `prepare`, `expect` or `commit`.
  [[nodiscard]] StoreSpace space() const;
  // True if the disk has more space than two checkpoints could take. This takes no lock.
  [[nodiscard]] bool has_plenty() const { return sizes_->has_plenty; }
  // Counts this checkpoint in `StoreSpace::expected_bytes` until its commit is done.
  void expect(const Checkpoint& checkpoint);
  [[nodiscard]] const std::string& dir() const { return dir_; }
  [[nodiscard]] const Options& options() const { return options_; }

 private:
  // These are copies, because LMDB reads them through the map, which a commit may be replacing.
  struct Sizes {
    std::atomic<size_t> used_bytes = 0;
    std::atomic<size_t> map_bytes = 0;
    std::atomic<bool> has_plenty = false;
    std::mutex mutex;  // guards `space`, and the replacement of `environment_` and `tables_`
    StoreSpace space;
  };
  enum class Access : uint8_t { kRead, kWrite, kCreate };

  Store(std::string dir, const Options& options) : dir_(std::move(dir)), options_(options) {}
  [[nodiscard]] std::string file_path() const;
  Result<> open_environment(Access access, bool is_new_file = false);
  Result<> make_writable();
  [[nodiscard]] size_t step_bytes(size_t tree_bytes) const;
  [[nodiscard]] size_t reusable_bytes() const;
  [[nodiscard]] size_t copy_bytes() const;
  [[nodiscard]] size_t spare_bytes() const;
  Result<> extend_file();
  Result<> with_recovery(const std::function<Result<>()>& write);
  Result<> write(const Checkpoint& checkpoint, const CheckpointMeta& meta);
  Result<> write_once(const Checkpoint& checkpoint, const CheckpointMeta& meta);
  Result<> settle();
  Result<> write_again(bool pack);
  Result<> finish(lmdb::Transaction& transaction, RowWriter& writer, const CheckpointMeta& meta);
  [[nodiscard]] size_t limited_map_bytes(size_t held_pages) const;
  Result<> set_map(size_t bytes);
  void note_sizes(bool is_commit_done = false);

  std::string dir_;
  Options options_;
  std::shared_ptr<lmdb::Environment> environment_;
  std::unique_ptr<File> file_;  // This is data.mdb.
  bool is_writable_ = false;
  size_t file_bytes_ = 0;
  size_t free_bytes_ = 0;         // The disk had so much at the last `prepare`.
  bool may_grow_ = true;          // The file may take more of the disk.
  bool lacks_step_ = false;       // The file could not be extended in advance.
  bool was_refused_ = false;      // The last commit found no space.
  bool uses_free_pages_ = false;  // Free pages take the place of the step.
  size_t page_bytes_ = 0;
  size_t map_bytes_ = options_.map_bytes;  // The map is smaller while the file may not grow.
  TreePages pages_;
  size_t data_bytes_ = 0;  // The names and the data of all znodes have this size.
  TableHandles tables_{};
  Totals totals_;
  LeafPacker packer_;
  std::shared_ptr<ReaderGate> gate_ = std::make_shared<ReaderGate>();
  std::unique_ptr<Sizes> sizes_ = std::make_unique<Sizes>();
};

// LMDB reports a short write as EIO. Returns kNoSpace instead of that result if LMDB's file cannot
// grow. The file may be longer afterwards.
[[nodiscard]] Result<> explain_short_write(Result<> written, File& file);

// Name of LMDB's file within the folder of a tree.
inline constexpr std::string_view kTreeFileName = "data.mdb";
// Suffix of a tree that is being made; at start, of one whose creation was interrupted.
inline constexpr std::string_view kUnfinishedSuffix = ".new";

}  // namespace topod::storage
