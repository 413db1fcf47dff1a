// What `restore --from-zookeeper` does: examines the data directory of a ZooKeeper server that has
// ended, and makes one of topod that goes on from it. One thread.
#pragma once

#include <cstdint>
#include <string>

#include "proto/ids.h"
#include "tools/ctl/base/json.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/transfer/new_data_dir.h"
#include "tools/zookeeper/rebuild.h"

namespace topod::ctl {

// What was found, and is moved.
struct ZookeeperData {
  std::string snapshot;  // the file that it begins with; empty: there is none
  Zxid zxid;             // of the last change
  uint64_t znodes = 0;
  uint64_t data_bytes = 0;
  uint64_t sessions = 0;
  uint64_t ephemerals = 0;
  bool keeps_sessions = true;  // false: writes may be missing, so the restore is a rewind
};
[[nodiscard]] Json to_json(const ZookeeperData& data);

// Writes nothing.
[[nodiscard]] Result<ZookeeperData> check_zookeeper(const zookeeper::Source& source,
                                                    const zookeeper::Report& report);

// Equal files make equal trees, so each voter of an ensemble can be made from its own copy of them.
[[nodiscard]] Result<ZookeeperData> restore_zookeeper(const zookeeper::Source& source,
                                                      RestoreTarget target,
                                                      const zookeeper::Report& report);

}  // namespace topod::ctl
