#include "tools/zookeeper/files.h"

#include <algorithm>
#include <filesystem>
#include <optional>
#include <string_view>

#include "proto/base/text.h"
#include "storage/atomic_file.h"

namespace topod::zookeeper {

namespace {

constexpr std::string_view kSnapshotPrefix = "snapshot.";
constexpr std::string_view kLogPrefix = "log.";

// "snapshot.1a", "snapshot.1a.gz", "log.1b"; nothing else, such as unfinished ones.
std::optional<Zxid> zxid_in(std::string_view name, std::string_view prefix) {
  if (!name.starts_with(prefix) || name == kFenceName) return std::nullopt;
  name.remove_prefix(prefix.size());
  if (prefix == kSnapshotPrefix) {
    for (const std::string_view ending : {".gz", ".snappy"}) {
      if (name.ends_with(ending)) name.remove_suffix(ending.size());
    }
  }
  int64_t zxid = 0;
  if (!parse_integer(name, zxid, 16) || zxid < 0) return std::nullopt;
  return Zxid(zxid);
}

// People name dataDir, or the folder in it that holds the files.
Result<std::string> folder_of_files(const std::string& named) {
  const auto is_there = TRY(storage::posix_file_system().exists(named));
  if (!is_there) return failure(Error::kMissing, "there is no directory " + named);
  std::string below = named + "/" + std::string(kVersionFolder);
  const auto exists = TRY(storage::posix_file_system().exists(below));
  return exists ? below : named;
}

Result<std::vector<DataFile>> files_named(const std::string& folder, std::string_view prefix) {
  const auto names = TRY(storage::posix_file_system().list(folder));
  std::vector<DataFile> files;
  for (const std::string& name : names) {
    if (const auto zxid = zxid_in(name, prefix)) files.push_back({*zxid, folder + "/" + name});
  }
  std::stable_sort(files.begin(), files.end(),
                   [](const DataFile& a, const DataFile& b) { return a.zxid < b.zxid; });
  return files;
}

}  // namespace

Result<DataFiles> find_files(const std::string& data_dir, const std::string& log_dir) {
  DataFiles files;
  std::error_code unknown;
  if (std::filesystem::is_regular_file(data_dir, unknown)) {
    const std::string name = std::filesystem::path(data_dir).filename();
    const auto zxid = zxid_in(name, kSnapshotPrefix);
    files.snapshots.push_back({zxid.value_or(Zxid{}), data_dir, !zxid});
    if (log_dir.empty()) return files;
    files.log_dir = TRY(folder_of_files(log_dir));
    files.logs = TRY(files_named(files.log_dir, kLogPrefix));
    return files;
  }
  const auto folder = TRY(folder_of_files(data_dir));
  files.log_dir = TRY(folder_of_files(log_dir.empty() ? data_dir : log_dir));
  files.snapshot_dir = folder;
  files.snapshots = TRY(files_named(folder, kSnapshotPrefix));
  files.logs = TRY(files_named(files.log_dir, kLogPrefix));
  if (files.snapshots.empty() && files.logs.empty()) {
    const auto names = TRY(storage::posix_file_system().list(folder));
    std::string why = folder + " holds no snapshot and no log of ZooKeeper";
    if (!names.empty()) {
      why +=
          ", which are found by the names snapshot.ZXID and log.ZXID. To restore a renamed "
          "snapshot, give the path of the file itself, such as " +
          folder + "/" + names.front();
    }
    return failure(Error::kMissing, why);
  }
  return files;
}

Result<uint32_t> read_epoch(const std::string& directory, std::string_view name) {
  const std::string path = directory + "/" + std::string(name);
  if (!TRY(storage::posix_file_system().exists(path))) return 0;
  const std::string text = TRY(storage::read_small_file(storage::posix_file_system(), path));
  int32_t epoch = 0;
  if (parse_integer(trimmed(text), epoch) && epoch >= 0) return static_cast<uint32_t>(epoch);
  return damaged(path + " does not contain an epoch");
}

Result<> write_epoch(const std::string& directory, std::string_view name, uint32_t epoch,
                     const storage::FileOwner& owner) {
  return storage::write_whole_file(storage::posix_file_system(),
                                   directory + "/" + std::string(name), std::to_string(epoch),
                                   {.owner = owner});
}

}  // namespace topod::zookeeper
