#include "tools/ctl/vitess/topology.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <cctype>
#include <span>

#include "server/state/etcd/keys.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/nodes/inheritance.h"

namespace topod::ctl {

namespace {

// The components of a path below the root.
std::vector<std::string> components(const std::string& root, const std::string& path) {
  if (!is_below(path, root)) return {};
  return split<std::string>(path.substr(root == "/" ? 1 : root.size() + 1), '/');
}

struct NamedThing {
  std::string_view directory;  // below the root
  RecordType record;
};
constexpr std::array kGlobalThings = {
    NamedThing{"cells/*", "CellInfo"}, NamedThing{"cells_aliases/*", "CellsAlias"},
    NamedThing{"keyspaces/*", "Keyspace"}, NamedThing{"keyspaces/*/shards/*", "Shard"}};
constexpr std::array kCellThings = {NamedThing{"tablets/*", "Tablet"}};

std::vector<Unrecorded> find_unrecorded(const std::string& root, const std::vector<Znode>& znodes,
                                        std::span<const NamedThing> things) {
  std::vector<Unrecorded> found;
  for (const Znode& znode : znodes) {
    if (!is_below(znode.path, root)) continue;
    const auto relative = std::string_view(znode.path).substr(root == "/" ? 1 : root.size() + 1);
    for (const NamedThing& thing : things) {
      const auto& children = znode.children;
      if (!matches_pattern(thing.directory, relative)) continue;
      if (std::find(children.begin(), children.end(), thing.record) != children.end()) continue;
      found.push_back({znode.path, thing.record});
    }
  }
  return found;
}

std::optional<Record> record_of(Topology& topology, const Znode& znode,
                                const std::string& cell = "") {
  const auto type = record_type_of(znode.path);
  if (!type) return std::nullopt;
  auto value = decode_record(*type, znode.data ? std::string_view(*znode.data) : "");
  if (!value) {
    topology.troubles.push_back({Finding::Severity::kProblem, znode.path, value.error(),
                                 "write it again with `put --json`, or " +
                                     how_to_undo(cell, {znode.path, {}, znode.stat})});
    return std::nullopt;
  }
  return Record{znode.path, std::move(*value), znode.stat};
}

void add_keyspace_file(Topology& topology, const std::vector<std::string>& parts,
                       const Znode& znode) {
  KeyspaceView& keyspace = topology.keyspaces[parts[1]];
  const bool is_file = parts.size() == 3 && (parts[2] == "Keyspace" || parts[2] == "VSchema");
  const bool is_shard = parts.size() == 5 && parts[2] == "shards" && parts[4] == "Shard";
  if (!is_file && !is_shard) return;
  auto record = record_of(topology, znode);
  if (!record) return;
  if (is_shard) {
    keyspace.shards[parts[3]] = std::move(*record);
  } else {
    (parts[2] == "Keyspace" ? keyspace.keyspace : keyspace.vschema) = std::move(*record);
  }
}

// Every record is decoded, so that a corrupt one is reported.
void add_other_file(Topology& topology, const Znode& znode) {
  const auto record = record_of(topology, znode);
  if (!record) return;
  for (const RuleKind& kind : kRuleKinds) {
    if (znode.path == join_path(topology.root, kind.path)) topology.rules[kind.field] = *record;
  }
}

}  // namespace

bool is_vitess_lock_key(const Znode& znode) {
  return znode.data && state::is_vitess_lock_queue(parent_of(znode.path));
}

void add_global(Topology& topology, const std::string& root, const std::vector<Znode>& znodes) {
  topology.root = root;
  topology.unrecorded = find_unrecorded(root, znodes, kGlobalThings);
  for (const Znode& znode : znodes) {
    const std::vector<std::string> parts = components(root, znode.path);
    if (is_vitess_lock_key(znode) && znode.stat.ephemeral_owner == 0) {
      topology.permanent_locks.push_back({znode.path, {}, znode.stat});
    } else if (is_vitess_lock_key(znode)) {
      topology.locked.emplace(parent_of(parent_of(znode.path)), znode.stat.ephemeral_owner);
    } else if (parts.size() == 3 && parts[0] == "cells" && parts[2] == "CellInfo") {
      CellView& cell = topology.cells[parts[1]];
      if (auto record = record_of(topology, znode)) cell.info = std::move(*record);
      cell.servers = cell.recorded_servers();
      cell.root = without_slash(string_of(cell.info.value, "root"));
    } else if (parts.size() == 3 && parts[0] == "cells_aliases") {
      if (auto record = record_of(topology, znode)) topology.aliases[parts[1]] = *record;
    } else if (parts.size() >= 2 && parts[0] == "keyspaces") {
      add_keyspace_file(topology, parts, znode);
    } else if (!parts.empty()) {
      add_other_file(topology, znode);
    }
  }
}

void add_cell(Topology& topology, const std::string& name, const std::vector<Znode>& znodes) {
  CellView& cell = topology.cells[name];
  cell.unrecorded = find_unrecorded(cell.root, znodes, kCellThings);
  for (const Znode& znode : znodes) {
    const std::vector<std::string> parts = components(cell.root, znode.path);
    const size_t depth = parts.size();
    const bool known = (depth == 1 && parts[0] == "SrvVSchema") ||
                       (depth == 3 && (parts[2] == "Tablet" || parts[2] == "SrvKeyspace")) ||
                       (depth == 5 && parts[4] == "ShardReplication");
    if (!known) continue;
    auto record = record_of(topology, znode, name);
    if (!record) continue;
    if (depth == 1) {
      cell.srv_vschema = std::move(*record);
    } else if (depth == 5) {
      cell.replications[parts[1] + "/" + parts[3]] = std::move(*record);
    } else if (parts[2] == "Tablet") {
      cell.tablets[parts[1]] = std::move(*record);
    } else {
      cell.srv_keyspaces[parts[1]] = std::move(*record);
    }
  }
}

void bypass_proxies(Topology& topology, const Registry& registry) {
  topology.registry = registry;
  for (auto& [name, cell] : topology.cells) {
    cell.servers = direct_servers(registry, name, cell.recorded_servers());
  }
}

std::string command_in(const std::string& cell, const std::string& command) {
  return "topoctl " + command + (cell.empty() ? "" : " --cell=" + shell_word(cell));
}

std::string how_to_break_lock(const std::string& cell, const std::string& path, int64_t token) {
  return "if the holder is no longer at work, break the lock: " + command_in(cell, "locks break") +
         " --token " + hex_number(token) + " " + shell_operand(path);
}

std::string how_to_undo(const std::string& cell, const Record& record) {
  const bool is_fact = name_in(record.path) == "Tablet";
  return (is_fact ? "take back the record's last change, provided that Vitess did not make it: "
                  : "take back the record's last change: ") +
         command_in(cell, is_fact ? "undo --force" : "undo") + " " + hex_number(record.stat.mzxid) +
         " " + shell_operand(record.path);
}

std::string how_to_undelete(const std::string& cell, const std::string& path) {
  return "if the record was deleted by mistake, this prints the command that restores it: " +
         command_in(cell, "history") + " " + shell_operand(path);
}

// ---- reading -----------------------------------------------------------------------------------

namespace {

// Below the root, if it is there.
Result<std::vector<Znode>> walk_if_there(Znodes& znodes, const std::string& root) {
  auto found = znodes.walk(root, {.with_data = true});
  if (!found && found.error().code == ExitCode::kNotFound) return std::vector<Znode>();
  return found;
}

Result<void> read_cell(const Target& target, Topology& topology, const std::string& name,
                       const TopologyParts& parts) {
  const CellView& cell = topology.cells[name];
  const auto znodes = TRY(servers_of(target, name, cell));
  const std::string root =
      parts.only_below.empty() ? cell.root : join_path(cell.root, parts.only_below);
  const auto found = TRY(walk_if_there(*znodes, root));
  add_cell(topology, name, found);
  return {};
}

}  // namespace

Result<Topology> read_topology(const Target& target, const TopologyParts& parts) {
  const auto root = TRY(target.root());
  const auto znodes = TRY(target.global());
  Topology topology;
  const auto there = TRY(znodes->exists(root));
  if (!there) {
    return failure(ExitCode::kNotFound,
                   "there is no topology at " + root + ": give its path with --root");
  }
  std::vector<Znode> all;
  if (parts.keyspaces) {
    all = TRY(walk_if_there(*znodes, root));
  } else {
    for (const char* folder : {"cells", "cells_aliases"}) {
      auto found = TRY(walk_if_there(*znodes, join_path(root, folder)));
      all.insert(all.end(), found.begin(), found.end());
    }
  }
  add_global(topology, root, all);
  bypass_proxies(topology, TRY(target.deployment())->cells);
  for (const std::string& name : parts.only) {
    if (!topology.cells.contains(name)) return no_cell(name);
  }
  if (!parts.cells) return topology;
  for (auto& [name, cell] : topology.cells) {
    if (!parts.only.empty() && !parts.only.contains(name)) continue;
    if (parts.down.contains(name)) {
      cell.unreadable = "its servers are unavailable";
      continue;
    }
    const auto done = cell.root.starts_with('/')
                          ? read_cell(target, topology, name, parts)
                          : failure(ExitCode::kFailed, "its CellInfo has no root");
    if (!done) cell.unreadable = done.error().what;
    if (!done && target.reads_past() && cell.root.starts_with('/'))
      cell.past_failure = done.error().code;
  }
  return topology;
}

Result<Znodes*> servers_of(const Target& target, const std::string& name, const CellView& cell) {
  if (!cell.servers.empty()) return target.cell_znodes(name, cell.servers);
  return failure(ExitCode::kFailed, "its CellInfo has no address");
}

std::string cell_info_path(const std::string& root, const std::string& cell) {
  return join_path(join_path(join_path(root, "cells"), cell), "CellInfo");
}

Result<bool> create_cell_info(Console& console, Znodes& global, const std::string& path,
                              const Json& record) {
  const auto bytes = encode_record("CellInfo", record);
  if (!bytes) return failure(ExitCode::kUsage, bytes.error());
  auto there = global.get_if_there(path).value_or(std::nullopt);
  if (!there) {
    const auto created =
        create_with_parents(console, global, path, *bytes, {}, AclFrom::kAboveForFile);
    if (created || created.error().code != ExitCode::kConflict)
      return created.map([](const auto&) { return true; });
    there = global.get_if_there(path).value_or(std::nullopt);
  }
  if (there && there->bytes() == *bytes) return false;
  return failure(ExitCode::kConflict, "cell " + std::string(name_in(parent_of(path))) +
                                          " already exists: " + path +
                                          "; see `topoctl cells update`");
}

tl::unexpected<Failure> no_cell(const std::string& name) {
  return failure(ExitCode::kNotFound, "there is no cell " + name + " (`topoctl cells` lists them)");
}

tl::unexpected<Failure> no_keyspace(const std::string& name) {
  return failure(ExitCode::kNotFound,
                 "there is no keyspace " + name + " (`topoctl keyspaces` lists them)");
}

tl::unexpected<Failure> no_shard(const std::string& keyspace, const std::string& shard) {
  return failure(ExitCode::kNotFound, "keyspace " + keyspace + " has no shard " + shard +
                                          "; to list its shards: topoctl shards " +
                                          shell_operand(keyspace));
}

// ---- what records say --------------------------------------------------------------------------

std::string string_of(const Json& record, const char* field) {
  const auto found = record.find(field);
  if (found == record.end()) return {};
  return found->is_string() ? found->get<std::string>() : found->dump();
}

const Json& field_of(const Json& record, std::string_view field) {
  static const Json kMissing = Json::object();
  const auto found = record.find(field);
  return found == record.end() ? kMissing : *found;
}

std::string place_of(const Json& tablet) {
  return string_of(tablet, "keyspace") + "/" + string_of(tablet, "shard");
}

std::set<std::string> listed_tablets(const Json& replication) {
  std::set<std::string> aliases;
  for (const Json& node : field_of(replication, "nodes"))
    aliases.insert(alias_of(node, "tablet_alias"));
  return aliases;
}

Traffic traffic_of(const CellView& cell) {
  Traffic traffic;
  for (const auto& [keyspace, record] : cell.srv_keyspaces) {
    for (const Json& partition : field_of(record.value, "partitions")) {
      std::string type = string_of(partition, "served_type");
      for (char& letter : type) letter = static_cast<char>(std::tolower(letter));
      for (const Json& shard : field_of(partition, "shard_references")) {
        traffic[keyspace + "/" + string_of(shard, "name")].insert(type);
      }
    }
  }
  return traffic;
}

std::string alias_text(const Json& alias) {
  if (!alias.is_object() || alias.empty()) return {};
  return fmt::format("{}-{:010}", string_of(alias, "cell"), alias.value("uid", 0U));
}

std::string alias_of(const Json& record, const char* field) {
  return record.contains(field) ? alias_text(record[field]) : "";
}

std::string address_of(const Json& tablet, const char* port) {
  const bool has_port = tablet.contains("port_map") && tablet["port_map"].contains(port);
  if (!has_port) return {};
  return string_of(tablet, "hostname") + ":" + tablet["port_map"][port].dump();
}

std::string range_text(const Json& record) {
  if (!record.contains("key_range")) return "-";
  return string_of(record["key_range"], "start") + "-" + string_of(record["key_range"], "end");
}

}  // namespace topod::ctl
