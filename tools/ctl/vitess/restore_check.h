// Decides which old values may be written over the records of a running Vitess, and what the
// operator must do afterwards. The check is pure.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "tools/ctl/vitess/record_kinds.h"
#include "tools/ctl/vitess/topology.h"

namespace topod::ctl {

struct RecordWrite {
  RecordName name;
  std::string ensemble;
  std::string path;
  Json now;     // null if the record is missing or corrupt
  Json wanted;  // null if the plan removes or corrupts the record
};

// What the history says about the time since the old values were current.
struct RecordEvidence {
  bool has_history = false;
  bool knows_old_values = false;  // one of the old values belongs to a znode of this history
  std::map<std::string, VitessLock> workflows;  // the last workflow that wrote each path
  std::map<std::string, Json> last_shards;      // each deleted or corrupted Shard, by path
  // An earlier run of the same undo may have written the global part of these two already.
  CopiedParts undone_parts;
  std::set<std::string> restored_shards;
  std::set<std::string> deleted_shards;  // by the undone changes
};

struct LeftAlone {
  std::string path;
  std::string why;  // continues a sentence that begins with the path
  std::string ensemble = {};
};

struct RestoreVerdict {
  std::vector<LeftAlone> refused;
  std::vector<LeftAlone> skipped;
  std::set<std::string> lockable;  // paths in the global ensemble whose locks guard the writes
  std::vector<std::string> next_steps;
};

// `after` is `now` with all writes. Their root is empty if the global topology is unknown.
[[nodiscard]] RestoreVerdict check_restore(const Topology& now, const Topology& after,
                                           const std::vector<RecordWrite>& writes,
                                           const RecordEvidence& evidence);

// The rebuilds and the starts of vttablets that these writes need to take effect.
[[nodiscard]] std::vector<std::string> steps_after_restore(const Topology& after,
                                                           const std::vector<RecordWrite>& writes,
                                                           const RecordEvidence& evidence);

}  // namespace topod::ctl
