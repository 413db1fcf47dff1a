// Restores a backup into a new data directory, for `topoctl restore` and `init --from-backup`. The
// whole tree is held in memory. One thread.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "tools/ctl/archive/backup.h"
#include "tools/ctl/base/json.h"
#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/registry_copy.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/transfer/new_data_dir.h"

namespace topod::ctl {

inline constexpr const char* kRevocationsHelp =
    "keep the revocations of this old data directory or newer backup";

struct RestoreSource {
  std::string backup;
  std::string revocations_from = {};  // a data directory or a newer backup; may be empty
  // No other voter needs an equal tree, so this one gets the newest feature level, and the
  // revocations of the old data that is found on this machine.
  bool is_only_voter = false;
  std::function<Result<void>(const Manifest&)> check = {};  // runs before anything is written
  std::function<std::vector<RegistryCopy>(const state::State& backup)> ask_deployment = {};
  std::string root = kDefaultRoot;  // of the global topology
};

struct RestoreReport {
  Manifest manifest;
  // The clients that `topoctl client` has authorized and not revoked in the restored tree.
  std::vector<std::string> authorized;
  // The backup is of an ensemble that can have such clients, and no later data was consulted.
  bool may_lack_revocations = false;
  // For a global ensemble, the newest cells that the old data or another ensemble knows.
  RegistryCopy registry;
  // The old data and the other ensembles that showed what happened after the backup.
  std::vector<std::string> later_sources = {};
  std::string unreadable = {};  // as in LaterData
};

// Makes the data directory of a single server, or of one voter of an ensemble. Znodes keep their
// data, ACLs, versions and times; the state is rewound (server/recovery/rewind.h), and the members
// and open invitations of the old ensemble are dropped. Equal sources give equal trees.
[[nodiscard]] Result<RestoreReport> restore_backup(const RestoreSource& source,
                                                   RestoreTarget destination);

// Writes a child of /zookeeper or /zookeeper/config into a tree that no server has opened yet. A
// new znode gets the ACL that cli/super_znode.h would give it.
void write_system_znode(state::State& state, std::string_view path, std::string_view data);

inline constexpr const char* kOtherEnsembleHelp =
    "accept a backup of another ensemble of a deployment";
inline constexpr const char* kOtherEnsembleAdvice =
    "Choose another --cell, or add --other-ensemble";
// Before data of `source` is written to running servers. If it is from another ensemble, both are
// named. That is an error if both belong to a deployment, unless `is_allowed`.
[[nodiscard]] Result<void> must_be_same_cluster(Console& console, const std::string& source,
                                                const ClusterIdentity& of_source,
                                                Znodes& destination, bool is_allowed,
                                                const char* advice = kOtherEnsembleAdvice);

[[nodiscard]] Json to_json(const RestoreReport& report);
// Tells the operator what the restore has consulted besides the backup, and which revoked clients
// it may have authorized again.
void print_restore_notes(Console& console, const RestoreReport& report);

}  // namespace topod::ctl
