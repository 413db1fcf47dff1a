// What the server reports about its file systems. Every call here may block for as long as a file
// system hangs, so the event loop makes none; see server/loop/housekeeper.h.
#pragma once

#include <cstdint>
#include <string>

namespace topod::system {

struct DiskSize {
  int64_t free_bytes = 0;  // that we may use
  int64_t total_bytes = 0;
};

struct SampledPaths {
  std::string data_dir;
  std::string tree_dir;
  std::string log_dir;
  std::string identity_file;  // exists for as long as the data does; empty: not checked
};

// A value that cannot be determined is 0.
struct FileSample {
  DiskSize data_disk;
  DiskSize log_disk;
  uint64_t tree_bytes = 0;
  uint64_t log_bytes = 0;
  std::string backup_times;  // as `topoctl backup` has noted them
  uint64_t open_files = 0;
  std::string missing_file;  // the identity file, if it was deleted
};
[[nodiscard]] FileSample sample_files(const SampledPaths& paths);

}  // namespace topod::system
