// Commands that read and write single znodes: ls, tree, get, stat, edit, rm.
#include <algorithm>
#include <cstdlib>

#include "tools/ctl/archive/past.h"
#include "tools/ctl/base/json_stream.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/consent.h"
#include "tools/ctl/cli/walk.h"
#include "tools/ctl/data/editor.h"
#include "tools/ctl/data/removal.h"
#include "tools/ctl/nodes/value.h"

namespace topod::ctl {

namespace {

// Of a value in one line of a tree.
constexpr size_t kValueWidth = 100;

// ---- ls ----------------------------------------------------------------------------------------

struct LsOptions {
  std::string path = "/";
  bool is_long = false;
};

void declare_ls(CLI::App& app, LsOptions& options) {
  add_path_or_key(app, options.path);
  app.add_flag("-l,--long", options.is_long,
               "show the size, child count, version and age of each child");
}

Json long_json(const Znode& znode, const std::string& ensemble) {
  Json json;
  json["name"] = name_in(znode.path);
  json["path"] = znode.path;
  json["kind"] = value_kind(znode.path, znode.data);
  json["stat"] = stat_json(znode.stat);
  add_ensemble(json, ensemble);
  return json;
}

Result<int> run_ls(const Target& target, const LsOptions& options) {
  const auto znodes = TRY(target.znodes());
  auto children = TRY(znodes->children(options.path));
  if (!options.is_long) {
    std::string lines;
    for (const std::string& name : children.names) lines += escaped_field(name) + "\n";
    if (target.console().is_json()) {
      target.console().print_json(children.names);
    } else {
      target.console().print_data(lines);
    }
    if (children.names.empty()) target.console().note(options.path + " has no children");
    return kDone;
  }
  std::vector<std::string> paths;
  paths.reserve(children.names.size());
  for (const std::string& name : children.names) paths.push_back(join_path(options.path, name));
  const auto found = TRY(znodes->get_all(paths));
  Table table({"NAME", "BYTES", "CHILDREN", "VERSION", "CHANGED", "VALUE", "OWNER"});
  table.right(1).right(2).right(3);
  Json json = Json::array();
  for (const Znode& znode : found) {
    const Stat& stat = znode.stat;
    table.add({std::string(name_in(znode.path)), std::to_string(stat.data_length),
               std::to_string(stat.num_children), std::to_string(stat.version),
               time_text(stat.mtime_ms / 1000), value_kind(znode.path, znode.data),
               stat.ephemeral_owner == 0 ? "" : hex_number(stat.ephemeral_owner)});
    json.push_back(long_json(znode, target.cell_ensemble()));
  }
  target.console().print(table, json);
  if (children.names.empty()) target.console().note(options.path + " has no children");
  return kDone;
}

// ---- tree --------------------------------------------------------------------------------------

struct TreeOptions {
  std::string path = "/";
  int depth = 1'000'000;
  bool values = false;
};

void declare_tree(CLI::App& app, TreeOptions& options) {
  add_path_or_key(app, options.path);
  app.add_option("-d,--depth", options.depth,
                 "number of levels to show below the path (default: all)")
      ->type_name("N")
      ->check(CLI::Range(0, 1'000'000).description(""));
  app.add_flag("-v,--values", options.values, "show each znode's decoded data on one line");
}

// Prints each znode as the walk reaches it.
class TreePrinter {
 public:
  TreePrinter(Output& out, bool with_values) : out_(out), with_values_(with_values) {}

  void enter(const Znode& znode, const WalkPosition& position) {
    switch (out_.format()) {
      case Format::kTable: print_branch(znode, position); break;
      case Format::kJson: open_object(znode); break;
      case Format::kText:
        out_.print_data(
            escaped_field(znode.path) +
            (with_values_ ? "\t" + value_line(znode.path, znode.data, kValueWidth) : "") + "\n");
        break;
    }
  }

  void leave() {
    if (!out_.is_json()) return;
    const std::string end = children_.back().end();
    children_.pop_back();
    out_.print_json_text(end + close_json_object(object_level()) + (children_.empty() ? "\n" : ""));
  }

 private:
  void print_branch(const Znode& znode, const WalkPosition& position) {
    std::string label = znode.path;
    if (position.depth > 0) {
      indents_.resize(static_cast<size_t>(position.depth) - 1);
      label.clear();
      for (const char* indent : indents_) label += indent;
      label.append(position.is_last ? "└── " : "├── ").append(name_in(znode.path));
      indents_.push_back(position.is_last ? "    " : "│   ");
    }
    std::vector<Cell> line = {label};
    if (znode.stat.ephemeral_owner != 0) {
      line.emplace_back("  [session " + hex_number(znode.stat.ephemeral_owner) + "]", Colour::kDim);
    }
    if (with_values_ && znode.stat.data_length > 0) {
      line.emplace_back("  " + value_line(znode.path, znode.data, kValueWidth), Colour::kDim);
    }
    out_.print_coloured_line(line);
  }

  // Each ancestor contributes an object and an array.
  [[nodiscard]] size_t object_level() const { return 2 * children_.size(); }

  void open_object(const Znode& znode) {
    Json json;
    json["path"] = znode.path;
    if (znode.stat.ephemeral_owner != 0) {
      json["ephemeralOwner"] = hex_number(znode.stat.ephemeral_owner);
    }
    if (with_values_) add_value(json, znode.path, znode.data, true);
    if (!children_.empty()) out_.print_json_text(children_.back().separator());
    const size_t level = object_level();
    out_.print_json_text(open_json_object(std::move(json), "children", level));
    children_.emplace_back(level + 1);
  }

  Output& out_;
  bool with_values_;
  std::vector<const char*> indents_;       // one for each ancestor below the root
  std::vector<JsonArrayStream> children_;  // the open arrays
};

Result<int> run_tree(const Target& target, const TreeOptions& options) {
  const auto znodes = TRY(target.znodes());
  TreePrinter printer(target.console(), options.values);
  const auto enter = [&](const Znode& znode, const WalkPosition& position) -> Result<void> {
    printer.enter(znode, position);
    return {};
  };
  const auto leave = [&](const std::string&, int) -> Result<void> {
    printer.leave();
    return {};
  };
  TRY(walk_subtree(*znodes, options.path, {.with_data = options.values, .depth = options.depth},
                   {enter, leave}));
  return kDone;
}

// ---- get, stat ---------------------------------------------------------------------------------

struct GetOptions {
  std::string path;
  bool raw = false;
  std::string type;
};

void declare_get(CLI::App& app, GetOptions& options) {
  add_path_or_key(app, options.path)->required();
  auto* raw = app.add_flag("--raw", options.raw, "write the exact bytes without decoding them");
  app.add_option("--type", options.type,
                 "decode as this record type (default: inferred from the path)")
      ->type_name("RECORD")
      ->excludes(raw);
}

Result<int> run_get(const Target& target, const GetOptions& options) {
  if (options.raw && target.console().is_json()) {
    return failure(ExitCode::kUsage, "--raw writes bytes, not JSON: remove --raw or -o json");
  }
  const auto type = options.type.empty() ? std::nullopt : record_type_named(options.type);
  if (!options.type.empty() && !type) {
    return failure(ExitCode::kUsage, "there is no record type " + options.type);
  }
  const auto znodes = TRY(target.znodes());
  const auto node = TRY(znodes->get(options.path));
  // Records are known by their file's name.
  const std::string decoded_as = type ? join_path(options.path, *type) : options.path;
  if (type) {
    const auto record = decode_record(*type, node.bytes());
    if (!record) return failure(ExitCode::kFailed, options.path + ": " + record.error());
  }
  if (options.raw) {
    target.console().print_raw(node.bytes());
  } else if (target.console().is_json()) {
    Json json;
    json["path"] = options.path;
    add_value(json, decoded_as, node.data, true);
    json["stat"] = stat_json(node.stat);
    add_ensemble(json, target.cell_ensemble());
    target.console().print_json(json);
  } else {
    target.console().print_data(value_text(decoded_as, node.data));
    if (node.bytes().empty()) {
      target.console().note(options.path + " has no data" +
                            (node.stat.num_children > 0 ? ", but children: see `topoctl ls`" : ""));
    }
  }
  return kDone;
}

struct PathOptions {
  std::string path;
};

void declare_path(CLI::App& app, PathOptions& options) { add_path(app, options.path)->required(); }

void declare_stat(CLI::App& app, PathOptions& options) {
  add_path_or_key(app, options.path)->required();
}

Result<int> run_stat(const Target& target, const PathOptions& options) {
  const auto znodes = TRY(target.znodes());
  const auto acls = TRY(znodes->acls(options.path));
  Json json;
  json["path"] = options.path;
  json.update(stat_json(acls.stat));
  json["acl"] = acls_json(acls.acls);
  Table table({"FIELD", "VALUE"});
  const std::string ensemble = target.cell_ensemble();
  for (const auto& [key, value] : json.items()) {
    if (key == "acl") continue;
    std::string text = value.is_string() ? value.get<std::string>() : value.dump();
    if (key.ends_with("zxid") && target.console().is_for_person()) text += zxid_suffix(ensemble);
    table.add({key, text});
  }
  for (const client::Acl& acl : acls.acls) table.add({"acl", acl_text(acl)});
  if (!ensemble.empty()) table.add({"ensemble", ensemble});
  add_ensemble(json, ensemble);
  target.console().print(table, json);
  if (const std::string trouble = mask_text(acls.acls); !trouble.empty()) {
    target.console().warn(options.path + ": " + trouble);
  }
  return kDone;
}

// ---- edit --------------------------------------------------------------------------------------

Result<int> run_edit(const Target& target, const PathOptions& options) {
  const auto znodes = TRY(target.znodes());
  const auto node = TRY(znodes->get(options.path));
  Stat stat;
  const auto write = [&](const std::string& value) -> Result<void> {
    stat = TRY(znodes->set(options.path, value, node.stat.version));
    return {};
  };
  const auto edited = TRY(edit_value(options.path, node.data, write));
  if (!edited) {
    target.console().print_done(options.path + " was not changed",
                                {{"path", options.path}, {"done", "nothing"}});
    return kDone;
  }
  target.console().print_done(
      options.path + " updated, version " + std::to_string(stat.version),
      {{"path", options.path}, {"done", "updated"}, {"version", stat.version}});
  return kDone;
}

// ---- rm ----------------------------------------------------------------------------------------

struct RmOptions {
  std::string path;
  bool recursive = false;
  bool dry_run = false;
  bool yes = false;
  int32_t version = kAnyVersion;
};

void declare_rm(CLI::App& app, RmOptions& options) {
  add_path(app, options.path)->required();
  auto* recursive =
      app.add_flag("-r,--recursive", options.recursive, "also remove all descendants");
  app.add_flag("--dry-run", options.dry_run, "show what would be removed, and remove nothing");
  app.add_flag("-y,--yes", options.yes, "with -r, do not ask for confirmation on a terminal");
  app.add_option("--version", options.version, "remove only if the znode has this version")
      ->type_name("N")
      ->excludes(recursive);
}

Failure with_advice(const client::Error& error) {
  Failure why(error);
  if (error.is(ErrorCode::kNotEmpty)) why.what += ": use -r to remove them too";
  return why;
}

// Fails as the removal of this one znode would.
Result<void> check_removable(Znodes& znodes, const std::string& path, int32_t version) {
  const auto there = TRY(znodes.exists(path));
  const auto refused = [&](ErrorCode code) {
    return tl::unexpected(with_advice(client::Error{.code = code, .path = path}));
  };
  if (!there) return refused(ErrorCode::kNoNode);
  if (version != kAnyVersion && there->version != version) {
    return refused(ErrorCode::kBadVersion);
  }
  if (there->num_children > 0) return refused(ErrorCode::kNotEmpty);
  return {};
}

Result<int> print_removal(Output& out, Znodes& znodes, const RmOptions& options) {
  bool is_first = true;
  JsonArrayStream paths(1);
  const auto print = [&](const std::string& path) -> Result<void> {
    if (std::exchange(is_first, false)) {
      if (out.is_json()) out.print_json_text(open_json_object(Json::object(), "wouldRemove", 0));
      if (out.format() == Format::kTable) {
        out.print_coloured_line({Cell("WOULD BE REMOVED", Colour::kTitle)});
      }
    }
    switch (out.format()) {
      case Format::kTable: out.print_line(escaped_field(path)); break;
      case Format::kJson: out.print_json_text(paths.element(path)); break;
      case Format::kText: out.print_data(escaped_field(path) + "\n"); break;
    }
    return {};
  };
  if (options.recursive) {
    TRY(visit_bottom_up(znodes, options.path, print));
  } else {
    TRY(check_removable(znodes, options.path, options.version));
    TRY(print(options.path));
  }
  if (out.is_json()) out.print_json_text(paths.end() + close_json_object(0) + "\n");
  return kDone;
}

Result<void> confirm_removal(Znodes& znodes, const std::string& path) {
  size_t count = 0;
  TRY(visit_bottom_up(znodes, path, [&count](const std::string&) {
    ++count;
    return Result<void>();
  }));
  return accept_cost("this removes " + path + " on " + znodes.addresses() + ", " +
                         std::to_string(count) + (count == 1 ? " znode" : " znodes") + " in all",
                     false);
}

Result<int> run_rm(const Target& target, const RmOptions& options) {
  const auto znodes = TRY(target.znodes());
  if (options.dry_run) return print_removal(target.console(), *znodes, options);
  if (options.recursive) {
    if (!options.yes && is_interactive()) TRY(confirm_removal(*znodes, options.path));
    const auto count = TRY(remove_subtree(*znodes, options.path));
    target.console().print_done(
        options.path + " removed, " + std::to_string(count) + " znodes in all",
        {{"path", options.path}, {"done", "removed"}, {"znodes", count}});
    return kDone;
  }
  if (auto done = znodes->client().remove(options.path, options.version); !done) {
    return tl::unexpected(with_advice(done.error()));
  }
  target.console().print_done(options.path + " removed",
                              {{"path", options.path}, {"done", "removed"}, {"znodes", 1}});
  return kDone;
}

}  // namespace

std::vector<Command> data_commands() {
  return {
      {"ls", group::kReading, "list the children of a znode", "",
       "topoctl ls /vitess/global\n"
       "topoctl ls -l /vitess/zone1/tablets\n"
       "topoctl --cell zone1 ls / -o json",
       at_any_time(Reads::kChildren, reading(declare_ls, run_ls, Leniency::kGaps)), kOnOnePath},
      {"tree", group::kReading, "show a znode and all its descendants", "",
       "topoctl tree /vitess\n"
       "topoctl tree --values --depth 3 /vitess/global/cells\n"
       "topoctl tree -o text / | grep locks",
       at_any_time(Reads::kSubtree, reading(declare_tree, run_tree, Leniency::kGaps)), kOnOnePath},
      {"get", group::kReading, "show the decoded data of a znode",
       "Vitess records are shown as JSON, with unknown fields listed by number under @unknown.\n"
       "Text is shown as text, and anything else in hex. On a terminal, unprintable characters "
       "are\n"
       "escaped. --raw writes the exact bytes.",
       "topoctl get /vitess/global/cells/zone1/CellInfo\n"
       "topoctl get -o json /vitess/zone1/tablets/zone1-0000000100/Tablet | jq .value.hostname\n"
       "topoctl get --raw /vitess/zone1/SrvVSchema > srv_vschema.bin",
       at_any_time(Reads::kZnode, reading(declare_get, run_get)), kOnOnePath},
      {"stat", group::kReading, "show the versions, timestamps and ACL of a znode", "",
       "topoctl stat /vitess/global/keyspaces/commerce/shards/0/Shard",
       at_any_time(Reads::kZnode, reading(declare_stat, run_stat)), kOnOnePath},
      put_command(),
      {"edit", group::kWriting, "edit a znode's data in $EDITOR, with Vitess records as JSON",
       "Nothing is written if the text is unchanged, if it cannot be encoded (the editor opens\n"
       "again), or if another client wrote the znode in the meantime (exit code 6). Text that\n"
       "could not be written is saved to a file.",
       "topoctl edit /vitess/global/keyspaces/commerce/shards/0/Shard\n"
       "EDITOR='sed -i s/16100/16101/' topoctl edit /vitess/zone1/tablets/zone1-0000000100/Tablet",
       with_options(declare_path, run_edit), kOnOnePath},
      {"rm", group::kWriting, "remove a znode, or a subtree with -r",
       "-r is not atomic: it also removes znodes that other clients create in the subtree while "
       "it\n"
       "runs, and an interruption leaves part of the subtree. On a terminal, -r asks first.",
       "topoctl rm /vitess/global/metadata/owner\n"
       "topoctl rm -r --dry-run /vitess/zone3\n"
       "topoctl rm -r /vitess/zone3",
       with_options(declare_rm, run_rm), kOnOnePath},
  };
}

}  // namespace topod::ctl
