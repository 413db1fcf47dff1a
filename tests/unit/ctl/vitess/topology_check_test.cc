// What validate finds in topologies that were damaged on purpose.
#include "tools/ctl/vitess/topology_check.h"
#include "tools/ctl/base/message.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <string>

namespace topod::ctl {
namespace {

using testing::Contains;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr const char* kHalves = R"([{"name": "-80", "key_range": {"end": "80"}},
                                    {"name": "80-", "key_range": {"start": "80"}}])";
constexpr const char* kWhole = R"([{"name": "0"}])";

// Paths and JSON of a small topology that is whole.
class World {
 public:
  World() {
    set("/g/cells/z1/CellInfo", R"({"server_address": "h:1", "root": "/z1"})");
    set("/g/cells_aliases/east/CellsAlias", R"({"cells": ["z1"]})");
    set("/g/keyspaces/k/Keyspace", "{}");
    set("/g/keyspaces/k/VSchema", R"({"sharded": true})");
    set("/g/keyspaces/k/shards/-80/Shard",
        R"({"primary_alias": {"cell": "z1", "uid": 1}, "key_range": {"end": "80"},
            "is_primary_serving": true})");
    set("/g/keyspaces/k/shards/80-/Shard",
        R"({"primary_alias": {"cell": "z1", "uid": 2}, "key_range": {"start": "80"},
            "is_primary_serving": true})");
    set_tablet(1, "-80", "PRIMARY");
    set_tablet(2, "80-", "PRIMARY");
    set("/z1/keyspaces/k/shards/-80/ShardReplication",
        R"({"nodes": [{"tablet_alias": {"cell": "z1", "uid": 1}}]})");
    set("/z1/keyspaces/k/shards/80-/ShardReplication",
        R"({"nodes": [{"tablet_alias": {"cell": "z1", "uid": 2}}]})");
    route(kHalves, kHalves);
    set("/z1/SrvVSchema", R"({"keyspaces": {"k": {"sharded": true}}})");
  }

  void set(const std::string& path, const std::string& json) {
    const auto bytes = encode_record(*record_type_of(path), Json::parse(json));
    ASSERT_TRUE(bytes) << path << ": " << bytes.error();
    values_[path] = *bytes;
  }
  void route(const char* writes, const char* reads) {
    Json record;
    for (const std::string type : {"PRIMARY", "REPLICA", "RDONLY"}) {
      record["partitions"].push_back(
          {{"served_type", type},
           {"shard_references", Json::parse(type == "PRIMARY" ? writes : reads)}});
    }
    set("/z1/keyspaces/k/SrvKeyspace", record.dump());
  }
  void set_tablet(int uid, const std::string& shard, const std::string& type) {
    const std::string number = std::to_string(uid);
    set("/z1/tablets/z1-000000000" + number + "/Tablet",
        R"({"alias": {"cell": "z1", "uid": )" + number + R"(}, "keyspace": "k", "shard": ")" +
            shard + R"(", "type": ")" + type + "\"}");
  }
  // A directory with nothing in it.
  void set_folder(const std::string& path) { values_[path] = ""; }
  void set_bytes(const std::string& path, const std::string& bytes) { values_[path] = bytes; }
  void remove(const std::string& path) { values_.erase(path); }

  [[nodiscard]] std::vector<std::string> findings() const {
    std::vector<Znode> znodes;
    for (const auto& [path, bytes] : values_) {
      Znode znode;
      znode.path = path;
      znode.data = bytes;
      znode.stat.data_length = static_cast<int32_t>(bytes.size());
      znode.stat.ephemeral_owner = path.ends_with("/locks/held") ? 1 : 0;
      znodes.push_back(znode);
    }
    Topology topology;
    add_global(topology, "/g", znodes);
    for (auto& [name, cell] : topology.cells) add_cell(topology, name, znodes);
    std::vector<std::string> texts;
    for (const Finding& finding : check_topology(topology)) {
      if (finding.severity == Finding::Severity::kNote) continue;
      texts.push_back(finding.where + ": " + finding.what);
    }
    return texts;
  }

 private:
  std::map<std::string, std::string> values_;
};

TEST(Validate, FindsNothingInATopologyThatIsWhole) { EXPECT_THAT(World().findings(), IsEmpty()); }

TEST(Validate, FindsWhatCannotBeDecoded) {
  World world;
  world.set_bytes("/g/keyspaces/k/Keyspace", "\xff\xff");
  EXPECT_THAT(world.findings(),
              Contains("/g/keyspaces/k/Keyspace: these 2 bytes are not a valid Keyspace"));
}

TEST(Validate, FindsWhatStandsThereWithoutItsRecord) {
  for (const auto& [path, record] :
       {std::pair{"/g/keyspaces/old", "Keyspace"}, std::pair{"/g/keyspaces/k/shards/c0-", "Shard"},
        std::pair{"/g/cells/z9", "CellInfo"}, std::pair{"/g/cells_aliases/west", "CellsAlias"},
        std::pair{"/z1/tablets/z1-0000000009", "Tablet"}}) {
    World world;
    world.set_folder(path);
    EXPECT_THAT(world.findings(),
                testing::ElementsAre(std::string(path) + ": the directory has no " + record +
                                     " record: Vitess lists it, and "
                                     "then fails"));
  }
  World world;
  world.remove("/z1/keyspaces/k/SrvKeyspace");
  world.set_folder("/z1/keyspaces/k");
  EXPECT_THAT(world.findings(),
              Contains(HasSubstr("/z1/keyspaces/k: the keyspace has no SrvKeyspace")));
  // Vitess keeps such a directory where a keyspace has no tablets.
  World other;
  other.set_folder("/z1/keyspaces/other");
  EXPECT_THAT(other.findings(), IsEmpty());
}

TEST(Validate, FindsTheVSchemaOfAKeyspaceThatIsGone) {
  World world;
  world.set("/z1/SrvVSchema", R"({"keyspaces": {"k": {"sharded": true}, "old": {}}})");
  EXPECT_THAT(world.findings(),
              testing::ElementsAre("/z1/SrvVSchema: the record has a VSchema for keyspace "
                                   "old, which does not exist"));
}

TEST(Validate, FindsAPrimaryThatWasShutDown) {
  World world;
  world.set("/z1/tablets/z1-0000000001/Tablet",
            R"({"alias": {"cell": "z1", "uid": 1}, "keyspace": "k", "shard": "-80",
                "type": "PRIMARY", "tablet_shutdown_time": "2026-11-23T20:16:53Z"})");
  EXPECT_THAT(world.findings(), Contains(HasSubstr("its primary z1-0000000001 was shut down at "
                                                   "2026-11-23T20:16:53Z")));
}

TEST(Validate, FindsAPrimaryThatIsNone) {
  World world;
  world.set_tablet(1, "-80", "REPLICA");
  EXPECT_THAT(world.findings(), Contains(HasSubstr("its primary z1-0000000001 reports its type as "
                                                   "REPLICA")));
  world.remove("/z1/tablets/z1-0000000001/Tablet");
  EXPECT_THAT(world.findings(), Contains(HasSubstr("its primary z1-0000000001 has no tablet")));
}

TEST(Validate, FindsAPrimaryWhoseRecordIsFromAnEarlierTerm) {
  World world;
  world.set("/g/keyspaces/k/shards/-80/Shard",
            R"({"primary_alias": {"cell": "z1", "uid": 1}, "key_range": {"end": "80"},
                "is_primary_serving": true, "primary_term_start_time": "2026-11-24T00:00:00Z"})");
  world.set("/z1/tablets/z1-0000000001/Tablet",
            R"({"alias": {"cell": "z1", "uid": 1}, "keyspace": "k", "shard": "-80",
                "type": "PRIMARY", "primary_term_start_time": "2026-11-23T00:00:00Z"})");
  EXPECT_THAT(world.findings(), Contains(HasSubstr("would leave k/-80 without a primary")));
}

TEST(Validate, FindsASecondPrimary) {
  World world;
  world.set_tablet(3, "-80", "PRIMARY");
  EXPECT_THAT(world.findings(),
              Contains(HasSubstr("the tablet claims to be the primary of k/-80, whose "
                                 "Shard record names z1-0000000001")));
  EXPECT_THAT(world.findings(),
              Contains(HasSubstr("the ShardReplication of k/-80 in z1 does not list this tablet")));
}

TEST(Validate, FindsGapsBetweenShardsThatServe) {
  World world;
  world.set("/g/keyspaces/k/shards/80-/Shard",
            R"({"primary_alias": {"cell": "z1", "uid": 2}, "key_range": {"start": "c0"},
                "is_primary_serving": true})");
  EXPECT_THAT(
      world.findings(),
      Contains(
          "keyspace k: the serving shards do not cover each keyspace id exactly once: -80, c0-"));
}

TEST(Validate, IgnoresTrailingZeroBytesInKeyRanges) {
  World world;
  world.remove("/g/keyspaces/k/shards/80-/Shard");
  world.remove("/z1/keyspaces/k/SrvKeyspace");
  world.set("/g/keyspaces/k/shards/8000-/Shard",
            R"({"key_range": {"start": "8000"}, "is_primary_serving": true})");
  EXPECT_THAT(world.findings(), testing::Not(Contains(HasSubstr("do not cover"))));
  world.set("/g/keyspaces/k/shards/8000-/Shard",
            R"({"key_range": {"start": "8001"}, "is_primary_serving": true})");
  EXPECT_THAT(world.findings(), Contains(HasSubstr("exactly once: -80, 8001-")));
}

TEST(Validate, AcceptsALargeRecord) {
  World world;
  world.set("/g/keyspaces/k/Keyspace",
            R"({"base_keyspace": ")" + std::string(600'000, 'x') + R"("})");
  EXPECT_THAT(world.findings(), IsEmpty());
}

TEST(Validate, ChecksTheKeyspaceRoutingRules) {
  World world;
  world.set_bytes("/g/routing_rules/keyspace/Rules", "\xff\xff");
  EXPECT_THAT(world.findings(), Contains(HasSubstr("not a valid KeyspaceRoutingRules")));
}

TEST(Validate, FindsServingGraphsOfWhatIsGone) {
  World world;
  world.remove("/g/keyspaces/k/shards/80-/Shard");
  const auto findings = world.findings();
  EXPECT_THAT(
      findings,
      Contains("/g/keyspaces/k/shards/80-/Shard: a SrvKeyspace routes queries to shard 80-, which "
               "does not exist"));
  EXPECT_THAT(findings, Contains(HasSubstr("its shard k/80- does not exist")));
}

TEST(Validate, AcceptsReadsButNoWritesOnAShardThatDoesNotServe) {
  World world;
  world.set("/g/keyspaces/k/shards/0/Shard", "{}");
  world.route(kHalves, kWhole);
  EXPECT_THAT(world.findings(), IsEmpty());
  world.route(kWhole, kHalves);
  const auto is_reported = Contains(HasSubstr("PRIMARY queries to shard 0, which does not serve"));
  EXPECT_THAT(world.findings(), is_reported);
  world.set_bytes("/g/keyspaces/k/locks/permanent", "");
  EXPECT_THAT(world.findings(), is_reported);
  world.set_bytes("/g/keyspaces/k/locks/held", "");
  EXPECT_THAT(world.findings(), IsEmpty());
}

TEST(Validate, FindsKeyRangesThatAreRoutedWrongly) {
  World world;
  world.route(kHalves, R"([{"name": "-80", "key_range": {"end": "80"}}])");
  EXPECT_THAT(world.findings(), Contains(HasSubstr("does not route the REPLICA queries")));
  world.route(R"([{"name": "-80"}])", kHalves);
  EXPECT_THAT(world.findings(), Contains(HasSubstr("by a wrong key range")));
}

TEST(Validate, ComparesEachKindOfRulesInAnyOrder) {
  for (const RuleKind& kind : kRuleKinds) {
    const std::string field = kind.field;
    const char* from = field.ends_with("_routing_rules") ? "from_keyspace" : "from_table";
    const Json first = {{from, "a"}};
    const Json second = {{from, "b"}};
    const auto differs = Contains(HasSubstr("the " + field + " that vtgates use differ"));
    World world;
    world.set("/z1/SrvVSchema", Json{{field, {{"rules", {first, second}}}}}.dump());
    EXPECT_THAT(world.findings(), differs);
    world.set(std::string("/g/") + kind.path, Json{{"rules", {second, first}}}.dump());
    EXPECT_THAT(world.findings(), testing::Not(differs));
  }
}

TEST(Validate, FindsRulesThatVtgateCannotFollow) {
  for (const auto& [targets, fault] : {std::pair{R"(["gone.t"])", "which does not exist"},
                                       {R"(["k.t"])", "has no table t"},
                                       {R"(["t"])", "names no keyspace"},
                                       {R"(["k.a", "k.b"])", "several targets"},
                                       {"[]", "disables"}}) {
    World world;
    world.set("/g/RoutingRules",
              std::string(R"({"rules": [{"from_table": "t", "to_tables": )") + targets + "}]}");
    EXPECT_THAT(world.findings(), Contains(HasSubstr(fault)));
  }
}

TEST(Validate, AcceptsADeniedTableOnlyIfItIsRoutedElsewhere) {
  for (const auto& [path, rule] :
       {std::pair{"/g/RoutingRules", R"({"from_table": "k.t", "to_tables": ["new.t"]})"},
        {"/g/ShardRoutingRules", R"({"from_keyspace": "k", "to_keyspace": "new", "shard": "-80"})"},
        {"/g/routing_rules/keyspace/Rules", R"({"from_keyspace": "k", "to_keyspace": "new"})"}}) {
    World world;
    world.set("/g/keyspaces/k/shards/-80/Shard",
              R"({"key_range": {"end": "80"}, "is_primary_serving": true,
                  "tablet_controls": [{"tablet_type": "PRIMARY", "denied_tables": ["t"]}]})");
    EXPECT_THAT(world.findings(), Contains(HasSubstr("denies writes to table t")));
    world.set(path, std::string(R"({"rules": [)") + rule + "]}");
    EXPECT_THAT(world.findings(), testing::Not(Contains(HasSubstr("denies"))));
  }
}

TEST(Validate, FindsAnotherVSchemaInACell) {
  World world;
  world.set("/g/keyspaces/k/VSchema", "{}");
  EXPECT_THAT(world.findings(),
              Contains("/z1/SrvVSchema: the record has a different VSchema for keyspace k; compare "
                       "/g/keyspaces/k/VSchema"));
}

TEST(Validate, FindsRootsThatOverlapAndAliasesOfNobody) {
  World world;
  world.set("/g/cells/z2/CellInfo", R"({"server_address": "h:1", "root": "/z1/inner"})");
  world.set("/g/cells_aliases/west/CellsAlias", R"({"cells": ["z9"]})");
  EXPECT_THAT(world.findings(), Contains(HasSubstr("their roots /z1 and /z1/inner overlap")));
  EXPECT_THAT(world.findings(),
              Contains(HasSubstr("the alias names cell \"z9\", which does not exist")));
}

}  // namespace
}  // namespace topod::ctl
