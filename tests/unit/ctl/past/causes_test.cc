// The table of causes, and what doctor makes of records.
#include "tools/ctl/past/causes.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "tools/ctl/past/judgement.h"
#include "tools/ctl/text.h"

namespace topod::ctl::past {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

TEST(Causes, EachHasItsSentenceAndStandsBeforeWhatItExplains) {
  std::set<std::string_view> keys;
  for (const Cause& cause : all_causes()) {
    SCOPED_TRACE(cause.key);
    EXPECT_TRUE(keys.insert(cause.key).second);
    Json numbers = Json::object();
    const std::string words = std::string(cause.sentence) + std::string(cause.advice);
    for (const std::string& part : split(words, '{')) numbers[part.substr(0, part.find('}'))] = 7;
    const Finding finding = finding_of(cause.key, kEnsemble, numbers);
    EXPECT_THAT(finding.what, testing::MatchesRegex("[^{}]*[^{}.]"));
    for (const std::string& id : split(cause.explains, ' ')) {
      if (id.empty()) continue;
      const auto from = all_causes().begin() + (&cause - all_causes().data());
      EXPECT_TRUE(std::any_of(from, all_causes().end(), [&](const Cause& later) {
        return later.key.substr(0, later.key.find('/')) == id;
      })) << id;
    }
  }
}

constexpr int64_t kNowMs = 10 * kDayMs;

// Of a single server that has run for long; `line` has what each minute says, by how long ago.
template <class Line>
std::vector<Finding> judged(int64_t minutes, const Line& line, const std::string& events = "") {
  std::string text = Json({{"now", kNowMs}, {"server", 1}, {"since", 1}}).dump() + "\n" + events;
  for (int64_t ago = minutes; ago >= 0; --ago) {
    Json json = line(std::max<int64_t>(ago, 1));
    json.update({{"t", kNowMs - ago * kMinuteMs}, {"s", 60}, {"role", "standalone"}});
    if (ago == 0) json.update({{"t", kNowMs - 5'000}, {"s", 5}, {"look", true}});
    text += "\n" + json.dump();
  }
  return judge(read_records(text), {}, {kNowMs - kRecentMs, kNowMs}, false);
}

std::vector<std::string> troubles(const std::vector<Finding>& findings) {
  std::vector<std::string> ids;
  for (const Finding& finding : findings) {
    if (finding.severity < Finding::Severity::kNote) ids.emplace_back(finding.id());
  }
  return ids;
}

TEST(Causes, AClientThatHadAsManySessionsADayAgoIsNoLeak) {
  const auto with = [](int64_t yesterday) {
    return judged(25 * 60, [yesterday](int64_t ago) {
      const int64_t held = ago > 60 ? yesterday : 900;
      return Json{{"sessions", held + 100}, {"clients", {{{"who", "a"}, {"sessions", held}}}}};
    });
  };
  EXPECT_THAT(troubles(with(500)), IsEmpty());
  const auto found = with(400);
  ASSERT_THAT(troubles(as_of_now(found)), ElementsAre("client.sessions"));
  EXPECT_EQ(found[0].what, "it held 900 of 1000 sessions, and 400 before");
  EXPECT_EQ(found[0].from_ms, kNowMs - 60 * kMinuteMs);
}

TEST(Causes, WhoFillsAQueueThatOthersEmptyDoesNotMakeTheTreeGrow) {
  const auto with = [](int64_t growth) {
    return judged(10, [growth](int64_t ago) {
      return Json{{"znodes", 50'000 - ago * growth},
                  {"added", 1'000},
                  {"clients", {{{"who", "a"}, {"znodes", 1'000}}}}};
    });
  };
  EXPECT_THAT(troubles(with(0)), IsEmpty());
  EXPECT_THAT(troubles(with(1'000)), ElementsAre("client.znodes"));
}

TEST(Causes, OneSlowFlushIsNoSlowDiskAndOneThatIsQuickAgainOnlyANote) {
  const auto with = [](int64_t flushing_ms) {
    return judged(10, [flushing_ms](int64_t ago) {
      if (ago != 5) return Json{{"flush", {9, 2, 2}}, {"flushMs", 18}};
      return Json{{"flush", {9, 400, 400}}, {"flushMs", flushing_ms}};
    });
  };
  EXPECT_THAT(troubles(with(416)), IsEmpty());
  EXPECT_THAT(troubles(with(3'600)), ElementsAre("disk.slow"));
  EXPECT_THAT(troubles(as_of_now(with(3'600))), IsEmpty());
}

TEST(Causes, AProcessThatStoodStillHasNoSlowDisk) {
  const std::string at = "{\"t\":" + std::to_string(kNowMs - 100'000);
  const auto found = judged(
      10, [](int64_t) { return Json::object(); },
      at + R"(,"event":"flush.slow","ms":9000,"text":"a"})" + "\n" + at +
          R"(,"event":"paused","ms":9050,"text":"b"})");
  EXPECT_THAT(troubles(found), ElementsAre("server.paused"));
}

}  // namespace
}  // namespace topod::ctl::past
