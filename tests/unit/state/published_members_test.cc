#include "server/state/published_members.h"

#include <gtest/gtest.h>

#include <algorithm>

namespace topod::state {
namespace {

class PublishedMembersTest : public ::testing::Test {
 protected:
  // The stored lines after a client has sent `members` to an ensemble that has only TLS ports.
  [[nodiscard]] std::string after_reconfig(const std::string& members) const {
    const auto wanted = changed(stored_, {.members = members}, true);
    return wanted ? lines_of(wanted->members) : wanted.error();
  }

  const std::string lines_ =
      "server.1=a:1:2:participant;;a:3\nserver.2=b:1:2:participant;;b:3\nweight.2=5\ncell.1=east\n";
  const Configuration stored_ = parse_configuration(lines_ + "version=1f").value();
  const std::map<ServerId, HostPort> clients_ = {{ServerId(1), {"a", 3}}, {ServerId(2), {"b", 3}}};
};

TEST_F(PublishedMembersTest, ZooKeepersParserGetsOneClientAddressAndNoOtherKeys) {
  EXPECT_EQ(published_text(stored_, clients_, true),
            "server.1=a:1:2:participant;a:3\n"
            "server.2=b:1:2:participant;b:3\n"
            "version=0,server.1=a:1:2:participant;;a:3,server.2=b:1:2:participant;;b:3,weight.2=5,"
            "cell.1=east\n"
            "version=1f");
}

TEST_F(PublishedMembersTest, AnOrdinaryClientGetsZooKeepersFormAndCanSendItBack) {
  const std::string text = published_text(stored_, clients_, false);
  EXPECT_EQ(text, "server.1=a:1:2:participant;a:3\nserver.2=b:1:2:participant;b:3\nversion=1f");
  EXPECT_EQ(after_reconfig(text), lines_);
  EXPECT_EQ(after_reconfig(published_text(stored_, {}, false)), lines_);
}

TEST_F(PublishedMembersTest, TopodsParserGetsTheStoredMembers) {
  for (const std::string& text :
       {published_text(stored_, clients_, true), published_text(stored_, {}, true)}) {
    const Configuration read = parse_configuration(text).value();
    EXPECT_EQ(read.members, stored_.members);
    EXPECT_EQ(read.version, stored_.version);
  }
}

TEST_F(PublishedMembersTest, OnlyTheFirstPeerAddressIsShownAndTheOthersSurviveAnEdit) {
  const Configuration stored = parse_configuration("server.1=a:1:2|aa:1:2").value();
  const std::string text = published_text(stored, {}, true);
  EXPECT_TRUE(text.starts_with("server.1=a:1:2:participant\n")) << text;
  EXPECT_EQ(changed(stored, {.members = text}).value().members, stored.members);
}

TEST_F(PublishedMembersTest, OneUnknownAddressHidesAll) {
  EXPECT_TRUE(published_text(stored_, {{ServerId(1), {"a", 3}}}, true)
                  .starts_with("server.1=a:1:2:participant\nserver.2=b:1:2:participant\n"));
}

TEST_F(PublishedMembersTest, LinesThatZooKeeperCouldHaveWrittenAreNotRepeated) {
  const std::string text =
      "server.1=a:1:2:participant;a:3\nserver.2=b:1:2:observer;b:3\nversion=1f";
  EXPECT_EQ(published_text(parse_configuration(text).value(), clients_, true), text);
}

TEST_F(PublishedMembersTest, AClientCanEditTheTextAndSendItBack) {
  for (const std::string& text :
       {published_text(stored_, clients_, true), published_text(stored_, {}, true)}) {
    EXPECT_EQ(after_reconfig(text), lines_);
    std::string edited = text;
    const size_t second = edited.find("server.2");
    edited.erase(second, edited.find('\n', second) + 1 - second);
    const std::string first_alone = "server.1=a:1:2:participant;;a:3\ncell.1=east\n";
    EXPECT_EQ(after_reconfig(edited), first_alone);
    std::ranges::replace(edited, '\n', ',');
    EXPECT_EQ(after_reconfig(edited), first_alone);
  }
  EXPECT_EQ(after_reconfig("version=0,server.3=c:1:2"), "server.3=c:1:2:participant\n");
}

TEST_F(PublishedMembersTest, AMemberThatChangesItsRoleKeepsTheAddressThatWasNotShown) {
  const auto wanted = changed(stored_, {.joining = "server.2=b:1:2:observer"}, true).value();
  EXPECT_EQ(wanted.members.at(1).role, MemberRole::kObserver);
  EXPECT_EQ(wanted.members.at(1).secure_client, stored_.members.at(1).secure_client);
  EXPECT_FALSE(changed(stored_, {.joining = "server.2=elsewhere:1:2"}, true));
}

TEST_F(PublishedMembersTest, AServerThatAZooKeeperClientAddsHasATlsAddressLikeTheOthers) {
  const auto wanted = changed(stored_, {.joining = "server.3=c:1:2;c:3"}, true).value();
  for (const ConfiguredMember& member : wanted.members) {
    EXPECT_TRUE(member.secure_client && !member.client) << member.id.value();
  }
}

}  // namespace
}  // namespace topod::state
