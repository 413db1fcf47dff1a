// Where a subtree comes from or goes to, as one word of the command line:
//
//   /vitess/global                       on the servers of this command
//   host:2181,host:2181/vitess/global    on these servers
//   host,host/vitess, zk://host/vitess   the same, on port 2181
//   production:/vitess/global            on the servers of a toposphere of the configuration file
//   zone1:/vitess/zone1                  on those of a cell of the global topology
//   zone1:                               the same, as its topology lies there
//   backup.json, ./folder, -             an export or a backup
//   file:/backup/today                   the same; a bare / would begin a znode's path
#pragma once

#include <string>
#include <string_view>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/transfer/exported.h"

namespace topod::ctl {

struct Source {
  enum class Kind { kHere, kServers, kNamed, kFile };
  Kind kind = Kind::kHere;
  std::string servers;  // or the name of a toposphere or a cell
  std::string path;     // of a znode or a file; empty: where the topology of that name lies
};

[[nodiscard]] Source parse_source(std::string_view word);
// The same with a path, for which its servers may have to be asked.
[[nodiscard]] Result<Source> find_source(const Target& target, const std::string& word);
// Parses any form that --servers accepts. The chroot becomes the path.
[[nodiscard]] Result<Source> parse_servers(const Target& target, const std::string& word);
[[nodiscard]] bool is_url(std::string_view word);

// --cell would have no effect if both places name their servers.
[[nodiscard]] Result<void> check_cell(const Target& target, const Source& one, const Source& other);

// The connection to it; not for kFile.
[[nodiscard]] Result<Znodes*> connect(const Target& target, const Source& source);
// A context that selects the servers of a source, which must not be a file.
[[nodiscard]] Result<Target> target_of(const Target& target, const Source& source);
[[nodiscard]] Result<Exported> read_source(const Target& target, const Source& source, bool fuzzy);

}  // namespace topod::ctl
