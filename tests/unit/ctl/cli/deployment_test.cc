#include "tools/ctl/cli/deployment.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/ctl/reports/reports.h"
#include "tools/ctl/cli/registry_copy.h"
#include "tools/ctl/doctor/checks/certificates.h"
#include "tools/ctl/members/maintenance.h"

namespace topod::ctl {
namespace {

std::vector<MemberReport> members_of_zone1() {
  std::vector<MemberReport> reports = healthy();
  for (MemberReport& report : reports) {
    read_mntr(
        "zk_ensemble_id\t0x1\nzk_cluster_name\tprod/zone1\nzk_cluster_id\taa\nzk_tls_ca\tone\n"
        "zk_tls_revocations_checksum\t5\n",
        report);
  }
  return reports;
}

TEST(Deployment, AnIdentityIsCompleteOrEmpty) {
  const ClusterIdentity made = new_identity("prod", "zone1");
  EXPECT_EQ(ClusterIdentity::parse("later field\n" + made.text()), made);
  EXPECT_NE(new_identity("prod", "zone1").id, made.id);
  for (const char* text :
       {"", "deployment prod\nname zone1\n", "deployment prod\nname ../x\nid aa\n",
        "deployment \x1b[2J\nname a\nid aa\n"}) {
    EXPECT_EQ(ClusterIdentity::parse(text), ClusterIdentity()) << text;
  }
}

TEST(Deployment, TheRegistrySkipsWhatItDoesNotUnderstand) {
  const std::string line = "cell e1 east aa a:2181,b:2181\n";
  const Registry registry =
      parse_registry("cell short\ncell ../x y aa a:1\nlater a b c d\n" + line);
  EXPECT_EQ(registry_text(registry), line);
}

TEST(Deployment, AServerThatWasInitializedAgainIsNoMember) {
  std::vector<MemberReport> reports = members_of_zone1();
  MemberReport& fresh = reports[1] = MemberReport();
  fresh.address = "h2:2181";
  fresh.runs = true;
  read_srvr("Mode: standalone\n", fresh);
  read_mntr("zk_ensemble_id\t0x2\n", fresh);
  read_conf("serverId=1\nserver.1=h2:2888:3888:participant;h2:2181\n", fresh);
  mark_foreign_servers(reports, {}, false);
  EXPECT_EQ(reports[1].id, 2U);
  EXPECT_EQ(reports[1].unreachable, "it belongs to ensemble 0x0000000000000002, not to prod/zone1");
  EXPECT_THAT(told_once(reports), testing::ElementsAre("ensemble.differs 1"));
  EXPECT_NE(why_not_rejoined(reports), "");
  EXPECT_NE(why_not_stop(reports, {3}), "");
}

TEST(Deployment, AForeignServerIsOneProblemHoweverLongItsMachineWasDown) {
  constexpr int64_t kNowMs = 10'000'000;
  std::vector<MemberReport> reports = members_of_zone1();
  reports[1].status.mutable_identity()->set_ensemble_id(2);
  mark_foreign_servers(reports, {}, false);
  for (const int64_t lost_ms : {kNowMs - 1'000, kNowMs - 60'000}) {
    std::string text = doctor::line_of({"h2:2181", 2, kNowMs, kNowMs, reports[1].unreachable});
    for (const int id : {1, 3}) {
      text += doctor::line_of({"h" + std::to_string(id) + ":2181", id, kNowMs, kNowMs}) +
              Json({{"now", kNowMs}, {"since", 1}, {"server", id}}).dump() + "\n" +
              Json({{"t", lost_ms}, {"event", "link.lost"}, {"member", 2}, {"text", "a"}}).dump() +
              "\n";
    }
    auto found = doctor::diagnose(doctor::read_records(text), reports, {1, kNowMs}, false);
    std::erase_if(found,
                  [](const Finding& one) { return one.severity >= Finding::Severity::kNote; });
    ASSERT_EQ(found.size(), 1U) << lost_ms;
    EXPECT_EQ(found[0].id(), "ensemble.differs");
    EXPECT_EQ(found[0].from_ms, lost_ms);
    for (const Finding& related : found[0].with) EXPECT_NE(related.id(), "server.silent");
  }
}

TEST(Deployment, AllServersAreForeignIfTheRegistryExpectsAnotherEnsemble) {
  std::vector<MemberReport> reports = members_of_zone1();
  mark_foreign_servers(reports, {"prod", "zone1", "aa"}, false);
  EXPECT_TRUE(std::ranges::none_of(reports, &MemberReport::is_foreign));
  mark_foreign_servers(reports, {"prod", "zone2", "bb"}, false);
  EXPECT_TRUE(std::ranges::all_of(reports, &MemberReport::is_foreign));
  EXPECT_EQ(reports[0].unreachable, "it belongs to prod/zone1, not to prod/zone2");
}

TEST(Deployment, SettingsAreComparedOnlyBetweenServersThatListThem) {
  std::vector<MemberReport> reports = members_of_zone1();
  for (const size_t i : {0U, 1U}) read_conf("setting.jute.maxbuffer=2048", reports[i].status);
  EXPECT_THAT(told_once(reports), testing::ElementsAre("settings.differ 0"));
  reports[2].status.mutable_identity()->clear_ensemble_id();
  EXPECT_THAT(told_once(reports), testing::IsEmpty());
}

TEST(Deployment, TheEnsembleThatLagsIsNamed) {
  std::vector<doctor::ClusterReports> clusters = {
      {"global", members_of_zone1()}, {"zone1", members_of_zone1()}, {"down", {}}};
  EXPECT_THAT(doctor::compare_clusters(clusters), testing::IsEmpty());
  for (MemberReport& member : clusters[1].members) {
    read_mntr("zk_tls_ca\ttwo\nzk_tls_revocations_checksum\t9\n", member);
  }
  std::vector<std::string> found;
  for (const Finding& one : doctor::compare_clusters(clusters))
    found.push_back(one.cluster + " " + std::string(one.id()));
  EXPECT_THAT(found, testing::ElementsAre("global revocations.differ", "zone1 ca.differs"));
}

constexpr std::string_view kRegistryCopySample =
    "copy 11aa 7 42\n"
    "cell zone1 zone1 22bb a1:2181,a2:2181\n"
    "record zone1 0a0161\n"
    "epoch 11aa 368\n"
    "epoch 22bb 1370\n";

TEST(RegistryCopy, ReadsTheStoredFormatAndSkipsOtherLines) {
  const RegistryCopy copy = RegistryCopy::parse(
      std::string(kRegistryCopySample) + "epoch 33cc 99999999\nrecord x zz\ncopy 1\nlater a b\n");
  EXPECT_EQ(copy.records.at("zone1"), "\n\001a");
  EXPECT_EQ(copy.text(), kRegistryCopySample);
}

TEST(RegistryCopy, TakesOnlyNewerCellsOfItsDeployment) {
  RegistryCopy copy = RegistryCopy::parse(kRegistryCopySample);
  copy.merge(RegistryCopy::parse("copy 11aa 0 41\nepoch 22bb 5\n"));
  copy.merge(RegistryCopy::parse("copy ffff 0 43\n"));
  EXPECT_EQ(copy.text(), kRegistryCopySample);
  copy.merge(
      RegistryCopy::parse("copy 11aa 0 43\ncell zone2 zone2 33cc b1:2181\nepoch 11aa 400\n"));
  EXPECT_TRUE(copy.cells.contains("zone2"));
  EXPECT_EQ(copy.epochs.at("11aa"), 400U);
}

}  // namespace
}  // namespace topod::ctl
