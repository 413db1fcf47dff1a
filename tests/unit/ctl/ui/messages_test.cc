#include "tools/ctl/ui/messages.h"

#include <gmock/gmock.h>

#include "tests/unit/ctl/reports/reports.h"

namespace topod::ctl::ui {
namespace {

constexpr int64_t kTakenMs = 1'000'000;

MemberReport serving(uint32_t id) {
  MemberReport report;
  report.address = "h" + std::to_string(id) + ":2181";
  report.id = id;
  report.runs = true;
  report.status.set_mode(status::FOLLOWER);
  for (const uint32_t each : {1U, 2U, 3U})
    report.status.mutable_config()->add_members()->set_id(each);
  return report;
}

MemberReport silent(uint32_t id) {
  MemberReport report;
  report.address = "h" + std::to_string(id) + ":2181";
  report.unreachable = "connect: Connection refused";
  return report;
}

TEST(MemberList, AMemberThatDiesWhileItTellsIsStillKnown) {
  MemberList list;
  list.take({serving(1), serving(2), serving(3)}, kTakenMs);
  MemberReport half = serving(1);
  half.id.reset();
  half.status.clear_config();
  list.take({half}, kTakenMs + 1);
  ASSERT_EQ(list.members().size(), 3);
  EXPECT_EQ(list.members()[0]["id"], 1);
  EXPECT_EQ(list.members()[2]["state"], "serves");
  list.take({silent(1)}, kTakenMs + 2);
  ASSERT_EQ(list.members().size(), 3);
  for (const Json& member : list.members()) {
    EXPECT_EQ(member["state"], "silent");
    EXPECT_EQ(member["since"], kTakenMs + 2);
  }
}

TEST(MemberList, WhoWasSilentBeforeWeCameIsSoSinceTheLastOfTheOthersLostIt) {
  MemberReport first = serving(1);
  MemberReport second = serving(2);
  MemberReport third = silent(3);
  third.id = 3;
  third.link = MemberReport::Link::kDown;
  MemberList untold;
  untold.take({first, second, third}, kTakenMs);
  EXPECT_TRUE(untold.members()[2]["since"].is_null());
  read_srvr("Peer 3: waiting\nLost 3: 70000 ms ago", first);
  read_srvr("Peer 3: waiting\nLost 3: 60000 ms ago\nLost 33: 5 ms ago", second);
  MemberList list;
  list.take({first, second, third}, kTakenMs);
  EXPECT_EQ(list.members()[2]["since"], kTakenMs - 60'000);
  // It does not move from round to round.
  list.take({first, second, third}, kTakenMs + 10);
  EXPECT_EQ(list.members()[2]["since"], kTakenMs - 60'000);
}

TEST(MemberList, HostNamesAndTheDeploymentOutlastAnOutage) {
  MemberReport report = serving(1);
  read_mntr("zk_cluster_name\tprod/global\nzk_cluster_id\t5f0c1a9e33d84b27\n", report);
  MemberList list;
  list.take({report}, kTakenMs);
  list.set_host_names({{"h1:2181", "topo1"}});
  list.take({silent(1)}, kTakenMs + 1);
  list.set_host_names({});
  const Json message = ensemble_message("global", "/", list);
  EXPECT_EQ(message["deployment"], "prod");
  EXPECT_EQ(message["members"][0]["hostName"], "topo1");
}

}  // namespace
}  // namespace topod::ctl::ui
