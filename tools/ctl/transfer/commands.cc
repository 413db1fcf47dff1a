// Commands that read whole subtrees: export and diff.
#include <algorithm>
#include <optional>
#include <utility>

#include "tools/ctl/archive/past.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/walk.h"
#include "tools/ctl/nodes/value.h"
#include "tools/ctl/transfer/compare.h"
#include "tools/ctl/transfer/etcd_export.h"
#include "tools/ctl/transfer/importer.h"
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

Result<int> run_export(const Target& target, const ExportOptions& options) {
  if (options.directory && is_standard_output(options.file)) {
    return failure(ExitCode::kUsage, "--dir needs the name of a directory");
  }
  const ExportWriter::Target destination{options.file, options.directory, options.decode};
  std::optional<ExportWriter> writer;
  const SubtreeSink sink{[&] { writer.emplace(options.path, destination); },
                         [&](Znode znode) { return writer->add(std::move(znode)); }};
  Subtree result;
  int64_t time_ms = wall_ms();
  if (options.past.is_set()) {
    Past past = TRY(load_past(target, options.past, {options.path}));
    time_ms = past.time_ms;
    result = TRY(stream_past(std::move(past), options.path, sink));
  } else {
    const auto znodes = TRY(target.znodes());
    result = TRY(stream_subtree(*znodes, options.path, options.fuzzy, sink));
  }
  // Better no file than one that turns out to be of no use when it is needed.
  if (const std::string trouble = writer->acl_trouble(); !trouble.empty() && !options.masked) {
    return failure(ExitCode::kForbidden, trouble + "; nothing was written. See --masked");
  }
  TRY(writer->finish(result, time_text(time_ms / 1'000), target.console()));
  if (!is_standard_output(options.file)) {
    Json json = {{"file", options.file},
                 {"znodes", writer->size()},
                 {"zxid", hex_number(result.zxid.value())},
                 {"atOneZxid", result.at_one_zxid}};
    add_ensemble(json, target.cell_ensemble());
    target.console().print_done(std::to_string(writer->size()) + " znodes of " + options.path +
                                    " written to " + options.file + ", " +
                                    consistency_text(result) + zxid_suffix(target.cell_ensemble()),
                                json);
  }
  return kDone;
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
    return std::string("next sequential name: ") +
           (found->second.is_counter_exact ? "" : "at most ") +
           std::to_string(found->second.children_created) + "\n";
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

Result<Exported> read_side(const Target& target, const std::string& word) {
  const Source source = TRY(find_source(target, word));
  return read_source(target, source, true);
}

// Keys from etcd are compared at their own paths, if the other side includes those.
Result<void> align_keys(Exported& keys, const Exported& other) {
  if (!keys.is_from_etcd) return {};
  if (is_below(keys.root, other.root) &&
      other.nodes.contains(relative_to_root(other.root, keys.root))) {
    widen_to_prefix(keys, other.root);
  }
  return other.is_from_etcd ? Result<void>() : refuse_siblings(keys, other.root);
}

// Returns the left and the right side. With --at or --from, the left one is in the past tree.
Result<std::pair<Exported, Exported>> read_sides(const Target& target, const DiffOptions& options) {
  Source source = parse_source(options.left);
  // Only a znode has a past, so a word that is no path is an etcd key.
  if (options.past.is_set() && options.left.find(':') == std::string::npos) {
    source = {Source::Kind::kHere, "", path_of_operand(options.left)};
  }
  if (options.past.is_set() ? source.kind != Source::Kind::kHere : options.right.empty()) {
    return failure(ExitCode::kUsage, "give two sources, or a znode path with --at or --from");
  }
  if (!options.past.is_set()) {
    TRY(check_cell(target, source, parse_source(options.right)));
    Exported left = TRY(read_side(target, options.left));
    Exported right = TRY(read_side(target, options.right));
    TRY(align_keys(left, right));
    TRY(align_keys(right, left));
    return std::pair(std::move(left), std::move(right));
  }
  const Target routed = target.of_path(source.path);
  const Past past = TRY(load_past(routed, options.past, {source.path}));
  Exported left = exported(past.tree.state, source.path);
  const auto read_present = [&](Znodes* znodes) { return read_target(*znodes, source.path); };
  Exported right = TRY(options.right.empty() ? routed.znodes().and_then(read_present)
                                             : read_side(target, options.right));
  if (left.nodes.empty() && right.nodes.empty()) {
    return failure(ExitCode::kNotFound, source.path + ": neither side has such a znode");
  }
  return std::pair(std::move(left), std::move(right));
}

Result<int> run_diff(const Target& target, const DiffOptions& options) {
  const auto [left, right] = TRY(read_sides(target, options));
  for (const Exported* side : {&left, &right}) {
    if (!side->at_one_zxid) {
      target.console().warn(side->root +
                            " changed while it was read: the result is not a consistent snapshot");
    }
  }
  CompareOptions compare_options = options.compare;
  compare_options.acls = !options.no_acls;
  compare_options.keeps_null = options.past.is_set();
  const std::vector<Difference> differences = compare(left, right, compare_options);
  Output& out = target.console();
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
