// Brings a subtree of a server to what an export says: first a plan, then, if it is wanted, its
// steps. Over the protocol versions, times and zxids become new ones; data, ACLs, the shape and the
// numbers of sequential names are those of the export. Ephemeral znodes are neither made nor
// removed: they belong to sessions.
#pragma once

#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/cli/znodes.h"
#include "tools/ctl/nodes/sequence.h"
#include "tools/ctl/transfer/exported.h"

namespace topod::ctl {

struct ImportStep {
  enum class Kind { kCreate, kUpdate, kSetAcl, kRemove };
  Kind kind = Kind::kCreate;
  std::string path;      // on the server
  std::string relative;  // in the export; empty for kRemove
  int32_t version = -1;  // of the existing znode
  int64_t czxid = 0;     // of the existing znode; 0 if the plan creates the znode
  // Of kCreate: something is made below it first, which its own ACL may not permit.
  bool acls_come_later = false;
};
[[nodiscard]] const char* name_of(ImportStep::Kind kind);

struct ImportOptions {
  bool overwrite = false;   // otherwise data that differ are a conflict
  bool remove = false;      // what is below the target and not in the export
  bool keeps_null = false;  // null data differ from empty data, as they do for etcd clients
  bool is_super = false;    // no ACL is in the way, so each znode is created with its own
  // A znode is also created with its own ACL if that lets one of these manage its children.
  std::set<std::pair<std::string, std::string>> identities = {};  // scheme and id
};

struct ImportPlan {
  std::vector<ImportStep> steps;       // in the order in which they can be done
  std::vector<CounterGoal> counts;     // to be raised
  std::vector<std::string> conflicts;  // paths that would have to be overwritten
  size_t unchanged = 0;
  size_t ephemerals = 0;          // left out
  std::vector<std::string> kept;  // paths that would be removed, were there no ephemeral znodes
};

// Pure.
[[nodiscard]] bool has_children(const Exported& exported, const std::string& relative);
[[nodiscard]] ImportPlan plan_import(const Exported& wanted, const Exported& there,
                                     const std::string& target, const ImportOptions& options);

// A key with a lease may have other keys below it. A directory takes its place, but a znode that
// is already there stays as it is, unless `remove` is set and the znode is not ephemeral.
void make_leased_parents_directories(Exported& wanted, const Exported& there, bool remove);

// Whether a persistent znode may have become a container or a TTL node since. No Stat tells that.
[[nodiscard]] bool may_have_changed_kind(const ExportedNode& then, const ExportedNode& now);
// Whether an update may write a persistent znode's data into a container that the server will
// delete.
[[nodiscard]] bool may_update_container(const ExportedNode& then, const ExportedNode& now);
[[nodiscard]] std::string possible_container_text(const std::string& path, const std::string& why);

[[nodiscard]] Table plan_table(const ImportPlan& plan);
[[nodiscard]] Json plan_json(const ImportPlan& plan, bool done);

// What is below `target`; nothing if it does not exist.
[[nodiscard]] Result<Exported> read_target(Znodes& znodes, const std::string& target);

// Gives the ACLs of their place to those that have none: of the znode there, else of the one above
// them, which for the root is `above`.
void take_acls_of_place(Exported& wanted, const Exported& there, const Acls& above);

// Carries out the plan, and returns the counters that stay low. `above` protects what is missing
// above the target. `advice` says how to continue after a failure.
[[nodiscard]] Result<std::vector<CounterGoal>> execute(const Target& target, Znodes& znodes,
                                                       const ImportPlan& plan,
                                                       const Exported& wanted, const Acls& above,
                                                       const std::string& advice);
// Warns of each counter that stays low, and fails if there is one.
[[nodiscard]] Result<void> refuse_low_counters(Console& console,
                                               const std::vector<CounterGoal>& low);
// Runs the steps as one transaction, and leaves the counters alone. Returns false, and does
// nothing, if they do not fit into one.
[[nodiscard]] Result<bool> execute_atomically(Znodes& znodes, const ImportPlan& plan,
                                              const Exported& wanted);

}  // namespace topod::ctl
