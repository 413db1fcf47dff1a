// Finds the history of the servers that topoctl connects to: in a data directory on this machine,
// whose server says how far it is valid, or else over the network.
#pragma once

#include <optional>
#include <string>

#include "tools/ctl/archive/replay.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/target.h"

namespace topod::ctl {

// The part of the history that a download must bring. It always reaches the present.
struct HistoryNeed {
  HistoryPoint point = {};
  bool continues = false;    // the caller has the state at that zxid, and needs no base
  bool wants_latest = true;  // The user is warned if the latest writes may be missing.
};

// An empty `data_dir` means the servers that topoctl connects to.
[[nodiscard]] Result<HistorySource> open_history(const Target& target, std::string data_dir,
                                                 const HistoryNeed& need);

struct HistoryTarget {
  Target target;
  bool knows_cells = false;
};
// Lets the command's path select the ensemble whose history is read, unless it is read offline.
// Servers that give no session are no error, because the history can be read without one.
[[nodiscard]] Result<HistoryTarget> route_history(const Target& target, bool is_offline);

// The dataDir of the server that --topod-config names, or of the usual local server.
[[nodiscard]] Result<std::string> local_data_dir(const Target& target);

// Parses "0x16a1163b42899", or the same number as etcd's decimal revision.
[[nodiscard]] std::optional<Zxid> parse_zxid(const std::string& text);
// Parses the value of an option such as --at.
[[nodiscard]] Result<HistoryPoint> point_of_option(const Target& target,
                                                   const std::string& data_dir, const char* option,
                                                   const std::string& text);

}  // namespace topod::ctl
