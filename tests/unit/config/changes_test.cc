#include "server/config/changes.h"

#include <gmock/gmock.h>

#include "tests/unit/config/config_text.h"

namespace topod::config {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

TEST(Changes, LimitsAndLogLevelAreTakenAndTheRestWaitsForARestart) {
  Config running = config_of("maxClientCnxns=7\ntickTime=1000\nlogLevel=info\n");
  const Config read = config_of("maxClientCnxns=8\ntickTime=2000\nlogLevel=debug\n");
  const Changes changes = take_changes(running, read);
  EXPECT_THAT(changes.taken, ElementsAre("logLevel", "maxClientCnxns"));
  EXPECT_THAT(changes.need_restart, ElementsAre("tickTime"));
  EXPECT_EQ(running.max_connections_per_address, 8U);
  EXPECT_EQ(running.log_level, system::LogLevel::kDebug);
  EXPECT_EQ(running.tick_time_ms, 1000);
}

TEST(Changes, WhatWaitsForARestartIsToldAgainAndWhatWasTakenIsNot) {
  Config running = config_of("");
  const Config read = config_of("maxCnxns=5\nsnapCount=10\nskipACL=yes\n");
  EXPECT_THAT(take_changes(running, read).need_restart, ElementsAre("skipACL"));
  const Changes again = take_changes(running, read);
  EXPECT_THAT(again.taken, IsEmpty());
  EXPECT_THAT(again.need_restart, ElementsAre("skipACL"));
}

TEST(Changes, AKeyThatIsGoneHasItsDefaultAgain) {
  Config running = config_of("4lw.commands.whitelist=*\n");
  const Changes changes = take_changes(running, config_of(""));
  EXPECT_THAT(changes.taken, ElementsAre("4lw.commands.whitelist"));
  EXPECT_EQ(running.four_letter_words, config_of("").four_letter_words);
}

TEST(Changes, ServerLinesAreKeysToo) {
  Config running = config_of("server.1=a:1:2\n");
  EXPECT_THAT(take_changes(running, config_of("server.1=b:1:2\n")).need_restart,
              ElementsAre("server.1"));
}

}  // namespace
}  // namespace topod::config
