// Members as others name them, and where they can be asked.
#include "tools/ctl/reports/member.h"

#include <gtest/gtest.h>

#include <string>

#include "tests/unit/ctl/reports/reports.h"

namespace topod::ctl {
namespace {

TEST(MemberReport, IsNotReadFromARefusal) {
  MemberReport refused;
  read_srvr("srvr is not executed because it is not in the whitelist.\n", refused);
  read_mntr("", refused);
  EXPECT_EQ(refused.status.ByteSizeLong(), 0U);
}

TEST(MemberReport, KnowsRolesWeightsAndGroups) {
  MemberReport report;
  read_conf(
      "serverId=1\nserver.1=a:1:2:participant\nserver.2=[::1]:1:2:observer;[::1]:5\n"
      "group.1=1:2\nweight.1=3\nweight.2=0\n",
      report);
  ASSERT_EQ(report.members().size(), 2);
  EXPECT_EQ(report.members()[0].weight(), 3U);
  EXPECT_TRUE(report.members()[1].is_observer());
  EXPECT_EQ(report.members()[1].peer_address(), "[::1]:1");
  EXPECT_EQ(report.members()[1].group(), 1U);
}

TEST(MemberPlace, IsPublishedOrThePortOfWhoNamesIt) {
  MemberReport teller;
  const auto place = [&](const std::string& line) {
    read_conf("clientPort=2182\nserverId=1\nserver.2=" + line + "\n", teller);
    const MemberPlace found = place_of(teller.members()[0], teller);
    return found.address + (found.is_guess ? " perhaps" : "");
  };
  EXPECT_EQ(place("h2:2888:3888:participant;c2:5"), "c2:5");
  EXPECT_EQ(place("h2:2888:3888"), "h2:2182 perhaps");
  EXPECT_EQ(place("[::1]:2888:3888:observer"), "[::1]:2182 perhaps");
  // As ZooKeeper has it.
  EXPECT_EQ(place("h2:2888:3888:participant;0.0.0.0:5"), "h2:5");
  EXPECT_EQ(place("h2:2888:3888:participant;5"), "h2:5");
  EXPECT_EQ(place_of(status::Member(), teller).address, "");
}

TEST(MemberPlace, IsNotGuessedWhereMembersTellTheirAddresses) {
  const auto place = [](const std::string& told, const std::string& link, bool is_for_tls) {
    MemberReport teller;
    read_srvr("Peer 2: " + link + "\n", teller);
    read_conf("clientPort=2182\nserverId=1\nensembleId=0x1\n" + told + "server.2=h2:2888:3888\n",
              teller);
    return place_of(teller.members()[0], teller, is_for_tls).address;
  };
  const std::string both = "clientAddress.2=c2:5\nsecureClientAddress.2=s2:6\n";
  EXPECT_EQ(place(both, "linked", false), "c2:5");
  EXPECT_EQ(place(both, "waiting", true), "s2:6");
  EXPECT_EQ(place("", "waiting", false), "");
  EXPECT_EQ(place("", "linked", false), "h2:2182") << "it is an older version";
}

TEST(MemberPlace, ForTlsIsThatOfTls) {
  MemberReport teller;
  const auto place = [&](const std::string& more, const std::string& line) {
    teller = {};
    read_conf(more + "clientPort=2182\nserverId=1\nserver.2=h2:2888:3888:participant" + line + "\n",
              teller);
    return place_of(teller.members()[0], teller, true).address;
  };
  EXPECT_EQ(place("", ";c2:5;s2:6"), "s2:6");
  EXPECT_EQ(place("", ";;s2:6"), "s2:6");
  EXPECT_EQ(place("secureClientPort=2281\n", ";c2:5"), "h2:2281");
  // One port for both.
  EXPECT_EQ(place("secureClientPort=-1\n", ";c2:5"), "c2:5");
  EXPECT_EQ(place_of(teller.members()[0], teller).address, "c2:5");
}

}  // namespace
}  // namespace topod::ctl
