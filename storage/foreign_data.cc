#include "storage/foreign_data.h"

#include <algorithm>
#include <array>
#include <string_view>

#include "storage/data_dir.h"
#include "storage/wal/log_segment.h"

namespace topod::storage {

namespace {

struct Owner {
  std::string_view name;  // always there, and in no other place
  std::string_view whose;
};

// Servers that run beside topod, or that it replaces.
constexpr std::array<Owner, 7> kOwners{{{"version-2", "an Apache ZooKeeper server"},
                                        {"member", "an etcd server"},
                                        {"raft", "a Consul server"},
                                        {"ibdata1", "a MySQL server"},
                                        {"PG_VERSION", "a PostgreSQL server"},
                                        {"WiredTiger", "a MongoDB server"},
                                        {"manifest.json", "a backup, which topoctl restores"}}};

Result<bool> holds_log(FileSystem& files, const std::string& folder) {
  const auto exists = TRY(files.exists(folder));
  if (!exists) return false;
  const auto names = TRY(files.list(folder));
  return std::any_of(names.begin(), names.end(), [](const std::string& name) {
    return name == kIdentityName || segment_number(name);
  });
}

}  // namespace

Result<bool> holds_remains(FileSystem& files, const std::string& path) {
  const auto names = TRY(files.list(path));
  const auto trees = TRY(generations(files, path));
  if (!trees.empty()) return true;
  const bool has_traces = std::any_of(names.begin(), names.end(), [](const std::string& name) {
    return name == kLogLocationName || name.starts_with(kDamagedPrefix) || segment_number(name);
  });
  if (has_traces) return true;
  return holds_log(files, path + "/wal");
}

Result<> refuse_foreign(FileSystem& files, const std::string& path) {
  const auto names = TRY(files.list(path));
  for (const Owner& owner : kOwners) {
    if (std::find(names.begin(), names.end(), owner.name) == names.end()) continue;
    return failure(Error::kForeign, path + " is not a topod data directory: its \"" +
                                        std::string(owner.name) + "\" looks like the data of " +
                                        std::string(owner.whose) +
                                        "; give topod a directory of its own");
  }
  return {};
}

}  // namespace topod::storage
