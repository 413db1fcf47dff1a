#include "server/fairness/log_window.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

namespace topod::fairness {
namespace {

// Members flood one log. It takes a fixed time for each unit of work, and a further fixed delay.
class FloodedLog {
 public:
  struct Period {
    double utilization = 0;
    int64_t longest_delay_us = 0;
    std::vector<uint64_t> work;  // of each member
  };

  explicit FloodedLog(size_t members)
      : windows_(members, LogWindow(uint64_t{1} << 20)), unapplied_(members) {}

  // Only the first `busy` members write.
  Period run(int64_t seconds, size_t busy) {
    Period period{.work = std::vector<uint64_t>(windows_.size())};
    const int64_t end_us = now_us_ + seconds * 1'000'000;
    int64_t busy_us = 0;
    while (now_us_ < end_us) {
      for (size_t member = 0; member < busy; ++member) admit(member);
      const size_t member = next_to_apply();
      const InLog first = unapplied_[member].front();
      unapplied_[member].pop_front();
      now_us_ = std::max(now_us_, first.applied_us);
      windows_[member].note_log_time(first.entry.admitted_us / 1'000);
      windows_[member].note_writer(ClientId(first.entry.number % clients), now_us_);
      if (member != first.member) continue;
      windows_[first.member].released(first.entry);
      windows_[first.member].applied(first.entry, now_us_);
      busy_us += static_cast<int64_t>(first.entry.work) * kUnitUs;
      period.work[first.member] += first.entry.work;
      period.longest_delay_us =
          std::max(period.longest_delay_us, now_us_ - first.entry.admitted_us);
    }
    period.utilization = static_cast<double>(busy_us) / static_cast<double>(seconds * 1'000'000);
    return period;
  }

  int64_t base_us = 1'000;
  int64_t lag_us = 0;  // The last member applies each entry so much later.
  uint64_t entry_work = 8;
  uint64_t clients = 2;

 private:
  static constexpr int64_t kUnitUs = 10;
  struct InLog {
    size_t member = 0;
    LogWindow::Entry entry;
    int64_t applied_us = 0;
  };

  void admit(size_t member) {
    LogWindow& window = windows_[member];
    while (window.has_room()) {
      const LogWindow::Entry entry{++last_number_, entry_work, now_us_};
      window.admitted(entry);
      free_us_ = std::max(free_us_, now_us_) + static_cast<int64_t>(entry_work) * kUnitUs;
      for (std::deque<InLog>& log : unapplied_) log.push_back({member, entry, free_us_ + base_us});
      unapplied_.back().back().applied_us += lag_us;
    }
    window.note_full();
  }

  [[nodiscard]] size_t next_to_apply() const {
    const auto due_us = [](const std::deque<InLog>& log) {
      return log.empty() ? INT64_MAX : log.front().applied_us;
    };
    return static_cast<size_t>(std::ranges::min_element(unapplied_, {}, due_us) -
                               unapplied_.begin());
  }

  std::vector<LogWindow> windows_;
  std::vector<std::deque<InLog>> unapplied_;  // by each member
  uint64_t last_number_ = 0;
  int64_t now_us_ = 1'000'000'000;
  int64_t free_us_ = 0;
};

TEST(LogWindow, KeepsTheLogBusyWithAShortQueueForAsLongAsAFloodLasts) {
  FloodedLog log(3);
  log.run(1, 3);
  const FloodedLog::Period period = log.run(120, 3);
  EXPECT_GT(period.utilization, 0.99);
  EXPECT_LT(period.longest_delay_us, 6'000);
}

// If the others refilled the log before the last member's probes, its base delay would grow.
TEST(LogWindow, TheQueueStaysShortThoughAMemberAppliesLate) {
  FloodedLog log(3);
  log.lag_us = 5'000;
  log.run(1, 3);
  EXPECT_GT(log.run(122, 3).utilization, 0.99);
  // These seconds lie between two probes. The window allows twice the base delay and a margin.
  EXPECT_LT(log.run(5, 3).longest_delay_us, 2 * (log.base_us + log.lag_us) + 3'000);
}

TEST(LogWindow, WritesThatWaitForProbesCauseNoFurtherProbes) {
  LogWindow window(1'000);
  window.note_full();
  window.note_log_time(10'000);
  window.admitted({1, 1, 0});
  ASSERT_FALSE(window.has_room());
  window.note_full();
  EXPECT_FALSE(window.is_in_use());
}

TEST(LogWindow, AllowsALongerQueueOnlyWhileOneClientWritesAlone) {
  FloodedLog log(3);
  log.clients = 1;
  log.run(1, 3);
  EXPECT_NEAR(static_cast<double>(log.run(1, 3).longest_delay_us), 20'000, 5'000);
  log.clients = 2;
  log.run(1, 3);
  EXPECT_LT(log.run(1, 3).longest_delay_us, 6'000);
}

TEST(LogWindow, GrowsToTheRoundTripOfDistantMembers) {
  FloodedLog log(3);
  log.base_us = 70'000;
  log.run(2, 3);
  const FloodedLog::Period period = log.run(60, 3);
  EXPECT_GT(period.utilization, 0.95);
  EXPECT_LT(period.longest_delay_us, 3 * log.base_us);
}

TEST(LogWindow, RecoversWhenTheDisksBecomeSlower) {
  FloodedLog log(3);
  log.run(1, 3);
  log.base_us = 50'000;
  EXPECT_LT(log.run(5, 3).utilization, 0.2);
  log.run(6, 3);
  EXPECT_GT(log.run(30, 3).utilization, 0.95);
}

TEST(LogWindow, AMemberThatBeginsLaterGetsAnEqualShare) {
  FloodedLog log(2);
  log.run(5, 1);
  log.run(10, 2);
  const std::vector<uint64_t> work = log.run(30, 2).work;
  EXPECT_NEAR(static_cast<double>(work[0]) / static_cast<double>(work[1]), 1, 0.25);
}

TEST(LogWindow, HeavyEntriesGoOneAtATimeAndDoNotRaiseTheBaseDelay) {
  FloodedLog log(1);
  log.run(1, 1);
  log.entry_work = 5'000;
  log.run(1, 1);
  EXPECT_LE(log.run(60, 1).longest_delay_us, 51'000);
}

}  // namespace
}  // namespace topod::fairness
