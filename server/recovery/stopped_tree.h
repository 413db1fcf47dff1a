// All data of a server that is stopped: the stored tree, and what its log holds beyond it. For
// backups; a server that runs has the same in memory.
#pragma once

#include <optional>
#include <string>

#include "proto/base/error.h"
#include "server/recovery/stored_tree.h"
#include "server/zab/journal.h"
#include "storage/data_dir.h"
#include "storage/wal/log_recovery.h"

namespace topod::recovery {

// Evaluates every logged entry after `state`, committed or not. Returns true if one of them changed
// the members and is not known to be committed.
[[nodiscard]] Result<bool> apply_whole_log(storage::FileSystem& files, const std::string& log_dir,
                                           const storage::LogIdentity& identity,
                                           const storage::LogScan& scan,
                                           std::optional<storage::LogPosition> from,
                                           state::State& state);

struct StoppedData {
  StoredTree tree;
  zab::Promises promises;
  std::string log_dir;
  // The last change of the members is logged, and perhaps not committed.
  bool has_undecided_change = false;
  bool has_diverged = false;  // The server knows that its state differs from the ensemble's.
};
// `without_damaged` and `log_dir` as below.
[[nodiscard]] Result<StoppedData> read_stopped(const storage::DataDir& stopped,
                                               bool without_damaged = false,
                                               const std::string& log_dir = {});

// Writes them as one tree into the folder `to`, which must not exist; the data directory stays as
// it is. Transactions that were logged and perhaps not committed are included: whoever was told of
// a write finds it there. Needs memory for the whole tree. The server may start again as soon as
// all is read, however long the writing takes. `without_damaged`: of a log that is damaged or
// missing, only what stands before the damage. `log_dir`: the folder of the log; nothing: where the
// data directory says that it is.
// Returns whether the server is the only voter, so that no other can have later writes.
[[nodiscard]] Result<bool> write_stopped_tree(storage::DataDir stopped, const std::string& to,
                                              bool without_damaged = false,
                                              const std::string& log_dir = {});

// `founding` counts only if the state has no configuration.
[[nodiscard]] bool is_only_voter(ServerId self, const state::State& state,
                                 const entry::Founding& founding);

}  // namespace topod::recovery
