// Commands that take subtrees from one place to another: export, import, copy, diff.
#include <algorithm>
#include <optional>
#include <utility>

#include "tools/ctl/archive/past.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/cli/walk.h"
#include "tools/ctl/nodes/inheritance.h"
#include "tools/ctl/nodes/sequence.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/reports/gateway.h"
#include "tools/ctl/transfer/compare.h"
#include "tools/ctl/transfer/importer.h"
#include "tools/ctl/transfer/record_guard.h"
#include "tools/ctl/transfer/restore.h"
#include "tools/ctl/transfer/source.h"

namespace topod::ctl {

namespace {

std::string consistency_text(const Subtree& subtree) {
  const std::string zxid = hex_number(subtree.zxid.value());
  return subtree.at_one_zxid ? "as of zxid " + zxid
                             : "not a consistent snapshot, up to zxid " + zxid;
}

// ---- export ------------------------------------------------------------------------------------

struct ExportOptions {
  std::string path = "/";
  std::string file = "-";
  bool directory = false;
  bool decode = false;
  bool fuzzy = false;
  bool masked = false;
  PastOptions past;
};

void declare_export(CLI::App& app, ExportOptions& options) {
  add_path_or_key(app, options.path)->required();
  app.add_option("file", options.file, "output file, or - for standard output (default: -)")
      ->type_name(kFileType);
  auto* directory =
      app.add_flag("--dir", options.directory, "write a directory with one file per znode");
  app.add_flag("--decode", options.decode, "write Vitess records as JSON instead of raw bytes")
      ->excludes(directory);
  app.add_flag("--fuzzy", options.fuzzy, "continue even if the subtree keeps changing");
  app.add_flag("--masked", options.masked,
               "continue even if ACL hashes are masked; import rejects such a file");
  add_past_options(app, options.past);
}

// A past tree does not change, so one walk is consistent.
Result<Subtree> stream_past(Past past, const std::string& root, const SubtreeSink& sink) {
  Subtree subtree{root, past.tree.state.applied, true, {}};
  const auto znodes = znodes_of(std::make_shared<Past>(std::move(past)));
  const auto add = [&](Znode& znode, const WalkPosition&) { return sink.add(std::move(znode)); };
  sink.begin();
  TRY(walk_subtree(*znodes, root, {.with_data = true, .with_acls = true}, {.enter = add}));
  return subtree;
}

Result<int> run_export(Context& context, const ExportOptions& options) {
  if (options.directory && is_standard_output(options.file)) {
    return failure(ExitCode::kUsage, "--dir needs the name of a directory");
  }
  const ExportWriter::Target target{options.file, options.directory, options.decode};
  std::optional<ExportWriter> writer;
  const SubtreeSink sink{[&] { writer.emplace(options.path, target); },
                         [&](Znode znode) { return writer->add(std::move(znode)); }};
  Subtree result;
  int64_t time_ms = wall_ms();
  if (options.past.is_set()) {
    Past past = TRY(load_past(context, options.past, {options.path}));
    time_ms = past.time_ms;
    result = TRY(stream_past(std::move(past), options.path, sink));
  } else {
    const auto znodes = TRY(context.znodes());
    result = TRY(stream_subtree(*znodes, options.path, options.fuzzy, sink));
  }
  // Better no file than one that turns out to be of no use when it is needed.
  if (const std::string trouble = writer->acl_trouble(); !trouble.empty() && !options.masked) {
    return failure(ExitCode::kForbidden, trouble + "; nothing was written. See --masked");
  }
  TRY(writer->finish(result, time_text(time_ms / 1'000), context.out()));
  if (!is_standard_output(options.file)) {
    context.out().print_done(std::to_string(writer->size()) + " znodes of " + options.path +
                                 " written to " + options.file + ", " + consistency_text(result),
                             {{"file", options.file},
                              {"znodes", writer->size()},
                              {"zxid", hex_number(result.zxid.value())},
                              {"atOneZxid", result.at_one_zxid}});
  }
  return kDone;
}

// ---- import and copy ---------------------------------------------------------------------------

struct ImportCommandOptions {
  std::string from;
  std::string to;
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
Result<Acls> place_acls(Context& context, const Exported& wanted, Znodes& znodes,
                        const std::string& target) {
  const bool has_parent = TRY(znodes.is_there(std::string(parent_of(target))));
  const bool all_have_some = std::all_of(wanted.nodes.begin(), wanted.nodes.end(),
                                         [](const auto& one) { return one.second.has_acls; });
  return has_parent && all_have_some ? znodes.own_acls() : inherited_acls(context, znodes, target);
}

// An export that shares a znode with its target holds that tree's old values. The values of another
// ensemble are current, as in a migration.
bool is_own_past(const Exported& wanted, const Exported& there) {
  return std::ranges::any_of(wanted.nodes, [&](const auto& one) {
    const auto now = there.nodes.find(one.first);
    const Stat& then = one.second.stat;
    return now != there.nodes.end() && then.czxid != 0 && then.czxid == now->second.stat.czxid &&
           then.ctime_ms == now->second.stat.ctime_ms;
  });
}

Result<RestoreVerdict> guard_import(Context& context, const Source& target, const Exported& wanted,
                                    ImportPlan& plan, bool force) {
  Context own = TRY(context_of(context, target));
  Ensembles ensembles(own);
  return guard_records(ensembles, {{ensembles.selected(), &wanted, &plan}}, {}, force);
}

// `source` is null for a file.
Result<int> bring(Context& context, Exported wanted, const Znodes* source, const Source& place,
                  const ImportCommandOptions& options) {
  const std::string& target = place.path;
  Znodes& znodes = *TRY(connect(context, place));
  TRY(must_be_same_cluster(context, options.from, wanted.cluster, znodes, options.other_ensemble));
  const auto there = TRY(read_target(znodes, target));
  make_leased_parents_directories(wanted, there, options.import.remove);
  const auto above = TRY(place_acls(context, wanted, znodes, target));
  take_acls_of_place(wanted, there, above);
  ImportPlan plan = plan_import(wanted, there, target, options.import);
  RestoreVerdict verdict;
  const auto is_record = [](const ImportStep& step) {
    return record_type_of(step.path).has_value();
  };
  if (plan.conflicts.empty() && std::ranges::any_of(plan.steps, is_record) &&
      ((source == &znodes && !there.nodes.empty()) || is_own_past(wanted, there))) {
    verdict = TRY(guard_import(context, place, wanted, plan, options.force));
  }
  Json json = plan_json(plan, !options.dry_run);
  add_verdict(json, verdict);
  if (options.dry_run) context.out().print(plan_table(plan), json);
  context.out().flush();
  TRY(announce(context, verdict, options.force));
  if (options.dry_run) {
    for (const ImportCount& count : plan.counts) {
      if (count.next - count.before <= kCountedUpMax) continue;
      context.warn(low_count_text(count, kTooFarToCount));
    }
    return plan.conflicts.empty() ? kDone : static_cast<int>(ExitCode::kConflict);
  }
  if (!plan.conflicts.empty()) {
    return failure(ExitCode::kConflict,
                   std::to_string(plan.conflicts.size()) +
                       " znodes already exist with different content, starting with " +
                       plan.conflicts.front() +
                       "; nothing was done. See --dry-run and --overwrite");
  }
  const auto left = TRY(execute(znodes, plan, wanted, above,
                                "Run the same command again to continue (import and copy need "
                                "--overwrite if they were setting ACLs)"));
  for (const ImportStep& step : plan.steps) {
    // Only a backup tells that the znode was persistent.
    if (!wanted.is_backup || step.kind != ImportStep::Kind::kUpdate) continue;
    if (step.path == "/" ||
        !may_update_container(wanted.nodes.at(step.relative), there.nodes.at(step.relative))) {
      continue;
    }
    const auto made = make_persistent(znodes, step.path, context.timeout_ms());
    if (!made) context.warn(possible_container_text(step.path, made.error().what));
  }
  json["lowCounts"] = Json::array();
  for (const ImportLeft& one : left) {
    json["lowCounts"].push_back({{"path", one.count.path}, {"next", one.count.before}});
  }
  const size_t counted_up = plan.counts.size() - left.size();
  context.out().print_done(target + ": " + plan_summary(plan, counted_up), json);
  for (const ImportLeft& one : left) context.warn(low_count_text(one.count, one.why));
  return kDone;
}

Result<int> run_import(Context& context, const ImportCommandOptions& options) {
  auto wanted = TRY(read_export(options.from));
  if (const std::string trouble = acl_trouble(wanted); !trouble.empty()) {
    return failure(ExitCode::kUsage, options.from + ": " + trouble + "; nothing was done");
  }
  const std::string target = options.to.empty() ? wanted.root : options.to;
  if (const std::string trouble = path_trouble(target); !trouble.empty()) {
    return failure(ExitCode::kUsage, trouble);
  }
  for (const auto& [relative, node] : wanted.nodes) {
    const std::string trouble = node.is_ephemeral ? "" : hash_trouble(node.acls);
    if (trouble.empty()) continue;
    context.warn(path_below(target, relative) + ": " + trouble);
    break;  // one such entry stands in many lists
  }
  return bring(context, std::move(wanted), nullptr, {Source::Kind::kHere, "", target}, options);
}

Result<int> run_copy(Context& context, const ImportCommandOptions& options) {
  const auto target = TRY(find_source(context, options.to));
  if (target.kind == Source::Kind::kFile) {
    return failure(ExitCode::kUsage,
                   options.to + " is not a path on a server; to write a file, use export");
  }
  if (const std::string trouble = path_trouble(target.path); !trouble.empty()) {
    return failure(ExitCode::kUsage, trouble);
  }
  const auto from = TRY(find_source(context, options.from));
  TRY(check_cell(context, from, target));
  if (options.fuzzy && from.kind == Source::Kind::kFile) {
    return failure(ExitCode::kUsage, options.from + " is a file and cannot change: remove --fuzzy");
  }
  auto wanted = TRY(read_source(context, from, options.fuzzy));
  if (const std::string trouble = acl_trouble(wanted); !trouble.empty()) {
    return failure(ExitCode::kForbidden, trouble + "; nothing was done");
  }
  const Znodes* source = from.kind == Source::Kind::kFile ? nullptr : TRY(connect(context, from));
  return bring(context, std::move(wanted), source, target, options);
}

// ---- diff --------------------------------------------------------------------------------------

struct DiffOptions {
  std::string left;
  std::string right;
  bool names_only = false;
  bool no_acls = false;
  CompareOptions compare;
  PastOptions past;
};

void declare_diff(CLI::App& app, DiffOptions& options) {
  const char* what =
      "/path, SERVERS/path, CONTEXT:/path, CELL:/path or file:NAME (export or backup)";
  app.add_option("left", options.left, what)->type_name("SOURCE")->required();
  app.add_option("right", options.right,
                 "the same (default with --at or --from: the path as it is now)")
      ->type_name("SOURCE");
  app.add_flag("-q,--names-only", options.names_only, "list only the paths that differ");
  app.add_flag("--ignore-acls", options.no_acls, "compare data only");
  app.add_flag("--ephemerals", options.compare.ephemerals, "also compare ephemeral znodes");
  app.add_flag("--counts", options.compare.counts, "also compare sequence counters");
  add_past_options(app, options.past);
}

std::string content_of(const Exported& exported, const Difference& difference) {
  const auto found = exported.nodes.find(difference.path);
  if (found == exported.nodes.end()) return {};
  using Kind = Difference::Kind;
  if (difference.kind == Kind::kCount) {
    return "next sequential name: " + std::to_string(found->second.children_created) + "\n";
  }
  if (difference.kind != Kind::kAcl && difference.kind != Kind::kMaskedAcl) {
    return value_text(path_below(exported.root, difference.path), found->second.data);
  }
  std::string text;
  for (const Acl& acl : found->second.acls) text += acl_text(acl) + "\n";
  return text;
}

std::vector<std::string> shown_lines(const Exported& left, const Exported& right,
                                     const Difference& difference) {
  if (difference.kind == Difference::Kind::kData) {
    const client::Data& before = left.nodes.at(difference.path).data;
    const client::Data& after = right.nodes.at(difference.path).data;
    if (before.value_or("") == after.value_or("")) {
      return {before ? "-(empty)" : "-(null)", after ? "+(empty)" : "+(null)"};
    }
  }
  return line_diff(content_of(left, difference), content_of(right, difference), kDiffContext);
}

void print_difference(Output& out, const Difference& difference,
                      const std::vector<std::string>& lines) {
  const std::string path = difference.path.empty() ? "/" : difference.path;
  out.print_coloured_line(
      {Cell(std::string(name_of(difference.kind)) + "  " + path, Colour::kTitle)});
  for (const std::string& line : lines) {
    out.print_coloured_line({"  ", Cell(line, colour_of_diff(line))});
  }
}

Result<Exported> read_side(Context& context, const std::string& word) {
  const Source source = TRY(find_source(context, word));
  return read_source(context, source, true);
}

// Returns the left and the right side. With --at or --from, the left one is in the past tree.
Result<std::pair<Exported, Exported>> read_sides(Context& context, const DiffOptions& options) {
  Source source = parse_source(options.left);
  // Only a znode has a past, so a word that is no path is an etcd key.
  if (options.past.is_set() && options.left.find(':') == std::string::npos) {
    source = {Source::Kind::kHere, "", path_of_operand(options.left)};
  }
  if (options.past.is_set() ? source.kind != Source::Kind::kHere : options.right.empty()) {
    return failure(ExitCode::kUsage, "give two sources, or a znode path with --at or --from");
  }
  if (!options.past.is_set()) {
    TRY(check_cell(context, source, parse_source(options.right)));
    Exported left = TRY(read_side(context, options.left));
    Exported right = TRY(read_side(context, options.right));
    return std::pair(std::move(left), std::move(right));
  }
  context.route_by(source.path);
  const Past past = TRY(load_past(context, options.past, {source.path}));
  Exported left = exported(past.tree.state, source.path);
  const auto read_present = [&](Znodes* znodes) { return read_target(*znodes, source.path); };
  Exported right = TRY(options.right.empty() ? context.znodes().and_then(read_present)
                                             : read_side(context, options.right));
  if (left.nodes.empty() && right.nodes.empty()) {
    return failure(ExitCode::kNotFound, source.path + ": neither side has such a znode");
  }
  return std::pair(std::move(left), std::move(right));
}

Result<int> run_diff(Context& context, const DiffOptions& options) {
  const auto [left, right] = TRY(read_sides(context, options));
  for (const Exported* side : {&left, &right}) {
    if (!side->at_one_zxid) {
      context.warn(side->root +
                   " changed while it was read: the result is not a consistent snapshot");
    }
  }
  CompareOptions compare_options = options.compare;
  compare_options.acls = !options.no_acls;
  compare_options.keeps_null = options.past.is_set();
  const std::vector<Difference> differences = compare(left, right, compare_options);
  Output& out = context.out();
  Json json = Json::array();
  for (const Difference& difference : differences) {
    const auto lines =
        options.names_only ? std::vector<std::string>() : shown_lines(left, right, difference);
    json.push_back(
        {{"path", difference.path}, {"difference", name_of(difference.kind)}, {"lines", lines}});
    if (out.format() == Format::kTable) print_difference(out, difference, lines);
    if (out.format() == Format::kText) {
      out.print_data(std::string(name_of(difference.kind)) + "\t" + escaped_field(difference.path) +
                     "\n");
    }
  }
  if (out.is_json()) out.print_json(json);
  if (differences.empty()) out.note("no differences");
  return differences.empty() ? kDone : kFound;
}

}  // namespace

std::vector<Command> transfer_commands() {
  return {
      {"export", group::kCopies, "save a consistent snapshot of a subtree to a file or directory",
       "Reads data, ACLs and versions at one zxid, over the network. A subtree that fits in one 4\n"
       "MiB response may be written to during the export, as long as no znodes are added or\n"
       "removed. A larger subtree must not change while it is read. Containers and TTL nodes look\n"
       "persistent over the network, and are exported as such. `topoctl backup` has none of these\n"
       "limits.\n\n"
       "Without the admin permission on a znode, you see x instead of the hashes in its ACL.\n"
       "Nothing is written then, unless you give --masked; import accepts that file once the\n"
       "hashes are filled in. A read-only server without a quorum may return stale data: topoctl\n"
       "then warns on standard error, and the exit code is still 0.",
       "topoctl export /vitess vitess.json\n"
       "topoctl export --decode /vitess/global | jq '.znodes[] | select(.type == \"Shard\")'\n"
       "topoctl export --dir /vitess ./vitess && git -C ./vitess init",
       reading(declare_export, run_export)},
      {"import", group::kCopies, "load the output of export or etcdctl into a server",
       "Nothing is done if a znode exists with different content, unless you give --overwrite.\n"
       "Znodes get new versions and timestamps, because clients cannot set them; `topoctl "
       "restore`\n"
       "preserves them. Ephemeral znodes are skipped, and --delete keeps them and their "
       "ancestors.\n"
       "Containers and TTL nodes keep their type if they come from a backup, and become "
       "persistent\n"
       "if they come from export. Sequence counters are carried over; if a counter is more than a\n"
       "million ahead, a warning gives the number that is used instead.\n\n"
       "From etcd, import reads the output of `etcdctl get --prefix PATH -w json` and skips keys\n"
       "with a lease. The exported path is the deepest one that all keys share.",
       "topoctl import --dry-run vitess.json\n"
       "topoctl import vitess.json /vitess-copy\n"
       "etcdctl get --prefix /vitess -w json | topoctl import -\n"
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
      {"diff", group::kCopies, "compare two subtrees; the exit code is 7 if they differ",
       "Compares data and ACLs, but not versions or timestamps. Sequence counters are compared\n"
       "only with --counts. masked-acl means that the ACLs may or may not be equal: their hashes\n"
       "are visible only with the admin permission. A read-only server without a quorum may "
       "return\n"
       "stale data: topoctl then warns on standard error, and the exit code is still 0 or 7.",
       "topoctl diff vitess.json /vitess\n"
       "topoctl diff /vitess --at 1h    # what has changed since\n"
       "topoctl diff file:/backup/2026-11-23 /\n"
       "topoctl diff -q zone1: zone2:    # two cells, wherever they are\n"
       "topoctl diff old1:2181/vitess production:/vitess -o json",
       reading(declare_diff, run_diff)},
  };
}

}  // namespace topod::ctl
