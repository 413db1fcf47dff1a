// Which snapshots and logs a data directory of ZooKeeper has. Reads only.
#pragma once

#include <string>
#include <vector>

#include "proto/base/error.h"
#include "proto/ids.h"

namespace topod::zookeeper {

struct DataFile {
  Zxid zxid;  // of a snapshot: the last change before it was begun; of a log: the first one in it
  std::string path;
  bool is_renamed = false;  // a snapshot whose name does not tell its zxid any more
};

struct DataFiles {
  std::vector<DataFile> snapshots;  // both in ascending order
  std::vector<DataFile> logs;
  std::string log_dir;  // where the logs were looked for; empty: there is only a snapshot
};

// `data_dir`: its dataDir, or a single snapshot, whatever it is called; `log_dir`: its dataLogDir,
// empty if it has none. kMissing: there is nothing of ZooKeeper's.
[[nodiscard]] Result<DataFiles> find_files(const std::string& data_dir, const std::string& log_dir);

}  // namespace topod::zookeeper
