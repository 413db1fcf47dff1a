#include "tools/ctl/takeover/translation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace topod::ctl::takeover {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::Key;
using ::testing::Not;
using ::testing::Pair;

TEST(JvmProperties, QuotesKeepSpacesAndTheLastOptionCounts) {
  EXPECT_EQ(jvm_properties("-Xmx1g -Da=1 -Db='x y' \"-Dc=it's\"\t-Dflag -Da=2=3"),
            (Settings{{"a", "2=3"}, {"b", "x y"}, {"c", "it's"}, {"flag", ""}}));
}

TEST(SettingsInForce, TheFileOverridesTheJvmExceptWhereZookeeperReadsNoPrefix) {
  const Settings file = {{"skipACL", "no"}, {"jute.maxbuffer", "1"}};
  const Settings jvm = jvm_properties(
      "-Dzookeeper.skipACL=yes -Djute.maxbuffer=2 -Dzookeeper.log.dir=/logs -DtickTime=1 "
      "-Djava.security.auth.login.config==/jaas");
  EXPECT_EQ(settings_in_force(file, jvm),
            (Settings{{"skipACL", "no"}, {"jute.maxbuffer", "2"}, {"jaasFile", "/jaas"}}));
}

TEST(Translation, TheAdminServerStaysOnlyIfItsPortIsOpen) {
  Notes notes;
  EXPECT_THAT(translate({}, {}, {2181}, notes).value(),
              Contains(Pair("admin.enableServer", "false")));
  EXPECT_THAT(translate({}, {}, {8080}, notes).value(),
              Contains(Pair("admin.enableServer", "true")));
}

TEST(Translation, AnUnknownSettingIsListedWithoutItsValue) {
  Notes notes;
  EXPECT_THAT(translate({{"vendor.token", "hunter2"}}, {}, {}, notes).value(),
              Not(Contains(Key("vendor.token"))));
  EXPECT_THAT(notes, Contains(HasSubstr("vendor.token is left out")));
  EXPECT_THAT(notes, Not(Contains(HasSubstr("hunter2"))));
}

TEST(Translation, AnUnknownOverrideIsRefused) {
  Notes notes;
  const auto refused = translate({}, {{"tikTime", "3"}}, {}, notes);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().what, HasSubstr("--settings names tikTime"));
  EXPECT_TRUE(translate({{"colour", "red"}}, {{"colour", ""}}, {}, notes));
}

TEST(Translation, AProtectionIsDroppedOnlyByTheOperator) {
  const Settings theirs = {{"ssl.authProvider", "custom"}};
  Notes notes;
  const auto refused = translate(theirs, {}, {}, notes);
  ASSERT_FALSE(refused);
  EXPECT_THAT(refused.error().what, HasSubstr("the line ssl.authProvider="));
  EXPECT_THAT(translate(theirs, {{"ssl.authProvider", ""}}, {}, notes).value(),
              Not(Contains(Key("ssl.authProvider"))));
}

TEST(Translation, AHexadecimalBufferSizeBecomesDecimal) {
  Notes notes;
  EXPECT_THAT(translate({{"jute.maxbuffer", "0xfffff"}}, {}, {}, notes).value(),
              Contains(Pair("jute.maxbuffer", "1048575")));
}

}  // namespace
}  // namespace topod::ctl::takeover
