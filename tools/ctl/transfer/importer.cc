#include "tools/ctl/transfer/importer.h"

#include <algorithm>
#include <map>
#include <set>
#include <span>

#include "tools/ctl/base/text.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/transfer/compare.h"

namespace topod::ctl {

namespace {

using Kind = ImportStep::Kind;

constexpr size_t kStepsPerBatch = 1'000;
// A larger plan is not one transaction. This is half of the default jute.maxbuffer.
constexpr size_t kAtomicPlanBytes = size_t{512} * 1024;

client::Request request_of(const ImportStep& step, const Exported& wanted, const Acls& meanwhile) {
  if (step.kind == Kind::kRemove) return client::remove_request(step.path, step.version);
  const ExportedNode& node = wanted.nodes.at(step.relative);
  const NullableBytes data = bytes_of(node.data);
  switch (step.kind) {
    case Kind::kUpdate: return client::set_request(step.path, data, step.version);
    case Kind::kSetAcl: return client::set_acls_request(step.path, node.acls, step.version);
    case Kind::kCreate:
    case Kind::kRemove: break;
  }
  CreateOptions options;
  if (node.is_container) options.mode = CreateMode::kContainer;
  if (node.ttl_ms) {
    options.mode = CreateMode::kPersistentTtl;
    options.ttl_ms = *node.ttl_ms;
  }
  options.acls = step.acls_come_later ? meanwhile : node.acls;
  return client::without_stat(client::create_request(step.path, data, options));
}

// Steps of a batch are under way together. Nothing is removed before all that is new is there.
size_t end_of_batch(const std::vector<ImportStep>& steps, size_t begin) {
  const auto first = steps.begin() + static_cast<ptrdiff_t>(begin);
  const auto last =
      steps.begin() + static_cast<ptrdiff_t>(std::min(steps.size(), begin + kStepsPerBatch));
  const auto other = std::find_if(first, last, [&](const ImportStep& step) {
    return (step.kind == Kind::kRemove) != (first->kind == Kind::kRemove);
  });
  return static_cast<size_t>(other - steps.begin());
}

// Whose next sequential child would get a lower number than in the export.
std::map<std::string, CounterGoal> low_counts(const Exported& wanted, const Exported& there,
                                              const std::string& target) {
  std::map<std::string, int64_t> counts;  // once all that is missing has been created
  std::set<std::string> parents;
  for (const auto& [relative, node] : there.nodes) {
    counts[relative] = node.is_counter_exact ? node.children_created : node.stat.num_children;
  }
  for (const auto& [relative, node] : wanted.nodes) {
    if (node.is_ephemeral || relative.empty()) continue;
    parents.insert(relative_parent(relative));
    if (!there.nodes.contains(relative)) ++counts[relative_parent(relative)];
  }
  std::map<std::string, CounterGoal> low;
  for (const auto& [relative, node] : wanted.nodes) {
    // A server removes an empty container that ever had a child.
    const bool would_go = node.is_container && !parents.contains(relative);
    const int64_t before = counts[relative];
    if (node.is_ephemeral || would_go || before >= node.children_created) continue;
    low[relative] = {path_below(target, relative), node.children_created, before};
  }
  return low;
}

// Children before parents: the reverse order of their paths.
void plan_removals(const Exported& wanted, const Exported& there, const std::string& target,
                   ImportPlan& plan) {
  std::set<std::string> parents;  // of what stays
  for (auto it = there.nodes.rbegin(); it != there.nodes.rend(); ++it) {
    const auto& [relative, node] = *it;
    if (relative.empty()) continue;
    const bool stays = node.is_ephemeral || parents.contains(relative);
    if (stays) parents.insert(relative_parent(relative));
    if (wanted.nodes.contains(relative)) continue;
    const std::string path = path_below(target, relative);
    if (stays) {
      plan.kept.push_back(path);
    } else {
      plan.steps.push_back({Kind::kRemove, path, "", node.stat.version, node.stat.czxid});
    }
  }
}

bool may_manage_children(const Acls& acls, const ImportOptions& options) {
  constexpr int32_t kNeeded = kPermRead | kPermCreate | kPermDelete;
  return options.is_super || acls == client::open_acls() ||
         std::ranges::any_of(acls, [&](const Acl& acl) {
           return (acl.perms & kNeeded) == kNeeded &&
                  options.identities.contains({acl.scheme, acl.id});
         });
}

}  // namespace

bool has_children(const Exported& exported, const std::string& relative) {
  const auto next = exported.nodes.upper_bound(relative + "/");
  return next != exported.nodes.end() && next->first.starts_with(relative + "/");
}

const char* name_of(Kind kind) {
  switch (kind) {
    case Kind::kCreate: return "create";
    case Kind::kUpdate: return "update";
    case Kind::kSetAcl: return "set-acl";
    case Kind::kRemove: return "remove";
  }
  return "unknown";
}

ImportPlan plan_import(const Exported& wanted, const Exported& there, const std::string& target,
                       const ImportOptions& options) {
  ImportPlan plan;
  std::vector<ImportStep> acls;
  const std::map<std::string, CounterGoal> counts = low_counts(wanted, there, target);
  for (const auto& [relative, count] : counts) plan.counts.push_back(count);
  for (const auto& [relative, node] : wanted.nodes) {
    if (node.is_ephemeral) {
      ++plan.ephemerals;
      continue;
    }
    const std::string path = path_below(target, relative);
    const auto found = there.nodes.find(relative);
    if (found == there.nodes.end()) {
      const bool come_later = !may_manage_children(node.acls, options) &&
                              (has_children(wanted, relative) || counts.contains(relative));
      plan.steps.push_back({Kind::kCreate, path, relative, kAnyVersion, 0, come_later});
      if (come_later) acls.push_back({Kind::kSetAcl, path, relative, kAnyVersion});
      continue;
    }
    const client::Data& data = found->second.data;
    const Stat& stat = found->second.stat;
    const bool same_data =
        options.keeps_null ? data == node.data : data.value_or("") == node.data.value_or("");
    const bool same_acls = found->second.acls == node.acls;
    if (same_data && same_acls) {
      ++plan.unchanged;
    } else if (!options.overwrite) {
      plan.conflicts.push_back(path);
    } else {
      if (!same_data)
        plan.steps.push_back({Kind::kUpdate, path, relative, stat.version, stat.czxid});
      if (!same_acls) acls.push_back({Kind::kSetAcl, path, relative, stat.aversion, stat.czxid});
    }
  }
  if (options.remove) plan_removals(wanted, there, target, plan);
  plan.steps.insert(plan.steps.end(), acls.rbegin(), acls.rend());
  return plan;
}

void make_leased_parents_directories(Exported& wanted, const Exported& there, bool remove) {
  for (auto& [relative, node] : wanted.nodes) {
    if (!node.is_ephemeral || !has_children(wanted, relative)) continue;
    node.is_ephemeral = false;
    node.data.reset();
    const auto now = there.nodes.find(relative);
    if (now == there.nodes.end() || (remove && !now->second.is_ephemeral)) continue;
    node.data = now->second.data;
    node.acls = now->second.acls;
  }
}

bool may_have_changed_kind(const ExportedNode& then, const ExportedNode& now) {
  if (then.stat.ephemeral_owner != 0 || then.is_container || then.ttl_ms || now.is_ephemeral) {
    return false;
  }
  // A key that got a lease leaves a container without data if it expires while keys are below it.
  return then.stat.czxid != now.stat.czxid || (then.data && !now.data);
}

bool may_update_container(const ExportedNode& then, const ExportedNode& now) {
  return may_have_changed_kind(then, now) && then.data && then.data != now.data &&
         now.children_created > 0;
}

std::string possible_container_text(const std::string& path, const std::string& why) {
  return path +
         " may now be a container, which the server deletes after its last child. It could not be "
         "made persistent: " +
         why;
}

Table plan_table(const ImportPlan& plan) {
  Table table({"STEP", "PATH"});
  for (const ImportStep& step : plan.steps) table.add({name_of(step.kind), step.path});
  for (const std::string& path : plan.conflicts) table.add({Cell("conflict", Colour::kBad), path});
  for (const std::string& path : plan.kept) table.add({"keep", path});
  for (const CounterGoal& count : plan.counts) table.add({"count", count.path});
  return table;
}

Json plan_json(const ImportPlan& plan, bool done) {
  Json json;
  json["done"] = done;
  json["steps"] = Json::array();
  for (const ImportStep& step : plan.steps) {
    json["steps"].push_back({{"step", name_of(step.kind)}, {"path", step.path}});
  }
  json["counts"] = Json::array();
  for (const CounterGoal& count : plan.counts) {
    json["counts"].push_back({{"path", count.path}, {"next", count.next}});
  }
  json["conflicts"] = plan.conflicts;
  json["unchanged"] = plan.unchanged;
  json["ephemeralsLeftOut"] = plan.ephemerals;
  json["kept"] = plan.kept;
  return json;
}

Result<Exported> read_target(Znodes& znodes, const std::string& target) {
  const auto there = TRY(znodes.exists(target));
  if (!there) return Exported{.root = target, .zxid = {}, .at_one_zxid = true, .nodes = {}};
  auto subtree = TRY(read_subtree(znodes, target, true));
  return exported(std::move(subtree));
}

void take_acls_of_place(Exported& wanted, const Exported& there, const Acls& above) {
  for (auto& [relative, node] : wanted.nodes) {
    if (node.has_acls) continue;
    const auto same = there.nodes.find(relative);
    const auto parent = wanted.nodes.find(relative_parent(relative));
    const bool has_parent = !relative.empty() && parent != wanted.nodes.end();
    node.acls = same != there.nodes.end() ? same->second.acls
                : has_parent              ? parent->second.acls
                                          : above;
    // That list was not shown whole, and nobody has the hash x.
    if (same == there.nodes.end() && !mask_text(node.acls).empty()) node.acls = above;
  }
}

namespace {

// Better nothing than a part: the longest value tells whether all can be written.
Result<void> must_fit(Znodes& znodes, const ImportPlan& plan, const Exported& wanted) {
  const ImportStep* longest = nullptr;
  size_t bytes = 0;
  for (const ImportStep& step : plan.steps) {
    if (step.kind != Kind::kCreate && step.kind != Kind::kUpdate) continue;
    const client::Data& data = wanted.nodes.at(step.relative).data;
    const size_t size = data ? data->size() : 0;
    if (size <= bytes) continue;
    longest = &step;
    bytes = size;
  }
  if (longest == nullptr) return {};
  const auto taken = znodes.must_be_taken(request_of(*longest, wanted, client::open_acls()));
  if (!taken) return failure(taken.error().code, taken.error().what + "; nothing was done");
  return {};
}

Result<void> make_parents(Znodes& znodes, const std::string& path, const Acls& acls) {
  if (TRY(znodes.is_there(path))) return {};
  TRY(znodes.client().make_path(path, acls));
  return {};
}

// A znode that was deleted and created again can have the planned version, and no write can be
// made conditional on a czxid. Checking before each batch leaves a window of one batch.
Result<void> refuse_replaced(Znodes& znodes, std::span<const ImportStep> steps) {
  std::vector<const ImportStep*> checked;
  std::vector<client::Request> requests;
  for (const ImportStep& step : steps) {
    if (step.czxid == 0) continue;
    checked.push_back(&step);
    requests.push_back(client::exists_request(step.path));
  }
  const auto replies = TRY(znodes.call_all(std::move(requests)));
  for (size_t i = 0; i < checked.size(); ++i) {
    const auto stat = replies[i].and_then(client::stat_of);
    if (!stat || stat->czxid == checked[i]->czxid) continue;
    return failure(ExitCode::kConflict,
                   checked[i]->path + " was deleted and created again by another client");
  }
  return {};
}

// Steps from `begin` to `end`.
Result<void> take_steps(Znodes& znodes, const ImportPlan& plan, const Exported& wanted,
                        size_t begin, size_t end) {
  const Acls meanwhile = znodes.own_acls();
  for (size_t next = begin; begin < end; begin = next) {
    next = std::min(end, end_of_batch(plan.steps, begin));
    TRY(refuse_replaced(znodes, std::span(plan.steps).subspan(begin, next - begin)));
    std::vector<client::Request> requests;
    for (size_t i = begin; i < next; ++i) {
      requests.push_back(request_of(plan.steps[i], wanted, meanwhile));
    }
    const auto replies = TRY(znodes.call_all(std::move(requests)));
    for (size_t i = begin; i < next; ++i) {
      const auto& reply = replies[i - begin];
      if (reply) continue;
      const Failure why = reply.error();
      return failure(why.code, std::string(name_of(plan.steps[i].kind)) + " " + why.what);
    }
  }
  return {};
}

}  // namespace

Result<std::vector<CounterGoal>> execute(const Target& target, Znodes& znodes,
                                         const ImportPlan& plan, const Exported& wanted,
                                         const Acls& above, const std::string& advice) {
  TRY(must_fit(znodes, plan, wanted));
  if (!plan.steps.empty()) {
    TRY(make_parents(znodes, std::string(parent_of(plan.steps.front().path)), above));
  }
  const auto acls = std::find_if(plan.steps.begin(), plan.steps.end(),
                                 [](const ImportStep& step) { return step.kind == Kind::kSetAcl; });
  const auto middle = static_cast<size_t>(acls - plan.steps.begin());
  const auto incomplete = [&](Failure why) {
    why.what += "; the result is incomplete. " + advice;
    return why;
  };
  // ACLs come last, because they may forbid the other steps.
  TRY(take_steps(znodes, plan, wanted, 0, middle).map_error(incomplete));
  std::vector<CounterGoal> goals = plan.counts;
  std::string if_interrupted;
  if (std::ranges::any_of(plan.steps, &ImportStep::acls_come_later)) {
    if_interrupted = ". Until then, new parents have a temporary ACL that allows writes";
  }
  TRY(CounterRaiser(target, if_interrupted).finish(znodes, goals).map_error(incomplete));
  TRY(take_steps(znodes, plan, wanted, middle, plan.steps.size()).map_error(incomplete));
  std::erase_if(goals, [](const CounterGoal& goal) { return goal.current >= goal.next; });
  return goals;
}

Result<void> refuse_low_counters(Console& console, const std::vector<CounterGoal>& low) {
  if (low.empty()) return {};
  for (const CounterGoal& goal : low) console.warn(goal.low_text());
  return failure(ExitCode::kFindings,
                 "the znodes were written, but " + count_text(low.size(), "sequence counter") +
                     " stayed low. If you can remove the cause, run the same command again");
}

Result<bool> execute_atomically(Znodes& znodes, const ImportPlan& plan, const Exported& wanted) {
  if (plan.steps.size() > kStepsPerBatch) return false;
  std::vector<client::Request> requests;
  requests.reserve(plan.steps.size());
  size_t bytes = 0;
  for (const ImportStep& step : plan.steps) {
    bytes += requests.emplace_back(request_of(step, wanted, {})).body.size();
    // A multi cannot set an ACL.
    if (step.kind == Kind::kSetAcl || bytes > kAtomicPlanBytes) return false;
  }
  if (!znodes.must_be_taken(client::multi_request(requests))) return false;
  const auto done = znodes.client().multi(requests);
  if (done) return true;
  Failure why = done.error();
  if (!done.error().outcome_is_unknown()) why.what += "; nothing was changed";
  return tl::unexpected(why);
}

}  // namespace topod::ctl
