#include "tools/ctl/vitess/topology_check.h"

#include <algorithm>

#include "tools/ctl/base/moments.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

constexpr const char* kTermStart = "primary_term_start_time";

// A Tablet record can be older than its Shard record after the restore of a cell.
bool has_earlier_term(const Record& tablet, const Record& shard) {
  const auto own = parse_time(string_of(tablet.value, kTermStart));
  const auto latest = parse_time(string_of(shard.value, kTermStart));
  return own && latest && own->seconds < latest->seconds;
}

using Severity = Finding::Severity;

const Record* find_tablet(const Topology& topology, const std::string& alias) {
  for (const auto& [name, cell] : topology.cells) {
    const auto found = cell.tablets.find(alias);
    if (found != cell.tablets.end()) return &found->second;
  }
  return nullptr;
}

const Record* find_shard(const Topology& topology, const std::string& keyspace,
                         const std::string& shard) {
  const auto found = topology.keyspaces.find(keyspace);
  if (found == topology.keyspaces.end()) return nullptr;
  const auto one = found->second.shards.find(shard);
  return one == found->second.shards.end() ? nullptr : &one->second;
}

std::string how_to_reach(const Registry& registry, const std::string& name, const CellView& cell) {
  if (cell.info.path.empty()) return "write a valid CellInfo record for it";
  const bool has_root = cell.root.starts_with('/');
  const auto registered = registry.find(name);
  if (has_root && registered != registry.end() &&
      !share_server(cell.servers, registered->second.servers)) {
    return "the registry has other servers for this cell. Correct the record, with --proxy-port "
           "PORT if Vitess uses a proxy, and then restart Vitess: topoctl cells update "
           "--cell-servers " +
           shell_word(registered->second.servers) + " " + shell_operand(name);
  }
  const bool needs_servers = has_root || cell.servers.empty();
  const bool keeps_record = has_root && names_proxy(cell.recorded_servers(), cell.servers);
  std::string advice = has_root && !cell.servers.empty() ? "start its servers, or " : "";
  advice += keeps_record ? "correct the registry: topoctl cells update --proxy-port " +
                               shell_word(loopback_port(cell.recorded_servers()))
                         : "correct the record and then restart Vitess: topoctl cells update";
  if (needs_servers) advice += " --cell-servers HOST:PORT,...";
  if (!has_root) advice += " --cell-root PATH";
  return advice + " " + shell_operand(name);
}

// The command that adds all unlisted tablets of a shard to its ShardReplication in this cell. It
// fails if that record has changed meanwhile.
std::string how_to_list_tablets(const std::string& name, const CellView& cell, const Json& tablet) {
  const auto found = cell.replications.find(place_of(tablet));
  const bool exists = found != cell.replications.end();
  Json record = exists ? found->second.value : Json::object();
  Json& nodes = record["nodes"];
  for (const auto& [alias, other] : cell.tablets) {
    if (place_of(other.value) != place_of(tablet) || alias_of(other.value, "alias") != alias)
      continue;
    const Json node = {{"tablet_alias", other.value["alias"]}};
    if (std::find(nodes.begin(), nodes.end(), node) == nodes.end()) nodes.push_back(node);
  }
  const std::string path =
      join_path(cell.root, "keyspaces/" + string_of(tablet, "keyspace") + "/shards/" +
                               string_of(tablet, "shard") + "/ShardReplication");
  const std::string guard =
      exists ? "--version " + std::to_string(found->second.stat.version) : "--create";
  return command_in(name, "put --json " + guard) + " " + shell_operand(path) + " " +
         json_word(record);
}

std::string how_to_reparent(const std::string& kind, const std::string& shard) {
  return "run vtctldclient " + kind + "ReparentShard " + shell_operand(shard);
}

class Check {
 public:
  explicit Check(const Topology& topology) : topology_(topology), findings_(topology.troubles) {}

  std::vector<Finding> run() {
    for (const Unrecorded& one : topology_.unrecorded) add_unrecorded(one);
    for (const auto& [name, cell] : topology_.cells) check_cell(name, cell);
    for (const auto& [name, alias] : topology_.aliases) check_alias(alias);
    for (const auto& [name, keyspace] : topology_.keyspaces) {
      for (const auto& [shard, record] : keyspace.shards) check_shard(name, shard, record);
    }
    for (const auto& [name, cell] : topology_.cells) {
      if (cell.unreadable.empty()) check_contents(name, cell);
    }
    check_serving(topology_, findings_);
    check_routing(topology_, findings_);
    return std::move(findings_);
  }

 private:
  void problem(const std::string& where, const std::string& what, const std::string& advice) {
    findings_.push_back({Severity::kProblem, where, what, advice});
  }
  void warning(const std::string& where, const std::string& what, const std::string& advice) {
    findings_.push_back({Severity::kWarning, where, what, advice});
  }

  void add_unrecorded(const Unrecorded& one, const std::string& cell = "") {
    const std::string record(one.record);
    const auto keyspace = topology_.keyspaces.find(std::string(name_in(one.path)));
    const bool has_shards = record == "Keyspace" && keyspace != topology_.keyspaces.end() &&
                            !keyspace->second.shards.empty();
    problem(one.path, "the directory has no " + record + " record: Vitess lists it, and then fails",
            has_shards ? how_to_undelete(cell, join_path(one.path, record))
                       : "write its " + record +
                             " record again; if it was deleted on purpose, remove the leftovers: " +
                             command_in(cell, "rm -r") + " " + shell_operand(one.path));
  }

  void check_cell(const std::string& name, const CellView& cell) {
    if (cell.past_failure != ExitCode::kOk) {
      const bool was_left_out = cell.past_failure == ExitCode::kNotFound;
      findings_.push_back({was_left_out ? Severity::kNote : Severity::kWarning, cell.info.path,
                           "cell " + name + " was not checked", cell.unreadable});
    } else if (!cell.unreadable.empty()) {
      problem(cell.info.path.empty() ? "cell " + name : cell.info.path,
              "cell " + name + (cell.servers.empty() ? "" : " at " + cell.servers) +
                  " cannot be read: " + cell.unreadable,
              how_to_reach(topology_.registry, name, cell));
      findings_.back().unreadable_cell = name;
    }
    for (const auto& [other_name, other] : topology_.cells) {
      if (other_name <= name || other.servers != cell.servers) continue;
      const bool overlap = other.root == cell.root || is_below(other.root, cell.root) ||
                           is_below(cell.root, other.root);
      if (overlap) {
        problem(other.info.path,
                "cells " + name + " and " + other_name + " share servers, and their roots " +
                    cell.root + " and " + other.root + " overlap",
                "give each cell a root of its own");
      }
    }
  }

  void check_alias(const Record& alias) {
    if (!alias.value.contains("cells")) return;
    for (const Json& cell : alias.value["cells"]) {
      if (cell.is_string() && topology_.cells.contains(cell.get<std::string>())) continue;
      problem(alias.path, "the alias names cell " + cell.dump() + ", which does not exist",
              "remove the cell from the alias, or add the cell");
    }
  }

  void check_shard(const std::string& keyspace, const std::string& shard, const Record& record) {
    const std::string primary = alias_of(record.value, "primary_alias");
    const std::string here = keyspace + "/" + shard;
    if (primary.empty()) {
      if (record.value.value("is_primary_serving", false)) {
        warning(record.path, "the shard is serving but has no primary",
                how_to_reparent("Planned", here));
      }
      return;
    }
    const std::string cell = string_of(record.value["primary_alias"], "cell");
    const auto found = topology_.cells.find(cell);
    if (found != topology_.cells.end() && !found->second.unreadable.empty()) return;
    const Record* tablet = find_tablet(topology_, primary);
    if (found == topology_.cells.end()) {
      problem(record.path, "its primary " + primary + " is in a cell that has no CellInfo record",
              how_to_undelete("", cell_info_path(topology_.root, cell)));
    } else if (tablet == nullptr) {
      const std::string path = join_path(found->second.root, "tablets/" + primary + "/Tablet");
      if (is_corrupt(topology_, path)) return;
      problem(record.path, "its primary " + primary + " has no tablet record",
              "restart that vttablet, or reparent " + shell_word(here) + " if it is gone");
    } else if (place_of(tablet->value) != here) {
      problem(record.path, "its primary " + primary + " belongs to " + place_of(tablet->value),
              "reparent " + shell_word(here) + "; if the Tablet record is wrong, " +
                  how_to_undo(cell, *tablet));
    } else if (string_of(tablet->value, "type") != "PRIMARY") {
      problem(record.path,
              "its primary " + primary + " reports its type as " + string_of(tablet->value, "type"),
              "restart that vttablet, or reparent " + shell_word(here) +
                  "; if the record was edited by mistake, " + how_to_undo(cell, *tablet));
    } else if (tablet->value.contains("tablet_shutdown_time")) {
      warning(record.path,
              "its primary " + primary + " was shut down at " +
                  string_of(tablet->value, "tablet_shutdown_time"),
              "start that tablet, or " + how_to_reparent("Emergency", here));
    } else if (has_earlier_term(*tablet, record)) {
      const std::string editor = "sed -i s/" + string_of(tablet->value, kTermStart) + "/" +
                                 string_of(record.value, kTermStart) + "/";
      warning(tablet->path,
              "the record is from an earlier term, so a restart of this vttablet would leave " +
                  here + " without a primary",
              "EDITOR=" + shell_word(editor) + " topoctl --cell " + shell_word(cell) + " edit " +
                  shell_word(tablet->path));
    }
    const std::string end = range_text(record.value);
    if (shard.find('-') != std::string::npos && shard != end && end != "-") {
      warning(record.path, "its key range is " + end, "name the shard after its key range");
    }
  }

  // ---- in a cell ---------------------------------------------------------------------------

  void check_contents(const std::string& name, const CellView& cell) {
    for (const auto& [alias, tablet] : cell.tablets) check_tablet(name, cell, alias, tablet);
    for (const auto& [place, record] : cell.replications) {
      check_replication(name, cell, place, record);
    }
    for (const Unrecorded& one : cell.unrecorded) add_unrecorded(one, name);
  }

  void check_tablet(const std::string& name, const CellView& cell, const std::string& alias,
                    const Record& tablet) {
    const std::string own = alias_of(tablet.value, "alias");
    if (own != alias)
      problem(tablet.path, "the record belongs to tablet " + own, "restart the tablet");
    // A tablet that has shut down has neither a host name nor ports.
    if (tablet.value.contains("hostname") && address_of(tablet.value, "grpc").empty()) {
      problem(tablet.path, "the record has no gRPC port, so vtgates cannot reach the tablet",
              "restart the tablet, or " + how_to_undo(name, tablet));
    }
    const std::string place = place_of(tablet.value);
    const Record* shard = find_shard(topology_, string_of(tablet.value, "keyspace"),
                                     string_of(tablet.value, "shard"));
    if (shard == nullptr) {
      problem(tablet.path, "its shard " + place + " does not exist",
              "remove the record if the tablet is gone: " + command_in(name, "rm -r") + " " +
                  shell_operand(parent_of(tablet.path)));
      return;
    }
    const auto replication = cell.replications.find(place);
    const bool listed = replication != cell.replications.end() &&
                        listed_tablets(replication->second.value).contains(alias);
    if (!listed && own == alias) {
      warning(tablet.path,
              "the ShardReplication of " + place + " in " + name + " does not list this tablet",
              "restart the tablet, or add it as Vitess's ShardReplicationAdd does: " +
                  how_to_list_tablets(name, cell, tablet.value));
    }
    const std::string primary = alias_of(shard->value, "primary_alias");
    if (string_of(tablet.value, "type") == "PRIMARY" && primary != alias) {
      problem(
          tablet.path,
          "the tablet claims to be the primary of " + place + ", whose Shard record names " +
              (primary.empty() ? "nobody" : primary),
          has_earlier_term(tablet, *shard)
              ? "restart that vttablet, because its record is from an earlier term"
              : "the tablet with the later primary_term_start_time is the real primary; reparent " +
                    shell_word(place));
    }
  }

  void check_replication(const std::string& name, const CellView& cell, const std::string& place,
                         const Record& record) {
    if (!record.value.contains("nodes")) return;
    for (const Json& node : record.value["nodes"]) {
      const std::string alias = alias_of(node, "tablet_alias");
      if (!cell.tablets.contains(alias)) {
        // The tablet may be starting, so the fix must check again, as this command does.
        warning(record.path, "the record lists " + alias + " in " + place + ", which has no record",
                "run vtctldclient ShardReplicationFix " +
                    std::string(name.starts_with('-') || place.starts_with('-') ? "-- " : "") +
                    shell_word(name) + " " + shell_word(place));
      }
    }
  }

  const Topology& topology_;
  std::vector<Finding> findings_;
};

}  // namespace

bool is_corrupt(const Topology& topology, const std::string& path) {
  return std::ranges::count(topology.troubles, path, &Finding::where) > 0;
}

void excuse_if_locked(const Topology& topology, const std::string& directory,
                      std::vector<Finding>& findings, size_t first) {
  if (!topology.locked.contains(join_path(topology.root, directory))) return;
  for (size_t i = first; i < findings.size(); ++i) {
    findings[i].severity = Severity::kNote;
    findings[i].advice = "Vitess may be changing this, because " + directory +
                         " is locked. Validate again after the release; see `topoctl locks`";
  }
}

std::string json_word(const Json& json) {
  return shell_word(json.dump(-1, ' ', false, Json::error_handler_t::replace));
}

std::vector<Finding> check_topology(const Topology& topology) { return Check(topology).run(); }

}  // namespace topod::ctl
