#include "tools/ctl/members/roles.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <sstream>

#include "tools/ctl/setup/joining.h"

namespace topod::ctl {
namespace {

// "1 (2) [3]": a voter, a standby, and an observer that the operator has chosen.
Roster roster_from(const std::string& text, const std::string& more_lines = "") {
  Roster roster;
  std::string lines;
  std::istringstream words(text);
  for (std::string word; words >> word;) {
    const bool observes = word.front() == '(' || word.front() == '[';
    const std::string id = observes ? word.substr(1, word.size() - 2) : word;
    lines += "server." + id + "=host" + id + ":1:2" + (observes ? ":observer\n" : "\n");
    if (word.front() == '(') roster.standby.emplace(static_cast<uint32_t>(std::stoul(id)));
  }
  roster.ensemble = state::parse_configuration(lines + more_lines).value();
  return roster;
}

std::string roles_in(const Roster& roster) {
  std::string text;
  for (const state::ConfiguredMember& member : roster.ensemble.members) {
    const std::string id = std::to_string(member.id.value());
    text += roster.standby.contains(member.id)        ? " (" + id + ")"
            : is_observer(roster.ensemble, member.id) ? " [" + id + "]"
                                                      : " " + id;
  }
  return text.substr(1);
}

Roster joined(const Roster& roster, uint32_t id, std::optional<ServerId> replaces = {}) {
  return with_newcomer(roster, state::parse_member(ServerId(id), "new:1:2").value(), replaces);
}

Roster left(Roster roster, ServerId id, const Balancing& balancing = {}) {
  std::erase_if(roster.ensemble.members, [&](const auto& member) { return member.id == id; });
  roster.standby.erase(id);
  return balanced(std::move(roster), balancing);
}

TEST(MemberRoles, ANewcomerVotesIfThatMakesTheNumberOdd) {
  EXPECT_EQ(roles_in(joined(roster_from("1"), 2)), "1 (2)");
  EXPECT_EQ(roles_in(joined(roster_from("1 (4)"), 2)), "1 2 4");
  EXPECT_EQ(roles_in(joined(roster_from("1 2"), 3)), "1 2 3");
  EXPECT_EQ(roles_in(joined(roster_from("1 2 3 (4)"), 5)), "1 2 3 4 5");
  EXPECT_EQ(roles_in(joined(roster_from("1 2 3 [4]"), 5)), "1 2 3 [4] (5)");
  EXPECT_EQ(roles_in(joined(roster_from("1 2 3 [4]", "group.1=1:2:3\n"), 5)), "1 2 3 [4] [5]");
}

TEST(MemberRoles, ANewcomerTakesTheRoleOfTheServerThatItReplaces) {
  const Roster four = roster_from("1 2 3 (4)");
  EXPECT_EQ(roles_in(joined(four, 5, ServerId(1))), "2 3 (4) 5");
  EXPECT_EQ(roles_in(joined(four, 5, ServerId(4))), "1 2 3 (5)");
  EXPECT_EQ(roles_in(joined(roster_from("1 2 3 [4]"), 5, ServerId(4))), "1 2 3 [5]");
  EXPECT_EQ(roles_in(joined(roster_from("1 (4)"), 5, ServerId(3))), "1 4 5") << "3 is gone";
}

TEST(MemberRoles, AServerThatIsDownIsDemotedFirstAndNeverPromoted) {
  const Roster five = roster_from("1 2 3 4 5");
  EXPECT_EQ(roles_in(left(five, ServerId(1))), "2 3 4 (5)");
  EXPECT_EQ(roles_in(left(five, ServerId(1), {.leader = ServerId(5)})), "2 3 (4) 5");
  EXPECT_EQ(roles_in(left(five, ServerId(1), {.down = {ServerId(2)}})), "(2) 3 4 5");
  const Roster four = roster_from("1 2 3 (4)");
  const Roster after = left(four, ServerId(1), {.down = {ServerId(4)}});
  EXPECT_EQ(roles_in(after), "2 (3) (4)");
  EXPECT_TRUE(role_changes(four, after).ends_with("topoctl member promote 3 4"));
}

TEST(MemberRoles, VotersStaySpreadOverCellsAndWeightedOnesStay) {
  const std::string cells = "cell.1=a\ncell.2=b\ncell.3=b\ncell.4=c\ncell.5=d\n";
  EXPECT_EQ(roles_in(left(roster_from("1 2 3 4 5", cells), ServerId(1))), "2 (3) 4 5");
  EXPECT_EQ(roles_in(left(roster_from("1 2 3", "weight.2=2\n"), ServerId(1))), "2 3");
}

void check_every_sequence(const Roster& roster, uint32_t next_id, int steps) {
  const auto& members = roster.ensemble.members;
  const auto voters = static_cast<size_t>(
      std::ranges::count(members, state::MemberRole::kParticipant, &state::ConfiguredMember::role));
  const size_t able = members.size() - 1;
  ASSERT_EQ(voters, able % 2 == 1 ? able : able - 1) << roles_in(roster);
  ASSERT_TRUE(roles_in(roster).starts_with("[1] ")) << roles_in(roster);
  if (steps == 0) return;
  check_every_sequence(joined(roster, next_id), next_id + 1, steps - 1);
  for (size_t i = 1; i < members.size(); ++i) {
    check_every_sequence(joined(roster, next_id, members[i].id), next_id + 1, steps - 1);
    if (able > 1) check_every_sequence(left(roster, members[i].id), next_id, steps - 1);
  }
}

TEST(MemberRoles, AfterAnySequenceTheVotersAreTheLargestOddNumber) {
  check_every_sequence(roster_from("[1] 2 3 4"), 5, 5);
}

}  // namespace
}  // namespace topod::ctl
