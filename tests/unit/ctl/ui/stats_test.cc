#include "tools/ctl/ui/stats.h"

#include <gmock/gmock.h>

#include "tests/unit/ctl/reports/reports.h"

namespace topod::ctl::ui {
namespace {

MemberReport report(int64_t received, int64_t writes, int64_t waited_ms) {
  MemberReport one;
  one.id = 1;
  status::Metrics& metrics = *one.status.mutable_metrics();
  metrics.set_packets_received(received);
  metrics.set_cnt_updatelatency(writes);
  metrics.set_sum_updatelatency(waited_ms);
  return one;
}

TEST(Stats, AreWhatCountersGrewByMeanwhile) {
  Stats stats;
  stats.take({report(1'000, 10, 30)}, {}, 0);
  EXPECT_TRUE(stats.last("zone1")["values"]["requests"][0].is_null());
  stats.take({report(1'500, 20, 55)}, {}, 5'000);
  const Json last = stats.last("zone1");
  EXPECT_EQ(last["values"]["requests"][0], 100.0);
  EXPECT_EQ(last["values"]["writes"][0], 2.5);
  EXPECT_TRUE(last["values"]["reads"][0].is_null());
  const Json requests = stats.history("zone1")["series"]["requests"][0];
  EXPECT_EQ(requests.size(), Stats::kPoints);
  EXPECT_EQ(requests.back(), 100.0);
}

TEST(Stats, AServerThatWasStartedAnewHasAGapAndNoNegativeRate) {
  Stats stats;
  stats.take({report(1'000, 10, 30)}, {}, 0);
  stats.take({report(5, 0, 0)}, {}, 5'000);
  EXPECT_TRUE(stats.last("zone1")["values"]["requests"][0].is_null());
  MemberReport silent = report(0, 0, 0);
  silent.unreachable = "no answer";
  stats.take({silent}, {}, 10'000);
  EXPECT_TRUE(stats.last("zone1")["values"]["requests"][0].is_null());
}

// Two minutes with one between them in which it was down, and a look.
std::vector<doctor::Record> recorded(int64_t from_ms) {
  const auto time = [&](int64_t minute, int64_t seconds, int64_t per_second) {
    doctor::Minute one;
    one.from_ms = from_ms + minute * 60'000 + 50;
    one.to_ms = one.from_ms + seconds * 1'000;
    one.requests = per_second * seconds;
    one.writes = {.count = 1, .p99_ms = 4, .max_ms = 9};
    return one;
  };
  doctor::Record record;
  record.server = 1;
  record.is_told = true;
  record.minutes = {time(0, 60, 10), time(2, 60, 30)};
  record.look = time(3, 5, 20);
  return {record};
}

TEST(Stats, OfAMemberWithARecordTheHourIsKnownAtOnceAndLatenciesAreQuantiles) {
  constexpr int64_t kTenHoursMs = 10 * Stats::kHourMs;
  Stats stats;
  stats.take({report(0, 0, 0)}, {}, kTenHoursMs - 10'000);
  stats.take({report(500, 1, 1)}, {}, kTenHoursMs - 5'000);
  EXPECT_EQ(stats.history("zone1")["quantiles"][0], false);
  EXPECT_TRUE(stats.take({report(900, 20, 20)}, recorded(kTenHoursMs - 185'000), kTenHoursMs));
  const Json history = stats.history("zone1");
  EXPECT_EQ(history["quantiles"][0], true);
  const Json& requests = history["series"]["requests"][0];
  EXPECT_EQ(std::count(requests.begin(), requests.end(), 10.0), 12);
  EXPECT_TRUE(requests[Stats::kPoints - 14].is_null());
  EXPECT_EQ(requests[Stats::kPoints - 2], 30.0);
  EXPECT_EQ(requests.back(), 20.0);
  EXPECT_EQ(stats.last("zone1")["values"]["writes"][0], 4.0);
  // A record that is missing once is a gap.
  EXPECT_FALSE(stats.take({report(990, 40, 40)}, {}, kTenHoursMs + 5'000));
  EXPECT_TRUE(stats.last("zone1")["values"]["writes"][0].is_null());
}

TEST(Stats, ADayHasAPointAMinute) {
  const Json requests = Stats::of_day(recorded(60'000), 0)["series"]["requests"][0];
  ASSERT_EQ(requests.size(), 1'440U);
  EXPECT_EQ(Json(requests.begin(), requests.begin() + 5),
            Json({nullptr, 10, nullptr, 30, nullptr}));
}

}  // namespace
}  // namespace topod::ctl::ui
