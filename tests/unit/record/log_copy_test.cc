#include "server/record/log_copy.h"

#include <sstream>

#include <gmock/gmock.h>
#include <nlohmann/json.hpp>

namespace topod::record {
namespace {

using system::Event;
using system::LogLevel;

class LogCopyTest : public testing::Test, system::Clock {
 protected:
  [[nodiscard]] Moment now() const override { return {.wall_ms = wall_ms_}; }
  [[nodiscard]] std::vector<Json> lines() const {
    std::string text;
    record_.append_since(0, text);
    std::vector<Json> all;
    std::istringstream in(text);
    for (std::string line; std::getline(in, line);) all.push_back(Json::parse(line));
    return all;
  }

  int64_t wall_ms_ = 1'000;
  RecorderStore record_;
  LogCopy copy_{record_, *this, 2};
};

TEST_F(LogCopyTest, AnEventHasItsIdAndNumbersAsSuchThoughNothingIsLogged) {
  system::log(Event::kLinkLost, LogLevel::kInfo, "peer", "link lost",
              {{"why", "17"}, {"tls", true}, {"t", 5}, {"name", "caf\xe9"}}, {{"member", 3}});
  ASSERT_EQ(lines().size(), 1U);
  EXPECT_EQ(lines()[0].dump(), R"({"t":1000,"severity":"info","part":"peer","event":"link.lost",)"
                               R"("text":"link lost","why":"17","tls":true,"name":"caf)"
                               "\xef\xbf\xbd"
                               R"(","member":3})");
}

TEST_F(LogCopyTest, NothingOfSingleClientsIsCopied) {
  system::log(system::LogLevel::kDebug, "peer", "no link yet");
  system::log_of_client(LogLevel::kInfo, "audit", "operation=create");
  system::RateLimitedLog("client").log(0, LogLevel::kWarn, "closed connection");
  EXPECT_THAT(lines(), testing::IsEmpty());
}

TEST_F(LogCopyTest, OfASentenceThreeAreKeptAndThenTheLastWithTheirNumber) {
  for (int line = 1; line <= 10; ++line) system::log_warn("join", "refused", {{"n", line}});
  copy_.end_minute();
  system::log_warn("join", "refused", {{"n", 11}});
  const auto all = lines();
  ASSERT_EQ(all.size(), 5U);
  EXPECT_EQ(all[3]["n"], 10);
  EXPECT_EQ(all[3]["more"], 7);
  EXPECT_EQ(all[4]["n"], 11);
}

TEST_F(LogCopyTest, ALinkThatComesAndGoesHidesNoOther) {
  for (int line = 0; line <= 100; ++line) {
    system::log(Event::kLinkLost, LogLevel::kInfo, "peer", "link lost", {},
                {{"member", line < 100 ? 1 : 2}});
  }
  EXPECT_EQ(lines().size(), LogCopy::kEventsPerSentence + 1);
  EXPECT_EQ(lines().back()["member"], 2);
}

TEST_F(LogCopyTest, AMillionLinesInAnHourLeaveYesterday) {
  system::log_info("start", "yesterday");
  for (int minute = 0; minute < 60; ++minute, wall_ms_ += 60'000) {
    for (int line = 0; line < 1'000'000 / 60; ++line) {
      system::log_warn("config", "always another: " + std::to_string(line));
    }
    copy_.end_minute();
  }
  std::string text;
  record_.append_since(0, text);
  EXPECT_LT(text.size(), RecorderStore::kMemoryBytes / 10);
  EXPECT_EQ(lines()[0]["text"], "yesterday");
}

TEST_F(LogCopyTest, OnlyThePathsOfZnodesAreCut) {
  const std::string why = "open /var/lib/topod/wal/2.seg: No such file or directory";
  system::log_error("config", "/etc/topod/cells/zone1.cfg:3: is wrong",
                    {system::LogField::znode("znode", "/a/b/my secret: name"),
                     {"kept", "/var/lib/topod/damaged-1"},
                     {"why", why}});
  ASSERT_EQ(lines().size(), 1U);
  EXPECT_EQ(lines()[0]["znode"], "/a/b");
  EXPECT_EQ(lines()[0]["text"], "/etc/topod/cells/zone1.cfg:3: is wrong");
  EXPECT_EQ(lines()[0]["kept"], "/var/lib/topod/damaged-1");
  EXPECT_EQ(lines()[0]["why"], why);
}

}  // namespace
}  // namespace topod::record
