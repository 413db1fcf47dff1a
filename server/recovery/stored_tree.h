// Reads the stored tree into a state, or creates one for a state. Runs before the loop.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "proto/base/error.h"
#include "server/state/state.h"
#include "server/zab/journal.h"
#include "storage/data_dir.h"
#include "storage/store.h"
#include "storage/wal/log_format.h"

namespace topod::recovery {

struct StoredTree {
  storage::CheckpointMeta meta;
  state::State state;
};

// Why this topod cannot go on with `what`, which needs a higher feature level than it takes part
// in.
[[nodiscard]] std::string too_new(const std::string& what, uint32_t needed, uint32_t present);

// Reads every row and checks counts and digest; changes nothing. kDamaged: what is wrong.
// `feature_level`: the highest that may be used.
[[nodiscard]] Result<StoredTree> load_stored_tree(const std::string& path,
                                                  uint32_t feature_level = state::kFeatureLevel);

// The same for a base of the history or a backup file (storage/archive_format.h). `time_ms`, if
// given, receives the time when it was taken.
[[nodiscard]] Result<StoredTree> load_base_tree(
    const std::string& path, storage::FileSystem& files = storage::posix_file_system(),
    int64_t* time_ms = nullptr);

// The tree that a server which does not run goes on from: of several, the one whose installation is
// in the log. nullopt: there is none.
[[nodiscard]] Result<std::optional<uint64_t>> current_generation(const storage::DataDir& dir,
                                                                 storage::FileSystem& log_files,
                                                                 const std::string& log_dir);

// Whether this entry of the log follows `last`, the one before it or the end of the stored tree.
[[nodiscard]] Result<> check_follows(const storage::LogRecordView& record, Zxid last);

// The whole state as one checkpoint.
[[nodiscard]] storage::Checkpoint whole_checkpoint(const state::State& state);

// A tree of a new state.
[[nodiscard]] Result<storage::Store> create_stored_tree(const std::string& path,
                                                        const storage::Store::Options& options,
                                                        const state::State& state,
                                                        const storage::CheckpointMeta& meta);

// A tree that was not finished, and the draft of that.
[[nodiscard]] Result<> remove_unfinished(storage::FileSystem& files, const std::string& fresh);

// Puts these rows in the place of a damaged tree, which moves into damaged-<n>/ of the data
// directory. A crash leaves the one or the other.
struct ReplacedStore {
  storage::Store store;
  std::string kept;  // where the damaged one is
};
[[nodiscard]] Result<ReplacedStore> replace_damaged_tree(const std::string& data_dir,
                                                         uint64_t generation,
                                                         const storage::Store::Options& options,
                                                         const storage::Checkpoint& rows,
                                                         const storage::CheckpointMeta& meta);

// Moves the tree of a state that differed from the ensemble's into damaged-<n>/ of the data
// directory, for the operator to examine.
[[nodiscard]] Result<> put_aside_diverged_tree(const std::string& data_dir, uint64_t generation);

// The meta row of a checkpoint of this state.
[[nodiscard]] storage::CheckpointMeta checkpoint_meta(const state::State& state,
                                                      const zab::Promises& promises,
                                                      const storage::DirectoryIdentity& identity,
                                                      storage::LogPosition position);

}  // namespace topod::recovery
