// Converts topod's data into the files of a ZooKeeper server, for `restore --to-zookeeper` and
// `takeover back`.
#pragma once

#include <optional>
#include <string>

#include "server/recovery/stopped_tree.h"
#include "storage/identity.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/transfer/new_data_dir.h"
#include "tools/zookeeper/export.h"

namespace topod::ctl {

// Returns why ZooKeeper's election must not count this member's log, or an empty text if it may.
[[nodiscard]] std::string why_not_exported(const recovery::StoppedData& data,
                                           const storage::DirectoryIdentity& identity);

struct ExportSource {
  state::State state;
  zab::Promises promises;
  std::optional<uint32_t> server_id;  // A backup has none.
};
// Reads the whole log of a stopped voter, or a backup. A backup is rewound, as for any restore.
[[nodiscard]] Result<ExportSource> read_export_source(const std::string& path);

// Writes the export and `myid` into the directories of a stopped ZooKeeper server. After an
// interruption, the server has its old files or refuses to start.
[[nodiscard]] Result<void> install_export(const ExportSource& source, const RestoreTarget& target);

}  // namespace topod::ctl
