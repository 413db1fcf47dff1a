#include "tools/ctl/history/deployment_undo.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "tools/ctl/base/text.h"
#include "tools/ctl/history/evidence.h"

namespace topod::ctl {

namespace {

template <class Element>
void append_all(std::vector<Element>& list, const std::vector<Element>& more) {
  list.insert(list.end(), more.begin(), more.end());
}

// Keeps the changes of a cell's records, and of their directories.
class CellChanges final : public ChangeSink {
 public:
  CellChanges(const VitessRoots::Root& root, int64_t offset_ms, std::vector<PlacedChange>& changes)
      : root_(root), offset_ms_(offset_ms), changes_(changes) {}

  void changed(const PastChange& change) override {
    const ZnodeImage& znode = change.znode();
    if (znode.is_churn || !(is_within(znode.path, root_.path) || is_below(root_.path, znode.path)))
      return;
    if (change.before && change.after && !record_type_of(znode.path)) return;
    changes_.push_back({change, root_.ensemble, change.time_ms - offset_ms_});
  }
  // The plan compares each record with the present, and names the rebuild for a missing change.
  void gap(const Error& /*why*/, Zxid /*after*/) override {}

 private:
  const VitessRoots::Root& root_;
  const int64_t offset_ms_;
  std::vector<PlacedChange>& changes_;
};

Failure in_ensemble(const std::string& ensemble, Failure why) {
  if (ensemble != kGlobalEnsemble) why.what = ensemble + ": " + why.what;
  return why;
}

// VTOrc elects a primary among the tablets that it finds, so the cells of the primaries are written
// first, and the global records last.
int turn_in_restoring_shards(const DeploymentPlan::Part& part) {
  const auto is_primary = [](const auto& one) {
    return name_in(one.first) == "Tablet" &&
           string_of(record_in("Tablet", &one.second), "type") == "PRIMARY";
  };
  const auto is_global = [](const auto& one) { return global_record_at(one.first).has_value(); };
  if (std::ranges::any_of(part.wanted.nodes, is_global)) return 2;
  return std::ranges::any_of(part.wanted.nodes, is_primary) ? 0 : 1;
}

}  // namespace

bool DeploymentPlan::is_empty() const { return std::ranges::all_of(parts, &Rollback::is_empty); }

Rollback DeploymentPlan::total() const {
  Rollback total;
  for (const Part& part : parts) {
    append_all(total.plan.steps, part.plan.steps);
    append_all(total.plan.counts, part.plan.counts);
    append_all(total.plan.kept, part.plan.kept);
    append_all(total.kinds.containers, part.kinds.containers);
    append_all(total.kinds.ttl_nodes, part.kinds.ttl_nodes);
    total.plan.unchanged += part.plan.unchanged;
    total.plan.ephemerals += part.plan.ephemerals;
  }
  return total;
}

std::string DeploymentPlan::fingerprint() const {
  return total().fingerprint() + std::to_string(unfinished.size());
}

std::string DeploymentPlan::conflict_text() const {
  if (conflicts.empty()) return {};
  const std::string others =
      conflicts.size() > 1 ? fmt::format(" ({} znodes have a conflict)", conflicts.size()) : "";
  return conflicts.front().path + " " + conflicts.front().why + others;
}

std::vector<std::string> DeploymentPlan::warnings() const {
  std::vector<std::string> texts;
  for (const Part& part : parts) {
    if (!part.warning.empty()) texts.push_back(part.warning);
  }
  for (const auto& [ensemble, why] : unfinished) {
    texts.push_back(
        fmt::format("the plan leaves out {}, where the same undo finishes the job later: {}",
                    ensemble, why.what));
  }
  return texts;
}

UndoRequest DeploymentUndo::request_in(const std::string& ensemble, ChangeFilter filter,
                                       std::vector<ZxidRange> ranges) const {
  const auto may_replace = [this, ensemble](const ExportedNode& now, const ZnodeImage& deleted) {
    const auto name = ensembles_.roots().record_at(ensemble, deleted.path);
    return name &&
           is_placeholder(name->type, record_in(name->type, &now), record_in(name->type, &deleted));
  };
  return {std::move(filter), std::move(ranges), options_.skips_changed, may_replace,
          zxid_suffix(ensemble == ensembles_.selected() ? ensembles_.target().cell_ensemble()
                                                        : ensemble)};
}

void DeploymentUndo::Targets::changed(const PastChange& change) {
  UndoTargets::changed(change);
  const auto name = undo.ensembles_.roots().record_at(ensemble, change.znode().path);
  if (!name || !name->cell.empty() || name->type == kLockRecord) return;
  add_evidence(undo.evidence_, change);
  if (name->type == "Shard" && was_restored(change.znode().path)) {
    undo.evidence_.restored_shards.insert(name->shard_id());
  }
  if (!request().selects(change)) return;
  CopiedParts parts = changed_parts(*name, record_in(name->type, change.before.get()),
                                    record_in(name->type, change.after.get()));
  if (parts.empty() && (name->type != "Shard" || change.after)) return;
  undo.evidence_.undone_parts.merge(parts);
  if (name->type == "Shard") undo.evidence_.deleted_shards.insert(name->shard_id());
  undo.sources_.push_back({change, ensemble, change.time_ms});
  // On a shared ensemble, the author's other changes must not continue the run of this one.
  undo.sources_.back().via = "";
}

// A workflow may have run during a gap in the global ensemble's history.
void DeploymentUndo::Targets::gap(const Error& why, Zxid after) {
  UndoTargets::gap(why, after);
  if (ensemble == kGlobalEnsemble && after >= request().last()) undo.evidence_.has_history = false;
}

Result<void> DeploymentUndo::read(const Selection& selection) {
  evidence_.has_history = true;
  for (const auto& [name, ranges] : selection) {
    const std::string& ensemble = name.empty() ? ensembles_.selected() : name;
    if (!ensembles_.contains(ensemble)) {
      TRY(ensembles_.znodes(kGlobalEnsemble));
      return failure(
          ExitCode::kNotFound,
          "these servers know no ensemble " + name +
              ". Connect to the global ensemble, where `topoctl status --cells` lists them");
    }
    const auto done = read_part(ensemble, request_in(ensemble, options_.filter, ranges));
    if (done) continue;
    unreached_.emplace(ensemble, done.error());
    if (done.error().code != ExitCode::kUnreachable || ensemble == kGlobalEnsemble ||
        unreached_.size() == selection.size()) {
      return tl::unexpected(in_ensemble(ensemble, done.error()));
    }
  }
  // The path or --by may exclude all changes of some ensembles.
  const auto is_excluded = [](const Targets& part) { return part.matches_nothing(part.end); };
  if (!std::ranges::all_of(parts_, is_excluded)) parts_.remove_if(is_excluded);
  for (const VitessRoots::Root& root : ensembles_.roots().all) {
    const auto covers_root = [&](const Targets& part) {
      return part.ensemble == root.ensemble && part.has_target_below(root.path);
    };
    if (sources_.empty() || root.cell.empty() || unreached_.contains(root.ensemble) ||
        std::ranges::any_of(parts_, covers_root)) {
      continue;
    }
    // If a running cell has no history, the plan names the rebuilds instead.
    const auto done = read_companions(root);
    if (!done && done.error().code == ExitCode::kUnreachable)
      unreached_.emplace(root.ensemble, done.error());
  }
  return {};
}

Result<void> DeploymentUndo::read_part(const std::string& ensemble, UndoRequest request) {
  TRY(ensembles_.znodes(ensemble));
  // The whole global topology is read, because a workflow may have written only other records.
  const std::string root = TRY(ensembles_.target().root());
  const ChangeFilter scope =
      is_below(request.filter.path, root) ? ChangeFilter{root, true} : request.filter;
  Targets targets(*this, ensemble, std::move(request));
  targets.end = TRY(read_(ensemble, scope, targets.request().since(), targets));
  parts_.insert(ensemble == kGlobalEnsemble ? parts_.begin() : parts_.end(), std::move(targets));
  return {};
}

Result<void> DeploymentUndo::read_companions(const VitessRoots::Root& root) {
  Znodes& znodes = *TRY(ensembles_.znodes(root.ensemble));
  // An unregistered cell may have servers of its own.
  if (root.ensemble == kGlobalEnsemble && !TRY(znodes.is_there(root.path))) return {};
  const int64_t offset_ms = ensembles_.clock_offset_ms(root.ensemble);
  std::vector<PlacedChange> changes = sources_;
  CellChanges sink(root, offset_ms, changes);
  UndoRequest request = request_in(root.ensemble, {root.path, true}, {});
  const int64_t since_ms = command_start_ms(sources_.front()) + offset_ms - kClockSkewMaxMs;
  TRY(read_(root.ensemble, request.filter, {.time_ms = since_ms}, sink));
  std::set<Zxid> zxids;
  for (const HistoryEvent& event : group_changes(ensembles_.roots(), changes)) {
    if (event.changes.front() >= sources_.size()) continue;
    for (const size_t i : event.changes) {
      if (i >= sources_.size() && request.filter.matches(changes[i])) zxids.insert(changes[i].zxid);
    }
  }
  if (zxids.empty()) return {};
  for (const Zxid zxid : zxids) request.ranges.push_back({zxid, zxid});
  UndoTargets& targets = parts_.emplace_back(*this, root.ensemble, std::move(request));
  for (size_t i = sources_.size(); i < changes.size(); ++i) {
    if (changes[i].zxid >= *zxids.begin()) targets.UndoTargets::changed(changes[i]);
  }
  return {};
}

// Vitess rebuilds a copy from its source, and a vttablet registers itself and its shard again. A
// record that an earlier run has restored may have changed before the last cell is reached.
bool DeploymentUndo::is_harmless_conflict(const Targets& targets, const std::string& path) const {
  const auto name = ensembles_.roots().record_at(targets.ensemble, path);
  if (!name || sources_.empty()) return false;
  if (name->cell.empty() && name->type != "Shard") return targets.was_restored(path);
  return kind_of(name->type).kind == RecordKind::kDerived || targets.has_deleted(path);
}

Result<DeploymentPlan> DeploymentUndo::plan() {
  DeploymentPlan plan;
  plan.unfinished = unreached_;
  plan.parts.reserve(parts_.size());
  std::vector<LeftAlone> skipped;
  std::vector<GuardedPlan> guarded;
  for (const Targets& targets : parts_) {
    Znodes& znodes = *TRY(ensembles_.znodes(targets.ensemble));
    auto planned = targets.plan(znodes, targets.end);
    if (!planned) return tl::unexpected(in_ensemble(targets.ensemble, planned.error()));
    auto& part =
        plan.parts.emplace_back(DeploymentPlan::Part{std::move(*planned), targets.ensemble});
    for (const LeftAlone& one : part.skipped) skipped.push_back({one.path, one.why, part.ensemble});
    for (const LeftAlone& one : part.conflicts) {
      (is_harmless_conflict(targets, one.path) ? skipped : plan.conflicts)
          .push_back({one.path, one.why, part.ensemble});
    }
    guarded.push_back({part.ensemble, &part.wanted, &part.plan});
  }
  plan.verdict = TRY(guard_records(ensembles_, guarded, evidence_, options_.force));
  append_all(plan.verdict.skipped, skipped);
  if (!plan.conflicts.empty()) plan.verdict.next_steps.clear();
  if (options_.force) return plan;
  plan.lock = TRY(held_vitess_lock(ensembles_, plan.verdict));
  for (const DeploymentPlan::Part& part : plan.parts) {
    std::vector<std::string> paths;
    for (const Rollback::Write& write : part.writes()) paths.push_back(write.path);
    Znodes& znodes = *TRY(ensembles_.znodes(part.ensemble));
    if (plan.lock.empty()) plan.lock = TRY(held_lock(znodes, paths, {}));
  }
  return plan;
}

// A source is written before its copies, unless the plan restores shards.
Result<void> DeploymentUndo::execute(DeploymentPlan& plan, const std::string& again) {
  const bool has_one_part = plan.parts.size() + plan.unfinished.size() == 1;
  const bool restores_shards = !evidence_.deleted_shards.empty();
  if (restores_shards) std::ranges::stable_sort(plan.parts, {}, turn_in_restoring_shards);
  std::set<std::string> finished;
  for (DeploymentPlan::Part& part : plan.parts) {
    Znodes& znodes = *TRY(ensembles_.znodes(part.ensemble));
    auto done = execute_rollback(ensembles_.target(), znodes, part, again);
    part.is_done = done.has_value();
    if (done) {
      finished.insert(part.ensemble);
      continue;
    }
    if (has_one_part) return done;
    std::string& what = done.error().what;
    what.erase(std::min(what.rfind(". " + again), what.size()));
    plan.unfinished.emplace(part.ensemble, done.error());
    if (restores_shards || part.ensemble == kGlobalEnsemble) break;
  }
  if (plan.unfinished.empty()) return {};
  const ExitCode code = plan.unfinished.begin()->second.code;
  for (const DeploymentPlan::Part& part : plan.parts) {
    if (!part.is_done && !part.is_empty())
      plan.unfinished.emplace(part.ensemble, Failure(code, "not begun"));
  }
  std::vector<std::string> reasons;
  for (const auto& [ensemble, why] : plan.unfinished) {
    finished.erase(ensemble);
    reasons.push_back(ensemble + " (" + why.what + ")");
  }
  if (finished.empty()) finished = {"no ensemble"};
  return failure(code, fmt::format("the undo is done in {}, and not in {}. {} to finish it",
                                   fmt::join(finished, ", "), fmt::join(reasons, ", "), again));
}

}  // namespace topod::ctl
