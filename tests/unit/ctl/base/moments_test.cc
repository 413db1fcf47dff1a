#include "tools/ctl/base/moments.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <ctime>

namespace topod::ctl {
namespace {

// Two hours east of UTC, at 2026-12-25 01:00:00 UTC.
class Moments : public testing::Test {
 protected:
  static constexpr int64_t kNowMs = 1'798'160'400'000;

  void SetUp() override {
    setenv("TZ", "EAST-2", 1);  // NOLINT(concurrency-mt-unsafe): tests have one thread
    tzset();
  }
  void TearDown() override {
    unsetenv("TZ");  // NOLINT(concurrency-mt-unsafe)
    tzset();
  }
  static int64_t minutes_ago(const char* text) {
    return (kNowMs - parse_moment(text, kNowMs).value()) / kMinuteMs;
  }
};

TEST_F(Moments, ATimeIsTheLastOneOfItsKind) {
  EXPECT_EQ(minutes_ago("03:00"), 0);
  EXPECT_EQ(minutes_ago("2:45"), 15);
  EXPECT_EQ(minutes_ago("03:01"), 24 * 60 - 1);
  EXPECT_EQ(minutes_ago("00:30:00Z"), 30);
  EXPECT_EQ(minutes_ago("2026-12-23 03:00"), 48 * 60);
  EXPECT_EQ(minutes_ago("2026-12-25T00:00:00.000Z"), 60);
  EXPECT_EQ(minutes_ago("-15m"), 15);
  EXPECT_EQ(minutes_ago("2h"), 120);
  for (const char* wrong : {"", "3", "24:00", "03:0", "03:00x", "-15", "-99999999999d",
                            "2026-02-30 03:00", "2026-12-24", "2026-12-26 03:00"}) {
    EXPECT_FALSE(parse_moment(wrong, kNowMs)) << wrong;
  }
}

TEST_F(Moments, ASpanEndsAtTheNextSuchTimeAndNeverAfterNow) {
  const auto minutes = [](const SpanOptions& options) {
    const Span span = parse_span(options, kNowMs).value();
    return std::pair((kNowMs - span.from_ms) / kMinuteMs, (kNowMs - span.to_ms) / kMinuteMs);
  };
  using Ago = std::pair<int64_t, int64_t>;
  EXPECT_EQ(minutes({}), Ago(15, 0));
  EXPECT_EQ(minutes({"02:30", "", {}}), Ago(35, 25));
  EXPECT_EQ(minutes({"", "", {"23:00", "01:00"}}), Ago(240, 120));
  EXPECT_EQ(minutes({"", "", {"02:50", "03:20"}}), Ago(10, 0));
  EXPECT_FALSE(parse_span({"", "", {"-1h", "-2h"}}, kNowMs));
  EXPECT_EQ(moment_text(kNowMs - kMinuteMs, kNowMs), "02:59:00");
  EXPECT_EQ(moment_text(kNowMs - kDayMs, kNowMs), "2026-12-24 03:00:00");
}

TEST_F(Moments, EveryFormGivesTheSameTime) {
  for (const char* text :
       {"90m", "90min", "-1h30m", "0d5400s", "@1798155000", "01:30", "23:30Z", "15:30-08:00",
        "2026-12-25 01:30:00", "2026-12-24t23:30:00z", "2026-12-24T23:30:0Z",
        "2026-12-24 23:30:00+00:00", "2026-12-25T05:00:00+05:30", "2026-12-24 15:30:00 -0800",
        "2026-12-24 23:30:00 UTC"}) {
    EXPECT_EQ(parse_moment(text, kNowMs).value_or(0), kNowMs - 90 * kMinuteMs) << text;
  }
  EXPECT_EQ(parse_moment("@1798155000.25", kNowMs).value(), 1'798'155'000'250);
  EXPECT_EQ(parse_moment("2026-12-24T23:30:00.123456Z", kNowMs).value(), 1'798'155'000'123);
  EXPECT_EQ(minutes_ago("2026-12-24T23:59:60Z"), 60);
  EXPECT_EQ(minutes_ago("2026-12-24T24:00:00Z"), 60);
}

TEST_F(Moments, ImpossibleTimesAreRefused) {
  EXPECT_TRUE(parse_time("2024-02-29T00:00:00Z"));
  for (const char* text :
       {"2026-11-60T00:00:00Z", "2025-24-01T00:00:00Z", "2026-02-29T00:00:00Z",
        "2026-00-10T00:00:00Z", "2026-01-00T00:00:00Z", "2026-01-01T25:00:00Z",
        "2026-01-01T10:60:00Z", "2026-01-01T10:00:61Z", "2026-01-01T10:00:00+24:00",
        "2026-01-01T10:00:00+01:", "@", "@-1", "@1798155000000", "5mm"}) {
    EXPECT_FALSE(parse_time(text)) << text;
    EXPECT_FALSE(parse_moment(text, kNowMs)) << text;
  }
}

TEST_F(Moments, ALocalTimeMustHaveOccurredOnce) {
  setenv("TZ", "CET-1CEST,M3.5.0,M10.5.0/3", 1);
  tzset();
  const auto error = [](const char* text, int64_t now_ms) {
    const auto parsed = parse_moment(text, now_ms);
    return parsed ? "" : parsed.error().what;
  };
  using testing::HasSubstr;
  EXPECT_THAT(error("2026-03-29 02:30", kNowMs), HasSubstr("was skipped"));
  EXPECT_THAT(error("2026-10-25 02:30", kNowMs), HasSubstr("+02:00 for the first time, or +01:00"));
  EXPECT_EQ(minutes_ago("2026-10-25 01:59") - minutes_ago("2026-10-25 03:00"), 121);
  const int64_t repeated_ms = parse_moment("2026-10-25 02:10+01:00", kNowMs).value();
  EXPECT_THAT(error("02:30", repeated_ms), HasSubstr("is ambiguous"));
  EXPECT_EQ(parse_moment(moment_text(repeated_ms, kNowMs), kNowMs).value(), repeated_ms);
}

}  // namespace
}  // namespace topod::ctl
