// Commands that write a whole subtree: import and copy.
#include <algorithm>
#include <set>
#include <utility>

#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/history/evidence.h"
#include "tools/ctl/history/record_guard.h"
#include "tools/ctl/nodes/inheritance.h"
#include "tools/ctl/nodes/keeper.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/reports/gateway.h"
#include "tools/ctl/transfer/etcd_export.h"
#include "tools/ctl/transfer/omissions.h"
#include "tools/ctl/transfer/restore.h"
#include "tools/ctl/transfer/source.h"

namespace topod::ctl {

namespace {

struct ImportCommandOptions {
  std::string from;
  std::string to;
  std::string prefix;
  bool dry_run = false;
  bool fuzzy = false;
  bool other_ensemble = false;
  bool force = false;
  ImportOptions import;
};

void declare_import_flags(CLI::App& app, ImportCommandOptions& options) {
  app.add_flag("-n,--dry-run", options.dry_run, "show what would be done, and change nothing");
  app.add_flag("--overwrite", options.import.overwrite, "replace data and ACLs that differ");
  app.add_flag("--delete", options.import.remove, "remove znodes that the source does not have");
  app.add_flag("--other-ensemble", options.other_ensemble, kOtherEnsembleHelp);
  app.add_flag("--force", options.force, "also write old values over facts about a running Vitess");
}

void declare_import(CLI::App& app, ImportCommandOptions& options) {
  app.add_option("file", options.from, "output of export or etcdctl: a file, a directory, or -")
      ->type_name(kFileType)
      ->required();
  takes_paths(app.add_option("path", options.to, "destination path (default: the exported path)"));
  app.add_option("--prefix", options.prefix, "the prefix that etcdctl was given")
      ->type_name("PATH");
  declare_import_flags(app, options);
}

void declare_copy(CLI::App& app, ImportCommandOptions& options) {
  app.add_option("from", options.from, "/path, SERVERS/path, CONTEXT:/path or CELL:/path")
      ->type_name("SOURCE")
      ->required();
  app.add_option("to", options.to, "destination, in the same forms as the source")
      ->type_name("TARGET")
      ->required();
  declare_import_flags(app, options);
  app.add_flag("--fuzzy", options.fuzzy, "continue even if the source keeps changing");
}

std::string plan_summary(const ImportPlan& plan, size_t counted_up) {
  size_t counts[4] = {};
  for (const ImportStep& step : plan.steps) ++counts[static_cast<size_t>(step.kind)];
  std::string counted;
  if (counted_up > 0) {
    counted = ", sequence counters advanced: " + std::to_string(counted_up);
  }
  std::string kept;
  if (!plan.kept.empty()) {
    kept = ", " + std::to_string(plan.kept.size()) +
           " kept: ephemerals and their ancestors, such as " + plan.kept.front();
  }
  return std::to_string(counts[0]) + " created, " + std::to_string(counts[1]) + " updated, " +
         std::to_string(counts[2]) + " ACLs set, " + std::to_string(counts[3]) + " removed, " +
         std::to_string(plan.unchanged) + " unchanged, " + std::to_string(plan.ephemerals) +
         " ephemerals skipped" + counted + kept;
}

// What protects whatever does not bring its own access control list along.
Result<Acls> place_acls(Console& console, const Exported& wanted, Znodes& znodes,
                        const std::string& destination) {
  const bool has_parent = TRY(znodes.is_there(std::string(parent_of(destination))));
  const bool all_have_some = std::all_of(wanted.nodes.begin(), wanted.nodes.end(),
                                         [](const auto& one) { return one.second.has_acls; });
  return has_parent && all_have_some ? znodes.own_acls()
                                     : inherited_acls(console, znodes, destination);
}

// An export that shares a znode with its target, or with the target's history, holds old values.
// The values of another ensemble are current, as in a migration, and are not checked.
Result<RestoreVerdict> guard_import(const Target& target, const Source& destination,
                                    const Exported& wanted, bool is_own_past, ImportPlan& plan,
                                    bool force) {
  const auto is_record = [](const ImportStep& step) {
    return record_type_of(step.path).has_value();
  };
  if (!plan.conflicts.empty() || std::ranges::none_of(plan.steps, is_record))
    return RestoreVerdict();
  const Target own = TRY(target_of(target, destination));
  Ensembles ensembles(own);
  const GuardedPlan guarded{ensembles.selected(), &wanted, &plan};
  int64_t newest = 0;
  for (const auto& [relative, node] : wanted.nodes) newest = std::max(newest, node.stat.mzxid);
  const RecordEvidence evidence = read_evidence(ensembles, guarded, Zxid(newest), "");
  if (!is_own_past && !evidence.knows_old_values) return RestoreVerdict();
  return guard_records(ensembles, {guarded}, evidence, force);
}

void adapt_to_target(Console& console, Exported& wanted, const std::string& destination,
                     bool is_keeper) {
  std::erase_if(wanted.nodes, [&](const auto& node) {
    const std::string path = path_below(destination, node.first);
    if (announces_keeper(path)) console.warn(skipped_announcement_text(path));
    return announces_keeper(path) || (is_keeper && path == kKeeperPath);
  });
  if (!is_keeper) return;
  for (auto& [relative, node] : wanted.nodes) {
    node.is_container = false;
    node.ttl_ms.reset();
  }
}

// Keeper accepts an ACL with a scheme that it does not know, and drops that entry.
Result<void> check_stored_acls(Znodes& znodes, const Exported& wanted,
                               const std::string& destination) {
  const Exported stored = TRY(read_target(znodes, destination));
  for (const auto& [relative, node] : stored.nodes) {
    const auto source = wanted.nodes.find(relative);
    if (source == wanted.nodes.end() || !source->second.has_acls || source->second.is_ephemeral ||
        source->second.acls == node.acls) {
      continue;
    }
    return failure(ExitCode::kFindings,
                   path_below(destination, relative) +
                       ": Keeper stored another ACL than the source has, because it lacks a "
                       "scheme. `topoctl diff` lists all such znodes");
  }
  return {};
}

// Counts the znodes whose data version differs from the source's once the plan is done.
size_t other_versions(const Exported& wanted, const Exported& there, const ImportPlan& plan) {
  std::set<std::string_view> updated;
  for (const ImportStep& step : plan.steps) {
    if (step.kind == ImportStep::Kind::kUpdate) updated.insert(step.relative);
  }
  return static_cast<size_t>(std::ranges::count_if(wanted.nodes, [&](const auto& node) {
    const auto before = there.nodes.find(node.first);
    int64_t version = before == there.nodes.end() ? 0 : before->second.stat.version;
    if (updated.contains(node.first)) ++version;
    return !node.second.is_ephemeral && version != node.second.stat.version;
  }));
}

Json low_counters_json(const std::vector<CounterGoal>& low) {
  Json json = Json::array();
  for (const CounterGoal& goal : low) json.push_back({{"path", goal.path}, {"next", goal.current}});
  return json;
}

// `source` is null for a file.
Result<int> bring(const Target& target, Exported wanted, const Znodes* source, const Source& place,
                  const ImportCommandOptions& options) {
  const std::string& destination = place.path;
  Znodes& znodes = *TRY(connect(target, place));
  TRY(must_be_same_cluster(target.console(), options.from, wanted.cluster, znodes,
                           options.other_ensemble));
  const bool is_keeper = znodes.client().is_keeper();
  adapt_to_target(target.console(), wanted, destination, is_keeper);
  const auto there = TRY(read_target(znodes, destination));
  make_leased_parents_directories(wanted, there, options.import.remove);
  if (wanted.is_from_etcd && options.import.remove) drop_mirrored_leases(wanted, there);
  const auto above = TRY(place_acls(target.console(), wanted, znodes, destination));
  take_acls_of_place(wanted, there, above);
  ImportPlan plan = plan_import(wanted, there, destination, options.import);
  const bool is_own_past = std::ranges::any_of(there.nodes, [&](const auto& now) {
    const auto then = wanted.nodes.find(now.first);
    return source == &znodes ||
           (then != wanted.nodes.end() && is_same_znode(then->second.stat, now.second.stat));
  });
  const auto verdict = TRY(guard_import(target, place, wanted, is_own_past, plan, options.force));
  Json json = plan_json(plan, !options.dry_run);
  add_verdict(json, verdict);
  std::vector<CounterGoal> low;
  if (options.dry_run) {
    low = TRY(predict_low_counters(target.console(), znodes, plan.counts));
    json["lowCounts"] = low_counters_json(low);
    target.console().print(plan_table(plan), json);
  }
  target.console().flush();
  TRY(announce(target.console(), verdict, options.force));
  if (options.dry_run) {
    for (const CounterGoal& goal : low) target.console().warn(goal.low_text());
    if (!plan.conflicts.empty()) return static_cast<int>(ExitCode::kConflict);
    return low.empty() ? kDone : static_cast<int>(ExitCode::kFindings);
  }
  if (!plan.conflicts.empty()) {
    return failure(ExitCode::kConflict,
                   std::to_string(plan.conflicts.size()) +
                       " znodes already exist with different content, starting with " +
                       plan.conflicts.front() +
                       "; nothing was done. See --dry-run and --overwrite");
  }
  low = TRY(execute(target, znodes, plan, wanted, above,
                    "Run the same command again to continue (import and copy need "
                    "--overwrite if they were setting ACLs)"));
  for (const ImportStep& step : plan.steps) {
    // Only a backup tells that the znode was persistent.
    if (!wanted.is_backup || is_keeper || step.kind != ImportStep::Kind::kUpdate) continue;
    if (step.path == "/" ||
        !may_update_container(wanted.nodes.at(step.relative), there.nodes.at(step.relative))) {
      continue;
    }
    const auto made = make_persistent(znodes, step.path, target.timeout_ms());
    if (!made) target.console().warn(possible_container_text(step.path, made.error().what));
  }
  json["lowCounts"] = low_counters_json(low);
  const Omissions omissions{.versions = other_versions(wanted, there, plan),
                            .ephemerals = plan.ephemerals,
                            .loses_types = !wanted.is_from_etcd && (!wanted.is_backup || is_keeper),
                            .loses_null = is_keeper,
                            .is_from_etcd = wanted.is_from_etcd};
  json["notCarriedOver"] = omissions.json();
  target.console().print_done(
      destination + ": " + plan_summary(plan, plan.counts.size() - low.size()), json);
  target.console().note(omissions.text());
  target.console().flush();
  TRY(refuse_low_counters(target.console(), low));
  if (is_keeper) TRY(check_stored_acls(znodes, wanted, destination));
  return kDone;
}

Result<int> run_import(const Target& target, const ImportCommandOptions& options) {
  auto wanted = TRY(read_export(options.from));
  if (!options.prefix.empty()) {
    const std::string prefix = without_slash(options.prefix);
    if (wanted.is_from_etcd) TRY(refuse_siblings(wanted, prefix));
    if (!wanted.is_from_etcd || !is_within(wanted.root, prefix)) {
      return failure(ExitCode::kUsage,
                     "--prefix needs the output of etcdctl, and all its keys must be below " +
                         prefix + "; nothing was done");
    }
    widen_to_prefix(wanted, prefix);
  }
  if (const std::string trouble = acl_trouble(wanted); !trouble.empty()) {
    return failure(ExitCode::kUsage, options.from + ": " + trouble + "; nothing was done");
  }
  const std::string destination = options.to.empty() ? wanted.root : options.to;
  if (const std::string trouble = path_trouble(destination); !trouble.empty()) {
    return failure(ExitCode::kUsage, trouble);
  }
  for (const auto& [relative, node] : wanted.nodes) {
    const std::string trouble = node.is_ephemeral ? "" : hash_trouble(node.acls);
    if (trouble.empty()) continue;
    target.console().warn(path_below(destination, relative) + ": " + trouble);
    break;  // one such entry stands in many lists
  }
  return bring(target, std::move(wanted), nullptr, {Source::Kind::kHere, "", destination}, options);
}

Result<int> run_copy(const Target& target, const ImportCommandOptions& options) {
  const auto destination = TRY(find_source(target, options.to));
  if (destination.kind == Source::Kind::kFile) {
    return failure(ExitCode::kUsage,
                   options.to + " is not a path on a server; to write a file, use export");
  }
  if (const std::string trouble = path_trouble(destination.path); !trouble.empty()) {
    return failure(ExitCode::kUsage, trouble);
  }
  const auto from = TRY(find_source(target, options.from));
  TRY(check_cell(target, from, destination));
  if (options.fuzzy && from.kind == Source::Kind::kFile) {
    return failure(ExitCode::kUsage, options.from + " is a file and cannot change: remove --fuzzy");
  }
  auto wanted = TRY(read_source(target, from, options.fuzzy));
  if (const std::string trouble = acl_trouble(wanted); !trouble.empty()) {
    return failure(ExitCode::kForbidden, trouble + "; nothing was done");
  }
  const Znodes* source = from.kind == Source::Kind::kFile ? nullptr : TRY(connect(target, from));
  return bring(target, std::move(wanted), source, destination, options);
}

}  // namespace

std::vector<Command> import_commands() {
  return {
      {"import", group::kCopies, "load the output of export or etcdctl into a server",
       "Nothing is done if a znode exists with different content, unless you give --overwrite.\n"
       "Znodes get new versions and timestamps, because clients cannot set them; `topoctl "
       "restore`\n"
       "preserves them. Ephemeral znodes are skipped, and --delete keeps them and their "
       "ancestors.\n"
       "Containers and TTL nodes keep their type if they come from a backup, and become "
       "persistent\n"
       "if they come from export. Sequence counters are carried over, and the exit code is 7 if\n"
       "one stays low.\n\n"
       "From etcd, import reads the output of `etcdctl get --prefix PATH -w json` and skips keys\n"
       "with a lease. --delete removes permanent copies of such keys. The exported path is "
       "--prefix,\n"
       "or else the deepest one that all keys share.",
       "topoctl import --dry-run vitess.json\n"
       "topoctl import vitess.json /vitess-copy\n"
       "etcdctl get --prefix /vitess/ -w json | topoctl import -\n"
       "topoctl import --overwrite --delete ./vitess",
       with_options(declare_import, run_import)},
      {"copy", group::kCopies, "copy a subtree within a server or to another one",
       "Works like export followed by import: ephemeral znodes are skipped, and containers and "
       "TTL\n"
       "nodes become persistent unless they come from a backup. Requires credentials that can "
       "read\n"
       "the ACLs unmasked.",
       "topoctl copy /vitess/global /vitess/global-before\n"
       "topoctl copy old1:2181,old2:2181/vitess production:/vitess --dry-run\n"
       "topoctl copy old1:2181/vitess production:/vitess --overwrite && \\\n"
       "    topoctl diff old1:2181/vitess production:/vitess",
       with_options(declare_copy, run_copy)},
  };
}

}  // namespace topod::ctl
