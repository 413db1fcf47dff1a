#include "tools/ctl/ui/incidents.h"

#include <gmock/gmock.h>

#include "tools/ctl/doctor/causes.h"
#include "tools/ctl/doctor/diagnosis.h"

#include "tests/unit/ctl/reports/reports.h"

namespace topod::ctl::ui {
namespace {

using testing::HasSubstr;
using testing::SizeIs;

constexpr int64_t kNowMs = 1'800'000'000'000;

// Three members, of which these are silent. Those of global stand in three cells.
std::vector<MemberReport> reports(const std::string& ensemble, const std::set<uint32_t>& silent) {
  std::vector<MemberReport> all;
  MemberEntries configured;
  for (uint32_t id = 1; id <= 3; ++id) {
    const std::string number = std::to_string(id);
    status::Member& member = *configured.Add();
    member.set_id(id);
    member.set_peer_address("h" + number + ":2888");
    member.set_cell(ensemble == "global" ? "zone" + number : ensemble);
  }
  for (uint32_t id = 1; id <= 3; ++id) {
    MemberReport report;
    report.id = id;
    report.address = ensemble + std::to_string(id) + ":2181";
    if (silent.contains(id)) {
      report.unreachable = "nobody listens there";
    } else {
      report.status.set_mode(id == (silent.contains(1) ? 2 : 1) ? status::LEADER
                                                                : status::FOLLOWER);
      report.runs = true;
      report.status.mutable_metrics()->set_uptime(1'000);
      *report.status.mutable_config()->mutable_members() = configured;
      for (const uint32_t other : silent) {
        read_srvr("Peer " + std::to_string(other) + ": waiting (refused)", report);
      }
    }
    all.push_back(std::move(report));
  }
  return all;
}

JudgedEnsemble judged(const std::string& name, const std::set<uint32_t>& silent) {
  JudgedEnsemble one{.name = name, .members = {}, .findings = {}};
  one.members.take(reports(name, {}), kNowMs - 60'000);
  one.members.take(reports(name, silent), kNowMs);
  one.findings = doctor::diagnose({}, reports(name, silent), {kNowMs, kNowMs}, name == "global");
  return one;
}

std::vector<Incident> incidents(const std::vector<JudgedEnsemble>& ensembles,
                                const Topology& topology = {},
                                const std::vector<Finding>& records = {}) {
  return incidents_of(ensembles, topology, records);
}

TEST(Incidents, WhereAllServeThereAreNone) {
  for (const Incident& one : incidents({judged("global", {}), judged("zone1", {})})) {
    ADD_FAILURE() << one.where << ": " << one.what;
  }
}

TEST(Incidents, ADeadCellIsOneWithTheVoterOfGlobalThatStandsInIt) {
  const std::vector<Finding> records = {
      {.where = "/vitess/global/cells/zone2/CellInfo",
       .what = "cell zone2 at h:2181 cannot be read: no server answers",
       .advice = "start its servers",
       .unreadable_cell = "zone2"}};
  const auto found = incidents(
      {judged("global", {2}), judged("zone1", {}), judged("zone2", {1, 2, 3})}, {}, records);
  ASSERT_THAT(found, SizeIs(1));
  EXPECT_EQ(found[0].where, "cell zone2");
  EXPECT_EQ(found[0].what, "all 3 servers are unavailable");
  EXPECT_EQ(found[0].since_ms, kNowMs);
  EXPECT_GE(found[0].said.size(), 5U);
  EXPECT_THAT(found[0].parts.back(),
              HasSubstr("Impact on the global topology: one more voter failure loses quorum"));
}

TEST(Incidents, OneSilentServerIsOneWhateverTheOthersSayOfIt) {
  const auto found = incidents({judged("global", {}), judged("zone1", {3})});
  ASSERT_THAT(found, SizeIs(1));
  EXPECT_EQ(found[0].where, "server 3 of zone1");
  EXPECT_THAT(found[0].said, SizeIs(4));
  EXPECT_THAT(found[0].parts, SizeIs(1));
}

TEST(Incidents, AnEnsembleWithTwoNamesIsReportedOnce) {
  for (const std::set<uint32_t>& silent : {std::set<uint32_t>{3}, {1, 2, 3}}) {
    const JudgedEnsemble global = judged("global", silent);
    JudgedEnsemble cell = global;
    cell.name = "zone1";
    cell.same_as = "global";
    EXPECT_TRUE(cell.members.overlaps(global.members));
    EXPECT_FALSE(cell.members.overlaps(judged("zone2", silent).members));
    EXPECT_THAT(incidents({global, cell}), SizeIs(1));
  }
}

TEST(Incidents, HaveTheSeverityAndTheAdviceOfDoctor) {
  JudgedEnsemble one = judged("global", {});
  one.findings = {doctor::finding_of(Cause::kDiskSlowNow, "server 1", {{"flushMs", 182}})};
  const auto found = incidents({one});
  ASSERT_THAT(found, SizeIs(1));
  EXPECT_EQ(found[0].severity, one.findings[0].severity);
  EXPECT_EQ(found[0].advice, one.findings[0].advice);
  EXPECT_EQ(found[0].where, "server 1");
}

TEST(Incidents, ServersThatRunWithoutALeaderAreNotUnavailable) {
  std::vector<MemberReport> waiting = reports("global", {1, 2, 3});
  waiting[0].runs = true;
  waiting[0].status.set_mode(status::NOT_SERVING);
  JudgedEnsemble one{.name = "global", .members = {}, .findings = {}};
  one.members.take(waiting, kNowMs);
  one.findings = {doctor::finding_of(Cause::kQuorumLostRefused, kEnsemble)};
  const auto found = incidents({one});
  ASSERT_THAT(found, SizeIs(1));
  EXPECT_EQ(found[0].what, one.findings[0].what);
}

TEST(Incidents, DoNotDependOnWhatIsSaid) {
  const auto shown = [](const std::vector<JudgedEnsemble>& ensembles) {
    std::vector<std::pair<std::string, size_t>> places;
    for (const Incident& one : incidents(ensembles))
      places.emplace_back(one.where, one.said.size());
    return places;
  };
  std::vector<JudgedEnsemble> ensembles = {judged("global", {2}), judged("zone1", {3}),
                                           judged("zone2", {1, 2, 3})};
  const auto before = shown(ensembles);
  for (JudgedEnsemble& ensemble : ensembles) {
    for (Finding& finding : ensemble.findings) finding.what = "it is not as it should be";
  }
  EXPECT_EQ(shown(ensembles), before);
}

TEST(Incidents, RecordsThatContradictEachOtherAreOneForTheirShard) {
  Topology topology;
  topology.root = "/vitess/global";
  topology.cells["zone1"].root = "/vitess/zone1";
  const std::string tablet = "/vitess/zone1/tablets/zone1-0000000100/Tablet";
  topology.cells["zone1"].tablets["zone1-0000000100"] = {
      tablet, {{"keyspace", "customer"}, {"shard", "80-"}}, {}};
  const auto found = incidents(
      {judged("global", {})}, topology,
      {{Finding::Severity::kProblem, "/vitess/global/keyspaces/customer/shards/80-/Shard",
        "its primary says that it is REPLICA", "reparent"},
       {Finding::Severity::kProblem, tablet, "it says that it is the primary", "reparent"}});
  ASSERT_THAT(found, SizeIs(1));
  EXPECT_EQ(found[0].where, "customer/80-");
  EXPECT_EQ(found[0].link, "#/shards/customer/80-");
  EXPECT_THAT(found[0].said, SizeIs(2));
}

TEST(Incidents, WhatWasThereWhenWeCameIsFromBefore) {
  IncidentMemory memory(kNowMs);
  const Incident old{Finding::Severity::kProblem, "a", "is wrong"};
  const Incident later{Finding::Severity::kProblem, "b", "is wrong, too"};
  Json told = memory.message({old}, {}, false, kNowMs + 100)["incidents"];
  EXPECT_EQ(told[0]["since"], kNowMs);
  EXPECT_EQ(told[0]["exact"], false);
  told = memory.message({old, later}, {}, false, kNowMs + 200)["incidents"];
  EXPECT_EQ(told[0]["exact"], false);
  EXPECT_EQ(told[1]["since"], kNowMs + 200);
  EXPECT_EQ(told[1]["exact"], true);
}

}  // namespace
}  // namespace topod::ctl::ui
