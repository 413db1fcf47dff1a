// What doctor says about backups, and about the zxids that restores leave.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/ctl/reports/reports.h"

namespace topod::ctl {
namespace {

using testing::IsEmpty;

TEST(Doctor, MissesBackupsOnlyWhereTheyWereMadeRegularlyAndNowhereAreAnyMore) {
  auto reports = healthy();
  const auto made = [&](size_t member, const std::vector<int64_t>& hours_ago) {
    constexpr int64_t kNowS = 1'800'000'000;
    reports[member].status.mutable_metrics()->set_wall_clock(kNowS * 1'000);
    status::Config& config = *reports[member].status.mutable_config();
    config.clear_backup_times_s();
    for (const int64_t hours : hours_ago) config.add_backup_times_s(kNowS - hours * 3'600);
    return told_once(reports);
  };
  EXPECT_THAT(made(0, {900}), IsEmpty());
  EXPECT_THAT(made(0, {900, 901, 2'000}), IsEmpty());
  EXPECT_THAT(made(0, {30, 55, 78}), IsEmpty());
  EXPECT_THAT(made(0, {60, 85, 108}), testing::ElementsAre("backup.old 0"));
  EXPECT_THAT(made(1, {3, 27, 51}), IsEmpty());
}

TEST(Doctor, NotesThatNoBackupWasTaken) {
  auto reports = healthy();
  for (MemberReport& report : reports) report.status.mutable_config()->clear_backup_times_s();
  EXPECT_THAT(told_once(reports), testing::ElementsAre("backup.none 0"));
  EXPECT_FALSE(any_trouble(doctor::diagnose({}, reports, {1, 2}, true)));
  reports[2].status.mutable_config()->add_backup_times_s(1'800'000'000);
  EXPECT_THAT(told_once(reports), IsEmpty());
}

TEST(Doctor, NotesZxidsThatJavaScriptRounds) {
  auto reports = healthy();
  for (MemberReport& report : reports) report.status.set_zxid(int64_t{1} << 53);
  EXPECT_THAT(told_once(reports), IsEmpty());
  for (MemberReport& report : reports) report.status.set_zxid((int64_t{1} << 53) + 1);
  EXPECT_THAT(told_once(reports), testing::ElementsAre("zxid.large 0"));
}

}  // namespace
}  // namespace topod::ctl
