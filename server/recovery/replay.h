// Prepares a replica from the opened data: applies the log's entries that are known to be
// committed, and hands it the others. Runs before the loop.
#pragma once

#include <cstdint>
#include <functional>

#include "server/recovery/startup.h"
#include "server/replica/replica.h"
#include "storage/wal/log_contents.h"

namespace topod::recovery {

struct Replayed {
  uint64_t transactions = 0;
  uint64_t uncommitted = 0;  // not known to be committed
  int64_t milliseconds = 0;
};

// Takes the after-images of what has changed since the last call.
using Collect = std::function<void(const state::State& state, const state::Changes& changes)>;
// Is told of each entry that the stored tree does not cover; `committed`: it is applied.
using Observe = std::function<void(const storage::LogRecordView& entry, bool committed)>;

// What the log tells a replica, but for its promises: the stored tree may know later ones.
[[nodiscard]] zab::Restored restored_from(const storage::LogContents& contents);

// Afterwards only `start` of the replica is missing.
[[nodiscard]] Result<Replayed> replay_log(const OpenedData& data, replica::Replica& replica,
                                          const Collect& collect, const Observe& observe = {});

}  // namespace topod::recovery
