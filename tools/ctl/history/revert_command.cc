#include "tools/ctl/history/revert_command.h"

#include <fmt/format.h>

#include <set>

#include "server/state/path.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/history/evidence.h"
#include "tools/ctl/history/rollback.h"
#include "tools/ctl/history/undo.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/transfer/restore.h"

namespace topod::ctl {

namespace {

void declare_revert(CLI::App& app, RevertOptions& options) {
  add_path_or_key(app, options.path)->required();
  add_past_options(app, options.past);
  app.add_flag("-n,--dry-run", options.dry_run, "show the plan, and change nothing");
  app.add_flag("--delete", options.remove, "also remove the znodes that were created since");
  app.add_flag("-y,--yes", options.yes, "do not ask for confirmation");
  app.add_flag("--force", options.force, kForceHelp);
  app.add_flag("--other-ensemble", options.other_ensemble, kOtherEnsembleHelp);
}

// Directories that are called `locks` and hold nothing but ephemerals.
std::set<std::string> lock_directories(const Exported& tree) {
  std::set<std::string> directories;
  for (const auto& [relative, node] : tree.nodes) {
    if (node.is_ephemeral) continue;
    directories.erase(relative_parent(relative));
    if (is_lock_directory(path_below(tree.root, relative), node)) directories.insert(relative);
  }
  return directories;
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
                   path +
                       " did not exist then, or was an ephemeral or a lock: nothing to revert. To "
                       "take back its creation, use the command that `topoctl history` prints");
  }
  drop_unused_counters(wanted);
  return wanted;
}

struct Revert : Rollback {
  size_t newer = 0;  // znodes that stay for lack of --delete
  RestoreVerdict verdict;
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

Result<Revert> plan_revert(Ensembles& ensembles, Znodes& znodes, const Past& past,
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
  revert.kinds =
      find_changed_kinds(ensembles.target(), options.past.data_dir, revert.wanted, revert.there);
  revert.plan_steps(znodes, options.remove);
  const GuardedPlan guarded{ensembles.selected(), &revert.wanted, &revert.plan};
  const RecordEvidence evidence =
      read_evidence(ensembles, guarded, past.tree.state.applied, options.past.data_dir);
  revert.verdict = TRY(guard_records(ensembles, {guarded}, evidence, options.force));
  return revert;
}

Result<void> refuse_locks_in(Ensembles& ensembles, Znodes& znodes, const Revert& revert) {
  TRY(refuse_lock(held_vitess_lock(ensembles, revert.verdict)));
  const Exported& there = revert.there;
  std::vector<Znode> ephemerals;
  for (const auto& [relative, node] : there.nodes) {
    if (!node.is_ephemeral) continue;
    ephemerals.push_back({path_below(there.root, relative), node.data, node.stat, {}, {}});
  }
  std::vector<std::string> above;
  if (there.root != "/") above.emplace_back(parent_of(there.root));
  return refuse_lock(held_lock(znodes, above, std::move(ephemerals)));
}

Table revert_table(const Revert& revert) {
  Table table({"STEP", "PATH"});
  for (const auto& [step, path] : revert.writes()) table.add({step, path});
  for (const std::string& path : revert.plan.kept) table.add({"keep", path});
  for (const LeftAlone& one : revert.verdict.skipped) table.add({"skip", one.path});
  return table;
}

std::string revert_summary(const Revert& revert, const RevertOptions& options) {
  std::string text = revert.summary();
  if (!options.remove && revert.newer > 0) {
    text += fmt::format("; {} newer znodes stay (--delete removes them)", revert.newer);
  }
  if (revert.plan.ephemerals > 0) {
    text += fmt::format("; {} znodes are skipped, because ephemerals have taken their place",
                        revert.plan.ephemerals);
  }
  return text;
}

}  // namespace

Result<int> run_revert(const Target& target, const RevertOptions& options) {
  if (!options.past.is_set()) {
    return failure(ExitCode::kUsage, "give the state to go back to, with --at or --from");
  }
  if (options.path == state::kZookeeperPath || is_below(options.path, state::kZookeeperPath)) {
    return failure(ExitCode::kUsage, "/zookeeper belongs to the servers, and cannot be reverted");
  }
  TRY(target.check_route());
  const Past past = TRY(load_past(target, options.past, {options.path}));
  Znodes& znodes = *TRY(target.znodes());
  const auto& backups = options.past.from;
  TRY(check_cluster(target, znodes, past, backups.empty() ? options.past.data_dir : backups.front(),
                    options.other_ensemble, kOtherEnsembleAdvice));
  const std::string zxid = hex_number(past.tree.state.applied.value());
  const std::string named = zxid + zxid_suffix(target.cell_ensemble());
  // An age would name another point when the command is repeated.
  const std::string repeat =
      "Run the command again" + (options.past.at.empty() ? "" : " with `--at " + named + "`");
  Ensembles ensembles(target);
  const Revert revert = TRY(plan_revert(ensembles, znodes, past, options));
  const std::string summary = revert_summary(revert, options);
  Output& out = target.console();
  const auto report = [&](const std::string& outcome, bool is_done) {
    Json json = revert.json(is_done);
    json["zxid"] = zxid;
    add_ensemble(json, target.cell_ensemble());
    add_verdict(json, revert.verdict);
    out.print_done(options.path + " " + outcome + ": " + summary, json);
    return kDone;
  };
  if (revert.is_empty()) {
    if (parse_zxid(options.past.at.substr(0, options.past.at.find('@')))) {
      const Zxid at = past.tree.state.applied;
      target.console().note("the tree at zxid " + named + " includes that change. To undo it: " +
                            undo_command_text(target, {{"", {{at, at}}}}, {options.path, true},
                                              options.past.data_dir));
    }
    return report("needs no change", !options.dry_run);
  }
  print_plan_table(target.console(), revert_table(revert), !options.yes && !options.dry_run);
  if (!revert.warning.empty()) target.console().warn(revert.warning);
  const auto allowed = announce(target.console(), revert.verdict, options.force);
  if (!allowed && out.is_json()) report("", false);
  if (!allowed && revert.verdict.refused.size() < revert.plan.steps.size()) {
    out.note("the other records can be reverted by their own paths");
  }
  TRY(allowed);
  if (!options.force) TRY(refuse_locks_in(ensembles, znodes, revert));
  if (options.dry_run) return report("would be reverted", false);
  if (!options.yes) {
    TRY(accept_cost("this reverts " + options.path + ": " + summary, false));
    const Revert again = TRY(plan_revert(ensembles, znodes, past, options));
    if (again.fingerprint() != revert.fingerprint() ||
        again.verdict.refused.size() != revert.verdict.refused.size()) {
      return failure(ExitCode::kConflict, "nothing was changed: another client wrote to " +
                                              options.path + " after the plan was shown. " +
                                              repeat);
    }
    if (!options.force) TRY(refuse_locks_in(ensembles, znodes, again));
  }
  TRY(execute_rollback(target, znodes, revert, repeat));
  return report("was reverted", true);
}

Command revert_command() {
  return {"revert",
          group::kHidden,
          "put a subtree back as it was at an earlier time, or in a backup",
          "This is an earlier name of `topoctl undo PATH` with --at or --from.",
          "topoctl revert /vitess/global/keyspaces/customer --at 5m",
          with_options(declare_revert, run_revert),
          kOnOnePath};
}

}  // namespace topod::ctl
