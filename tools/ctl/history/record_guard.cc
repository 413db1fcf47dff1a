#include "tools/ctl/history/record_guard.h"

#include <fmt/format.h>

#include <algorithm>
#include <ranges>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

constexpr size_t kPrintedRefusalsMax = 10;

struct RootContent {
  VitessRoots::Root root;
  std::map<std::string, Znode> znodes = {};  // empty if the root is missing or unreadable
  bool is_known = false;                     // `znodes` is all that the root has
};
// The key is the cell, which is empty for the global topology.
using RootContents = std::map<std::string, RootContent>;

struct RecordStep {
  RecordName name;
  std::string ensemble;
  const ExportedNode* wanted = nullptr;  // null for a removal
};
// The key is the cell and the path, so the global records come first.
using RecordSteps = std::map<std::pair<std::string, std::string>, RecordStep>;

RecordSteps record_steps(const VitessRoots& roots, const std::vector<GuardedPlan>& plans) {
  RecordSteps steps;
  for (const auto& [ensemble, wanted, plan] : plans) {
    for (const ImportStep& step : plan->steps) {
      const auto name = roots.record_at(ensemble, step.path);
      if (!name || step.kind == ImportStep::Kind::kSetAcl) continue;
      const bool removes = step.kind == ImportStep::Kind::kRemove;
      steps[{name->cell, step.path}] = {*name, ensemble,
                                        removes ? nullptr : &wanted->nodes.at(step.relative)};
    }
  }
  return steps;
}

Result<void> read_root(Ensembles& ensembles, RootContent& content) {
  Znodes& znodes = *TRY(ensembles.znodes(content.root.ensemble));
  TRY(znodes.sync());
  if (!TRY(znodes.is_there(content.root.path))) {
    // An unregistered cell may have servers of its own.
    content.is_known = content.root.ensemble != kGlobalEnsemble;
    return {};
  }
  for (const Znode& znode : TRY(znodes.walk(content.root.path, {.with_data = true}))) {
    content.znodes[znode.path] = znode;
  }
  content.is_known = true;
  return {};
}

// Only the global topology and the cells that the plan writes must be readable.
Result<RootContents> read_roots(Ensembles& ensembles, const RecordSteps& steps) {
  RootContents contents;
  std::set<std::string> needed = {""};
  for (const VitessRoots::Root& root : ensembles.roots().all) contents[root.cell] = {root};
  for (const auto& [key, step] : steps) {
    contents[step.name.cell] = {{step.name.cell, step.name.root, step.ensemble}};
    needed.insert(step.name.cell);
  }
  for (auto& [cell, content] : contents) {
    const auto read = read_root(ensembles, content);
    if (read || !needed.contains(cell)) continue;
    return failure(read.error().code,
                   fmt::format("nothing was changed: Vitess's records and locks in {} cannot be "
                               "checked: {}. To write without that check, use --force",
                               content.root.path, read.error().what));
  }
  return contents;
}

Topology topology_with(RootContents contents, const RecordSteps& steps) {
  for (const auto& [key, step] : steps) {
    const auto& [cell, path] = key;
    contents[cell].znodes.erase(path);
    if (step.wanted != nullptr) contents[cell].znodes[path] = {path, step.wanted->data, {}, {}, {}};
  }
  Topology topology;
  for (auto& [cell, content] : contents) {
    auto znodes = content.znodes | std::views::values | std::views::as_rvalue |
                  std::ranges::to<std::vector>();
    if (!cell.empty()) {
      topology.cells[cell].root = content.root.path;
      if (!content.is_known && znodes.empty()) topology.cells[cell].unreadable = "it was not read";
      add_cell(topology, cell, znodes);
    } else if (!znodes.empty()) {
      add_global(topology, content.root.path, znodes);
    }
  }
  return topology;
}

std::vector<RecordWrite> writes_of(const RootContents& contents, const RecordSteps& steps) {
  std::vector<RecordWrite> writes;
  for (const auto& [key, step] : steps) {
    const auto& [cell, path] = key;
    const auto& znodes = contents.at(cell).znodes;
    const auto now = znodes.find(path);
    const RecordType type = step.name.type;
    RecordWrite write{step.name, step.ensemble, path, {}, {}};
    if (now != znodes.end()) write.now = record_or_null(type, now->second.data.value_or(""));
    if (step.wanted != nullptr) {
      // An edited export of the present version is no old value, and neither is a later version.
      const Stat& then = step.wanted->stat;
      if (now != znodes.end() && is_same_znode(then, now->second.stat) &&
          then.mzxid >= now->second.stat.mzxid)
        continue;
      write.wanted = record_or_null(type, step.wanted->data.value_or(""));
    }
    if (write.now != write.wanted || (type == kLockRecord && step.wanted != nullptr)) {
      writes.push_back(std::move(write));
    }
  }
  return writes;
}

// A skipped record keeps its ancestors, and a skipped tablet needs no directory.
void drop_steps_of(const std::string& path, ImportPlan& plan) {
  std::erase_if(plan.steps, [&](const ImportStep& step) {
    return step.path == path || (name_in(path) == "Tablet" && step.path == parent_of(path)) ||
           (step.kind == ImportStep::Kind::kRemove && is_below(path, step.path));
  });
}

}  // namespace

Result<RestoreVerdict> guard_records(Ensembles& ensembles, const std::vector<GuardedPlan>& plans,
                                     const RecordEvidence& evidence, bool force) {
  RecordSteps steps = record_steps(ensembles.roots(), plans);
  if (steps.empty() && evidence.undone_parts.empty()) return RestoreVerdict();
  const auto contents = read_roots(ensembles, steps);
  if (!contents && force) return RestoreVerdict();
  if (!contents) return tl::unexpected(contents.error());
  RestoreVerdict verdict =
      check_restore(topology_with(*contents, {}), topology_with(*contents, steps),
                    writes_of(*contents, steps), evidence);
  if (force) {
    verdict.refused.insert(verdict.refused.end(), verdict.skipped.begin(), verdict.skipped.end());
    verdict.skipped.clear();
  }
  for (const LeftAlone& one : verdict.skipped) {
    for (const GuardedPlan& part : plans) {
      if (part.ensemble == one.ensemble) drop_steps_of(one.path, *part.plan);
    }
  }
  if (!force && !verdict.refused.empty()) return verdict;
  steps = record_steps(ensembles.roots(), plans);
  const Topology after = topology_with(*contents, steps);
  const auto first_steps = steps_after_restore(after, writes_of(*contents, steps), evidence);
  verdict.next_steps.insert(verdict.next_steps.begin(), first_steps.begin(), first_steps.end());
  if (!contents->contains("")) {
    verdict.next_steps.emplace_back(
        "run `topoctl validate` on the global ensemble, whose records and locks were not checked");
  }
  return verdict;
}

std::string refusal_text(const RestoreVerdict& verdict) {
  if (verdict.refused.empty()) return "";
  return verdict.refused.front().path + " " + verdict.refused.front().why;
}

Result<void> announce(Console& console, const RestoreVerdict& verdict, bool force) {
  for (const LeftAlone& one : verdict.skipped) console.warn("skipped: " + one.path + " " + one.why);
  const std::vector<LeftAlone>& refused = verdict.refused;
  const char* label = force ? "forced" : "refused";
  // The failure itself names the first refusal.
  for (size_t i = force ? 0 : 1; i < std::min(refused.size(), kPrintedRefusalsMax); ++i) {
    console.warn(fmt::format("{}: {} {}", label, refused[i].path, refused[i].why));
  }
  if (refused.size() > kPrintedRefusalsMax) {
    console.warn(fmt::format("{}: {} more records", label, refused.size() - kPrintedRefusalsMax));
  }
  for (const std::string& step : verdict.next_steps) console.warn("afterwards: " + step);
  if (force || refused.empty()) return {};
  return failure(ExitCode::kConflict,
                 "nothing was changed, because the plan can harm a running Vitess (only --force "
                 "overrides this): " +
                     refusal_text(verdict));
}

Json left_alone_json(const std::vector<LeftAlone>& list) {
  Json json = Json::array();
  for (const LeftAlone& one : list) json.push_back({{"path", one.path}, {"why", one.why}});
  return json;
}

void add_verdict(Json& json, const RestoreVerdict& verdict) {
  json["refused"] = left_alone_json(verdict.refused);
  json["skipped"] = left_alone_json(verdict.skipped);
  json["nextSteps"] = verdict.next_steps;
}

}  // namespace topod::ctl
