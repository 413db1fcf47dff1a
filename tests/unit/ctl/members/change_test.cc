#include "tools/ctl/members/change.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace topod::ctl {
namespace {

using ::testing::HasSubstr;

constexpr std::string_view kThree =
    "server.1=a:1:2:participant;a:2181\n"
    "server.2=b:1:2:participant;b:2181\n"
    "server.3=c:1:2:participant;c:2181\n";

state::Configuration present(std::string_view text = kThree) {
  return state::parse_configuration(text).value();
}

// The lines that are wanted, or why there are none.
std::string after(MemberAction action, const std::vector<std::string>& words,
                  std::string_view text = kThree) {
  const auto wanted = wanted_members(present(text), action, words);
  return wanted ? state::lines_of(wanted->members) : wanted.error().what;
}

std::string cost(MemberAction action, const std::vector<std::string>& words,
                 std::string_view text = kThree) {
  return cost_of(present(text), wanted_members(present(text), action, words).value());
}

TEST(MemberChange, ServersAreAddedAsTheirLineSays) {
  EXPECT_EQ(
      after(MemberAction::kAdd, {"4=d:1:2:observer;d:2181", "server.5=e:1:2;e:2181"}),
      std::string(kThree) + "server.4=d:1:2:observer;d:2181\nserver.5=e:1:2:participant;e:2181\n");
  EXPECT_THAT(after(MemberAction::kAdd, {"4"}), HasSubstr("4=host:2888:3888;2181"));
  EXPECT_THAT(after(MemberAction::kAdd, {"3=d:1:2;d:2181"}), HasSubstr("already a member"));
  EXPECT_THAT(after(MemberAction::kAdd, {"4=d:1:2"}), HasSubstr("a client address"));
  EXPECT_THAT(after(MemberAction::kAdd, {"4=a:1:9;d:2181"}), HasSubstr("already used"));
}

TEST(MemberChange, ServersAreTakenOut) {
  EXPECT_EQ(after(MemberAction::kRemove, {"2", "3"}), "server.1=a:1:2:participant;a:2181\n");
  EXPECT_THAT(after(MemberAction::kRemove, {"7"}), HasSubstr("server 7 is not a member"));
  EXPECT_THAT(after(MemberAction::kRemove, {"two"}), HasSubstr("not two"));
  EXPECT_THAT(after(MemberAction::kRemove, {"1", "2", "3"}), HasSubstr("at least one"));
}

TEST(MemberChange, ARoleChangesAndNothingElse) {
  constexpr std::string_view kTwo = "server.1=a:1:2:participant\nserver.2=b:1:2:observer\n";
  EXPECT_EQ(after(MemberAction::kPromote, {"2"}, kTwo),
            "server.1=a:1:2:participant\nserver.2=b:1:2:participant\n");
  EXPECT_EQ(after(MemberAction::kDemote, {"2"}, kTwo), kTwo);
  EXPECT_THAT(after(MemberAction::kDemote, {"1"}, kTwo), HasSubstr("at least one participant"));
}

TEST(MemberChange, AServerMovesWithItsRoleItsWeightAndItsClientPort) {
  constexpr std::string_view kTwo =
      "server.1=a:1:2:participant;a:2181\nserver.2=b:1:2:observer;b:2181\nweight.2=3\n";
  EXPECT_EQ(after(MemberAction::kMove, {"2=x:1:2"}, kTwo),
            "server.1=a:1:2:participant;a:2181\nserver.2=x:1:2:observer;x:2181\nweight.2=3\n");
}

TEST(MemberChange, AMemberIsSaidToStandInACell) {
  constexpr std::string_view kTwo = "server.1=a:1:2:participant\nserver.2=b:1:2:observer\n";
  EXPECT_EQ(after(MemberAction::kMove, {"cell.2=east"}, kTwo), std::string(kTwo) + "cell.2=east\n");
  EXPECT_EQ(after(MemberAction::kAdd, {"3=c:1:2", "cell.3=west"}, kTwo),
            std::string(kTwo) + "server.3=c:1:2:participant\ncell.3=west\n");
  EXPECT_THAT(after(MemberAction::kMove, {"cell.3=west"}, kTwo), HasSubstr("no such member"));
  EXPECT_EQ(after(MemberAction::kMove, {"cell.2="}, std::string(kTwo) + "cell.2=east\n"), kTwo);
}

TEST(MemberChange, OnlyAServerThatServesAloneGetsItsFirstAddress) {
  EXPECT_EQ(after(MemberAction::kMove, {"1=a:1:2"}, ""), "server.1=a:1:2:participant\n");
  EXPECT_THAT(after(MemberAction::kMove, {"4=d:1:2;d:2181"}),
              HasSubstr("server 4 is not a member"));
}

TEST(MemberChange, AListMayNameMembersByTheirNumbers) {
  EXPECT_EQ(after(MemberAction::kSet, {"1", "9=x:1:2;x:2181"}),
            "server.1=a:1:2:participant;a:2181\nserver.9=x:1:2:participant;x:2181\n");
  EXPECT_THAT(after(MemberAction::kSet, {"1", "9"}), HasSubstr("server 9 is not a member"));
}

TEST(MemberChange, ItsCostIsTheFailuresThatAreNoLongerSurvived) {
  EXPECT_THAT(cost(MemberAction::kRemove, {"3"}), HasSubstr("with 3 voters one may fail"));
  EXPECT_EQ(cost(MemberAction::kAdd, {"4=d:1:2;d:2181"}), "");
  EXPECT_THAT(cost(MemberAction::kAdd, {"2=b:1:2"}, "server.1=a:1:2"),
              HasSubstr("failure of either one stops all writes"));
  EXPECT_EQ(cost(MemberAction::kAdd, {"2=b:1:2", "3=c:1:2"}, "server.1=a:1:2"), "");
}

}  // namespace
}  // namespace topod::ctl
