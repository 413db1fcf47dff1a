#include <gtest/gtest.h>

#include "server/config/properties.h"
#include "tools/ctl/setup/joining.h"
#include "tools/ctl/setup/settings.h"

namespace topod::ctl {
namespace {

// "1 2 (3)": who votes, and who observes.
std::string after_joining(const std::string& lines, uint32_t id,
                          std::optional<ServerId> replaces = {}) {
  const auto ensemble =
      with_newcomer(state::parse_configuration(lines).value(),
                    state::parse_member(ServerId(id), "new:1:2").value(), replaces);
  std::string text;
  for (const state::ConfiguredMember& member : ensemble.members) {
    const std::string number = std::to_string(member.id.value());
    text += member.role == state::MemberRole::kObserver ? " (" + number + ")" : " " + number;
  }
  return text.substr(1);
}

TEST(Joining, VotersAreOddInNumber) {
  const std::string one = "server.1=a:1:2\n";
  const std::string three = one + "server.2=b:1:2\nserver.3=c:1:2\n";
  const std::string fourth = "server.4=d:1:2:observer\n";
  EXPECT_EQ(after_joining(one, 2), "1 (2)");
  EXPECT_EQ(after_joining(one + fourth, 2), "1 2 4");
  EXPECT_EQ(after_joining(three, 4), "1 2 3 (4)");
  EXPECT_EQ(after_joining(three + fourth, 5), "1 2 3 4 5");
  EXPECT_EQ(after_joining(three + fourth, 5, ServerId(1)), "2 3 (4) 5");
  EXPECT_EQ(after_joining(three + fourth, 5, ServerId(4)), "1 2 3 (5)");
  EXPECT_EQ(after_joining(one + fourth, 5, ServerId(3)), "1 4 5") << "3 was removed meanwhile";
  EXPECT_EQ(after_joining(three + fourth + "group.1=1:2:3\n", 5), "1 2 3 (4) (5)");
}

TEST(Joining, ASettingIsReadAsItWasMeant) {
  const std::string key = "#odd key=:";
  const std::string value = "C:\\data\nserverId=9\r\\";
  EXPECT_EQ(config::parse_properties(setting(key, value)).value(),
            (std::vector<config::Property>{{key, value, 1}}));
}

}  // namespace
}  // namespace topod::ctl
