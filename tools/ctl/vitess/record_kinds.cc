#include "tools/ctl/vitess/record_kinds.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "server/state/etcd/keys.h"
#include "tools/ctl/base/text.h"
#include "tools/ctl/vitess/topology_check.h"

namespace topod::ctl {

namespace {

struct RecordLocation {
  RecordType type;
  bool is_in_cell;
  std::string_view pattern;  // below the root
  const char* noun;          // its arguments are the components that the stars match
};
constexpr RecordLocation kRecordLocations[] = {
    {"CellInfo", false, "cells/*/CellInfo", "cell {}"},
    {"CellsAlias", false, "cells_aliases/*/CellsAlias", "cells alias {}"},
    {"Keyspace", false, "keyspaces/*/Keyspace", "keyspace {}"},
    {"VSchema", false, "keyspaces/*/VSchema", "VSchema of {}"},
    {"Shard", false, "keyspaces/*/shards/*/Shard", "shard {}/{}"},
    {"RoutingRules", false, "RoutingRules", "routing rules"},
    {"ShardRoutingRules", false, "ShardRoutingRules", "shard routing rules"},
    {"KeyspaceRoutingRules", false, "routing_rules/keyspace/Rules", "keyspace routing rules"},
    {"MirrorRules", false, "MirrorRules", "mirror rules"},
    {"Tablet", true, "tablets/*/Tablet", "tablet {}"},
    {"ShardReplication", true, "keyspaces/*/shards/*/ShardReplication", "tablet list of {}/{}"},
    {"SrvKeyspace", true, "keyspaces/*/SrvKeyspace", "SrvKeyspace of {}"},
    {"SrvVSchema", true, "SrvVSchema", "SrvVSchema"}};

constexpr const char* kReparentAdvice =
    "To move the primary, run vtctldclient PlannedReparentShard --new-primary={tablet} {shard}";
constexpr const char* kRestartAdvice =
    "Restart the vttablet {tablet}, which writes its own records";
constexpr const char* kServingAdvice =
    "Use Reshard reversetraffic, or else SetShardIsPrimaryServing and RebuildKeyspaceGraph. To "
    "find the workflow, run vtctldclient GetWorkflows {name}";

// The first matching row counts. Routing rules and VSchemas are facts if a workflow wrote them.
constexpr FieldKind kFieldKinds[] = {
    {"CellInfo", "server_address", RecordKind::kFact, "where Vitess's processes reach the cell",
     "If they can connect to the old address, run vtctldclient UpdateCellInfo "
     "--server-address={value} {name}"},
    {"CellInfo", "root", RecordKind::kFact, "where the cell's tablets have registered",
     "To change it, run vtctldclient UpdateCellInfo --root={value} {name}"},
    {"Keyspace", "sidecar_db_name", RecordKind::kFact, "where the tablets keep Vitess's own tables",
     "Vitess cannot change that in an existing keyspace"},
    {"Shard", "primary_alias", RecordKind::kFact, "which tablet is the primary", kReparentAdvice},
    {"Shard", "is_primary_serving", RecordKind::kFact, "whether the shard serves", kServingAdvice},
    {"Shard", "tablet_controls", RecordKind::kFact, "which tables have moved to another keyspace",
     "Use MoveTables reversetraffic, or else vtctldclient SetShardTabletControl"},
    {"Shard", "source_shards", RecordKind::kFact, "which shards this one copies",
     "Use vtctldclient SourceShardAdd or SourceShardDelete"},
    {"Shard", "key_range", RecordKind::kFact, "which rows the shard holds",
     "Use vtctldclient Reshard"},
    {"Shard", "vtorc_state", RecordKind::kIntent},
    {"Shard", "", RecordKind::kFact, "the term of the primary", kReparentAdvice},
    {"Tablet", "type", RecordKind::kFact, "the role that the tablet's MySQL has",
     "To change it, run vtctldclient ChangeTabletType {tablet} {value}"},
    {"Tablet", "tags", RecordKind::kIntent},
    {"Tablet", "", RecordKind::kFact, "where a vttablet is running", kRestartAdvice},
    {"ShardReplication", "", RecordKind::kFact, "which tablets the shard has",
     "To remove the tablet, stop it and run vtctldclient DeleteTablets {tablet}"},
    {"SrvKeyspace", "partitions", RecordKind::kFact, "which shards serve", kServingAdvice},
    {"SrvKeyspace", "", RecordKind::kDerived},
    {"SrvVSchema", "", RecordKind::kDerived},
    {kLockRecord, "", RecordKind::kFact, "that a process holds a lock",
     "Repeat the Vitess command, which takes its own lock"},
    // Keyspace, VSchema, the four kinds of rules, and CellsAlias.
    {"", "", RecordKind::kIntent}};

}  // namespace

std::optional<RecordName> record_by_ending(const std::string& path) {
  for (const RecordLocation& location : kRecordLocations) {
    if (!location.pattern.ends_with(name_in(path))) continue;
    std::vector<std::string> pattern = split<std::string>(location.pattern, '/');
    std::string_view root = path;
    RecordName found{location.type, {}, {}, {}, {}, {}};
    for (; !pattern.empty() && root != "/"; pattern.pop_back(), root = parent_of(root)) {
      if (pattern.back() == "*") {
        found.shard = std::exchange(found.name, name_in(root));
      } else if (pattern.back() != name_in(root)) {
        break;
      }
    }
    if (!pattern.empty()) continue;
    found.root = root;
    if (location.is_in_cell) found.cell = name_in(root);
    found.noun = fmt::format(fmt::runtime(location.noun), found.name, found.shard);
    return found;
  }
  return std::nullopt;
}

std::optional<RecordName> VitessRoots::record_at(const std::string& ensemble,
                                                 const std::string& path) const {
  std::optional<RecordName> found = record_by_ending(path);
  for (const Root& root : all) {
    if (root.ensemble != ensemble || !is_below(path, root.path)) continue;
    if (root.cell.empty() && state::is_vitess_lock_queue(parent_of(path))) {
      return RecordName{kLockRecord, "", root.path, "", "", "lock"};
    }
    if (!found || found->root != root.path || found->cell.empty() != root.cell.empty()) continue;
    found->cell = root.cell;
    return found;
  }
  if (found && !found->cell.empty() && matches_pattern(guessed_cells, found->root)) return found;
  return std::nullopt;
}

std::optional<RecordName> global_record_at(const std::string& path) {
  const std::optional<RecordName> found = record_by_ending(path);
  return found && found->cell.empty() ? found : std::nullopt;
}

const FieldKind& kind_of(RecordType type, std::string_view field) {
  return *std::ranges::find_if(kFieldKinds, [&](const FieldKind& row) {
    return (row.type.empty() || row.type == type) && (row.field.empty() || row.field == field);
  });
}

const FieldKind* changed_fact(RecordType type, const Json& one, const Json& other) {
  const FieldKind* first = nullptr;
  for (const Json* record : {&one, &other}) {
    for (const auto& [field, value] : record->items()) {
      const FieldKind& row = kind_of(type, field);
      if (row.kind != RecordKind::kFact || field_of(one, field) == field_of(other, field)) continue;
      if (first == nullptr || &row < first) first = &row;
    }
  }
  return first;
}

Json record_or_null(RecordType type, std::string_view data) {
  return decode_record(type, data).value_or(Json());
}

bool is_placeholder(RecordType type, const Json& now, const Json& deleted) {
  if (now.is_null()) return false;
  if (type == "ShardReplication")
    return std::ranges::includes(listed_tablets(deleted), listed_tablets(now));
  Json news = now;
  news.erase("is_primary_serving");  // a new shard serves unless it overlaps another
  for (const auto& [field, value] : deleted.items()) {
    if (field_of(now, field) == value) news.erase(field);
  }
  return news.empty() && (type == "Keyspace" || type == "VSchema" || type == "Shard");
}

CopiedParts copied_parts(RecordType type, const std::string& keyspace, const Json& record) {
  CopiedParts parts;
  const auto add = [&](const std::string& key, const Json& value) {
    if (!value.empty()) parts[key] = json_text(value);
  };
  if (record.is_null()) return parts;
  if (type == "Keyspace") add("keyspace " + keyspace, true);
  if (type == "VSchema") add("vschema " + keyspace, record);
  if (type == "Keyspace" || type == "SrvKeyspace") {
    add("throttler " + keyspace, field_of(record, "throttler_config"));
  }
  for (const auto& [name, vschema] : field_of(record, "keyspaces").items()) {
    add("keyspace " + name, true);
    add("vschema " + name, vschema);
  }
  for (const RuleKind& kind : kRuleKinds) {
    add(fmt::format("rules {}", kind.type),
        unordered_rules(type == kind.type ? record : field_of(record, kind.field)));
  }
  return parts;
}

CopiedParts changed_parts(const RecordName& name, const Json& before, const Json& after) {
  CopiedParts parts = copied_parts(name.type, name.name, after);
  for (const auto& [key, text] : copied_parts(name.type, name.name, before)) {
    if (parts[key] == text) parts.erase(key);
  }
  return parts;
}

bool VitessLock::is_of_workflow() const {
  static const std::set<std::string> kActions = {"MoveTablesCreate", "SwitchReads",
                                                 "SwitchWrites",     "DropSources",
                                                 "DropTargets",      "completeMigrateWorkflow"};
  return kActions.contains(action);
}

}  // namespace topod::ctl
