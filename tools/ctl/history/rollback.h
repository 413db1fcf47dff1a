// Writes past versions of znodes over the present ones, for `revert` and `undo`.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/archive/replay.h"
#include "tools/ctl/history/kinds.h"
#include "tools/ctl/history/record_guard.h"

namespace topod::ctl {

struct Rollback {
  Exported wanted;
  Exported there;  // has the same root
  ChangedKinds kinds;
  ImportPlan plan;
  std::string warning;  // to be shown with the plan; may be empty

  // Fills `plan` and `warning`. With `remove`, it removes the znodes that only `there` has.
  void plan_steps(Znodes& znodes, bool remove);
  [[nodiscard]] bool is_empty() const;
  struct Write {
    const char* step;
    std::string path;
  };
  // Every write of the plan: its steps, followed by those of sequence counters and containers.
  [[nodiscard]] std::vector<Write> writes() const;
  [[nodiscard]] Json json(bool is_done) const;
  // "create 8, update 0, set-acl 0, remove 0".
  [[nodiscard]] std::string summary() const;
  // Differs between two plans if another client has written one of their znodes in between.
  [[nodiscard]] std::string fingerprint() const;
};

// Removes the sequence counters that no client relies on from what is restored: those of the
// directories around Vitess's records, and of the parents that etcd keys get automatically. A znode
// with a sequential child keeps its counter.
void drop_unused_counters(Exported& wanted);

// Describes a lock that is held on one of these paths or above it, or by one of these ephemerals;
// empty if there is none. A lock on an ancestor covers a path too, as that of a keyspace covers its
// shards.
[[nodiscard]] Result<std::string> held_lock(Znodes& znodes, const std::vector<std::string>& paths,
                                            std::vector<Znode> ephemerals);
// The same for the locks that guard the Vitess records of a verdict.
[[nodiscard]] Result<std::string> held_vitess_lock(Ensembles& ensembles,
                                                   const RestoreVerdict& verdict);
// Fails if there is such a lock.
[[nodiscard]] Result<void> refuse_lock(const Result<std::string>& held);

// With -o json, a plan that is about to be confirmed goes to standard error.
void print_plan_table(Console& console, const Table& table, bool asks);

// `source` names the backup or the data directory from which `past` came.
[[nodiscard]] Result<void> check_cluster(const Target& target, Znodes& znodes, const Past& past,
                                         const std::string& source, bool allows_other_ensemble,
                                         const char* advice);

// `again` tells the user how to repeat the command.
[[nodiscard]] Result<void> execute_rollback(const Target& target, Znodes& znodes,
                                            const Rollback& rollback, const std::string& again);

}  // namespace topod::ctl
