#include "server/system/disk.h"

#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <fstream>

#include "proto/base/escape.h"

namespace topod::system {

namespace {

constexpr size_t kBackupNoteBytesMax = 1'024;

// Keeps the first error. A missing file is none, because files come and go while they are sampled.
void keep_errno(const char* action, const std::string& path, std::string& error) {
  if (errno == ENOENT || !error.empty()) return;
  const std::string why = std::generic_category().message(errno);
  error = std::string("cannot ") + action + " " + escaped(path) + ": " + why;
}

// The server's open files outlast a change of their owner or mode, but its next start would fail.
void check_access(const std::string& path, int mode, std::string& error) {
  if (access(path.c_str(), mode) != 0) keep_errno("access", path, error);
}

std::optional<DiskSize> disk_size(const std::string& directory, std::string& error) {
  struct statvfs space{};
  if (statvfs(directory.c_str(), &space) != 0) {
    keep_errno("measure the free space of", directory, error);
    return std::nullopt;
  }
  if (space.f_blocks == 0) return std::nullopt;  // Some file systems, such as ramfs, have no size.
  const auto block_bytes = static_cast<int64_t>(space.f_frsize);
  const bool counts_inodes = static_cast<int64_t>(space.f_files) > 0;
  return DiskSize{.free_bytes = static_cast<int64_t>(space.f_bavail) * block_bytes,
                  .total_bytes = static_cast<int64_t>(space.f_blocks) * block_bytes,
                  .free_inodes = counts_inodes ? std::optional(static_cast<int64_t>(space.f_favail))
                                               : std::nullopt};
}

struct DirectorySample {
  uint64_t bytes = 0;
  bool has_no_data = false;  // This is false if the directory could not be listed.
};

// The files with this extension hold the data.
DirectorySample sample_directory(const std::string& directory, const char* extension,
                                 std::string& first_error) {
  check_access(directory, R_OK | W_OK | X_OK, first_error);
  DirectorySample sample{.has_no_data = true};
  std::error_code error;
  std::filesystem::recursive_directory_iterator it(
      directory, std::filesystem::directory_options::skip_permission_denied, error);
  const bool is_gone = error == std::errc::no_such_file_or_directory;
  const std::filesystem::recursive_directory_iterator end;
  for (; !error && it != end; it.increment(error)) {
    if (it.depth() == 0 && it->path().extension() == extension) {
      sample.has_no_data = false;
      check_access(it->path(), R_OK | W_OK, first_error);
    }
    std::error_code file_error;
    if (!it->is_regular_file(file_error)) continue;
    const uint64_t size = it->file_size(file_error);
    if (!file_error) sample.bytes += size;
  }
  // The permissions may have been taken away since the first check.
  if (sample.has_no_data) {
    sample.has_no_data = is_gone || (!error && access(directory.c_str(), R_OK) == 0);
  }
  return sample;
}

// The operator may do anything with these directories, so errors do not count.
uint64_t damaged_bytes_in(const std::string& directory, const std::string& prefix) {
  if (prefix.empty()) return 0;
  uint64_t bytes = 0;
  std::error_code error;
  const std::filesystem::directory_iterator end;
  for (std::filesystem::directory_iterator it(directory, error); !error && it != end;
       it.increment(error)) {
    if (!it->path().filename().string().starts_with(prefix)) continue;
    std::string ignored;
    bytes += sample_directory(it->path(), "", ignored).bytes;
  }
  return bytes;
}

// Returns the first line of a file: an empty one if the file is missing, and none after an error.
std::optional<std::string> read_backup_note(const std::string& path) {
  struct stat status{};
  if (stat(path.c_str(), &status) != 0 && errno != ENOENT) return std::nullopt;
  if (!S_ISREG(status.st_mode)) return "";
  std::ifstream file(path);
  std::string text(kBackupNoteBytesMax, '\0');
  file.getline(text.data(), kBackupNoteBytesMax);
  if (!file.is_open() || file.bad()) return std::nullopt;
  return text.substr(0, text.find('\0'));
}

bool is_missing(const std::string& path) {
  std::error_code error;
  return !path.empty() && !std::filesystem::exists(path, error) && !error;
}

}  // namespace

uint64_t count_open_files() {
  constexpr const char* kDescriptors = "/proc/self/fd";
  // Since Linux 6.2 the size is the count, which saves listing thousands of connections.
  struct stat status{};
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
  // The listing itself needs a descriptor.
  rlimit limit{};
  if (error == std::errc::too_many_files_open && getrlimit(RLIMIT_NOFILE, &limit) == 0) {
    return limit.rlim_cur;
  }
  return count > 0 ? count - 1 : 0;
}

FileSample sample_files(const SampledPaths& paths) {
  FileSample sample;
  check_access(paths.data_dir, R_OK | W_OK | X_OK, sample.error);
  check_access(paths.identity_file, R_OK, sample.error);
  check_access(paths.data_dir + "/lock", R_OK | W_OK, sample.error);
  sample.data_disk = disk_size(paths.data_dir, sample.error);
  sample.log_disk = disk_size(paths.log_dir, sample.error);
  sample.tree_bytes = sample_directory(paths.tree_dir, ".mdb", sample.error).bytes;
  const DirectorySample log = sample_directory(paths.log_dir, ".seg", sample.error);
  sample.log_bytes = log.bytes;
  sample.damaged_bytes = damaged_bytes_in(paths.data_dir, paths.damaged_prefix);
  if (std::error_code error; !std::filesystem::equivalent(paths.log_dir, paths.data_dir, error)) {
    sample.damaged_bytes += damaged_bytes_in(paths.log_dir, paths.damaged_prefix);
  }
  sample.is_log_missing = log.has_no_data;
  if (const auto times = read_backup_note(paths.data_dir + "/backup-times")) {
    sample.backup_times = times->substr(0, times->find_first_not_of("0123456789,"));
  }
  sample.backup_error = escaped(read_backup_note(paths.data_dir + "/backup-error").value_or(""));
  sample.open_files = count_open_files();
  if (rlimit limit{}; getrlimit(RLIMIT_NOFILE, &limit) == 0) sample.open_files_max = limit.rlim_cur;
  if (is_missing(paths.identity_file)) sample.missing_file = paths.identity_file;
  if (struct stat status{}; stat(paths.data_dir.c_str(), &status) == 0)
    sample.data_device = status.st_dev;
  return sample;
}

}  // namespace topod::system
