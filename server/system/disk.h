// What the server reports about its file systems. Every call here may block for as long as a file
// system hangs, so the event loop makes none; see server/loop/housekeeper.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

namespace topod::system {

struct DiskSize {
  int64_t free_bytes = 0;  // that we may use
  int64_t total_bytes = 0;
  std::optional<int64_t> free_inodes = {};  // Some file systems do not count them.
};

struct SampledPaths {
  std::string data_dir;
  std::string tree_dir;
  std::string log_dir;
  std::string identity_file;        // exists for as long as the data does; empty: not checked
  std::string damaged_prefix = {};  // of the names of quarantined directories
};

struct FileSample {
  std::optional<DiskSize> data_disk;  // A disk that could not be measured has no value.
  std::optional<DiskSize> log_disk;
  std::optional<uint64_t> data_device;
  uint64_t tree_bytes = 0;
  uint64_t log_bytes = 0;
  uint64_t damaged_bytes = 0;  // in the damaged-N directories of the data and of the log
  // The contents of the files that `topoctl backup` writes. Unreadable times have no value.
  std::optional<std::string> backup_times;
  std::string backup_error;
  uint64_t open_files = 0;
  uint64_t open_files_max = 0;  // An operator can change the limit of a running process.
  std::string missing_file;     // The identity file is named here if it was deleted.
  bool is_remounted = false;    // That file is missing because the device has changed.
  bool is_log_missing = false;  // The WAL's directory, or each of its segments, was deleted.
  std::string error;            // The first reason why the server cannot use its files.
};
[[nodiscard]] FileSample sample_files(const SampledPaths& paths);

[[nodiscard]] uint64_t count_open_files();

}  // namespace topod::system
