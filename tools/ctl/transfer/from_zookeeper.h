// Converts the files of a ZooKeeper server into a data directory of topod, for
// `restore --from-zookeeper` and `takeover`.
#pragma once

#include <cstdint>
#include <string>

#include "proto/ids.h"
#include "proto/limits.h"
#include "server/state/state.h"
#include "tools/ctl/base/json.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/transfer/new_data_dir.h"
#include "tools/zookeeper/rebuild.h"

namespace topod::ctl {

// What was found, and is moved.
struct ZookeeperData {
  std::string snapshot;  // the file that it begins with; empty: there is none
  Zxid zxid;             // as in zookeeper::Rebuilt
  uint64_t znodes = 0;
  uint64_t data_bytes = 0;
  uint64_t sessions = 0;
  uint64_t ephemerals = 0;
  bool keeps_sessions = true;  // false: writes may be missing, so the restore is a rewind
};
[[nodiscard]] Json to_json(const ZookeeperData& data);

struct ConvertedTree {
  ZookeeperData data;
  state::State state;
  int64_t time_ms = 0;  // The last change has this time, or 0 if it is unknown.
};
// Writes nothing, and is safe while the server runs. Equal trees at one zxid give equal states.
[[nodiscard]] Result<ConvertedTree> read_zookeeper(
    const zookeeper::Source& source, const zookeeper::Report& report,
    int32_t max_frame_bytes = limits::kMaxFrameBytes);
// The same for files that must be final. Fails if a server runs on them.
[[nodiscard]] Result<ConvertedTree> read_stopped_zookeeper(const zookeeper::Source& source,
                                                           const zookeeper::Report& report);
// Creates the data directory. The state is rewound first if it may lack writes.
[[nodiscard]] Result<void> store_converted(ConvertedTree converted, RestoreTarget target);

// Returns the id in the file `myid` of ZooKeeper's dataDir, or else 1.
[[nodiscard]] uint32_t id_of_zookeeper(const zookeeper::Source& source);

}  // namespace topod::ctl
