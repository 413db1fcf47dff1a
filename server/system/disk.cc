#include "server/system/disk.h"

#include <sys/stat.h>
#include <sys/statvfs.h>

#include <filesystem>
#include <fstream>

namespace topod::system {

namespace {

DiskSize disk_size(const std::string& directory) {
  struct statvfs space {};
  if (statvfs(directory.c_str(), &space) != 0) return {};
  const auto block_bytes = static_cast<int64_t>(space.f_frsize);
  return {.free_bytes = static_cast<int64_t>(space.f_bavail) * block_bytes,
          .total_bytes = static_cast<int64_t>(space.f_blocks) * block_bytes};
}

uint64_t directory_bytes(const std::string& directory) {
  uint64_t bytes = 0;
  std::error_code error;
  std::filesystem::recursive_directory_iterator it(directory, error);
  const std::filesystem::recursive_directory_iterator end;
  for (; !error && it != end; it.increment(error)) {
    std::error_code file_error;
    if (!it->is_regular_file(file_error)) continue;
    const uint64_t size = it->file_size(file_error);
    if (!file_error) bytes += size;
  }
  return bytes;
}

// Only digits and commas, whatever the file holds.
std::string backup_times(const std::string& data_dir) {
  constexpr size_t kBytesMax = 64;
  const std::string path = data_dir + "/backup-times";
  std::error_code error;
  if (!std::filesystem::is_regular_file(path, error)) return {};
  std::string text(kBytesMax, '\0');
  std::ifstream(path).read(text.data(), kBytesMax - 1);
  return text.substr(0, text.find_first_not_of("0123456789,"));
}

uint64_t open_files() {
  constexpr const char* kDescriptors = "/proc/self/fd";
  // Since Linux 6.2 the size is the count, which saves listing thousands of connections.
  struct stat status {};
  if (stat(kDescriptors, &status) == 0 && status.st_size > 0) {
    return static_cast<uint64_t>(status.st_size);
  }
  uint64_t count = 0;
  std::error_code error;
  const std::filesystem::directory_iterator end;
  for (std::filesystem::directory_iterator it(kDescriptors, error); !error && it != end;
       it.increment(error)) {
    ++count;
  }
  return count;
}

bool is_missing(const std::string& path) {
  std::error_code error;
  return !path.empty() && !std::filesystem::exists(path, error) && !error;
}

}  // namespace

FileSample sample_files(const SampledPaths& paths) {
  return {.data_disk = disk_size(paths.data_dir),
          .log_disk = disk_size(paths.log_dir),
          .tree_bytes = directory_bytes(paths.tree_dir),
          .log_bytes = directory_bytes(paths.log_dir),
          .backup_times = backup_times(paths.data_dir),
          .open_files = open_files(),
          .missing_file = is_missing(paths.identity_file) ? paths.identity_file : ""};
}

}  // namespace topod::system
