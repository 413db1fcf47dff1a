#include "tools/ctl/history/evidence.h"

#include "tools/ctl/base/text.h"
#include "tools/ctl/history/recent_changes.h"

namespace topod::ctl {

namespace {

struct EvidenceSink final : ChangeSink {
  void begins_late(int64_t /*time_ms*/, Zxid /*zxid*/) override { is_complete = false; }
  void gap(const Error& /*why*/, Zxid /*after*/) override { is_complete = false; }
  void changed(const PastChange& change) override {
    add_evidence(evidence, change);
    const auto old = old_stats.find(change.znode().path);
    if (old != old_stats.end() && is_same_znode(old->second, change.znode().stat)) {
      evidence.knows_old_values = true;
    }
  }

  std::map<std::string, Stat> old_stats;
  RecordEvidence evidence;
  bool is_complete = true;
};

}  // namespace

void add_evidence(RecordEvidence& evidence, const PastChange& change) {
  const std::string& path = change.znode().path;
  if (const auto& lock = change.lock; lock && lock->is_of_workflow()) {
    // The advice depends on the last step of the workflow, whichever record that has written.
    for (auto& [other, earlier] : evidence.workflows) {
      if (earlier.keyspace == lock->keyspace && earlier.workflow == lock->workflow)
        earlier.action = lock->action;
    }
    evidence.workflows[path] = *lock;
  }
  if (name_in(path) != "Shard" || !record_in("Shard", change.after.get()).is_null()) return;
  const Json before = record_in("Shard", change.before.get());
  if (!before.is_null()) evidence.last_shards[path] = before;
}

RecordEvidence read_evidence(Ensembles& ensembles, const GuardedPlan& plan, Zxid since,
                             const std::string& data_dir) {
  EvidenceSink sink;
  std::string root;
  for (const ImportStep& step : plan.plan->steps) {
    const auto name = ensembles.roots().record_at(plan.ensemble, step.path);
    if (!name) continue;
    if (root.empty() || name->cell.empty()) root = name->root;
    if (step.kind == ImportStep::Kind::kRemove) continue;
    sink.old_stats[step.path] = plan.wanted->nodes.at(step.relative).stat;
  }
  if (root.empty() || since == Zxid()) return {};
  const auto last = read_changes(ensembles.target(), data_dir, {root, true}, {since}, sink)
                        .value_or(std::nullopt);
  sink.evidence.has_history = sink.is_complete && last && since <= last->tree.state.applied;
  return sink.evidence;
}

}  // namespace topod::ctl
