#include "tools/ctl/vitess/restore_check.h"

#include <fmt/format.h>

#include <algorithm>

#include "tools/ctl/base/text.h"
#include "tools/ctl/vitess/topology_check.h"

namespace topod::ctl {

namespace {

using Names = std::set<std::string>;

// Returns a default value if the key is missing.
template <class Value>
const Value& entry_of(const std::map<std::string, Value>& map, const std::string& key) {
  static const Value kMissing{};
  const auto found = map.find(key);
  return found == map.end() ? kMissing : found->second;
}

// The path of the result is empty if there is no such shard.
const Record& shard_by_id(const Topology& topology, const std::string& id) {
  const size_t slash = id.find('/');
  return entry_of(entry_of(topology.keyspaces, id.substr(0, slash)).shards, id.substr(slash + 1));
}

Names serving_shards(const Topology& topology, const std::string& keyspace) {
  Names names;
  for (const auto& [name, shard] : entry_of(topology.keyspaces, keyspace).shards) {
    if (shard.value.contains("is_primary_serving")) names.insert(name);
  }
  return names;
}

// The Tablet records by "keyspace/shard" and by alias.
using TabletsByShard = std::map<std::string, std::map<std::string, const Json*>>;
TabletsByShard tablets_by_shard(const Topology& topology) {
  TabletsByShard tablets;
  for (const auto& [name, cell] : topology.cells) {
    for (const auto& [alias, one] : cell.tablets) tablets[place_of(one.value)][alias] = &one.value;
  }
  return tablets;
}

// An empty `type` means all tablet types.
Names referenced_shards(const Json& srv_keyspace, const std::string& type) {
  Names names;
  for (const Json& partition : field_of(srv_keyspace, "partitions")) {
    if (!type.empty() && string_of(partition, "served_type") != type) continue;
    for (const Json& one : field_of(partition, "shard_references")) {
      names.insert(string_of(one, "name"));
    }
  }
  return names;
}

bool has_tablet_controls(const Json& srv_keyspace) {
  const Json& partitions = field_of(srv_keyspace, "partitions");
  return std::any_of(partitions.begin(), partitions.end(),
                     [](const Json& one) { return one.contains("shard_tablet_controls"); });
}

bool starts_before_end(const Json& shard, const Json& other) {
  std::string start = string_of(field_of(shard, "key_range"), "start");
  const std::string end = string_of(field_of(other, "key_range"), "end");
  start.resize(std::max(start.size(), end.size()), '0');
  return end.empty() || start < end;
}

CopiedParts source_parts(const Topology& topology) {
  CopiedParts parts;
  for (const auto& [name, view] : topology.keyspaces) {
    if (view.keyspace) parts.merge(copied_parts("Keyspace", name, view.keyspace->value));
    if (view.vschema) parts.merge(copied_parts("VSchema", name, view.vschema->value));
  }
  for (const RuleKind& kind : kRuleKinds) {
    parts.merge(copied_parts(kind.type, "", entry_of(topology.rules, kind.field).value));
  }
  return parts;
}

std::string subject_of(const std::string& part) { return part.substr(part.find(' ') + 1); }

std::string rebuild_keyspace_command(const std::string& keyspace) {
  return "vtctldclient RebuildKeyspaceGraph " + shell_operand(keyspace);
}

std::string rebuild_command(const std::string& part) {
  if (!part.starts_with("throttler ")) return "vtctldclient RebuildVSchemaGraph";
  return rebuild_keyspace_command(subject_of(part));
}

std::string workflow_refusal(const VitessLock& lock, const char* kind) {
  const std::string why = "belongs to a workflow that has run " + lock.action +
                          ", and the old value would not move the rows back. ";
  const bool is_switch = lock.action.starts_with("Switch");
  if (!is_switch && lock.action != "MoveTablesCreate") {
    return why + "That workflow has ended, so create a new one with vtctldclient " + kind;
  }
  if (lock.workflow.empty() || lock.workflow.ends_with("_reverse")) {
    return why + "Use its switchtraffic or reversetraffic. To find it, run vtctldclient " +
           "GetWorkflows " + shell_operand(lock.keyspace);
  }
  return fmt::format(
      "{}To take that back, run vtctldclient {} --target-keyspace={} --workflow={} {}", why, kind,
      shell_word(lock.keyspace), shell_word(lock.workflow),
      is_switch ? "reversetraffic" : "cancel");
}

// Each `why_not` function returns the reason for a refusal, or an empty text.
class RestoreCheck {
 public:
  RestoreCheck(const Topology& now, const Topology& after, const RecordEvidence& evidence)
      : now_(now),
        after_(after),
        evidence_(evidence),
        sources_(source_parts(after)),
        tablets_(tablets_by_shard(after)) {}

  RestoreVerdict run(const std::vector<RecordWrite>& writes) {
    for (const RecordWrite& write : writes) {
      add_locks(write);
      if (std::string why = why_not(write); !why.empty()) {
        verdict_.refused.push_back({write.path, std::move(why), write.ensemble});
      } else if (kind_of(write.name.type).kind == RecordKind::kDerived && !now_.root.empty()) {
        skip_stale_copy(write);
      }
    }
    // A plan that consists only of stale copies is refused, so that it does not report success.
    if (verdict_.skipped.size() == writes.size() && evidence_.undone_parts.empty() &&
        evidence_.deleted_shards.empty()) {
      verdict_.refused.swap(verdict_.skipped);
    }
    if (verdict_.refused.empty() && !unregistered_.empty()) {
      verdict_.next_steps = {fmt::format("restart these vttablets, so that they register again: {}",
                                         fmt::join(unregistered_, ", "))};
    }
    return std::move(verdict_);
  }

 private:
  static std::string shard_id_of(const RecordWrite& write) {
    if (write.name.type != "Tablet") return write.name.shard_id();
    return place_of(write.wanted.is_null() ? write.now : write.wanted);
  }

  void add_locks(const RecordWrite& write) {
    const auto add = [&](const std::string& relative) {
      const std::string path = join_path(now_.root, "keyspaces/" + relative);
      if (!now_.root.empty() && path_trouble(path).empty()) verdict_.lockable.insert(path);
    };
    if (!write.name.cell.empty()) {
      std::string id = shard_id_of(write);
      add(id.substr(0, id.find('/')));
      add(id.insert(id.find('/'), "/shards"));
    }
    for (const auto& [part, text] : changed_parts(write.name, write.now, write.wanted)) {
      for (const auto& [name, keyspace] : now_.keyspaces) {
        if (part.starts_with("rules ") || subject_of(part) == name) add(name);
      }
    }
  }

  std::string why_not(const RecordWrite& write) {
    const RecordType type = write.name.type;
    if (type == kLockRecord) return fact_text(kind_of(type), write);
    if (type == "Tablet") return why_not_tablet(write);
    if (type == "Shard") return why_not_shard(write);
    if (type == "ShardReplication") return why_not_tablet_list(write);
    if (type == "SrvKeyspace") {
      return write.now.is_null() || keeps_serving(write)
                 ? ""
                 : fact_text(kind_of(type, "partitions"), write);
    }
    if (type == "VSchema" || type == "SrvVSchema" || write.name.is_rules()) {
      return why_not_routing(write);
    }
    if (type == "CellInfo" && !may_have_tablets(write.name.name)) return "";
    if (write.wanted.is_null()) return why_not_removal(write);
    const FieldKind* fact = changed_fact(type, write.now, write.wanted);
    return fact == nullptr || write.now.is_null() ? "" : fact_text(*fact, write);
  }

  [[nodiscard]] std::string fact_text(const FieldKind& fact, const RecordWrite& write,
                                      const std::string& tablet = "") const {
    const auto workflow = evidence_.workflows.find(write.path);
    if (workflow != evidence_.workflows.end() && fact.field != "primary_alias") {
      return workflow_refusal(workflow->second,
                              fact.field == "tablet_controls" ? "MoveTables" : "Reshard");
    }
    return fmt::format("records {}, and an old value would not make that true. ", fact.meaning) +
           fmt::format(fmt::runtime(fact.advice), fmt::arg("name", shell_operand(write.name.name)),
                       fmt::arg("shard", shell_operand(shard_id_of(write))),
                       fmt::arg("tablet", tablet.empty() ? "ALIAS" : shell_word(tablet)),
                       fmt::arg("value", shell_word(string_of(write.wanted,
                                                              std::string(fact.field).c_str()))));
  }

  [[nodiscard]] bool may_have_tablets(const std::string& cell) const {
    const CellView& view = entry_of(after_.cells, cell);
    return !view.tablets.empty() || (!view.unreadable.empty() && !after_.keyspaces.empty());
  }

  [[nodiscard]] std::string why_not_removal(const RecordWrite& write) const {
    const RecordName& name = write.name;
    if (name.type == "Keyspace" && !entry_of(after_.keyspaces, name.name).shards.empty()) {
      return "is needed by the keyspace's shards. Use vtctldclient DeleteKeyspace";
    }
    if (name.type == "CellInfo") {
      return "is needed while the cell may have tablets. Use vtctldclient DeleteCellInfo";
    }
    return "";
  }

  std::string why_not_tablet(const RecordWrite& write) {
    const std::string& alias = write.name.name;
    const std::string id = shard_id_of(write);
    const Record& shard = shard_by_id(after_, id);
    const bool is_primary = string_of(write.wanted, "type") == "PRIMARY";
    if (!write.now.is_null() && !write.wanted.is_null()) {
      const FieldKind* fact = changed_fact("Tablet", write.now, write.wanted);
      if (fact == nullptr) return "";
      if (fact->field == "type" && (is_primary || string_of(write.now, "type") == "PRIMARY")) {
        return fact_text(kind_of("Shard", "primary_alias"), write, primary_after(id));
      }
      return fact_text(*fact, write, alias);
    }
    // A tablet without a shard takes part in no failover.
    if (shard.path.empty() && !now_.root.empty()) return "";
    if (write.wanted.is_null()) return fact_text(kind_of("ShardReplication"), write, alias);
    const bool returns = returns_with_shard(write, id);
    if (!returns && !evidence_.deleted_shards.contains(id))
      return fact_text(kind_of("Tablet"), write, alias);
    const Record& list = entry_of(entry_of(after_.cells, write.name.cell).replications, id);
    const bool is_former_primary =
        is_primary && !shard.path.empty() && alias_of(shard.value, "primary_alias") != alias;
    if (!returns || is_former_primary ||
        (!list.path.empty() && !listed_tablets(list.value).contains(alias))) {
      verdict_.skipped.push_back(
          {write.path, "no longer fits its shard, which has changed since", write.ensemble});
      unregistered_.insert(alias);
    } else if (lacks_primary(id)) {
      verdict_.skipped.push_back(
          {write.path,
           "waits for the record of its primary, or VTOrc could promote a tablet that lacks rows. "
           "Repeat the command once that record is back",
           write.ensemble});
    }
    return "";
  }

  [[nodiscard]] bool lacks_primary(const std::string& id) const {
    const std::string primary = alias_of(shard_by_id(after_, id).value, "primary_alias");
    return !primary.empty() && !entry_of(tablets_, id).contains(primary);
  }

  [[nodiscard]] std::string primary_after(const std::string& id) const {
    for (const auto& [alias, tablet] : entry_of(tablets_, id)) {
      if (string_of(*tablet, "type") == "PRIMARY") return alias;
    }
    return "";
  }

  [[nodiscard]] bool replaces_placeholder(const std::string& id) const {
    const Record& now = shard_by_id(now_, id);
    const Json& deleted = entry_of(evidence_.last_shards, now.path);
    return shard_by_id(after_, id).value == deleted && evidence_.deleted_shards.contains(id) &&
           is_placeholder("Shard", now.value, deleted);
  }

  // DeleteTablets leaves the cell's tablet list, and DeleteShards does not. A Shard that is
  // unchanged since its creation has been restored, or has never had a primary.
  [[nodiscard]] bool returns_with_shard(const RecordWrite& tablet, const std::string& id) const {
    const Record& shard = shard_by_id(now_, id);
    if (evidence_.restored_shards.contains(id) || replaces_placeholder(id) ||
        (shard.path.empty() && !now_.root.empty())) {
      return true;
    }
    return shard.stat.mzxid == shard.stat.czxid &&
           !entry_of(now_.cells, tablet.name.cell).replications.contains(id) &&
           entry_of(after_.cells, tablet.name.cell).replications.contains(id);
  }

  [[nodiscard]] std::string why_not_tablet_list(const RecordWrite& write) const {
    const Names wanted = listed_tablets(write.wanted);
    for (const std::string& alias : listed_tablets(write.now)) {
      if (!wanted.contains(alias) && entry_of(tablets_, write.name.shard_id()).contains(alias)) {
        return fact_text(kind_of(write.name.type), write, alias);
      }
    }
    return "";
  }

  [[nodiscard]] std::string why_not_shard(const RecordWrite& write) const {
    const std::string shard = write.name.shard_id();
    const auto& tablets = entry_of(tablets_, shard);
    if (write.wanted.is_null()) {
      if (tablets.empty() && !write.now.contains("primary_alias")) return "";
      return "is needed by the shard's tablets. Use vtctldclient DeleteShards";
    }
    const std::string primary = alias_of(write.wanted, "primary_alias");
    if (replaces_placeholder(write.name.shard_id())) {
      if (!lacks_primary(write.name.shard_id())) return "";
      return "would let VTOrc elect a primary without " + primary +
             ", whose record cannot be restored now. Repeat the command when its cell is back";
    }
    if (!write.now.is_null()) {
      const FieldKind* fact = changed_fact("Shard", write.now, write.wanted);
      return fact == nullptr ? "" : fact_text(*fact, write, primary);
    }
    const Json& last = entry_of(evidence_.last_shards, write.path);
    const FieldKind* fact = last.is_null() ? nullptr : changed_fact("Shard", last, write.wanted);
    // The tablets may have a stale record of an earlier primary, besides that of the present one.
    const auto own = tablets.find(primary);
    if ((own == tablets.end() || string_of(*own->second, "type") != "PRIMARY") && last.is_null() &&
        !primary_after(write.name.shard_id()).empty()) {
      fact = &kind_of("Shard", "primary_alias");
    }
    for (const std::string& name : serving_shards(now_, write.name.name)) {
      const Json& other = shard_by_id(now_, write.name.name + "/" + name).value;
      if (write.wanted.contains("is_primary_serving") && other.contains("primary_alias") &&
          starts_before_end(other, write.wanted) && starts_before_end(write.wanted, other)) {
        return "would serve rows that shard " + name + " serves now. Use vtctldclient Reshard";
      }
    }
    if (fact == nullptr) return "";
    return fmt::format(
        "records {}, which changed after this version. Undo only the deletion, which "
        "`topoctl history` lists",
        fact->meaning);
  }

  // Old partitions may replace damaged ones, if the Shard records agree and no Reshard has
  // switched.
  [[nodiscard]] bool keeps_serving(const RecordWrite& write) const {
    if (changed_fact("SrvKeyspace", write.now, write.wanted) == nullptr) return true;
    if (now_.root.empty()) return false;
    const auto& shards = entry_of(after_.keyspaces, write.name.name).shards;
    const Names serving = serving_shards(after_, write.name.name);
    if (shards.empty()) return true;
    if (referenced_shards(write.wanted, "PRIMARY") != serving) {
      return write.now.is_null() &&
             std::ranges::includes(referenced_shards(write.wanted, "PRIMARY"), serving);
    }
    if (write.now.is_null()) return true;
    const auto is_switched = [&](const std::string& name) {
      return shards.contains(name) && !serving.contains(name);
    };
    return !has_tablet_controls(write.now) && !has_tablet_controls(write.wanted) &&
           referenced_shards(write.wanted, "") == serving &&
           std::ranges::none_of(referenced_shards(write.now, ""), is_switched);
  }

  [[nodiscard]] std::string why_not_routing(const RecordWrite& write) const {
    if (write.name.type == "SrvVSchema") {
      return now_.root.empty() && changes_rules(write)
                 ? "has a copy of routing rules, which cannot be checked without the global "
                   "topology. Connect to the global ensemble, or run vtctldclient "
                   "RebuildVSchemaGraph"
                 : "";
    }
    if (evidence_.workflows.contains(write.path)) {
      return workflow_refusal(evidence_.workflows.at(write.path), "MoveTables");
    }
    // MoveTables adds its tables to the target's VSchema before it takes its locks.
    for (const auto& [path, lock] : evidence_.workflows) {
      const bool has_moved_tables =
          name_in(path).ends_with("Rules") && lock.action != "DropTargets";
      if (has_moved_tables && lock.keyspace == write.name.name && drops_table(write)) {
        return workflow_refusal(lock, "MoveTables");
      }
    }
    if (write.now.contains("sharded") && !write.wanted.contains("sharded") &&
        serving_shards(after_, write.name.name).size() > 1) {
      return "would no longer be sharded, although the rows are in several shards. Use "
             "vtctldclient Reshard, or ApplyVSchema";
    }
    const std::string table = write.name.is_rules() ? misrouted_table(write) : moved_table(write);
    if (table.empty()) return "";
    return "would send queries to " + table +
           ", from which a workflow has moved them. Use vtctldclient MoveTables reversetraffic";
  }

  static bool drops_table(const RecordWrite& write) {
    Json tables = field_of(write.now, "tables");
    for (const auto& [table, definition] : field_of(write.wanted, "tables").items())
      tables.erase(table);
    return !tables.empty();
  }

  static bool changes_rules(const RecordWrite& write) {
    return std::ranges::any_of(changed_parts(write.name, write.now, write.wanted),
                               [](const auto& part) { return part.first.starts_with("rules "); });
  }

  static bool lists_table(const KeyspaceView& keyspace, const std::string& table) {
    return keyspace.vschema && field_of(keyspace.vschema->value, "tables").contains(table);
  }

  // Without a history, a completed MoveTables shows only in the VSchema that lists the table.
  [[nodiscard]] bool has_moved(const std::string& keyspace, const std::string& table) const {
    return !evidence_.has_history && !lists_table(entry_of(now_.keyspaces, keyspace), table) &&
           std::ranges::any_of(now_.keyspaces,
                               [&](const auto& one) { return lists_table(one.second, table); });
  }

  [[nodiscard]] std::string misrouted_table(const RecordWrite& write) const {
    const Names known = tables_routed_to_denial(now_);
    for (const std::string& table : tables_routed_to_denial(after_)) {
      if (!known.contains(table)) return table;
    }
    for (const Json& rule : field_of(write.wanted, "rules")) {
      for (const Json& target : field_of(rule, "to_tables")) {
        const std::vector<std::string> names = split<std::string>(target.get<std::string>(), '.');
        if (names.size() == 2 && has_moved(names[0], names[1])) return target.get<std::string>();
      }
    }
    return "";
  }

  [[nodiscard]] std::string moved_table(const RecordWrite& write) const {
    if (!entry_of(now_.keyspaces, write.name.name).keyspace) return "";
    for (const auto& [table, definition] : field_of(write.wanted, "tables").items()) {
      if (has_moved(write.name.name, table)) return write.name.name + "." + table;
    }
    return "";
  }

  void skip_stale_copy(const RecordWrite& write) {
    if (write.name.type == "SrvKeyspace" && !after_.keyspaces.contains(write.name.name)) return;
    if (write.name.type == "SrvKeyspace" && !keeps_serving(write)) {
      return verdict_.skipped.push_back(
          {write.path,
           "would not name the shards that serve. To create it, run " +
               rebuild_keyspace_command(write.name.name),
           write.ensemble});
    }
    for (const auto& [part, text] : changed_parts(write.name, write.now, write.wanted)) {
      if (text == entry_of(sources_, part)) continue;
      return verdict_.skipped.push_back(
          {write.path,
           fmt::format("is a copy, and its old value differs from the global topology ({}). Once "
                       "the global records are right, run {}",
                       part, rebuild_command(part)),
           write.ensemble});
    }
  }

  const Topology& now_;
  const Topology& after_;
  const RecordEvidence& evidence_;
  const CopiedParts sources_;     // of `after_`
  const TabletsByShard tablets_;  // of `after_`
  Names unregistered_;            // the skipped tablets that must write their own records
  RestoreVerdict verdict_;
};

// Returns the cells that need each rebuild command.
std::map<std::string, Names> needed_rebuilds(const Topology& after, const CopiedParts& changed) {
  const CopiedParts sources = source_parts(after);
  std::map<std::string, Names> rebuilds;
  for (const auto& [name, cell] : after.cells) {
    CopiedParts copies;
    if (cell.srv_vschema) copies = copied_parts("SrvVSchema", "", cell.srv_vschema->value);
    for (const auto& [keyspace, record] : cell.srv_keyspaces) {
      copies.merge(copied_parts("SrvKeyspace", keyspace, record.value));
    }
    for (const auto& [part, text] : changed) {
      const std::string keyspace = subject_of(part);
      if (!cell.unreadable.empty() || entry_of(copies, part) != entry_of(sources, part)) {
        rebuilds[rebuild_command(part)].insert(name);
      }
      if (part.starts_with("keyspace ") && !cell.srv_keyspaces.contains(keyspace) &&
          !serving_shards(after, keyspace).empty()) {
        rebuilds[rebuild_keyspace_command(keyspace)].insert(name);
      }
    }
  }
  return rebuilds;
}

bool changes_primary_vindex(const RecordWrite& write) {
  const auto primary_vindex = [](const Json& vschema, const std::string& table) {
    const Json& all = field_of(field_of(field_of(vschema, "tables"), table), "column_vindexes");
    if (all.empty()) return Json();
    return Json::array(
        {all[0], field_of(field_of(vschema, "vindexes"), string_of(all[0], "name"))});
  };
  bool differs = false;
  for (const auto& [table, definition] : field_of(write.wanted, "tables").items()) {
    const Json now = primary_vindex(write.now, table);
    differs = differs || (!now.is_null() && now != primary_vindex(write.wanted, table));
  }
  return differs;
}

}  // namespace

RestoreVerdict check_restore(const Topology& now, const Topology& after,
                             const std::vector<RecordWrite>& writes,
                             const RecordEvidence& evidence) {
  return RestoreCheck(now, after, evidence).run(writes);
}

std::vector<std::string> steps_after_restore(const Topology& after,
                                             const std::vector<RecordWrite>& writes,
                                             const RecordEvidence& evidence) {
  std::vector<std::string> steps;
  CopiedParts changed = evidence.undone_parts;
  Names shards;
  for (const RecordWrite& write : writes) {
    const RecordName& name = write.name;
    if (name.cell.empty()) changed.merge(changed_parts(name, write.now, write.wanted));
    if (write.now.is_null() && name.type == "Shard") shards.insert(name.shard_id());
    if (write.now.is_null() && name.type == "Tablet") shards.insert(place_of(write.wanted));
    if (write.now.is_null() && write.wanted.contains("primary_alias") &&
        !evidence.last_shards.contains(write.path)) {
      steps.push_back(
          fmt::format("first make sure that {} has the newest rows of {}: the history cannot "
                      "confirm that it was the last primary",
                      alias_of(write.wanted, "primary_alias"), name.shard_id()));
    }
    if (changes_primary_vindex(write) && serving_shards(after, name.name).size() > 1) {
      steps.push_back("look for the rows that were inserted into " + name.name +
                      " under its other primary vindex: they stay on the shards that it chose");
    }
  }
  for (const auto& [command, cells] : needed_rebuilds(after, changed)) {
    steps.push_back(fmt::format("the restored records have no effect in {} until you run {}",
                                fmt::join(cells, ", "), command));
  }
  const TabletsByShard tablets = tablets_by_shard(after);
  for (const std::string& id : shards) {
    Names aliases;
    for (const auto& [alias, tablet] : entry_of(tablets, id)) aliases.insert(alias);
    if (!aliases.empty()) {
      steps.push_back(fmt::format("start these vttablets of {}, unless they still run: {}", id,
                                  fmt::join(aliases, ", ")));
    }
    const std::string primary = alias_of(shard_by_id(after, id).value, "primary_alias");
    if (primary.empty() || aliases.contains(primary)) continue;
    steps.push_back(fmt::format(
        "restart the vttablets of {} that have no record, beginning with the primary: {}", id,
        primary));
  }
  return steps;
}

}  // namespace topod::ctl
