// topoctl undo: takes back the changes that `history` has listed.
#include "tools/ctl/archive/history_source.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/history/deployment_undo.h"
#include "tools/ctl/history/filter_options.h"
#include "tools/ctl/history/recent_changes.h"
#include "tools/ctl/history/revert_command.h"
#include "tools/ctl/transfer/restore.h"

namespace topod::ctl {

namespace {

struct UndoOptions {
  std::string range;
  DeploymentUndo::Options request;
  std::string data_dir;
  bool dry_run = false;
  bool yes = false;
  RevertOptions revert;
};

void declare_undo(CLI::App& app, UndoOptions& options) {
  app.add_option("zxids-or-path", options.range,
                 "a zxid, FIRST..LAST or a list with @ENSEMBLE; with --at or --from, a path")
      ->type_name("")
      ->required();
  ChangeFilter& filter = options.request.filter;
  add_filter_options(app, filter, options.data_dir)
      ->description("undo only the changes of this znode or etcd key (default: of all znodes)");
  // This runs before a chroot becomes the path.
  app.parse_complete_callback([&app, &options, &filter] {
    if (options.revert.past.is_set()) {
      CLI::Option* const path = app.get_option("path");
      if (!path->empty() || parse_selection(options.range)) {
        throw CLI::ValidationError("--at and --from take one path, and no zxids");
      }
      path->add_result(options.range)->run_callback();
    }
    filter.recursive = filter.recursive || filter.path.empty();
    if (filter.path.empty()) filter.path = "/";
  });
  app.add_flag("-n,--dry-run", options.dry_run, "show the plan, and change nothing");
  app.add_flag("--skip-changed", options.request.skips_changed,
               "leave the znodes alone that have changed since, and undo the others");
  app.add_flag("-y,--yes", options.yes, "do not ask for confirmation");
  app.add_flag("--force", options.request.force, kForceHelp);
  add_past_options(app, options.revert.past);
  app.get_option("--at")
      ->description("put the subtree back as it was at this time, age (5m) or zxid")
      ->excludes("--all", "--by", "--skip-changed");
  app.get_option("--from")
      ->description("put the subtree back as it is in this backup")
      ->excludes("--all", "--by", "--skip-changed", "--data-dir");
  app.add_flag("--delete", options.revert.remove, "with --at or --from, also remove newer znodes");
  app.add_flag("--other-ensemble", options.revert.other_ensemble, kOtherEnsembleHelp);
}

Table undo_table(const DeploymentPlan& plan) {
  const bool spans = plan.parts.size() + plan.unfinished.size() > 1;
  Table table = spans ? Table({"STEP", "PATH", "ENSEMBLE"}) : Table({"STEP", "PATH"});
  const auto add = [&](const Cell& step, const std::string& path, const std::string& ensemble) {
    spans ? table.add({step, path, ensemble}) : table.add({step, path});
  };
  for (const DeploymentPlan::Part& part : plan.parts) {
    for (const Rollback::Write& write : part.writes()) add(write.step, write.path, part.ensemble);
    for (const std::string& path : part.plan.kept) add("keep", path, part.ensemble);
  }
  for (const LeftAlone& one : plan.conflicts)
    add({"conflict", Colour::kBad}, one.path, one.ensemble);
  for (const LeftAlone& one : plan.verdict.skipped) add("skip", one.path, one.ensemble);
  return table;
}

Json undo_json(const DeploymentPlan& plan, bool is_done) {
  Json json = plan.total().json(is_done);
  json["conflicts"] = left_alone_json(plan.conflicts);
  add_verdict(json, plan.verdict);
  json["writes"] = Json::array();
  for (const DeploymentPlan::Part& part : plan.parts) {
    for (const auto& [step, path] : part.writes()) {
      json["writes"].push_back(
          {{"ensemble", part.ensemble}, {"step", step}, {"path", path}, {"done", part.is_done}});
    }
  }
  json["unfinished"] = Json::array();
  for (const auto& [ensemble, why] : plan.unfinished) {
    json["unfinished"].push_back({{"ensemble", ensemble}, {"why", why.what}});
  }
  json["warnings"] = plan.warnings();
  return json;
}

Result<void> check_plan(Console& console, const DeploymentPlan& plan, bool force) {
  for (const std::string& warning : plan.warnings()) console.warn(warning);
  // The failure itself names the first conflict, unless it names a refusal.
  for (size_t i = force || plan.verdict.refused.empty() ? 1 : 0; i < plan.conflicts.size(); ++i) {
    console.warn(plan.conflicts[i].path + " " + plan.conflicts[i].why);
  }
  TRY(announce(console, plan.verdict, force));
  if (plan.conflicts.empty()) return refuse_lock(plan.lock);
  return failure(
      ExitCode::kConflict,
      "nothing was changed: " + plan.conflict_text() +
          ". Undo the later change first, or include it in the range, or add --skip-changed");
}

// Returns the sentence that reports the outcome.
Result<std::string> carry_out(Console& console, DeploymentUndo& undo, DeploymentPlan& plan,
                              const UndoOptions& options) {
  TRY(check_plan(console, plan, options.request.force));
  const std::string summary = plan.total().summary();
  if (plan.is_empty() && plan.unfinished.empty()) {
    return plan.verdict.skipped.empty()
               ? "nothing to undo: the znodes are as they were before"
               : "nothing was changed, because the remaining znodes are skipped";
  }
  if (options.dry_run) return options.range + " would be undone: " + summary;
  const std::string repeat = "Run the same command again";
  if (!options.yes && !plan.is_empty()) {
    TRY(accept_cost("this undoes " + options.range + ": " + summary, false));
    const DeploymentPlan again = TRY(undo.plan());
    if (again.fingerprint() != plan.fingerprint() || !again.conflicts.empty() ||
        again.verdict.refused.size() != plan.verdict.refused.size()) {
      return failure(ExitCode::kConflict,
                     "nothing was changed: another client wrote one of the znodes after the plan "
                     "was shown. " +
                         repeat);
    }
    TRY(refuse_lock(again.lock));
  }
  TRY(undo.execute(plan, repeat));
  return options.range + " was undone: " + summary;
}

// Returns whether all zxids belong to one running cell that neither --cell nor a path selects.
bool names_unselected_cell(Ensembles& ensembles, const Selection& selection) {
  if (selection.size() != 1 || selection.contains("")) return false;
  const std::string& name = selection.begin()->first;
  return name != ensembles.selected() && ensembles.contains(name) && ensembles.znodes(name);
}

// Reads the history of the selected ensemble from `data_dir`, and all others from their servers.
ReadChanges history_reader(Ensembles& ensembles, const std::string& data_dir) {
  return [&ensembles, data_dir](const std::string& name, const ChangeFilter& filter,
                                HistoryPoint since, ChangeSink& sink) -> Result<Zxid> {
    const Target own = ensembles.target_of(name);
    const std::string source = name == ensembles.selected() ? data_dir : "";
    const auto last = TRY(read_changes(own, source, filter, since, sink));
    if (!last) return Zxid();
    Znodes& znodes = *TRY(ensembles.znodes(name));
    const std::string advice =
        "Give the data directory of a server at " + znodes.addresses() + ", or remove --data-dir";
    TRY(check_cluster(ensembles.target(), znodes, *last, source, false, advice.c_str()));
    return last->tree.state.applied;
  };
}

// Reads a cell's history from `data_dir`, and fails unless the directory belongs to that cell.
ReadChanges cell_directory_reader(Ensembles& ensembles, const std::string& data_dir) {
  return [&ensembles, data_dir](const std::string& name, const ChangeFilter& filter,
                                HistoryPoint since, ChangeSink& sink) -> Result<Zxid> {
    const Target own = ensembles.target_of(name);
    const auto last = TRY(read_changes(own, data_dir, filter, since, sink));
    if (!last) return failure(ExitCode::kNotFound, "the directory's history ends with a gap");
    Znodes& znodes = *TRY(ensembles.znodes(name));
    const ClusterIdentity cell = TRY(read_identity(znodes));
    if (cell.empty() || ClusterIdentity::of(last->tree.state).id != cell.id) {
      return failure(ExitCode::kConflict, "the directory belongs to another ensemble");
    }
    return last->tree.state.applied;
  };
}

Result<DeploymentPlan> read_and_plan(DeploymentUndo& undo, const Selection& selection) {
  TRY(undo.read(selection));
  return undo.plan();
}

Result<int> show_and_carry_out(Console& console, DeploymentUndo& undo, DeploymentPlan& plan,
                               const UndoOptions& options) {
  print_plan_table(console, undo_table(plan), !options.yes && !options.dry_run);
  const auto outcome = carry_out(console, undo, plan, options);
  if (outcome || console.is_json()) {
    console.print_done(outcome.value_or(""), undo_json(plan, outcome && !options.dry_run));
  }
  TRY(outcome);
  return kDone;
}

Result<int> run_undo(const Target& given, const UndoOptions& options) {
  if (RevertOptions revert = options.revert; revert.past.is_set() ||
                                             options.range.starts_with('/') || revert.remove ||
                                             revert.other_ensemble) {
    revert.path = options.request.filter.path;
    revert.past.data_dir = options.data_dir;
    revert.dry_run = options.dry_run;
    revert.yes = options.yes;
    revert.force = options.request.force;
    return run_revert(given, revert);
  }
  Selection selection = TRY(parse_selection(options.range));
  const Target target = selection.contains("") ? given : given.of_path("");
  TRY(target.check_route());
  Ensembles ensembles(target);
  // `Ensembles` calls the connected servers global, even if they are a cell's.
  if (const std::string own = target.cell_ensemble(); target.cell().empty() && !own.empty()) {
    const Deployment* const known = TRY(target.deployment());
    TRY(target.must_match_cell_option(known->identity));
    if (selection.size() > selection.count("") + selection.count(own)) {
      return failure(ExitCode::kNotFound,
                     "these are the servers of cell " + own +
                         ", which know no other ensemble. Connect to the global ensemble");
    }
    selection = {{"", selection.begin()->second}};
  }
  const bool has_cell = !target.cell().empty() || target.names_global();
  if (has_cell && selection.size() > selection.count("") + selection.count(ensembles.selected())) {
    return failure(ExitCode::kUsage, "the zxids name another ensemble than --cell: remove --cell");
  }
  if (!has_cell && selection.contains("") && options.request.filter.path == "/" &&
      std::ranges::any_of(ensembles.roots().all,
                          [](const auto& root) { return root.ensemble != kGlobalEnsemble; })) {
    target.console().note("A zxid without @CELL is one of the global ensemble.");
  }
  // Scripts for 0.3.0 may pass any directory here, so an unusable one is not an error.
  if (!options.data_dir.empty() && names_unselected_cell(ensembles, selection)) {
    DeploymentUndo undo(ensembles, cell_directory_reader(ensembles, options.data_dir),
                        options.request);
    auto plan = read_and_plan(undo, selection);
    if (plan) return show_and_carry_out(target.console(), undo, *plan, options);
    target.console().warn("the history of " + selection.begin()->first +
                          " is read from its servers, and not from " + options.data_dir + ": " +
                          plan.error().what);
  }
  DeploymentUndo undo(ensembles, history_reader(ensembles, options.data_dir), options.request);
  DeploymentPlan plan = TRY(read_and_plan(undo, selection));
  return show_and_carry_out(target.console(), undo, plan, options);
}

}  // namespace

Command undo_command() {
  return {
      "undo",
      group::kRecovery,
      "take back the changes that history lists, or put a subtree back",
      "`history` prints this command for the changes that it lists. Each of their znodes gets\n"
      "the data and ACL that it had before, or is removed if it was created. A Vitess record\n"
      "comes back with what the same Vitess command changed in the cells. Shows its plan and asks\n"
      "for confirmation. The exit code is 6 if a znode has changed since, if a lock is held, or\n"
      "if a record is a fact about a running Vitess, such as a shard's primary.\n\n"
      "With --at or --from, give a path in place of the zxids. That whole subtree of one ensemble\n"
      "is put back, except for ephemerals and locks.",
      "topoctl undo 0x16a1163b428a8\n"
      "topoctl undo 0x16a1163b428a1..0x16a1163b428a8 -r /vitess/global/keyspaces/customer\n"
      "topoctl undo 0x16a1163b42000..0x16a1163b43fff --by vitess --dry-run\n"
      "topoctl undo /vitess/global/keyspaces/customer --at 5m\n"
      "topoctl undo /vitess/global --from /backup/2026-12-20.topod",
      with_options(declare_undo, run_undo),
      kOnOnePath};
}

}  // namespace topod::ctl
