// Checks the VSchemas and routing rules, by which vtgate finds the keyspace of a table, and
// compares them with their copy in each cell's SrvVSchema.
#include <fmt/format.h>

#include <algorithm>

#include "tools/ctl/base/text.h"
#include "tools/ctl/vitess/topology_check.h"

namespace topod::ctl {

namespace {

using Severity = Finding::Severity;

constexpr const char* kRebuildVSchema = "vtctldclient RebuildVSchemaGraph";

struct TableName {
  std::string keyspace;  // empty if the name is not qualified
  std::string table;
};

TableName table_name_of(std::string text) {
  std::erase(text, '`');
  const size_t dot = text.find('.');
  if (dot == std::string::npos) return {"", text};
  return {text.substr(0, dot), text.substr(dot + 1)};
}

// MoveTables denies writes to its tables in the keyspace that does not have their traffic.
std::set<std::string> denied_tables(const Record& shard, const std::string& type) {
  std::set<std::string> tables;
  if (!shard.value.value("is_primary_serving", false)) return tables;
  for (const Json& control : field_of(shard.value, "tablet_controls")) {
    if (!equal_ignoring_case(string_of(control, "tablet_type"), type)) continue;
    for (const Json& table : field_of(control, "denied_tables"))
      tables.insert(table.get<std::string>());
  }
  return tables;
}

class RoutingCheck {
 public:
  RoutingCheck(const Topology& topology, std::vector<Finding>& findings)
      : topology_(topology), findings_(findings) {
    for (const Json& rule : rules("routing_rules")) {
      for (const Json& target : field_of(rule, "to_tables")) {
        routes_[string_of(rule, "from_table")] = table_name_of(target.get<std::string>());
      }
    }
  }

  void run() {
    const size_t first = findings_.size();
    check_rules("routing_rules", "ApplyRoutingRules");
    check_rules("shard_routing_rules", "ApplyShardRoutingRules");
    check_rules("keyspace_routing_rules", "ApplyKeyspaceRoutingRules");
    for (const auto& [name, keyspace] : topology_.keyspaces) {
      const size_t first_of_keyspace = findings_.size();
      check_vschema(name, keyspace);
      for (const char* type : {"primary", "replica", "rdonly"}) {
        check_denied_tables(name, keyspace, type);
      }
      excuse_if_locked(topology_, "keyspaces/" + name, findings_, first_of_keyspace);
    }
    // A rebuild would copy a faulty source into the cells.
    rebuild_ = fmt::format(
        "{}run {}", findings_.size() > first ? "correct the global records first, and then " : "",
        kRebuildVSchema);
    for (const auto& [name, cell] : topology_.cells) {
      if (!cell.unreadable.empty()) continue;
      if (cell.srv_vschema) {
        compare_vschemas(cell, *cell.srv_vschema);
        compare_rules(*cell.srv_vschema);
      } else if (!is_corrupt(topology_, join_path(cell.root, "SrvVSchema"))) {
        report_missing(name, cell);
      }
    }
  }

  [[nodiscard]] bool gets_queries(const std::string& keyspace, const std::string& shard,
                                  const std::string& table, const std::string& type) const {
    return (routed_keyspace(keyspace + "." + table, type, keyspace) == keyspace ||
            routed_keyspace(table, type, "") == keyspace) &&
           !is_routed_whole(keyspace, shard);
  }

 private:
  [[nodiscard]] const Json& source_of(const std::string& field) const {
    const auto found = topology_.rules.find(field);
    return found == topology_.rules.end() ? nothing_ : found->second.value;
  }
  [[nodiscard]] const Json& rules(const char* field) const {
    return field_of(source_of(field), "rules");
  }
  [[nodiscard]] const Json& vschema_of(const std::string& keyspace) const {
    const auto found = topology_.keyspaces.find(keyspace);
    if (found == topology_.keyspaces.end()) return nothing_;
    const std::optional<Record>& vschema = found->second.vschema;
    return vschema ? vschema->value : nothing_;
  }
  [[nodiscard]] std::string vschema_path(const std::string& keyspace) const {
    return join_path(topology_.root, "keyspaces/" + keyspace + "/VSchema");
  }
  [[nodiscard]] bool is_listed(const TableName& name) const {
    const Json& tables = field_of(vschema_of(name.keyspace), "tables");
    return tables.contains(name.table) || tables.contains("`" + name.table + "`");
  }

  // Describes why vtgate cannot find this table, or returns an empty text. The VSchema of an
  // unsharded keyspace need not list its tables.
  [[nodiscard]] std::string fault_of_target(const TableName& target) const {
    if (target.keyspace.empty()) return "names no keyspace";
    const auto keyspace = topology_.keyspaces.find(target.keyspace);
    const std::string route = "leads to keyspace " + target.keyspace;
    if (keyspace == topology_.keyspaces.end()) return route + ", which does not exist";
    if (keyspace->second.shards.empty()) return route + ", which has no shard";
    const bool is_sharded = vschema_of(target.keyspace).value("sharded", false);
    if (target.table.empty() || !is_sharded || is_listed(target)) return "";
    return route + ", whose VSchema has no table " + target.table;
  }

  [[nodiscard]] std::string fault_of_rule(const Json& rule) const {
    if (!rule.contains("from_table")) return fault_of_target({string_of(rule, "to_keyspace"), ""});
    const Json& targets = field_of(rule, "to_tables");
    if (targets.size() != 1) return targets.empty() ? "disables the table" : "has several targets";
    return fault_of_target(table_name_of(targets[0].get<std::string>()));
  }

  void check_rules(const char* field, const char* command) {
    Json kept = Json::array();
    std::string first_fault;
    std::set<std::string> tables;
    for (const Json& rule : rules(field)) {
      const std::string table = string_of(rule, "from_table");
      std::string fault = fault_of_rule(rule);
      if (fault.empty() && !table.empty() && !tables.insert(table).second) fault = "is a duplicate";
      if (fault.empty()) {
        kept.push_back(rule);
      } else if (first_fault.empty()) {
        first_fault =
            fmt::format("the rule for {}{} {}", table, string_of(rule, "from_keyspace"), fault);
      }
    }
    if (first_fault.empty()) return;
    findings_.push_back({Severity::kProblem, topology_.rules.at(field).path, first_fault,
                         fmt::format("undo a mistaken deletion, correct the rules, or drop the "
                                     "faulty ones ({} of {}): vtctldclient {} --rules {}",
                                     rules(field).size() - kept.size(), rules(field).size(),
                                     command, json_word({{"rules", kept}}))});
  }

  [[nodiscard]] std::string fault_of_table(const Json& vschema, const Json& table) const {
    const Json& vindexes = field_of(table, "column_vindexes");
    if (vschema.value("sharded", false) && vindexes.empty() && !table.contains("type") &&
        !table.contains("pinned")) {
      return "has no primary vindex";
    }
    for (const Json& vindex : vindexes) {
      const std::string name = string_of(vindex, "name");
      if (!field_of(vschema, "vindexes").contains(name)) return "uses the undefined vindex " + name;
    }
    const std::string sequence = string_of(field_of(table, "auto_increment"), "sequence");
    const TableName target = table_name_of(sequence);
    if (sequence.empty() || routes_.contains(sequence)) return "";
    if (target.keyspace.empty()) {
      const auto lists_it = [&](const auto& one) { return is_listed({one.first, target.table}); };
      return std::ranges::any_of(topology_.keyspaces, lists_it)
                 ? ""
                 : "has a sequence that no VSchema lists";
    }
    const std::string fault = fault_of_target(target);
    return fault.empty() ? "" : "has a sequence that " + fault;
  }

  void check_vschema(const std::string& name, const KeyspaceView& keyspace) {
    const Json& vschema = vschema_of(name);
    const std::string path = vschema_path(name);
    const auto shards = std::ranges::count_if(keyspace.shards, [](const auto& shard) {
      return shard.second.value.value("is_primary_serving", false);
    });
    std::string fault;
    if (shards > 1 && !vschema.value("sharded", false) && !is_corrupt(topology_, path)) {
      fault = fmt::format("the keyspace has {} serving shards, but no sharded VSchema", shards);
    }
    for (const auto& [table, definition] : field_of(vschema, "tables").items()) {
      const std::string found = fault_of_table(vschema, definition);
      if (fault.empty() && !found.empty()) fault = fmt::format("table {} {}", table, found);
    }
    if (fault.empty()) return;
    findings_.push_back(
        {Severity::kProblem, path, fault,
         "apply a correct VSchema, or " +
             (keyspace.vschema ? how_to_undo("", *keyspace.vschema) + " && " + kRebuildVSchema
                               : how_to_undelete("", path))});
  }

  // Whether a partial or multi-tenant MoveTables routes this shard, and not its single tables.
  [[nodiscard]] bool is_routed_whole(const std::string& keyspace, const std::string& shard) const {
    const auto leads_away = [&](const Json& rule) {
      return string_of(rule, "from_keyspace") == keyspace &&
             string_of(rule, "to_keyspace") != keyspace && rule.value("shard", shard) == shard;
    };
    return std::ranges::any_of(rules("shard_routing_rules"), leads_away) ||
           std::ranges::any_of(rules("keyspace_routing_rules"), leads_away);
  }

  // The keyspace to which a rule sends this type of queries for a table, or else `otherwise`.
  [[nodiscard]] std::string routed_keyspace(const std::string& table, const std::string& type,
                                            const std::string& otherwise) const {
    auto route = routes_.find(table + "@" + type);
    if (route == routes_.end()) route = routes_.find(table);
    return route == routes_.end() ? otherwise : route->second.keyspace;
  }

  void check_denied_tables(const std::string& name, const KeyspaceView& keyspace,
                           const std::string& type) {
    for (const auto& [shard, record] : keyspace.shards) {
      for (const std::string& table : denied_tables(record, type)) {
        if (!gets_queries(name, shard, table, type)) continue;
        std::string advice = type == "primary" ? how_to_reroute(name, table) : "";
        if (advice.empty()) {
          advice = fmt::format(
              "if no MoveTables workflow has this table, run vtctldclient SetShardTabletControl "
              "--remove "
              "--denied-tables={0} {1} {2} && vtctldclient RefreshStateByShard {1}",
              shell_word(table), shell_operand(name + "/" + shard), type);
        }
        findings_.push_back(
            {Severity::kWarning, record.path,
             fmt::format(
                 "the shard denies {} table {}, but the routing rules do not send them elsewhere",
                 type == "primary" ? "writes to" : type + " reads of", table),
             advice});
        return;
      }
    }
  }

  // Returns an empty text unless another keyspace takes writes to a table of this name.
  [[nodiscard]] std::string how_to_reroute(const std::string& keyspace,
                                           const std::string& table) const {
    const auto denies = [&](const auto& one) {
      return denied_tables(one.second, "primary").contains(table);
    };
    for (const auto& [other, view] : topology_.keyspaces) {
      if (!is_listed({other, table}) || std::ranges::any_of(view.shards, denies)) continue;
      // MoveTables writes these nine rules, and derives the state of its workflow from them.
      std::set<std::string> names;
      for (const std::string& name : {table, keyspace + "." + table, other + "." + table}) {
        names.insert({name, name + "@replica", name + "@rdonly"});
      }
      Json corrected = Json::array();
      for (const Json& rule : rules("routing_rules")) {
        if (!names.contains(string_of(rule, "from_table"))) corrected.push_back(rule);
      }
      for (const std::string& name : names) {
        corrected.push_back(
            {{"from_table", name}, {"to_tables", Json::array({other + "." + table})}});
      }
      return "if the table's current rows are in keyspace " + other +
             ", run vtctldclient ApplyRoutingRules --rules " + json_word({{"rules", corrected}});
    }
    return "";
  }

  void report_missing(const std::string& name, const CellView& cell) {
    if (!cell.tablets.empty() || !cell.srv_keyspaces.empty()) {
      findings_.push_back({Severity::kWarning, "cell " + name,
                           fmt::format("the cell has {} but no SrvVSchema",
                                       cell.tablets.empty() ? "keyspaces" : "tablets"),
                           rebuild_});
    } else if (!topology_.keyspaces.empty() && cell.replications.empty()) {
      findings_.push_back(
          {Severity::kWarning, "cell " + name,
           "the cell has no records at " + cell.root + ", although keyspaces exist",
           "if they were deleted, revert that from the cell's history or a backup; if the "
           "cell is new, " +
               rebuild_});
    }
  }

  void compare_vschemas(const CellView& cell, const Record& copy) {
    const Json& served = field_of(copy.value, "keyspaces");
    for (const auto& [name, keyspace] : topology_.keyspaces) {
      // A keyspace with an empty VSchema may be missing until the cell serves it.
      const auto graph = cell.srv_keyspaces.find(name);
      const bool is_missing = !served.contains(name) && graph != cell.srv_keyspaces.end() &&
                              graph->second.value.contains("partitions");
      if (!is_missing && field_of(served, name) == vschema_of(name)) continue;
      if (is_corrupt(topology_, vschema_path(name))) continue;
      findings_.push_back(
          {Severity::kWarning, copy.path,
           fmt::format("the record has {} VSchema for keyspace {}; compare {}",
                       served.contains(name) ? "a different" : "no", name, vschema_path(name)),
           rebuild_});
      excuse_if_locked(topology_, "keyspaces/" + name, findings_, findings_.size() - 1);
    }
    for (const auto& [name, ignored] : served.items()) {
      if (topology_.keyspaces.contains(name)) continue;
      findings_.push_back(
          {Severity::kWarning, copy.path,
           "the record has a VSchema for keyspace " + name + ", which does not exist", rebuild_});
    }
  }

  void compare_rules(const Record& copy) {
    for (const RuleKind& kind : kRuleKinds) {
      const std::string path = join_path(topology_.root, kind.path);
      std::vector<std::string> differing;
      std::ranges::set_symmetric_difference(unordered_rules(field_of(copy.value, kind.field)),
                                            unordered_rules(source_of(kind.field)),
                                            std::back_inserter(differing));
      if (differing.empty() || is_corrupt(topology_, path)) continue;
      findings_.push_back({Severity::kProblem, copy.path,
                           fmt::format("the {} that vtgates use differ from {}, for example in {}",
                                       kind.field, path, differing.front()),
                           "if the global rules are the current ones, " + rebuild_});
      for (const auto& [name, keyspace] : topology_.keyspaces) {
        if (differing.front().find('"' + name) == std::string::npos) continue;
        excuse_if_locked(topology_, "keyspaces/" + name, findings_, findings_.size() - 1);
      }
    }
  }

  const Topology& topology_;
  std::vector<Finding>& findings_;
  const Json nothing_ = Json::object();
  std::map<std::string, TableName> routes_;  // the target of each table rule
  std::string rebuild_;                      // the advice for a copy that differs
};

}  // namespace

std::multiset<std::string> unordered_rules(const Json& record) {
  std::multiset<std::string> rules;
  for (const Json& rule : field_of(record, "rules")) rules.insert(json_word(rule));
  return rules;
}

std::set<std::string> tables_routed_to_denial(const Topology& topology) {
  std::vector<Finding> unused;
  const RoutingCheck check(topology, unused);
  std::set<std::string> tables;
  for (const auto& [name, keyspace] : topology.keyspaces) {
    for (const auto& [shard, record] : keyspace.shards) {
      for (const std::string& table : denied_tables(record, "primary")) {
        if (check.gets_queries(name, shard, table, "primary")) tables.insert(name + "." + table);
      }
    }
  }
  return tables;
}

void check_routing(const Topology& topology, std::vector<Finding>& findings) {
  RoutingCheck(topology, findings).run();
}

}  // namespace topod::ctl
