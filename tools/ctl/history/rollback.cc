#include "tools/ctl/history/rollback.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <iterator>
#include <set>

#include "server/state/path.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/locks/queues.h"
#include "tools/ctl/reports/gateway.h"
#include "tools/ctl/transfer/restore.h"
#include "tools/ctl/vitess/record_kinds.h"

namespace topod::ctl {

namespace {

ImportOptions import_options_for(Znodes& znodes, bool remove) {
  ImportOptions options{.overwrite = true, .remove = remove, .keeps_null = true};
  options.identities.emplace("world", "anyone");
  if (const auto identities = znodes.client().who_am_i()) {
    for (const auto& [scheme, id] : *identities) {
      options.is_super = options.is_super || scheme == state::kSchemeSuper;
      // The address can change if the session moves to another server.
      if (scheme != state::kSchemeIp) options.identities.emplace(scheme, id);
    }
  }
  return options;
}

}  // namespace

// A childless znode of the wrong kind is removed first, and then planned as a missing one.
void Rollback::plan_steps(Znodes& znodes, bool remove) {
  decltype(there.nodes) replaced;
  std::vector<ImportStep> removals;
  removals.reserve(kinds.childless.size());
  for (const std::string& path : kinds.childless) {
    auto node = there.nodes.extract(relative_to_root(there.root, path));
    const Stat& stat = node.mapped().stat;
    removals.push_back({ImportStep::Kind::kRemove, path, "", stat.version, stat.czxid});
    replaced.insert(std::move(node));
  }
  plan = plan_import(wanted, there, there.root, import_options_for(znodes, remove));
  plan.steps.insert(plan.steps.begin(), removals.begin(), removals.end());
  there.nodes.merge(replaced);
  const auto cell = std::ranges::find_if(
      plan.steps, [](const ImportStep& step) { return name_in(step.path) == "CellInfo"; });
  if (cell == plan.steps.end() || !read_identity(znodes).value_or(ClusterIdentity()).is_global())
    return;
  warning = fmt::format(
      "the plan changes the record of cell {}, but not the deployment's registry. Afterwards, "
      "run `topoctl doctor --cells`, and correct a difference with `topoctl cells update` or "
      "`topoctl cells adopt`",
      name_in(parent_of(cell->path)));
}

bool Rollback::is_empty() const {
  return plan.steps.empty() && plan.counts.empty() && kinds.containers.empty() &&
         kinds.ttl_nodes.empty();
}

std::vector<Rollback::Write> Rollback::writes() const {
  std::vector<Write> all;
  all.reserve(plan.steps.size());
  for (const ImportStep& step : plan.steps) all.push_back({name_of(step.kind), step.path});
  for (const CounterGoal& count : plan.counts) all.push_back({"count", count.path});
  for (const auto* paths : {&kinds.containers, &kinds.possible_containers}) {
    for (const std::string& path : *paths) all.push_back({"persist", path});
  }
  return all;
}

Json Rollback::json(bool is_done) const {
  Json json = plan_json(plan, is_done);
  json["madePersistent"] = kinds.containers;
  for (const std::string& path : kinds.possible_containers) json["madePersistent"].push_back(path);
  return json;
}

std::string Rollback::summary() const {
  using Kind = ImportStep::Kind;
  const auto count = [&](Kind kind) {
    return std::ranges::count(plan.steps, kind, &ImportStep::kind);
  };
  std::string text =
      fmt::format("create {}, update {}, set-acl {}, remove {}", count(Kind::kCreate),
                  count(Kind::kUpdate), count(Kind::kSetAcl), count(Kind::kRemove));
  if (!kinds.containers.empty()) {
    text += fmt::format("; {} containers become persistent", kinds.containers.size());
  }
  if (!kinds.ttl_nodes.empty()) {
    text += fmt::format("; {} TTL nodes cannot become persistent", kinds.ttl_nodes.size());
  }
  return text;
}

// Versions alone would miss a znode that was deleted and created again.
std::string Rollback::fingerprint() const {
  std::string text;
  for (const ImportStep& step : plan.steps) {
    text += fmt::format("{} {} {} {}\n", name_of(step.kind), step.path, step.version, step.czxid);
  }
  return std::to_string(std::hash<std::string>()(text));
}

void drop_unused_counters(Exported& wanted) {
  std::set<std::string> queues;
  std::set<std::string> of_vitess;
  for (const auto& [relative, node] : wanted.nodes) {
    const std::string path = path_below(wanted.root, relative);
    if (has_sequential_name(path)) {
      queues.emplace(parent_of(path));
    } else if (has_sequential_name("/" + std::string(name_in(path)))) {
      of_vitess.emplace(parent_of(path));  // the name is the alias of a tablet
    }
    const std::optional<RecordName> record = record_by_ending(path);
    if (!record) continue;
    for (std::string above(parent_of(path)); above != record->root; above = parent_of(above)) {
      of_vitess.insert({above, join_path(above, "locks")});
    }
  }
  for (auto& [relative, node] : wanted.nodes) {
    const std::string path = path_below(wanted.root, relative);
    const bool is_unused = (node.is_container && !node.data) || of_vitess.contains(path);
    if (is_unused && !queues.contains(path)) node.children_created = 0;
  }
}

Result<std::string> held_lock(Znodes& znodes, const std::vector<std::string>& paths,
                              std::vector<Znode> ephemerals) {
  std::set<std::string> lockable;
  for (std::string path : paths) {
    while (lockable.insert(path).second && path != "/") path = std::string(parent_of(path));
  }
  std::vector<client::Request> requests;
  requests.reserve(lockable.size());
  for (const std::string& path : lockable) {
    requests.push_back(client::children_request(join_path(path, "locks")));
  }
  const auto replies = TRY(znodes.call_all(requests));
  std::vector<std::string> contenders;
  for (size_t i = 0; i < replies.size(); ++i) {
    // A queue that is missing or unreadable shows no holder.
    for (const std::string& name :
         replies[i].and_then(client::children).value_or(Children()).names) {
      contenders.push_back(join_path(requests[i].path, name));
    }
  }
  std::ranges::move(znodes.get_all(contenders).value_or(std::vector<Znode>()),
                    std::back_inserter(ephemerals));
  for (const Queue& queue : find_queues(ephemerals)) {
    if (queue.kind == Queue::Kind::kElection || queue.holders.empty()) continue;
    const Contender& holder = queue.holders.front();
    return "the lock on " + queue.named + " is held by " +
           (holder.who.empty() ? "session " + hex_number(holder.session) : holder.who);
  }
  return "";
}

Result<std::string> held_vitess_lock(Ensembles& ensembles, const RestoreVerdict& verdict) {
  if (verdict.lockable.empty()) return "";
  Znodes& global = *TRY(ensembles.znodes(kGlobalEnsemble));
  return held_lock(global, {verdict.lockable.begin(), verdict.lockable.end()}, {});
}

void print_plan_table(Console& console, const Table& table, bool asks) {
  if (table.empty()) return;
  if (!console.is_json()) {
    console.print(table, {});
  } else if (asks && isatty(STDIN_FILENO) == 1) {
    Output(Format::kTable, false, stderr).print(table, {});
  }
  console.flush();
}

Result<void> refuse_lock(const Result<std::string>& held) {
  TRY(held);
  if (held->empty()) return {};
  return failure(ExitCode::kConflict,
                 "nothing was changed: " + *held + ". Wait for its release, or use --force");
}

Result<void> check_cluster(const Target& target, Znodes& znodes, const Past& past,
                           const std::string& source, bool allows_other_ensemble,
                           const char* advice) {
  if (source.empty()) return {};
  if (const auto named = ClusterIdentity::of(past.tree.state); !named.empty()) {
    return must_be_same_cluster(target.console(), source, named, znodes, allows_other_ensemble,
                                advice);
  }
  // Outside a deployment there is only the ensemble id, which a restore changes.
  if (past.tree.meta.ensemble == EnsembleId()) return {};
  const std::string id = cluster_id_of(znodes, target.timeout_ms());
  if (id.empty() || id == std::to_string(past.tree.meta.ensemble.value())) return {};
  target.console().warn(source + " is from another cluster than " + znodes.addresses() +
                        ", or from before its restore. Check that it is the right one");
  return {};
}

Result<void> execute_rollback(const Target& target, Znodes& znodes, const Rollback& rollback,
                              const std::string& again) {
  const auto with_advice = [&](Failure why) {
    why.what += ". " + again;
    return why;
  };
  ImportPlan rest = rollback.plan;
  if (rest.steps.empty() ||
      TRY(execute_atomically(znodes, rest, rollback.wanted).map_error(with_advice))) {
    rest.steps.clear();
  } else {
    // This is said in advance, because a killed process cannot say it.
    target.console().warn(
        "this plan takes several transactions, so an interruption leaves the subtree partly "
        "reverted. " +
        again + " if that happens");
  }
  const auto low = TRY(execute(target, znodes, rest, rollback.wanted, znodes.own_acls(), again));
  TRY(restore_kinds(target, znodes, rollback.kinds).map_error(with_advice));
  return refuse_low_counters(target.console(), low);
}

}  // namespace topod::ctl
