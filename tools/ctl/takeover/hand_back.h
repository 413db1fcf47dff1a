// `takeover abort` and `takeover back`: stops topod, and starts ZooKeeper. What ZooKeeper starts
// from depends on this member's log:
//
//   it never had a leader       ZooKeeper's own files
//   a leader, but no entry yet  those files, with an acceptedEpoch above topod's epochs
//   an entry, and it votes      an export of the whole log
//   an observer                 ZooKeeper's own files, which its leader will replace
//   any other                   the same, but only once the other voters have a ZooKeeper leader
//
// A write that topod has acknowledged is in the logs of a quorum, so every ZooKeeper quorum
// includes an export with that write, and elects it.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/takeover/machine.h"
#include "tools/ctl/takeover/zookeeper_service.h"

namespace topod::ctl::takeover {

struct ReturnOptions {
  bool may_export = true;        // Otherwise a member with an entry of topod is refused.
  bool accepts_losses = false;   // The operator is not asked.
  bool has_just_joined = false;  // The caller has started topod with an empty data directory.
  bool awaits_quorum = true;
};

struct Returned {
  bool serves = false;
  std::vector<ServerId> awaited;  // ZooKeeper needs some of these voters for a quorum.
  std::optional<Zxid> exported;
  std::string kept;  // topod's data are now in this directory, unless it is empty.
};

// Continues from any phase. A refusal leaves topod running if it ran before.
[[nodiscard]] Result<Returned> hand_back(const Machine& machine, ZookeeperService& zookeeper,
                                         const ReturnOptions& options);

}  // namespace topod::ctl::takeover
