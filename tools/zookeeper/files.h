// The files in a data directory of ZooKeeper: its snapshots, its logs and its two epochs.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/error.h"
#include "proto/ids.h"
#include "storage/file.h"

namespace topod::zookeeper {

inline constexpr std::string_view kVersionFolder = "version-2";
inline constexpr std::string_view kCurrentEpochName = "currentEpoch";
inline constexpr std::string_view kAcceptedEpochName = "acceptedEpoch";
// This file is no log: see directories.h.
inline constexpr std::string_view kFenceName = "log.7fffffffffffffff";

struct DataFile {
  Zxid zxid;  // of a snapshot: the last change before it was begun; of a log: the first one in it
  std::string path;
  bool is_renamed = false;  // a snapshot whose name does not tell its zxid any more
};

struct DataFiles {
  std::vector<DataFile> snapshots;  // both in ascending order
  std::vector<DataFile> logs;
  std::string log_dir;       // where the logs were looked for; empty: there is only a snapshot
  std::string snapshot_dir;  // This is empty if a single snapshot was named.
};

// `data_dir`: its dataDir, or a single snapshot, whatever it is called; `log_dir`: its dataLogDir,
// empty if it has none. kMissing: there is nothing of ZooKeeper's.
[[nodiscard]] Result<DataFiles> find_files(const std::string& data_dir, const std::string& log_dir);

// Returns 0 if the file does not exist, as on a standalone server.
[[nodiscard]] Result<uint32_t> read_epoch(const std::string& directory, std::string_view name);
[[nodiscard]] Result<> write_epoch(const std::string& directory, std::string_view name,
                                   uint32_t epoch, const storage::FileOwner& owner);

}  // namespace topod::zookeeper
