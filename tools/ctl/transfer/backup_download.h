// Takes a backup over the network, by the JSON route of etcd's Maintenance.Snapshot.
#pragma once

#include <string>

#include "tools/ctl/archive/backup.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/target.h"

namespace topod::ctl {

// Asks the servers ("host:port,...") in turn. The file is written as it arrives, and gets its name
// once it is verified. `path` must not exist.
[[nodiscard]] Result<Manifest> download_backup(const Target& target, const std::string& servers,
                                               const std::string& path);

// Passes the file to `sink` as it arrives, so another server is tried only before the first byte.
// Fails if the file's SHA-256 turns out to be wrong. Returns the zxid of the backup, or 0 if the
// server does not tell it.
[[nodiscard]] Result<Zxid> stream_backup(const Target& target, const std::string& servers,
                                         const ByteSink& sink);

}  // namespace topod::ctl
