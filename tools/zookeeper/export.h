// Writes topod's state as the files from which a ZooKeeper server starts: one snapshot, in the
// format of snapshot.h, and its two epochs. The znodes that only topod uses are left out.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <vector>

#include "proto/base/error.h"
#include "proto/ids.h"
#include "server/state/state.h"
#include "server/zab/journal.h"
#include "storage/file.h"

namespace topod::zookeeper {

struct ExportSummary {
  uint64_t znodes = 0;
  uint64_t sessions = 0;
  uint64_t bytes = 0;               // The snapshot has about this size.
  std::string first_ttl_node;       // ZooKeeper needs extendedTypesEnabled unless this is empty.
  std::vector<std::string> losses;  // Each sentence names something that ZooKeeper cannot keep.
};
// `max_buffer` is ZooKeeper's jute.maxbuffer.
[[nodiscard]] ExportSummary summarize_export(const state::State& state, size_t max_buffer);

// Returns the zxid of the snapshot. It orders the exports of an ensemble as topod's election orders
// their logs, so ZooKeeper's election chooses one with every committed write.
[[nodiscard]] Zxid exported_zxid(const state::State& state, const zab::Promises& promises);
// Returns an acceptedEpoch with which ZooKeeper's next zxids are above all that topod has issued.
[[nodiscard]] uint32_t exported_accepted_epoch(const zab::Promises& promises);

// Writes the three files into an existing directory. They are durable when this returns.
[[nodiscard]] Result<> write_export(const state::State& state, const zab::Promises& promises,
                                    const std::string& directory, const storage::FileOwner& owner);

}  // namespace topod::zookeeper
