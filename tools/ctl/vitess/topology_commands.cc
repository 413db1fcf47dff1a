// Commands on what a topology holds: keyspaces, shards, tablets, show, validate.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>
#include <cctype>

#include "tools/ctl/archive/past.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/cli/command.h"
#include "tools/ctl/vitess/topology.h"
#include "tools/ctl/vitess/validation.h"

namespace topod::ctl {

namespace {

// A record with where it lies and which version it has.
Json record_json(const Record& record) {
  Json json;
  json["path"] = record.path;
  json["version"] = record.stat.version;
  json["mtime"] = time_text_ms(record.stat.mtime_ms);
  json["record"] = record.value;
  return json;
}

// Says which cells are missing from what was printed; that is an error, not an empty list. If
// nothing is missing, `why_empty` is said, if there is a reason.
Result<int> finish(Console& console, const Topology& topology, const std::string& why_empty = "") {
  bool whole = true;
  for (const auto& [name, cell] : topology.cells) {
    if (cell.unreadable.empty()) continue;
    const std::string at = cell.servers.empty() ? "" : " at " + cell.servers;
    console.warn("cell " + name + at + " was skipped: " + cell.unreadable);
    whole = false;
  }
  for (const Finding& trouble : topology.troubles) {
    if (trouble.severity != Finding::Severity::kProblem) continue;
    console.warn(trouble.where + " was skipped: " + trouble.what);
    whole = false;
  }
  if (!whole) return static_cast<int>(ExitCode::kUnreachable);
  if (!why_empty.empty()) console.note(why_empty);
  return kDone;
}

// ---- keyspaces and shards ----------------------------------------------------------------------

Result<int> run_keyspaces(const Target& target, const NoOptions& options) {
  (void)options;
  const auto topology = TRY(read_topology(target, {.cells = false}));
  Table table({"KEYSPACE", "TYPE", "SHARDS", "SHARDED", "DURABILITY", "BASE"});
  table.right(2);
  Json json = Json::array();
  for (const auto& [name, keyspace] : topology.keyspaces) {
    const Json record = keyspace.keyspace ? keyspace.keyspace->value : Json::object();
    const Json vschema = keyspace.vschema ? keyspace.vschema->value : Json::object();
    const std::string type = string_of(record, "keyspace_type");
    table.add({name, type.empty() ? "NORMAL" : type, std::to_string(keyspace.shards.size()),
               vschema.value("sharded", false) ? "yes" : "no",
               string_of(record, "durability_policy"), string_of(record, "base_keyspace")});
    Json entry;
    entry["keyspace"] = name;
    entry["shards"] = Json::array();
    for (const auto& [shard, ignored] : keyspace.shards) entry["shards"].push_back(shard);
    if (keyspace.keyspace) entry.update(record_json(*keyspace.keyspace));
    if (keyspace.vschema) entry["vschema"] = vschema;
    json.push_back(std::move(entry));
  }
  target.console().print(table, json);
  return finish(target.console(), topology,
                table.empty() ? "there are no keyspaces in " + topology.root : "");
}

struct KeyspaceOptions {
  std::string keyspace;
};

void declare_keyspace(CLI::App& app, KeyspaceOptions& options) {
  app.add_option("keyspace", options.keyspace, "show only the shards of this keyspace")
      ->type_name("KEYSPACE");
}

bool has_idle_shard(const KeyspaceView& keyspace) {
  return std::ranges::any_of(keyspace.shards, [](const auto& shard) {
    return !shard.second.value.value("is_primary_serving", false);
  });
}

struct ShardList {
  Table table{{"KEYSPACE", "SHARD", "RANGE", "PRIMARY", "SINCE", "SERVING"}};
  Json json = Json::array();
  Traffic traffic;  // only of the keyspaces that are being resharded
};

void add_shard(ShardList& list, const std::string& keyspace, const std::string& name,
               const Record& shard) {
  const std::string primary = alias_of(shard.value, "primary_alias");
  const bool serving = shard.value.value("is_primary_serving", false);
  Json entry = {{"keyspace", keyspace}, {"shard", name}, {"primary", primary}};
  entry["serving"] = serving;
  std::string serves = serving ? "yes" : "no";
  if (const auto found = list.traffic.find(keyspace + "/" + name); found != list.traffic.end()) {
    const std::set<std::string>& types = found->second;
    entry["traffic"] = types;
    if (!types.empty()) serves = fmt::to_string(fmt::join(types, ","));
  }
  list.table.add({keyspace, name, range_text(shard.value),
                  primary.empty() ? Cell("none", Colour::kWarning) : Cell(primary),
                  string_of(shard.value, "primary_term_start_time"), serves});
  entry.update(record_json(shard));
  list.json.push_back(std::move(entry));
}

// The tablet types that all cells route to the shard, and TYPE@CELL where the cells differ.
std::set<std::string> types_of_shard(std::map<std::string, Traffic>& cells,
                                     const std::string& shard) {
  std::set<std::string> types;
  for (auto& [name, traffic] : cells) {
    for (const std::string& type : traffic[shard]) {
      const auto has_type = [&](auto& other) { return other.second[shard].contains(type); };
      types.insert(std::ranges::all_of(cells, has_type) ? type : fmt::format("{}@{}", type, name));
    }
  }
  return types;
}

// A Reshard switches reads separately from writes, and only the cells record that.
Result<Traffic> read_traffic(const Target& given, const Topology& global) {
  const Target target = given.with_short_timeout();
  const auto local = TRY(read_topology(target, {.keyspaces = false, .only_below = "keyspaces"}));
  std::map<std::string, Traffic> cells;
  for (const auto& [name, cell] : local.cells) {
    if (!cell.srv_keyspaces.empty()) cells[name] = traffic_of(cell);
    if (cell.unreadable.empty()) continue;
    target.console().note("the traffic of cell " + name + " is not shown: " + cell.unreadable);
  }
  Traffic all;
  for (const auto& [keyspace, view] : global.keyspaces) {
    if (cells.empty() || !has_idle_shard(view)) continue;
    for (const auto& [name, record] : view.shards) {
      const std::string shard = keyspace + "/" + name;
      all[shard] = types_of_shard(cells, shard);
    }
  }
  return all;
}

Result<int> run_shards(const Target& target, const KeyspaceOptions& options) {
  auto topology = TRY(read_topology(target, {.cells = false}));
  if (!options.keyspace.empty()) {
    std::erase_if(topology.keyspaces,
                  [&](const auto& one) { return one.first != options.keyspace; });
    if (topology.keyspaces.empty()) return no_keyspace(options.keyspace);
  }
  ShardList list;
  if (target.console().format() != Format::kText &&
      std::ranges::any_of(topology.keyspaces,
                          [](const auto& one) { return has_idle_shard(one.second); })) {
    list.traffic = TRY(read_traffic(target, topology));
  }
  for (const auto& [keyspace, view] : topology.keyspaces) {
    for (const auto& [name, shard] : view.shards) add_shard(list, keyspace, name, shard);
  }
  target.console().print(list.table, list.json);
  if (!list.table.empty()) return finish(target.console(), topology);
  return finish(target.console(), topology,
                options.keyspace.empty() ? "there are no shards in " + topology.root
                                         : "keyspace " + options.keyspace + " has no shards");
}

// ---- tablets -----------------------------------------------------------------------------------

struct TabletsOptions {
  std::string keyspace;
  std::string shard;
  std::string type;
};

void declare_tablets(CLI::App& app, TabletsOptions& options) {
  app.add_option("-k,--keyspace", options.keyspace, "show only tablets of this keyspace")
      ->type_name("NAME");
  app.add_option("-s,--shard", options.shard, "show only tablets of this shard")->type_name("NAME");
  app.add_option("-t,--type", options.type,
                 "show only tablets of this type: primary, replica, rdonly, ...")
      ->type_name("TYPE")
      ->check([](std::string type) {
        for (char& letter : type) letter = static_cast<char>(std::toupper(letter));
        const bool is_one = encode_record("Tablet", {{"type", type}}).has_value();
        return is_one || type == "MASTER" ? "" : "unknown tablet type " + type;
      });
}

bool is_wanted(const Json& tablet, const TabletsOptions& options) {
  const auto fits = [&](const std::string& wanted, const char* field) {
    return wanted.empty() || equal_ignoring_case(wanted, string_of(tablet, field));
  };
  return fits(options.keyspace, "keyspace") && fits(options.shard, "shard") &&
         fits(options.type == "master" ? "primary" : options.type, "type");
}

struct TabletList {
  Table table{{"ALIAS", "KEYSPACE", "SHARD", "TYPE", "ADDRESS", "GRPC", "MYSQL", "WRITTEN"}};
  Json json = Json::array();
};

void add_tablet(TabletList& list, const std::string& alias, const Record& tablet) {
  const Json& value = tablet.value;
  const std::string type = string_of(value, "type");
  const std::string mysql_host = string_of(value, "mysql_hostname");
  const std::string mysql_port = string_of(value, "mysql_port");
  list.table.add(
      {alias, string_of(value, "keyspace"), string_of(value, "shard"),
       Cell(type.empty() ? "UNKNOWN" : type, type == "PRIMARY" ? Colour::kGood : Colour::kNone),
       address_of(value, "vt"), address_of(value, "grpc"),
       mysql_host.empty() ? mysql_port : mysql_host + ":" + mysql_port,
       time_text(tablet.stat.mtime_ms / 1000)});
  Json entry;
  entry["alias"] = alias;
  entry.update(record_json(tablet));
  list.json.push_back(std::move(entry));
}

// Nothing was found: is it because there is no such keyspace or shard?
Result<void> must_exist(const Target& target, const TabletsOptions& options) {
  if (options.keyspace.empty()) return {};
  const auto root = TRY(target.root());
  const auto znodes = TRY(target.global());
  std::string path = join_path(join_path(root, "keyspaces"), options.keyspace);
  if (!options.shard.empty()) path = join_path(join_path(path, "shards"), options.shard);
  if (TRY(znodes->exists(path))) return {};
  return options.shard.empty() ? no_keyspace(options.keyspace)
                               : no_shard(options.keyspace, options.shard);
}

// "there are no tablets of type replica in keyspace commerce".
std::string no_tablets_text(const Target& target, const TabletsOptions& options) {
  std::string text = "there are no tablets";
  if (!options.type.empty()) text += " of type " + options.type;
  if (!options.shard.empty()) text += " in shard " + options.shard;
  if (!options.keyspace.empty()) text += " in keyspace " + options.keyspace;
  const std::string& cell = target.cell();
  return text + (cell.empty() ? "" : " in cell " + cell);
}

Result<int> run_tablets(const Target& target, const TabletsOptions& options) {
  TopologyParts parts{.keyspaces = false, .only_below = "tablets"};
  if (!target.cell().empty()) parts.only = {target.cell()};
  const auto topology = TRY(read_topology(target, parts));
  TabletList list;
  for (const auto& [name, cell] : topology.cells) {
    for (const auto& [alias, tablet] : cell.tablets) {
      if (is_wanted(tablet.value, options)) add_tablet(list, alias, tablet);
    }
  }
  if (list.json.empty()) TRY(must_exist(target, options));
  target.console().print(list.table, list.json);
  return finish(target.console(), topology,
                list.table.empty() ? no_tablets_text(target, options) : "");
}

// ---- show --------------------------------------------------------------------------------------

struct ShowOptions {
  std::string place;
};

void declare_show(CLI::App& app, ShowOptions& options) {
  app.add_option("place", options.place, "a keyspace, or one shard of it")
      ->type_name("KEYSPACE[/SHARD]")
      ->required();
}

void print_title(Output& out, const std::string& title) {
  out.print_line("");
  out.print_coloured_line({Cell(title, Colour::kTitle)});
}

void print_part(Output& out, const std::string& title, const Table& table) {
  if (table.empty()) return;
  print_title(out, title);
  out.print(table, {});
}

Json serving_json(const Topology& topology, const std::string& keyspace) {
  Json json = Json::object();
  for (const auto& [name, cell] : topology.cells) {
    const auto found = cell.srv_keyspaces.find(keyspace);
    if (found != cell.srv_keyspaces.end()) json[name] = found->second.value;
  }
  return json;
}

// "zone1: PRIMARY 0; REPLICA 0".
void print_serving(Output& out, const Json& serving) {
  if (!serving.empty()) print_title(out, "served");
  for (const auto& [cell, graph] : serving.items()) {
    std::string text = cell + ":";
    for (const Json& partition : graph.value("partitions", Json::array())) {
      text += " " + string_of(partition, "served_type");
      for (const Json& shard : partition.value("shard_references", Json::array())) {
        text += " " + string_of(shard, "name");
      }
      text += ";";
    }
    if (text.ends_with(';')) text.pop_back();
    out.print_line(text);
  }
}

Result<int> run_show(const Target& target, const ShowOptions& options) {
  const size_t slash = options.place.find('/');
  const std::string keyspace = options.place.substr(0, slash);
  const std::string only = slash == std::string::npos ? "" : options.place.substr(slash + 1);
  const auto topology = TRY(read_topology(target, {}));
  const auto found = topology.keyspaces.find(keyspace);
  if (found == topology.keyspaces.end()) return no_keyspace(keyspace);
  if (!only.empty() && !found->second.shards.contains(only)) return no_shard(keyspace, only);
  ShardList shards;
  for (const auto& [name, shard] : found->second.shards) {
    if (only.empty() || only == name) add_shard(shards, keyspace, name, shard);
  }
  TabletList tablets;
  for (const auto& [cell_name, cell] : topology.cells) {
    for (const auto& [alias, tablet] : cell.tablets) {
      const TabletsOptions wanted{.keyspace = keyspace, .shard = only, .type = ""};
      if (is_wanted(tablet.value, wanted)) add_tablet(tablets, alias, tablet);
    }
  }
  const Json serving = serving_json(topology, keyspace);
  Json json;
  json["keyspace"] = keyspace;
  if (found->second.keyspace) json["record"] = found->second.keyspace->value;
  if (found->second.vschema) json["vschema"] = found->second.vschema->value;
  json["shards"] = shards.json;
  json["tablets"] = tablets.json;
  json["serving"] = serving;
  Output& out = target.console();
  if (out.format() == Format::kTable) {
    const Json record = found->second.keyspace ? found->second.keyspace->value : Json::object();
    out.print_coloured_line({Cell("keyspace " + keyspace, Colour::kTitle), "  " + record.dump()});
    print_part(out, "shards", shards.table);
    print_part(out, "tablets", tablets.table);
    print_serving(out, serving);
  } else {
    out.print(tablets.table, json);
  }
  return finish(target.console(), topology);
}

// ---- validate ----------------------------------------------------------------------------------

Result<int> run_validate(const Target& target, const NoOptions& options) {
  (void)options;
  const auto topology = TRY(read_topology(target, {}));
  std::vector<Finding> findings = validate_topology(target, topology);
  // doctor and the UI report these keys together with the other abandoned locks.
  for (const Record& key : topology.permanent_locks) {
    findings.push_back({Finding::Severity::kWarning, key.path,
                        "this lock key has no lease, so it never expires, and can block Vitess",
                        how_to_break_lock("", key.path, key.stat.czxid)});
  }
  print_findings(target.console(), findings);
  if (target.reads_past() && any_trouble(findings)) {
    target.console().note(
        "this advice is for the past tree, but its commands change the present one");
  }
  const bool is_in_flux = !findings.empty() && !topology.locked.empty();
  if (!any_trouble(findings) && !is_in_flux && target.console().format() == Format::kTable) {
    size_t tablets = 0;
    for (const auto& [name, cell] : topology.cells) tablets += cell.tablets.size();
    if (topology.cells.empty() && topology.keyspaces.empty()) {
      target.console().note("there are no cells and no keyspaces in " + topology.root +
                            ": if the topology is elsewhere, give its path with --root");
    }
    target.console().print_line("nothing is wrong: " + std::to_string(topology.cells.size()) +
                                " cells, " + std::to_string(topology.keyspaces.size()) +
                                " keyspaces, " + std::to_string(tablets) + " tablets");
  }
  return any_trouble(findings) ? kFound : kDone;
}

}  // namespace

std::vector<Command> topology_commands() {
  return {
      {"keyspaces", group::kTopology, "list the keyspaces", "",
       "topoctl keyspaces\n"
       "topoctl keyspaces -o json | jq '.[].shards'",
       at_any_time(Reads::kTopology, reading(declare_nothing, run_keyspaces, Leniency::kGaps)),
       kWithoutCell},
      {"shards", group::kTopology, "list the shards and their primaries",
       "During a Reshard, SERVING names the tablet types whose queries go to a shard.\n"
       "With -o text, it only tells whether the shard takes writes.",
       "topoctl shards\n"
       "topoctl shards commerce -o text | cut -f2,4",
       at_any_time(Reads::kTopology, reading(declare_keyspace, run_shards, Leniency::kGaps)),
       kWithoutCell},
      {"tablets", group::kTopology, "list the tablets of all cells, or of --cell",
       "If a cell cannot be read, the others are still shown and the exit code is 3.",
       "topoctl tablets\n"
       "topoctl tablets --keyspace commerce --type replica\n"
       "topoctl --cell zone1 tablets -o json | jq -r '.[].record.hostname'",
       at_any_time(Reads::kTopology, reading(declare_tablets, run_tablets, Leniency::kGaps))},
      {"show", group::kTopology, "show the details of a keyspace or a shard", "",
       "topoctl show commerce\n"
       "topoctl show customer/-80 -o json",
       at_any_time(Reads::kTopology, reading(declare_show, run_show, Leniency::kGaps)),
       kWithoutCell},
      {"validate", group::kTopology, "check the Vitess records for consistency, and suggest fixes",
       "Checks shards and their primaries, tablets, VSchemas, routing rules, cells and missing\n"
       "records, and compares each cell's SrvKeyspace and SrvVSchema with their sources. The exit\n"
       "code is 7 if there is a problem or a warning.",
       "topoctl validate\n"
       "topoctl validate -o json | jq -r '.[] | select(.severity == \"problem\").what'",
       at_any_time(Reads::kTopology, reading(declare_nothing, run_validate, Leniency::kGaps)),
       kWithoutCell},
  };
}

}  // namespace topod::ctl
