// Commands that read and write single znodes: ls, tree, get, stat, edit, rm.
#include <algorithm>
#include <cstdlib>
#include <map>

#include "tools/ctl/cli/command.h"
#include "tools/ctl/cli/text.h"
#include "tools/ctl/data/editor.h"
#include "tools/ctl/data/removal.h"
#include "tools/ctl/data/value.h"
#include "tools/ctl/vitess/message.h"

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
  add_path(app, options.path);
  app.add_flag("-l,--long", options.is_long, "size, children, version and age of each");
}

Json long_json(const Znode& znode) {
  Json json;
  json["name"] = name_in(znode.path);
  json["path"] = znode.path;
  json["kind"] = value_kind(znode.path, znode.data);
  json["stat"] = stat_json(znode.stat);
  return json;
}

Result<int> run_ls(Context& context, const LsOptions& options) {
  const auto znodes = TRY(context.znodes());
  auto children = TRY(znodes->children(options.path));
  if (!options.is_long) {
    std::string lines;
    for (const std::string& name : children.names) lines += escaped_field(name) + "\n";
    if (context.out().is_json()) {
      context.out().print_json(children.names);
    } else {
      context.out().print_data(lines);
    }
    if (children.names.empty()) context.out().note(options.path + " has no children");
    return kDone;
  }
  std::vector<std::string> paths;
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
    json.push_back(long_json(znode));
  }
  context.out().print(table, json);
  if (children.names.empty()) context.out().note(options.path + " has no children");
  return kDone;
}

// ---- tree --------------------------------------------------------------------------------------

struct TreeOptions {
  std::string path = "/";
  int depth = 1'000'000;
  bool values = false;
};

void declare_tree(CLI::App& app, TreeOptions& options) {
  add_path(app, options.path);
  app.add_option("-d,--depth", options.depth, "levels below the path")
      ->type_name("N")
      ->check(CLI::Range(0, 1'000'000).description(""));
  app.add_flag("-v,--values", options.values, "with the data of each, decoded, in one line");
}

class TreePrinter {
 public:
  TreePrinter(Context& context, const TreeOptions& options, const std::vector<Znode>& all)
      : context_(context), options_(options) {
    for (const Znode& znode : all) by_path_[znode.path] = &znode;
  }

  void print(const std::string& path, const std::string& label, const std::string& indent) {
    const Znode& znode = *by_path_.at(path);
    std::vector<Cell> line = {label};
    if (znode.stat.ephemeral_owner != 0) {
      line.emplace_back("  [session " + hex_number(znode.stat.ephemeral_owner) + "]", Colour::kDim);
    }
    if (options_.values && znode.stat.data_length > 0) {
      line.emplace_back("  " + value_line(path, znode.data, kValueWidth), Colour::kDim);
    }
    context_.out().print_coloured_line(line);
    std::vector<std::string> shown;
    for (const std::string& name : znode.children) {
      if (by_path_.contains(join_path(path, name))) shown.push_back(name);
    }
    for (const std::string& name : shown) {
      const bool last = &name == &shown.back();
      const std::string branch = indent + (last ? "└── " : "├── ");
      print(join_path(path, name), branch + name, indent + (last ? "    " : "│   "));
    }
  }

  [[nodiscard]] Json json(const std::string& path) const {
    const Znode& znode = *by_path_.at(path);
    Json json;
    json["path"] = path;
    if (znode.stat.ephemeral_owner != 0) {
      json["ephemeralOwner"] = hex_number(znode.stat.ephemeral_owner);
    }
    if (options_.values) add_value(json, path, znode.data, true);
    json["children"] = Json::array();
    for (const std::string& name : znode.children) {
      const std::string child = join_path(path, name);
      if (by_path_.contains(child)) json["children"].push_back(this->json(child));
    }
    return json;
  }

 private:
  Context& context_;
  const TreeOptions& options_;
  std::map<std::string, const Znode*> by_path_;
};

Result<int> run_tree(Context& context, const TreeOptions& options) {
  const auto znodes = TRY(context.znodes());
  const auto all = TRY(znodes->walk(
      options.path, {.with_data = options.values, .with_acls = false, .depth = options.depth}));
  TreePrinter printer(context, options, all);
  switch (context.out().format()) {
    case Format::kJson: context.out().print_json(printer.json(options.path)); break;
    case Format::kText:
      for (const Znode& znode : all) {
        const std::string value =
            options.values ? "\t" + value_line(znode.path, znode.data, kValueWidth) : "";
        context.out().print_data(escaped_field(znode.path) + value + "\n");
      }
      break;
    case Format::kTable: printer.print(options.path, options.path, ""); break;
  }
  return kDone;
}

// ---- get, stat ---------------------------------------------------------------------------------

struct GetOptions {
  std::string path;
  bool raw = false;
  std::string type;
};

void declare_get(CLI::App& app, GetOptions& options) {
  add_path(app, options.path)->required();
  auto* raw = app.add_flag("--raw", options.raw, "the very bytes, not decoded");
  app.add_option("--type", options.type, "decode as this record, whatever the path is")
      ->type_name("RECORD")
      ->excludes(raw);
}

Result<int> run_get(Context& context, const GetOptions& options) {
  if (options.raw && context.out().is_json()) {
    return failure(ExitCode::kUsage, "--raw writes bytes, not JSON: leave --raw or -o json out");
  }
  const auto type = options.type.empty() ? std::nullopt : record_type_named(options.type);
  if (!options.type.empty() && !type) {
    return failure(ExitCode::kUsage, "there is no record type " + options.type);
  }
  const auto znodes = TRY(context.znodes());
  const auto node = TRY(znodes->get(options.path));
  // Records are known by their file's name.
  const std::string decoded_as = type ? join_path(options.path, *type) : options.path;
  if (type) {
    const auto record = decode_record(*type, node.bytes());
    if (!record) return failure(ExitCode::kFailed, options.path + ": " + record.error());
  }
  if (options.raw) {
    context.out().print_raw(node.bytes());
  } else if (context.out().is_json()) {
    Json json;
    json["path"] = options.path;
    add_value(json, decoded_as, node.data, true);
    json["stat"] = stat_json(node.stat);
    context.out().print_json(json);
  } else {
    context.out().print_data(value_text(decoded_as, node.data));
    if (node.bytes().empty()) {
      context.out().note(options.path + " has no data" +
                         (node.stat.num_children > 0 ? ", but children: see `topoctl ls`" : ""));
    }
  }
  return kDone;
}

struct PathOptions {
  std::string path;
};

void declare_path(CLI::App& app, PathOptions& options) { add_path(app, options.path)->required(); }

Result<int> run_stat(Context& context, const PathOptions& options) {
  const auto znodes = TRY(context.znodes());
  const auto acls = TRY(znodes->acls(options.path));
  Json json;
  json["path"] = options.path;
  json.update(stat_json(acls.stat));
  json["acl"] = acls_json(acls.acls);
  Table table({"FIELD", "VALUE"});
  for (const auto& [key, value] : json.items()) {
    if (key == "acl") continue;
    table.add({key, value.is_string() ? value.get<std::string>() : value.dump()});
  }
  for (const client::Acl& acl : acls.acls) table.add({"acl", acl_text(acl)});
  context.out().print(table, json);
  if (const std::string trouble = mask_text(acls.acls); !trouble.empty()) {
    context.warn(options.path + ": " + trouble);
  }
  return kDone;
}

// ---- edit --------------------------------------------------------------------------------------

Result<int> run_edit(Context& context, const PathOptions& options) {
  const auto znodes = TRY(context.znodes());
  const auto node = TRY(znodes->get(options.path));
  Stat stat;
  const auto write = [&](const std::string& value) -> Result<void> {
    stat = TRY(znodes->set(options.path, value, node.stat.version));
    return {};
  };
  const auto edited = TRY(edit_value(options.path, node.data, write));
  if (!edited) {
    context.out().print_done(options.path + " left as it was",
                             {{"path", options.path}, {"done", "nothing"}});
    return kDone;
  }
  context.out().print_done(
      options.path + " updated, version " + std::to_string(stat.version),
      {{"path", options.path}, {"done", "updated"}, {"version", stat.version}});
  return kDone;
}

// ---- rm ----------------------------------------------------------------------------------------

struct RmOptions {
  std::string path;
  bool recursive = false;
  bool dry_run = false;
  int32_t version = kAnyVersion;
};

void declare_rm(CLI::App& app, RmOptions& options) {
  add_path(app, options.path)->required();
  auto* recursive = app.add_flag("-r,--recursive", options.recursive, "with everything below");
  app.add_flag("--dry-run", options.dry_run, "say what would be removed");
  app.add_option("--version", options.version, "only if the znode has this version")
      ->type_name("N")
      ->excludes(recursive);
}

Failure with_advice(Failure why) {
  if (why.what.ends_with("it has children")) why.what += ": -r removes them, too";
  return why;
}

// The znode alone, if a server would remove it.
Result<std::vector<std::string>> removable(Znodes& znodes, const std::string& path,
                                           int32_t version) {
  const auto there = TRY(znodes.exists(path));
  const auto refused = [&](ErrorCode code) {
    return tl::unexpected(with_advice(client::Error{.code = code, .path = path}));
  };
  if (!there) return refused(ErrorCode::kNoNode);
  if (version != kAnyVersion && there->version != version) {
    return refused(ErrorCode::kBadVersion);
  }
  if (there->num_children > 0) return refused(ErrorCode::kNotEmpty);
  return std::vector<std::string>{path};
}

Result<int> run_rm(Context& context, const RmOptions& options) {
  const auto znodes = TRY(context.znodes());
  if (options.dry_run) {
    const auto removed = TRY(options.recursive ? subtree_bottom_up(*znodes, options.path)
                                               : removable(*znodes, options.path, options.version));
    Table table({"WOULD BE REMOVED"});
    for (const std::string& path : removed) table.add({path});
    context.out().print(table, {{"wouldRemove", removed}});
    return kDone;
  }
  if (options.recursive) {
    const auto count = TRY(remove_subtree(*znodes, options.path));
    context.out().print_done(options.path + " removed, " + std::to_string(count) + " znodes in all",
                             {{"path", options.path}, {"done", "removed"}, {"znodes", count}});
    return kDone;
  }
  if (auto done = znodes->remove(options.path, options.version); !done) {
    return tl::unexpected(with_advice(done.error()));
  }
  context.out().print_done(options.path + " removed",
                           {{"path", options.path}, {"done", "removed"}, {"znodes", 1}});
  return kDone;
}

}  // namespace

std::vector<Command> data_commands() {
  return {
      {"ls", group::kData, "names of the children of a znode", "",
       "topoctl ls /vitess/global\n"
       "topoctl ls -l /vitess/zone1/tablets\n"
       "topoctl --cell zone1 ls / -o json",
       reading_with_gaps(declare_ls, run_ls)},
      {"tree", group::kData, "a znode and everything below it", "",
       "topoctl tree /vitess\n"
       "topoctl tree --values --depth 3 /vitess/global/cells\n"
       "topoctl tree -o text / | grep locks",
       reading_with_gaps(declare_tree, run_tree)},
      {"get", group::kData, "the data of a znode, decoded",
       "Vitess's records are shown as JSON; a field that is not known stands under @unknown by\n"
       "its number. Text is shown as text, anything else in hex. On a terminal, unprintable\n"
       "characters are escaped. --raw writes the exact bytes.",
       "topoctl get /vitess/global/cells/zone1/CellInfo\n"
       "topoctl get -o json /vitess/zone1/tablets/zone1-0000000100/Tablet | jq .value.hostname\n"
       "topoctl get --raw /vitess/zone1/SrvVSchema > srv_vschema.bin",
       reading(declare_get, run_get)},
      {"stat", group::kData, "versions, times and access control list of a znode", "",
       "topoctl stat /vitess/global/keyspaces/commerce/shards/0/Shard",
       reading(declare_path, run_stat)},
      put_command(),
      {"edit", group::kData, "change a value in $EDITOR, records as JSON",
       "Nothing is written if the text is left as it was, if it cannot be encoded (the editor is\n"
       "opened again), or if somebody else has written the znode meanwhile (exit code 6). What\n"
       "could not be written is kept in a file.",
       "topoctl edit /vitess/global/keyspaces/commerce/shards/0/Shard\n"
       "EDITOR='sed -i s/16100/16101/' topoctl edit /vitess/zone1/tablets/zone1-0000000100/Tablet",
       with_options(declare_path, run_edit)},
      {"rm", group::kData, "remove a znode, with -r everything below it too",
       "-r is many requests, not one transaction: what others create below meanwhile goes as\n"
       "well, and an interruption leaves a part.",
       "topoctl rm /vitess/global/metadata/owner\n"
       "topoctl rm -r --dry-run /vitess/zone3\n"
       "topoctl rm -r /vitess/zone3",
       with_options(declare_rm, run_rm)},
  };
}

}  // namespace topod::ctl
