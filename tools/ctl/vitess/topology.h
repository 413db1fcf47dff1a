// A Vitess topology as its znodes tell it: cells, keyspaces, shards, tablets, and what each cell's
// serving graph says of them. Filled from the znodes of the global topology and of each cell.
// Plain values; pure functions but for read_topology.
#pragma once

#include <array>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/cli/znodes.h"

namespace topod::ctl {

struct Record {
  std::string path;
  Json value = Json::object();
  Stat stat = {};
};

// A directory that stands for something by its name, and lacks the record of it. Vitess lists it,
// and then fails.
struct Unrecorded {
  std::string path;
  RecordType record;
};

struct CellView {
  Record info;
  std::string servers;  // as recorded, until `bypass_proxies`
  std::string root;
  std::string unreadable;                      // why it could not be read; empty: it was
  ExitCode past_failure = ExitCode::kOk;       // of --at or --from, which is no fault of the cell
  std::map<std::string, Record> tablets;       // by alias, "zone1-0000000100"
  std::map<std::string, Record> replications;  // by "keyspace/shard"
  std::map<std::string, Record> srv_keyspaces;
  std::optional<Record> srv_vschema;
  std::vector<Unrecorded> unrecorded;

  // The addresses that Vitess uses.
  [[nodiscard]] std::string recorded_servers() const {
    return info.value.value("server_address", "");
  }
};

struct KeyspaceView {
  std::optional<Record> keyspace;
  std::optional<Record> vschema;
  std::map<std::string, Record> shards;
};

// One kind of routing rules.
struct RuleKind {
  const char* path;   // below the global root
  const char* field;  // of SrvVSchema
  RecordType type;
};
inline constexpr std::array kRuleKinds = {
    RuleKind{"RoutingRules", "routing_rules", "RoutingRules"},
    RuleKind{"ShardRoutingRules", "shard_routing_rules", "ShardRoutingRules"},
    RuleKind{"routing_rules/keyspace/Rules", "keyspace_routing_rules", "KeyspaceRoutingRules"},
    RuleKind{"MirrorRules", "mirror_rules", "MirrorRules"}};

struct Topology {
  std::string root;
  std::map<std::string, CellView> cells;
  std::map<std::string, Record> aliases;  // of groups of cells
  std::map<std::string, KeyspaceView> keyspaces;
  std::map<std::string, Record> rules;         // by the field of SrvVSchema that has their copy
  std::multimap<std::string, int64_t> locked;  // directories, with each contender's session
  std::vector<Record> permanent_locks;         // the keys in lock queues that have neither
  Registry registry;
  std::vector<Unrecorded> unrecorded;  // in the global topology
  std::vector<Finding> troubles;       // records that could not be decoded
};

// Takes what it knows from the znodes below `root`, which were read with their data.
void add_global(Topology& topology, const std::string& root, const std::vector<Znode>& znodes);
void add_cell(Topology& topology, const std::string& cell, const std::vector<Znode>& znodes);
// Stores the registry, and gives each cell its `direct_servers`.
void bypass_proxies(Topology& topology, const Registry& registry);

// A topoctl command with the option that selects the servers of `cell`, unless that is empty.
[[nodiscard]] std::string command_in(const std::string& cell, const std::string& command);

// Advice that ends in a command: for a lock whose holder has this token, for a record whose last
// change was wrong, and for a record that was deleted.
[[nodiscard]] std::string how_to_break_lock(const std::string& cell, const std::string& path,
                                            int64_t token);
[[nodiscard]] std::string how_to_undo(const std::string& cell, const Record& record);
[[nodiscard]] std::string how_to_undelete(const std::string& cell, const std::string& path);

// Whether Vitess would wait for this znode, which must have been read with its data.
[[nodiscard]] bool is_vitess_lock_key(const Znode& znode);

struct TopologyParts {
  bool keyspaces = true;
  bool cells = true;                // what lies in each of them
  std::string only_below = {};      // of each cell: "tablets"
  std::set<std::string> only = {};  // these cells; empty: all
  std::set<std::string> down = {};  // these are known to be unreadable, and are not asked
};
// A cell that cannot be read says so in `unreadable`; the global topology must be there.
[[nodiscard]] Result<Topology> read_topology(const Target& target, const TopologyParts& parts);

// The path of a cell's CellInfo below the root of the global topology.
[[nodiscard]] std::string cell_info_path(const std::string& root, const std::string& cell);
// Creates that record. Returns false if an equal one exists, and fails if a different one does.
[[nodiscard]] Result<bool> create_cell_info(Console& console, Znodes& global,
                                            const std::string& path, const Json& record);

// What somebody is told who names what is not there.
[[nodiscard]] tl::unexpected<Failure> no_cell(const std::string& name);
[[nodiscard]] tl::unexpected<Failure> no_keyspace(const std::string& name);
[[nodiscard]] tl::unexpected<Failure> no_shard(const std::string& keyspace,
                                               const std::string& shard);

// A connection to the cell's own servers.
[[nodiscard]] Result<Znodes*> servers_of(const Target& target, const std::string& name,
                                         const CellView& cell);

// ---- what records say --------------------------------------------------------------------------

// "zone1-0000000100" of {"cell": "zone1", "uid": 100}; empty if there is none.
[[nodiscard]] std::string alias_text(const Json& alias);
[[nodiscard]] std::string string_of(const Json& record, const char* field);
[[nodiscard]] std::string alias_of(const Json& record, const char* field);
// "host:port" of the port with this name; empty if there is none.
[[nodiscard]] std::string address_of(const Json& tablet, const char* port);
// "-80", "80-", "-" from a key range.
[[nodiscard]] std::string range_text(const Json& record);
// A repeated field, a map or a message of a record. A missing field is an empty object.
[[nodiscard]] const Json& field_of(const Json& record, std::string_view field);
// The "keyspace/shard" of a Tablet.
[[nodiscard]] std::string place_of(const Json& tablet);
// The aliases in a ShardReplication.
[[nodiscard]] std::set<std::string> listed_tablets(const Json& replication);
// The tablet types, in lower case, that the vtgates of a cell route to each "keyspace/shard".
using Traffic = std::map<std::string, std::set<std::string>>;
[[nodiscard]] Traffic traffic_of(const CellView& cell);

}  // namespace topod::ctl
