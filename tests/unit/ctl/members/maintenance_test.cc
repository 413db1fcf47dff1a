#include "tools/ctl/members/maintenance.h"

#include <gtest/gtest.h>

#include "tests/unit/ctl/reports/reports.h"

namespace topod::ctl {
namespace {

TEST(CanStop, OneOfThreeButNotTwo) {
  EXPECT_EQ(why_not_stop(healthy(), {1}), "");
  EXPECT_EQ(why_not_stop(healthy(), {1, 2}), "the remaining voters (server 3) are not a quorum");
  EXPECT_EQ(why_not_rejoined(healthy()), "");
}

TEST(OutageTimer, AnElectionIsNoOutage) {
  OutageTimer outage;
  EXPECT_FALSE(outage.has_lasted(true, 10'000));
  EXPECT_FALSE(outage.has_lasted(true, 10'000 + kElectionMs - 1));
  EXPECT_FALSE(outage.has_lasted(false, 20'000));
  EXPECT_FALSE(outage.has_lasted(true, 30'000));
  EXPECT_TRUE(outage.has_lasted(true, 30'000 + kElectionMs));
}

TEST(CanStop, AMemberThatCannotBeReliedOnDoesNotCountButMayStopItself) {
  const auto check = [](const std::vector<MemberReport>& reports, const std::string& why) {
    EXPECT_EQ(why_not_stop(reports, {2}),
              "the remaining voters (server 1) are not a quorum: " + why);
    EXPECT_EQ(why_not_stop(reports, {3}), "");
  };
  const auto with = [](size_t index, const char* key, const char* value) {
    auto reports = healthy();
    read_mntr(std::string("zk_") + key + "\t" + value, reports[index]);
    return reports;
  };
  check(with(2, "votes", "0"), "server 3 does not vote yet");
  auto lagging = healthy();
  lagging[2].lag_ms = 4'200;
  check(lagging, "server 3 is at least 4.2 s behind the leader");
  EXPECT_EQ(told_once(lagging).at(0).substr(0, 11), "server.lags");
  lagging[2].unreachable = "it is running but has no leader";
  lagging[2].status.set_mode(status::NOT_SERVING);
  check(lagging, "server 3 is still synchronizing, and at least 4.2 s behind the leader");
  check(with(2, "current_write_outage_ms", "3000"), "server 3 has no leader");
  check(with(2, "data_disk_free_bytes", "1000"), "the disk of server 3 is nearly full");
  check(with(2, "log_directory_lost", "1"), "server 3 has lost files of its data");
  EXPECT_EQ(why_not_rejoined(with(2, "votes", "0")), "server 3 does not vote yet");
  // The links of a frozen process stay open for a while.
  auto frozen = healthy();
  frozen[2].unreachable = "no answer";
  frozen[2].link = MemberReport::Link::kUp;
  check(frozen, "server 3 is unavailable (no answer)");
  EXPECT_EQ(why_not_stop(with(1, "members_changing", "1"), {3}),
            "a membership change is in progress");
}

TEST(CanStop, ManyRecentTransactionsAreNoLag) {
  auto reports = healthy();
  reports[2].lag_transactions = 50'000;
  reports[2].lag_ms = limits::kMemberLagMs;
  EXPECT_EQ(why_not_stop(reports, {2}), "");
}

TEST(CanStop, WeightsGroupsAndObserversCount) {
  auto weighted = healthy();
  entry_at(weighted[0], 0).set_weight(3);
  EXPECT_NE(why_not_stop(weighted, {1}), "");
  EXPECT_EQ(why_not_stop(weighted, {2, 3}), "");

  auto grouped = healthy();
  for (const int index : {0, 1, 2}) entry_at(grouped[0], index).set_group(index == 2 ? 2 : 1);
  EXPECT_NE(why_not_stop(grouped, {3}), "");

  auto observed = healthy();
  entry_at(observed[0], 2).set_is_observer(true);
  EXPECT_EQ(why_not_stop(observed, {3}), "");
  EXPECT_NE(why_not_stop(observed, {2}), "");
}

TEST(CanStop, NothingMayStopWithoutALeader) {
  auto reports = healthy();
  for (MemberReport& report : reports) report.unreachable = "it is running but has no leader";
  EXPECT_EQ(why_not_stop(reports, {1}), "no member that responds has a leader");
  EXPECT_NE(why_not_rejoined(reports), "");
}

}  // namespace
}  // namespace topod::ctl
