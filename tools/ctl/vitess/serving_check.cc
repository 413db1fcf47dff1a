// Compares each cell's SrvKeyspace, by which vtgate finds the shards, with the global records.
#include <fmt/format.h>
#include <fmt/ranges.h>

#include <algorithm>

#include "tools/ctl/base/text.h"
#include "tools/ctl/vitess/topology_check.h"

namespace topod::ctl {

namespace {

using Severity = Finding::Severity;
// The start and end of a key range, in hex. An empty bound is open.
using Bounds = std::pair<std::string, std::string>;
// The key ranges of some shards, by their names.
using ShardRanges = std::map<std::string, Bounds>;

// Vitess ignores trailing zero bytes.
Bounds bounds_of(const Json& shard) {
  const auto bound = [&](const char* field) {
    std::string hex = string_of(field_of(shard, "key_range"), field);
    while (hex.ends_with("00")) hex.resize(hex.size() - 2);
    return hex;
  };
  return {bound("start"), bound("end")};
}

std::multimap<Bounds, std::string> in_key_order(const ShardRanges& shards) {
  std::multimap<Bounds, std::string> ordered;
  for (const auto& [name, bounds] : shards) ordered.emplace(bounds, name);
  return ordered;
}

bool cover_all_ids(const ShardRanges& shards) {
  std::optional<std::string> next = "";
  for (const auto& [bounds, name] : in_key_order(shards)) {
    if (next != bounds.first) return false;
    next = bounds.second.empty() ? std::nullopt : std::optional(bounds.second);
  }
  return !next;
}

ShardRanges routed_shards(const Json& partition) {
  ShardRanges shards;
  for (const Json& shard : field_of(partition, "shard_references")) {
    shards[string_of(shard, "name")] = bounds_of(shard);
  }
  return shards;
}

// A Reshard disables queries on the shards that it has switched away from.
std::set<std::string> disabled_shards(const Json& partition) {
  std::set<std::string> shards;
  for (const Json& control : field_of(partition, "shard_tablet_controls")) {
    if (control.value("query_service_disabled", false)) shards.insert(string_of(control, "name"));
  }
  return shards;
}

Json partition_of(const Record& srv_keyspace, const std::string& type) {
  for (const Json& partition : field_of(srv_keyspace.value, "partitions")) {
    if (string_of(partition, "served_type") == type) return partition;
  }
  return Json::object();
}

class ServingCheck {
 public:
  ServingCheck(const Topology& topology, const std::string& name, std::vector<Finding>& findings)
      : topology_(topology),
        name_(name),
        keyspace_(topology.keyspaces.at(name)),
        findings_(findings) {
    for (const auto& [shard, record] : keyspace_.shards) {
      if (record.value.value("is_primary_serving", false))
        serving_[shard] = bounds_of(record.value);
    }
    for (const auto& [cell_name, cell] : topology.cells) {
      const auto found = cell.srv_keyspaces.find(name);
      if (found != cell.srv_keyspaces.end())
        routed_.merge(routed_shards(partition_of(found->second, "PRIMARY")));
    }
  }

  void run() {
    for (const auto& [shard, bounds] : serving_) check_source_shards(shard);
    // Vitess cannot rebuild a SrvKeyspace from incomplete sources, so those come first.
    const bool is_complete = cover_all_ids(serving_);
    if (!is_complete) report_sources();
    for (const auto& [cell_name, cell] : topology_.cells) {
      if (!cell.unreadable.empty()) continue;
      const auto found = cell.srv_keyspaces.find(name_);
      if (found == cell.srv_keyspaces.end()) {
        report_missing(cell_name, cell);
      } else if (is_complete) {
        compare(cell_name, found->second);
      }
    }
  }

 private:
  void check_source_shards(const std::string& shard) {
    const Record& record = keyspace_.shards.at(shard);
    if (!record.value.contains("primary_alias")) return;
    for (const Json& source : field_of(record.value, "source_shards")) {
      findings_.push_back(
          {Severity::kProblem, record.path,
           "the serving shard has a source shard, so its primary refuses queries",
           fmt::format(
               "run vtctldclient SourceShardDelete {0} {1} && vtctldclient RefreshStateByShard {0}",
               shell_operand(name_ + "/" + shard), source.value("uid", 0))});
    }
  }

  void report_sources() {
    const size_t before = findings_.size();
    for (const auto& [shard, bounds] : routed_) {
      const std::string path =
          join_path(topology_.root, fmt::format("keyspaces/{}/shards/{}/Shard", name_, shard));
      if (is_corrupt(topology_, path)) return;
      if (!keyspace_.shards.contains(shard)) {
        findings_.push_back(
            {Severity::kProblem, path,
             "a SrvKeyspace routes queries to shard " + shard + ", which does not exist",
             how_to_undelete("", path)});
      } else if (!serving_.contains(shard)) {
        findings_.push_back(
            {Severity::kWarning, path,
             "a SrvKeyspace routes writes to this shard, which is not marked as serving",
             "unless a Reshard has switched its writes, run vtctldclient "
             "SetShardIsPrimaryServing " +
                 shell_operand(name_ + "/" + shard) + " true"});
      }
    }
    if (serving_.empty() || findings_.size() > before) return;
    std::vector<std::string> ranges;
    std::string advice = "finish or undo the resharding";
    for (const auto& [bounds, shard] : in_key_order(serving_)) {
      ranges.push_back(bounds.first + "-" + bounds.second);
      if (routed_.empty() || routed_.contains(shard)) continue;
      advice = fmt::format(
          "no cell sends writes to shard {}; if that is right, run vtctldclient "
          "SetShardIsPrimaryServing {} false",
          shard, shell_operand(name_ + "/" + shard));
    }
    findings_.push_back(
        {Severity::kWarning, "keyspace " + name_,
         fmt::format("the serving shards do not cover each keyspace id exactly once: {}",
                     fmt::join(ranges, ", ")),
         advice});
  }

  // Vitess builds the record when the keyspace's first tablet starts in a cell. The topology does
  // not show whether a cell without such a tablet has a vtgate.
  void report_missing(const std::string& cell_name, const CellView& cell) {
    const std::string directory = join_path(cell.root, "keyspaces/" + name_);
    const bool has_tablets = std::ranges::any_of(cell.tablets, [&](const auto& tablet) {
      return string_of(tablet.second.value, "keyspace") == name_;
    });
    if ((!has_tablets && routed_.empty()) || is_corrupt(topology_, directory + "/SrvKeyspace"))
      return;
    findings_.push_back({has_tablets ? Severity::kProblem : Severity::kNote, directory,
                         "the keyspace has no SrvKeyspace record: vtgates in " + cell_name +
                             " do not know the keyspace" +
                             (has_tablets ? ", which has tablets there" : ""),
                         how_to_rebuild(cell_name)});
  }

  // Describes why queries fail with this partition, or returns an empty text. A Reshard switches
  // reads separately, so only writes must go to the serving shards.
  [[nodiscard]] std::string fault_of(const Json& partition, const std::string& type) const {
    const ShardRanges routed = routed_shards(partition);
    const std::set<std::string> disabled = disabled_shards(partition);
    for (const auto& [shard, bounds] : routed) {
      const auto record = keyspace_.shards.find(shard);
      const std::string route = fmt::format("routes {} queries to shard {}", type, shard);
      if (record == keyspace_.shards.end()) return route + ", which does not exist";
      if (type == "PRIMARY" && !serving_.contains(shard)) return route + ", which does not serve";
      if (bounds != bounds_of(record->second.value)) return route + " by a wrong key range";
      if (disabled.contains(shard)) return route + ", and also disables them there";
    }
    if (cover_all_ids(routed)) return "";
    return "does not route the " + type + " queries for each keyspace id to exactly one shard";
  }

  [[nodiscard]] Json rebuilt_partition(const std::string& type) const {
    Json partition = {{"served_type", type}};
    for (const auto& [bounds, shard] : in_key_order(serving_)) {
      const Json& source = keyspace_.shards.at(shard).value;
      Json& reference = partition["shard_references"].emplace_back(Json{{"name", shard}});
      if (source.contains("key_range")) reference["key_range"] = source["key_range"];
    }
    return partition;
  }

  void compare(const std::string& cell, const Record& record) {
    Json corrected = record.value;
    corrected["partitions"] = Json::array();
    std::string fault;
    std::set<std::string> enabled;
    bool can_rebuild = true;
    for (const char* type : {"PRIMARY", "REPLICA", "RDONLY"}) {
      const Json partition = partition_of(record, type);
      const std::string found = fault_of(partition, type);
      corrected["partitions"].push_back(found.empty() ? partition : rebuilt_partition(type));
      can_rebuild &= disabled_shards(partition).empty();
      if (!found.empty()) enabled.merge(disabled_shards(partition));
      if (fault.empty()) fault = found;
    }
    const Severity severity = fault.empty() ? Severity::kWarning : Severity::kProblem;
    if (fault.empty() && keyspace_.keyspace) {
      const Json& throttler = field_of(keyspace_.keyspace->value, "throttler_config");
      if (throttler != field_of(record.value, "throttler_config")) {
        fault = "has another throttler configuration than the Keyspace record";
      }
      corrected["throttler_config"] = throttler;
    }
    if (fault.empty()) return;
    findings_.push_back(
        {severity, record.path, "the SrvKeyspace " + fault,
         caution_for(record) + (can_rebuild ? how_to_rebuild(cell)
                                            : how_to_correct(cell, record, corrected, enabled))});
  }

  // The global records may be the outdated side, as after their restore. A rebuild would then send
  // the writes to shards that lack rows.
  [[nodiscard]] std::string caution_for(const Record& record) const {
    const ShardRanges routed = routed_shards(partition_of(record, "PRIMARY"));
    std::vector<std::string> others;
    for (const auto& [shard, bounds] : routed) {
      if (!serving_.contains(shard)) others.push_back(shard);
    }
    if (others.empty()) return "";
    return fmt::format(
        "first find out which shards have the current rows. If they are in {}, the Shard records "
        "are "
        "outdated: correct those with SetShardIsPrimaryServing, and do not rebuild. Otherwise, ",
        fmt::join(others, ", "));
  }

  [[nodiscard]] std::string how_to_rebuild(const std::string& cell) const {
    return "run vtctldclient RebuildKeyspaceGraph --cells=" + shell_word(cell) + " " +
           shell_operand(name_);
  }

  // The tablets of the `enabled` shards do not notice the correction by themselves.
  [[nodiscard]] std::string how_to_correct(const std::string& cell, const Record& record,
                                           const Json& corrected,
                                           const std::set<std::string>& enabled) const {
    std::string advice = fmt::format(
        "Vitess does not rebuild a record that disables a shard, so correct it: {} --version {} {} "
        "{}",
        command_in(cell, "put --json"), record.stat.version, shell_operand(record.path),
        json_word(corrected));
    for (const std::string& shard : enabled) {
      if (!serving_.contains(shard)) continue;
      advice += " && vtctldclient RefreshStateByShard " + shell_operand(name_ + "/" + shard);
    }
    return advice;
  }

  const Topology& topology_;
  const std::string& name_;
  const KeyspaceView& keyspace_;
  std::vector<Finding>& findings_;
  ShardRanges serving_;  // by the Shard records
  ShardRanges routed_;   // the shards to which any cell sends writes
};

}  // namespace

void check_serving(const Topology& topology, std::vector<Finding>& findings) {
  for (const auto& [name, keyspace] : topology.keyspaces) {
    const size_t first = findings.size();
    ServingCheck(topology, name, findings).run();
    excuse_if_locked(topology, "keyspaces/" + name, findings, first);
  }
  for (const auto& [cell_name, cell] : topology.cells) {
    for (const auto& [name, record] : cell.srv_keyspaces) {
      if (!cell.unreadable.empty() || topology.keyspaces.contains(name)) continue;
      findings.push_back({Severity::kWarning, record.path, "keyspace " + name + " no longer exists",
                          command_in(cell_name, "rm") + " " + shell_operand(record.path)});
    }
  }
}

}  // namespace topod::ctl
