// topoctl undo: takes back the changes that `history` has listed.
#include "tools/ctl/archive/history_source.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/history/filter_options.h"
#include "tools/ctl/history/recent_changes.h"
#include "tools/ctl/history/undo.h"

namespace topod::ctl {

namespace {

struct UndoOptions {
  std::string range;
  UndoRequest request;
  std::string data_dir;
  bool dry_run = false;
  bool yes = false;
  bool force = false;
};

void declare_undo(CLI::App& app, UndoOptions& options) {
  app.add_option("zxids", options.range, "a zxid or revision, or FIRST..LAST with both included")
      ->type_name("ZXID[..ZXID]")
      ->required();
  ChangeFilter& filter = options.request.filter;
  add_filter_options(app, filter, options.data_dir)
      ->description("undo only the changes of this znode or etcd key (default: of all znodes)");
  // This runs before a chroot becomes the path.
  app.parse_complete_callback([&filter] {
    filter.recursive = filter.recursive || filter.path.empty();
    if (filter.path.empty()) filter.path = "/";
  });
  app.add_flag("-n,--dry-run", options.dry_run, "show the plan, and change nothing");
  app.add_flag("--skip-changed", options.request.skips_changed,
               "leave the znodes alone that have changed since, and undo the others");
  app.add_flag("-y,--yes", options.yes, "do not ask for confirmation");
  app.add_flag("--force", options.force, "proceed even if a lock is held");
}

Result<UndoRequest> request_of(const UndoOptions& options) {
  const size_t dots = options.range.find("..");
  const auto first = parse_zxid(options.range.substr(0, dots));
  const auto last = dots == std::string::npos ? first : parse_zxid(options.range.substr(dots + 2));
  if (!first || !last || *last < *first) {
    return failure(
        ExitCode::kUsage,
        options.range +
            " is neither a zxid nor a rising range, such as "
            "0x16a1163b428a1..0x16a1163b428a8. `topoctl history PATH` prints the command");
  }
  UndoRequest request = options.request;
  request.first = *first;
  request.last = *last;
  return request;
}

void print_plan(Context& context, const UndoPlan& plan) {
  Output& out = context.out();
  if (!plan.warning.empty()) context.warn(plan.warning);
  if (out.is_json()) return;
  Table table = plan.table();
  for (const auto& one : plan.conflicts) table.add({Cell("conflict", Colour::kBad), one.path});
  for (const auto& one : plan.skipped) table.add({"skip", one.path});
  if (!table.empty()) out.print(table, {});
  out.flush();
  for (const auto& one : plan.skipped) context.warn("skipped: " + one.path + " " + one.why);
  // The refusal itself names the first conflict.
  for (size_t i = 1; i < plan.conflicts.size(); ++i) {
    context.warn(plan.conflicts[i].path + " " + plan.conflicts[i].why);
  }
}

Result<void> check_plan(Znodes& znodes, const UndoPlan& plan, const UndoOptions& options) {
  if (!plan.conflicts.empty()) {
    return failure(
        ExitCode::kConflict,
        "nothing was changed: " + plan.conflict_text() +
            ". Undo the later change first, or include it in the range, or add --skip-changed");
  }
  return options.force ? Result<void>() : refuse_lock(held_lock(znodes, plan.changed_paths, {}));
}

Result<int> run_undo(Context& context, const UndoOptions& options) {
  const UndoRequest request = TRY(request_of(options));
  UndoTargets targets(request);
  auto last =
      TRY(read_changes(context, options.data_dir, request.filter, request.since(), targets));
  Znodes& znodes = *TRY(context.znodes());
  if (last) TRY(check_cluster(context, znodes, *last, options.data_dir, false));
  const Zxid end = last ? last->tree.state.applied : Zxid();
  last.reset();
  const UndoPlan plan = TRY(targets.plan(znodes, end));
  const auto report = [&](const std::string& outcome, bool is_done) {
    Json json = plan_json(plan.plan, is_done);
    json["madePersistent"] = plan.kinds.containers;
    plan.add_left_alone(json);
    context.out().print_done(outcome, json);
    return kDone;
  };
  print_plan(context, plan);
  if (!plan.conflicts.empty() && context.out().is_json()) report("", false);
  TRY(check_plan(znodes, plan, options));
  if (plan.is_empty()) {
    return report(plan.skipped.empty()
                      ? "nothing to undo: the znodes are as they were before"
                      : "nothing was changed, because the remaining znodes are skipped",
                  !options.dry_run);
  }
  if (options.dry_run) return report(options.range + " would be undone: " + plan.summary(), false);
  const std::string repeat = "Run the same command again";
  if (!options.yes) {
    TRY(accept_cost("this undoes " + options.range + ": " + plan.summary(), false));
    const UndoPlan again = TRY(targets.plan(znodes, end));
    if (again.fingerprint() != plan.fingerprint() || !again.conflicts.empty()) {
      return failure(ExitCode::kConflict,
                     "nothing was changed: another client wrote one of the znodes after the plan "
                     "was shown. " +
                         repeat);
    }
    TRY(check_plan(znodes, again, options));
  }
  TRY(execute_rollback(context, znodes, plan, repeat));
  return report(options.range + " was undone: " + plan.summary(), true);
}

}  // namespace

Command undo_command() {
  return {
      "undo",
      group::kData,
      "take back the changes that history has listed",
      "`history` prints this command for the changes that it lists. Each of their znodes gets\n"
      "the data and ACL that it had before, or is removed if it was created. No other znode is\n"
      "touched, except for missing ancestors. Shows its plan and asks for confirmation. The\n"
      "exit code is 6 if one of the znodes has changed since, or if a lock is held above it.",
      "topoctl undo 0x16a1163b428a8\n"
      "topoctl undo 0x16a1163b428a1..0x16a1163b428a8 -r /vitess/global/keyspaces/customer\n"
      "topoctl undo 0x16a1163b42000..0x16a1163b43fff --by vitess --dry-run",
      with_options(declare_undo, run_undo),
      kOnOnePath};
}

}  // namespace topod::ctl
