// topoctl revert: imports a past subtree over the present one, and leaves locks and ephemerals
// alone.
#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>

#include "server/state/path.h"
#include "tools/ctl/archive/past.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/history/kinds.h"
#include "tools/ctl/locks/queues.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/transfer/gateway.h"
#include "tools/ctl/transfer/importer.h"
#include "tools/ctl/transfer/restore.h"

namespace topod::ctl {

namespace {

struct RevertOptions {
  std::string path;
  PastOptions past;
  bool dry_run = false;
  bool remove = false;
  bool yes = false;
  bool force = false;
  bool other_ensemble = false;
};

void declare_revert(CLI::App& app, RevertOptions& options) {
  add_path(app, options.path)->required();
  add_past_options(app, options.past);
  app.add_flag("-n,--dry-run", options.dry_run, "show the plan, and change nothing");
  app.add_flag("--delete", options.remove, "also remove the znodes that were created since");
  app.add_flag("-y,--yes", options.yes, "do not ask for confirmation");
  app.add_flag("--force", options.force, "proceed even if a lock is held");
  app.add_flag("--other-ensemble", options.other_ensemble, kOtherEnsembleHelp);
}

// Directories that are called `locks` and hold nothing but ephemerals.
std::set<std::string> lock_directories(const Exported& tree) {
  std::set<std::string> directories;
  for (const auto& [relative, node] : tree.nodes) {
    if (node.is_ephemeral) continue;
    directories.erase(relative_parent(relative));
    const bool is_named = name_in(path_below(tree.root, relative)) == "locks";
    if (is_named && node.data.value_or("").empty()) directories.insert(relative);
  }
  return directories;
}

// The alias of a Vitess tablet, such as zone1-0000000100, only looks like a sequential name.
bool has_sequential_name(const std::string& path) {
  constexpr size_t kSequenceDigits = 10;
  const size_t digits = path.size() - path.find_last_not_of("0123456789") - 1;
  return digits >= kSequenceDigits && name_in(parent_of(path)) != "tablets";
}

// The past subtree at the path, with its ancestors up to the root of `there`.
Result<Exported> past_subtree(const Past& past, const Exported& there,
                              const RevertOptions& options) {
  const std::string& path = options.path;
  const std::string& top = there.root;
  Exported wanted = exported(past.tree.state, top);
  make_leased_parents_directories(wanted, there, options.remove);
  const std::set<std::string> locks = lock_directories(wanted);
  std::erase_if(wanted.nodes, [&](const auto& one) {
    const std::string at = path_below(top, one.first);
    const bool is_related = at == path || is_below(at, path) || is_below(path, at);
    const bool came_with_a_lock = one.second.is_container && locks.contains(one.first);
    return !is_related || one.second.is_ephemeral || came_with_a_lock;
  });
  if (!wanted.nodes.contains(relative_to_root(top, path))) {
    return failure(ExitCode::kNotFound,
                   path + " did not exist then, or was an ephemeral or a lock: nothing to revert");
  }
  // Raising a sequence counter creates and deletes children, so it is done only for queues.
  std::set<std::string> queues;
  for (const auto& [relative, node] : wanted.nodes) {
    if (relative.empty() || !has_sequential_name(path_below(top, relative))) continue;
    queues.insert(relative_parent(relative));
  }
  for (auto& [relative, node] : wanted.nodes) {
    if (!queues.contains(relative)) node.children_created = 0;
  }
  return wanted;
}

struct Revert {
  Exported wanted;
  Exported there;
  ImportPlan plan;
  ChangedKinds kinds;
  size_t newer = 0;  // znodes that stay for lack of --delete
};

// Makes `wanted` agree with the parts of the present that must not be touched.
void spare_present(Revert& revert, bool remove) {
  auto& wanted = revert.wanted.nodes;
  for (auto& [relative, node] : wanted) {
    const auto now = revert.there.nodes.find(relative);
    const bool exists = now != revert.there.nodes.end();
    node.is_ephemeral =
        exists ? now->second.is_ephemeral : wanted.at(relative_parent(relative)).is_ephemeral;
    // Without the admin permission the hashes in an ACL cannot be compared.
    if (exists && now->second.acls == masked(node.acls)) node.acls = now->second.acls;
    // An etcd key that was created where a directory was is a newer key, and not a changed one.
    if (exists && !remove && !node.is_ephemeral && !node.data && now->second.data &&
        now->second.stat.czxid != node.stat.czxid) {
      node.data = now->second.data;
      ++revert.newer;
    }
  }
  // An empty lock directory is removed only together with a newer parent.
  const std::set<std::string> locks = lock_directories(revert.there);
  for (const auto& [relative, node] : revert.there.nodes) {
    if (node.is_ephemeral || wanted.contains(relative)) continue;
    if (!locks.contains(relative)) {
      ++revert.newer;
    } else if (wanted.contains(relative_parent(relative))) {
      wanted.emplace(relative, node);
    }
  }
}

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

// A childless znode of the wrong kind is removed first, and then planned as a missing one.
void plan_steps(Revert& revert, const ImportOptions& options) {
  Exported& there = revert.there;
  decltype(there.nodes) replaced;
  std::vector<ImportStep> removals;
  removals.reserve(revert.kinds.childless.size());
  for (const std::string& path : revert.kinds.childless) {
    auto node = there.nodes.extract(relative_to_root(there.root, path));
    removals.push_back({ImportStep::Kind::kRemove, path, "", node.mapped().stat.version});
    replaced.insert(std::move(node));
  }
  revert.plan = plan_import(revert.wanted, there, there.root, options);
  revert.plan.steps.insert(revert.plan.steps.begin(), removals.begin(), removals.end());
  there.nodes.merge(replaced);
}

Result<Revert> plan_revert(Context& context, Znodes& znodes, const Past& past,
                           const RevertOptions& options) {
  TRY(znodes.sync());
  std::string top = options.path;
  while (top != "/" && !TRY(znodes.is_there(std::string(parent_of(top))))) {
    top = std::string(parent_of(top));
  }
  Revert revert;
  revert.there = TRY(read_target(znodes, top));
  revert.wanted = TRY(past_subtree(past, revert.there, options));
  spare_present(revert, options.remove);
  revert.kinds = find_changed_kinds(context, options.past.data_dir, revert.wanted, revert.there);
  plan_steps(revert, import_options_for(znodes, options.remove));
  return revert;
}

// A lock on an ancestor covers the path too, as that of a keyspace covers its shards.
Result<void> refuse_locks(Znodes& znodes, const Exported& there) {
  std::vector<Znode> places;
  for (const auto& [relative, node] : there.nodes) {
    if (!node.is_ephemeral) continue;
    places.push_back({path_below(there.root, relative), node.data, node.stat, {}, {}});
  }
  for (std::string above = there.root; above != "/";) {
    above = std::string(parent_of(above));
    // A queue that is missing or unreadable shows no holder.
    if (const auto queue =
            znodes.walk(join_path(above, "locks"), {.with_data = true, .depth = 1})) {
      places.insert(places.end(), queue->begin(), queue->end());
    }
  }
  for (const Queue& queue : find_queues(places)) {
    if (queue.kind == Queue::Kind::kElection || queue.holders.empty()) continue;
    return failure(ExitCode::kConflict, "nothing was changed: the lock on " + queue.named +
                                            " is held by " + queue.holders.front().who +
                                            ". Wait for its release, or use --force");
  }
  return {};
}

// Versions alone would miss a znode that was deleted and created again.
auto preconditions_of(const Revert& revert) {
  std::vector<std::tuple<ImportStep::Kind, std::string, int32_t, int64_t>> all;
  all.reserve(revert.plan.steps.size());
  for (const ImportStep& step : revert.plan.steps) {
    const auto now = revert.there.nodes.find(relative_to_root(revert.there.root, step.path));
    const int64_t czxid = now == revert.there.nodes.end() ? 0 : now->second.stat.czxid;
    all.emplace_back(step.kind, step.path, step.version, czxid);
  }
  return all;
}

std::string revert_summary(const Revert& revert, const RevertOptions& options) {
  const auto count = [&](ImportStep::Kind kind) {
    return std::ranges::count(revert.plan.steps, kind, &ImportStep::kind);
  };
  using Kind = ImportStep::Kind;
  std::string text =
      fmt::format("create {}, update {}, set-acl {}, remove {}", count(Kind::kCreate),
                  count(Kind::kUpdate), count(Kind::kSetAcl), count(Kind::kRemove));
  if (!revert.kinds.containers.empty()) {
    text += fmt::format("; {} containers become persistent", revert.kinds.containers.size());
  }
  if (!revert.kinds.ttl_nodes.empty()) {
    text += fmt::format("; {} TTL nodes cannot become persistent", revert.kinds.ttl_nodes.size());
  }
  if (!options.remove && revert.newer > 0) {
    text += fmt::format("; {} newer znodes stay (--delete removes them)", revert.newer);
  }
  if (revert.plan.ephemerals > 0) {
    text += fmt::format("; {} znodes are skipped, because ephemerals have taken their place",
                        revert.plan.ephemerals);
  }
  return text;
}

Result<void> check_cluster(Context& context, Znodes& znodes, const Past& past,
                           const RevertOptions& options) {
  const std::string& source = options.past.from.empty() ? options.past.data_dir : options.past.from;
  if (source.empty()) return {};
  if (const auto named = ClusterIdentity::of(past.tree.state); !named.empty()) {
    return must_be_same_cluster(context, source, named, znodes, options.other_ensemble);
  }
  // Outside a deployment there is only the ensemble id, which a restore changes.
  if (past.tree.meta.ensemble == EnsembleId()) return {};
  const std::string id = cluster_id_of(znodes, context.timeout_ms());
  if (id.empty() || id == std::to_string(past.tree.meta.ensemble.value())) return {};
  context.warn(source + " is from another cluster than " + znodes.addresses() +
               ", or from before its restore. Check that it is the right one");
  return {};
}

// `again` tells the user how to repeat the command.
Result<void> execute_revert(Context& context, Znodes& znodes, const Revert& revert,
                            const std::string& again) {
  const auto with_advice = [&](Failure why) {
    why.what += ". " + again;
    return why;
  };
  ImportPlan rest = revert.plan;
  if (rest.steps.empty() ||
      TRY(execute_atomically(znodes, rest, revert.wanted).map_error(with_advice))) {
    rest.steps.clear();
  } else {
    // This is said in advance, because a killed process cannot say it.
    context.warn(
        "this plan takes several transactions, so an interruption leaves the subtree partly "
        "reverted. " +
        again + " if that happens");
  }
  const auto left = TRY(execute(znodes, rest, revert.wanted, znodes.own_acls(), again));
  for (const ImportLeft& one : left) context.warn(low_count_text(one.count, one.why));
  return restore_kinds(context, znodes, revert.kinds).map_error(with_advice);
}

Result<int> run_revert(Context& context, const RevertOptions& options) {
  if (!options.past.is_set()) {
    return failure(ExitCode::kUsage, "give the state to go back to, with --at or --from");
  }
  if (options.path == state::kZookeeperPath || is_below(options.path, state::kZookeeperPath)) {
    return failure(ExitCode::kUsage, "/zookeeper belongs to the servers, and cannot be reverted");
  }
  const Past past = TRY(load_past(context, options.past));
  Znodes& znodes = *TRY(context.znodes());
  TRY(check_cluster(context, znodes, past, options));
  const std::string zxid = hex_number(past.tree.state.applied.value());
  // An age would name another point when the command is repeated.
  const std::string repeat =
      "Run the command again" + (options.past.at.empty() ? "" : " with `--at " + zxid + "`");
  const Revert revert = TRY(plan_revert(context, znodes, past, options));
  const std::string summary = revert_summary(revert, options);
  Output& out = context.out();
  const auto report = [&](const std::string& outcome, bool is_done) {
    Json json = plan_json(revert.plan, is_done);
    json["zxid"] = zxid;
    json["madePersistent"] = revert.kinds.containers;
    out.print_done(options.path + " " + outcome + ": " + summary, json);
    return kDone;
  };
  if (revert.plan.steps.empty() && revert.plan.counts.empty() && revert.kinds.containers.empty() &&
      revert.kinds.ttl_nodes.empty()) {
    return report("needs no change", !options.dry_run);
  }
  Table table = plan_table(revert.plan);
  for (const std::string& path : revert.kinds.containers) table.add({"persist", path});
  if (!out.is_json()) out.print(table, {});
  out.flush();
  if (!options.force) TRY(refuse_locks(znodes, revert.there));
  if (options.dry_run) return report("would be reverted", false);
  if (!options.yes) {
    TRY(accept_cost("this reverts " + options.path + ": " + summary, false));
    const Revert again = TRY(plan_revert(context, znodes, past, options));
    if (preconditions_of(again) != preconditions_of(revert)) {
      return failure(ExitCode::kConflict, "nothing was changed: another client wrote to " +
                                              options.path + " after the plan was shown. " +
                                              repeat);
    }
    if (!options.force) TRY(refuse_locks(znodes, again.there));
  }
  TRY(execute_revert(context, znodes, revert, repeat));
  return report("was reverted", true);
}

}  // namespace

Command revert_command() {
  return {"revert",
          group::kData,
          "put a subtree back as it was at an earlier time, or in a backup",
          "Shows its plan and asks for confirmation. Data and ACLs are written as new versions,\n"
          "which watchers see. Ephemerals and locks are never touched. The exit code is 6 if a\n"
          "lock is held, or if another client writes one of the znodes meanwhile. A small plan\n"
          "that sets no ACL is one transaction. Any other plan prints how to continue it.",
          "topoctl revert /vitess/global/keyspaces/customer --at 5m\n"
          "topoctl revert /vitess/zone1 --at 2026-12-29T10:03:00Z --delete --dry-run\n"
          "topoctl revert /vitess/global --from /backup/2026-12-20.topod --yes",
          with_options(declare_revert, run_revert)};
}

}  // namespace topod::ctl
