// Commands that take subtrees from one place to another: export, import, copy, diff.
#include <algorithm>
#include <utility>

#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/data/inheritance.h"
#include "tools/ctl/data/sequence.h"
#include "tools/ctl/data/value.h"
#include "tools/ctl/transfer/compare.h"
#include "tools/ctl/transfer/importer.h"
#include "tools/ctl/transfer/source.h"

namespace topod::ctl {

namespace {

std::string consistency_text(const Exported& exported) {
  const std::string zxid = hex_number(exported.zxid.value());
  return exported.at_one_zxid ? "as of zxid " + zxid : "not of one moment, up to zxid " + zxid;
}

// ---- export ------------------------------------------------------------------------------------

struct ExportOptions {
  std::string path = "/";
  std::string file = "-";
  bool directory = false;
  bool decode = false;
  bool fuzzy = false;
  bool masked = false;
};

void declare_export(CLI::App& app, ExportOptions& options) {
  add_path(app, options.path)->required();
  app.add_option("file", options.file, "where to: a file, or - for standard output")
      ->type_name(kFileType);
  auto* directory =
      app.add_flag("--dir", options.directory, "make a directory with a file for each znode");
  app.add_flag("--decode", options.decode, "Vitess's records as JSON instead of their bytes")
      ->excludes(directory);
  app.add_flag("--fuzzy", options.fuzzy, "go on if the subtree does not hold still");
  app.add_flag("--masked", options.masked,
               "go on if ACLs are not shown whole; import refuses them");
}

Result<int> run_export(Context& context, const ExportOptions& options) {
  if (options.directory && is_standard_output(options.file)) {
    return failure(ExitCode::kUsage, "--dir needs the name of a directory");
  }
  const auto znodes = TRY(context.znodes());
  auto subtree = TRY(read_subtree(*znodes, options.path, options.fuzzy));
  const Exported result = exported(std::move(subtree));
  // Better no file than one that turns out to be of no use when it is needed.
  if (const std::string trouble = acl_trouble(result); !trouble.empty() && !options.masked) {
    return failure(ExitCode::kForbidden, trouble + "; nothing was written. See --masked");
  }
  const std::string time = time_text(wall_ms() / 1'000);
  if (is_standard_output(options.file)) {
    context.out().print_json(to_json(result, options.decode, time));
  } else {
    TRY(write_export(result, options.file, options.directory, options.decode, time));
    context.out().print_done(std::to_string(result.nodes.size()) + " znodes of " + options.path +
                                 " written to " + options.file + ", " + consistency_text(result),
                             {{"file", options.file},
                              {"znodes", result.nodes.size()},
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
  ImportOptions import;
};

void declare_import_flags(CLI::App& app, ImportCommandOptions& options) {
  app.add_flag("-n,--dry-run", options.dry_run, "say what would be done");
  app.add_flag("--overwrite", options.import.overwrite, "replace data and ACLs that differ");
  app.add_flag("--delete", options.import.remove, "remove what the source does not have");
}

void declare_import(CLI::App& app, ImportCommandOptions& options) {
  app.add_option("file", options.from, "what export or etcdctl wrote: a file, a directory, or -")
      ->type_name(kFileType)
      ->required();
  takes_paths(
      app.add_option("path", options.to, "where to; without it the path that was exported"));
  declare_import_flags(app, options);
}

void declare_copy(CLI::App& app, ImportCommandOptions& options) {
  app.add_option("from", options.from, "/path, SERVERS/path, SPHERE:/path or CELL:/path")
      ->type_name("SOURCE")
      ->required();
  app.add_option("to", options.to, "the same")->type_name("TARGET")->required();
  declare_import_flags(app, options);
  app.add_flag("--fuzzy", options.fuzzy, "go on if the source does not hold still");
}

Json plan_json(const ImportPlan& plan, bool done) {
  Json json;
  json["done"] = done;
  json["steps"] = Json::array();
  for (const ImportStep& step : plan.steps) {
    json["steps"].push_back({{"step", name_of(step.kind)}, {"path", step.path}});
  }
  json["counts"] = Json::array();
  for (const ImportCount& count : plan.counts) {
    json["counts"].push_back({{"path", count.path}, {"next", count.next}});
  }
  json["conflicts"] = plan.conflicts;
  json["unchanged"] = plan.unchanged;
  json["ephemeralsLeftOut"] = plan.ephemerals;
  json["kept"] = plan.kept;
  return json;
}

std::string plan_summary(const ImportPlan& plan, size_t counted_up) {
  size_t counts[4] = {};
  for (const ImportStep& step : plan.steps) ++counts[static_cast<size_t>(step.kind)];
  std::string counted;
  if (counted_up > 0) {
    counted = ", numbers of sequential names go on: " + std::to_string(counted_up);
  }
  std::string kept;
  if (!plan.kept.empty()) {
    kept = ", " + std::to_string(plan.kept.size()) +
           " kept: ephemerals and what is above them, such as " + plan.kept.front();
  }
  return std::to_string(counts[0]) + " created, " + std::to_string(counts[1]) + " updated, " +
         std::to_string(counts[2]) + " ACLs set, " + std::to_string(counts[3]) + " removed, " +
         std::to_string(plan.unchanged) + " unchanged, " + std::to_string(plan.ephemerals) +
         " ephemerals left out" + counted + kept;
}

// Numbers that begin anew where others are in use already.
void warn_of_count(const Context& context, const ImportCount& count, const std::string& why) {
  context.warn(
      count.path + ": the next sequential child gets number " + std::to_string(count.before) +
      ", where it came from it is " + std::to_string(count.next) + ": " + why +
      ". It comes before those that are there, and a name that is there already is refused "
      "(NodeExists)");
}

// What protects whatever does not bring its own access control list along.
Result<Acls> place_acls(Context& context, const Exported& wanted, Znodes& znodes,
                        const std::string& target) {
  const bool has_parent = TRY(znodes.is_there(std::string(parent_of(target))));
  const bool all_have_some = std::all_of(wanted.nodes.begin(), wanted.nodes.end(),
                                         [](const auto& one) { return one.second.has_acls; });
  return has_parent && all_have_some ? znodes.own_acls() : inherited_acls(context, znodes, target);
}

Result<int> bring(Context& context, Exported wanted, Znodes& znodes, const std::string& target,
                  const ImportCommandOptions& options) {
  // A key with a lease may have others below it: a directory takes its place.
  for (auto& [relative, node] : wanted.nodes) {
    if (!node.is_ephemeral || !has_children(wanted, relative)) continue;
    node.is_ephemeral = false;
    node.data.reset();
  }
  const auto there = TRY(read_target(znodes, target));
  const auto above = TRY(place_acls(context, wanted, znodes, target));
  take_acls_of_place(wanted, there, above);
  const ImportPlan plan = plan_import(wanted, there, target, options.import);
  if (options.dry_run) {
    Table table({"STEP", "PATH"});
    for (const ImportStep& step : plan.steps) table.add({name_of(step.kind), step.path});
    for (const std::string& path : plan.conflicts) {
      table.add({Cell("conflict", Colour::kBad), path});
    }
    for (const std::string& path : plan.kept) table.add({"keep", path});
    for (const ImportCount& count : plan.counts) table.add({"count", count.path});
    context.out().print(table, plan_json(plan, false));
    for (const ImportCount& count : plan.counts) {
      if (count.next - count.before > kCountedUpMax) warn_of_count(context, count, kTooFarToCount);
    }
    return plan.conflicts.empty() ? kDone : static_cast<int>(ExitCode::kConflict);
  }
  if (!plan.conflicts.empty()) {
    return failure(ExitCode::kConflict,
                   std::to_string(plan.conflicts.size()) +
                       " znodes are there with other content, " + plan.conflicts.front() +
                       " is the first; nothing was done. See --dry-run and --overwrite");
  }
  const auto left = TRY(execute(znodes, plan, wanted, above));
  Json json = plan_json(plan, true);
  json["lowCounts"] = Json::array();
  for (const ImportLeft& one : left) {
    json["lowCounts"].push_back({{"path", one.count.path}, {"next", one.count.before}});
  }
  const size_t counted_up = plan.counts.size() - left.size();
  context.out().print_done(target + ": " + plan_summary(plan, counted_up), json);
  for (const ImportLeft& one : left) warn_of_count(context, one.count, one.why);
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
  const auto znodes = TRY(context.znodes());
  return bring(context, std::move(wanted), *znodes, target, options);
}

Result<int> run_copy(Context& context, const ImportCommandOptions& options) {
  const auto target = TRY(find_source(context, options.to));
  if (target.kind == Source::Kind::kFile) {
    return failure(ExitCode::kUsage, options.to + " is no place on a server; see export");
  }
  if (const std::string trouble = path_trouble(target.path); !trouble.empty()) {
    return failure(ExitCode::kUsage, trouble);
  }
  const auto from = TRY(find_source(context, options.from));
  TRY(check_cell(context, from, target));
  if (options.fuzzy && from.kind == Source::Kind::kFile) {
    return failure(ExitCode::kUsage,
                   options.from + " is a file, which holds still: leave --fuzzy out");
  }
  auto wanted = TRY(read_source(context, from, options.fuzzy));
  if (const std::string trouble = acl_trouble(wanted); !trouble.empty()) {
    return failure(ExitCode::kForbidden, trouble + "; nothing was done");
  }
  const auto znodes = TRY(connect(context, target));
  return bring(context, std::move(wanted), *znodes, target.path, options);
}

// ---- diff --------------------------------------------------------------------------------------

struct DiffOptions {
  std::string left;
  std::string right;
  bool names_only = false;
  bool no_acls = false;
  CompareOptions compare;
};

void declare_diff(CLI::App& app, DiffOptions& options) {
  const char* what =
      "/path, SERVERS/path, SPHERE:/path, CELL:/path, or file:NAME of an export or backup";
  app.add_option("left", options.left, what)->type_name("SOURCE")->required();
  app.add_option("right", options.right, what)->type_name("SOURCE")->required();
  app.add_flag("-q,--names-only", options.names_only, "which znodes differ, not how");
  app.add_flag("--ignore-acls", options.no_acls, "compare data only");
  app.add_flag("--ephemerals", options.compare.ephemerals, "compare ephemeral znodes, too");
  app.add_flag("--counts", options.compare.counts,
               "compare the numbers that sequential names go on with, too");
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
  constexpr size_t kContext = 2;
  return line_diff(content_of(left, difference), content_of(right, difference), kContext);
}

void print_difference(Output& out, const Difference& difference,
                      const std::vector<std::string>& lines) {
  const std::string path = difference.path.empty() ? "/" : difference.path;
  out.print_coloured_line(
      {Cell(std::string(name_of(difference.kind)) + "  " + path, Colour::kTitle)});
  for (const std::string& line : lines) {
    const Colour colour = line.front() == '-'   ? Colour::kBad
                          : line.front() == '+' ? Colour::kGood
                                                : Colour::kNone;
    out.print_coloured_line({"  ", Cell(line, colour)});
  }
}

Result<int> run_diff(Context& context, const DiffOptions& options) {
  TRY(check_cell(context, parse_source(options.left), parse_source(options.right)));
  const auto left = TRY(find_source(context, options.left).and_then([&](const Source& source) {
    return read_source(context, source, true);
  }));
  const auto right = TRY(find_source(context, options.right).and_then([&](const Source& source) {
    return read_source(context, source, true);
  }));
  for (const Exported* side : {&left, &right}) {
    if (!side->at_one_zxid) {
      context.warn(side->root +
                   " was written to meanwhile: what is shown may be of different "
                   "moments");
    }
  }
  CompareOptions compare_options = options.compare;
  compare_options.acls = !options.no_acls;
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
  if (differences.empty()) out.note("they do not differ");
  return differences.empty() ? kDone : kFound;
}

}  // namespace

std::vector<Command> transfer_commands() {
  return {
      {"export", group::kCopies, "a subtree into a file or a directory, at one zxid",
       "Data, ACLs, versions, at one zxid, over the network. A subtree that fits into one answer\n"
       "of 4 MiB may be written to meanwhile, as long as its znodes stay the same; a larger one\n"
       "must hold still for as long as reading it takes. Over the network containers and TTL "
       "nodes\n"
       "look like permanent ones, and so they are written. `topoctl backup` has no such limits.\n"
       "Who may not administer a znode is shown x instead of the hashes in its ACL: then nothing\n"
       "is written, unless --masked is given. Import takes that file once the hashes are put in.\n"
       "Of a server without a quorum, which serves reads only, the data may be old: then there is\n"
       "a warning on standard error, and the exit code is 0 all the same.",
       "topoctl export /vitess vitess.json\n"
       "topoctl export --decode /vitess/global | jq '.znodes[] | select(.type == \"Shard\")'\n"
       "topoctl export --dir /vitess ./vitess && git -C ./vitess init",
       reading(declare_export, run_export)},
      {"import", group::kCopies, "what export or etcdctl wrote, into a server",
       "Nothing is done if a znode is there with other content, unless --overwrite is given.\n"
       "Versions and times become new ones, for no client can set them: `topoctl restore` keeps\n"
       "them. Ephemeral znodes are left out, and --delete keeps them and what is above them.\n"
       "Containers and TTL nodes stay what they are if they come from a backup, and become\n"
       "permanent if they come from export. Sequential names go on with the next number; where\n"
       "that is more than a million away, a warning says which number comes instead.\n"
       "Of etcd it takes what `etcdctl get --prefix PATH -w json` prints, without keys that have\n"
       "a lease. Their path is the deepest one that all have in common.",
       "topoctl import --dry-run vitess.json\n"
       "topoctl import vitess.json /vitess-copy\n"
       "etcdctl get --prefix /vitess -w json | topoctl import -\n"
       "topoctl import --overwrite --delete ./vitess",
       with_options(declare_import, run_import)},
      {"copy", group::kCopies, "a subtree from one server to another",
       "As export and import do it: ephemeral znodes are left out, containers and TTL nodes "
       "become\n"
       "permanent, except from a backup. It takes credentials that show the ACLs whole.",
       "topoctl copy /vitess/global /vitess/global-before\n"
       "topoctl copy old1:2181,old2:2181/vitess production:/vitess --dry-run\n"
       "topoctl copy old1:2181/vitess production:/vitess --overwrite && \\\n"
       "    topoctl diff old1:2181/vitess production:/vitess",
       with_options(declare_copy, run_copy)},
      {"diff", group::kCopies,
       "what differs between two subtrees, decoded; exit code 7 if anything does",
       "Data and ACLs are compared, versions and times are not, and the numbers of sequential "
       "names\n"
       "only with --counts. A masked-acl may be the same or\n"
       "not: its hashes are shown only to who may administer the znode.\n"
       "Of a server without a quorum, which serves reads only, the data may be old: then there is\n"
       "a warning on standard error, and the exit code is 0 or 7 all the same.",
       "topoctl diff vitess.json /vitess\n"
       "topoctl diff file:/backup/2026-11-23 /\n"
       "topoctl diff -q zone1: zone2:    # two cells, wherever they are\n"
       "topoctl diff old1:2181/vitess production:/vitess -o json",
       reading(declare_diff, run_diff)},
  };
}

}  // namespace topod::ctl
