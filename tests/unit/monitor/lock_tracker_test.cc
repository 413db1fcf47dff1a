#include "server/monitor/lock_tracker.h"

#include <gmock/gmock.h>

#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "server/state/etcd/keys.h"
#include "tests/unit/state/etcd/driver.h"

namespace topod::monitor {
namespace {

constexpr int32_t kEphemeralSequential = static_cast<int32_t>(CreateMode::kEphemeralSequential);
constexpr int64_t kSecond = 1'000'000;

class LockTrackerTest : public testing::Test {
 protected:
  LockTrackerTest() {
    for (const char* path : {"/l", "/l/q"}) {
      EXPECT_EQ(driver_.write(state::create(path)), ErrorCode::kOk);
    }
    look();
  }

  // What the loop does at the end of a turn.
  void look() {
    watch_.changed(driver_.state, driver_.state.changes, counts_, now_us_);
    driver_.state.changes.clear();
  }
  std::string contend(const std::string& prefix) {
    EXPECT_EQ(driver_.write(state::create("/l/q/" + prefix, "", {.flags = kEphemeralSequential})),
              ErrorCode::kOk);
    look();
    return driver_.created_path();
  }
  void leave(const std::string& path) {
    EXPECT_EQ(driver_.write(state::remove(path)), ErrorCode::kOk);
    look();
  }
  LockTracker::Stats stats() const {
    for (const auto& slot : watch_.labels().slots()) {
      if (slot.name == "/l") return slot.stats;
    }
    return {};
  }
  LockTracker::Present present() const {
    const std::vector<LockTracker::Present> all = watch_.present(now_us_);
    LockTracker::Present sum;
    for (const LockTracker::Present& each : all) {
      sum.holders += each.holders;
      sum.waiters += each.waiters;
      sum.longest_wait_us = std::max(sum.longest_wait_us, each.longest_wait_us);
      sum.longest_hold_us = std::max(sum.longest_hold_us, each.longest_hold_us);
    }
    return sum;
  }

  state::EtcdDriver driver_;
  LockTracker watch_{1};
  bool counts_ = true;
  int64_t now_us_ = 100 * kSecond;
};

TEST_F(LockTrackerTest, LongestWaitsHaveFullPathsWithKnownLocksFirstAndNoElections) {
  for (const std::string directory : {"/elections", "/l/q", "/l/locks"}) {
    static_cast<void>(driver_.write(state::create(directory)));
    for (int i = 0; i < 3; ++i) {
      const std::string prefix = directory + "/lock-";
      ASSERT_EQ(driver_.write(state::create(prefix, "", {.flags = kEphemeralSequential})),
                ErrorCode::kOk);
      look();
      now_us_ += kSecond;
    }
  }
  const auto longest = [&](size_t count, int64_t min_us) {
    return watch_.longest_waits(driver_.state.tree, count, min_us, now_us_);
  };
  const std::vector<admin::LockWait> waits = longest(10, kSecond);
  ASSERT_EQ(waits.size(), 2U);
  EXPECT_EQ(waits[0].path, "/l/locks");
  EXPECT_EQ(waits[0].wait_us, 2 * kSecond);
  EXPECT_EQ(waits[0].hold_us, 3 * kSecond);
  EXPECT_EQ(waits[0].waiters, 2U);
  EXPECT_EQ(longest(1, kSecond).size(), 1U);
  EXPECT_EQ(longest(1, 3 * kSecond).at(0).path, "/l/q");
}

TEST_F(LockTrackerTest, WaitAndHoldAreMeasuredFromCreationToGrantToDeletion) {
  const std::string first = contend("lock-");
  EXPECT_EQ(stats().wait_us.count(), 1U);  // at once
  const std::string second = contend("lock-");
  now_us_ += 3 * kSecond;
  EXPECT_EQ(present().holders, 1U);
  EXPECT_EQ(present().waiters, 1U);
  EXPECT_EQ(present().longest_wait_us, 3 * kSecond);
  leave(first);
  EXPECT_EQ(stats().hold_us.sum(), 3 * kSecond);
  EXPECT_EQ(stats().wait_us.sum(), 3 * kSecond);
  now_us_ += 2 * kSecond;
  leave(second);
  EXPECT_EQ(stats().hold_us.sum(), 5 * kSecond);
  EXPECT_EQ(stats().released, 2U);
  EXPECT_EQ(present().holders, 0U);
}

TEST_F(LockTrackerTest, WhoGivesUpWaitingIsNeitherReleasedNorMeasured) {
  contend("lock-");
  const std::string second = contend("lock-");
  leave(second);
  EXPECT_EQ(stats().given_up, 1U);
  EXPECT_EQ(stats().released, 0U);
  EXPECT_EQ(stats().wait_us.count(), 1U);
}

TEST_F(LockTrackerTest, ALockThatGoesWithItsSessionIsLost) {
  contend("lock-");
  driver_.close_session(driver_.session, driver_.connection);
  look();
  EXPECT_EQ(stats().lost, 1U);
  EXPECT_EQ(stats().released, 0U);
}

TEST_F(LockTrackerTest, ALockWhoseLeaseIsGivenBackIsReleasedAndOneWhoseLeaseRunsOutIsLost) {
  const auto lock = [&] {
    const int64_t lease = driver_.grant();
    EXPECT_EQ(driver_.put("/l/q/locks/" + std::to_string(lease), "", lease), "");
    look();
    return lease;
  };
  driver_.revoke(lock());
  look();
  EXPECT_EQ(stats().released, 1U);
  EXPECT_EQ(stats().lost, 0U);
  entry::Entry expiry;
  expiry.mutable_expire_session()->set_session(lock());
  expiry.mutable_expire_session()->set_connection(state::kNoConnection.connection.value());
  driver_.evaluate_as_is(std::move(expiry));
  look();
  EXPECT_EQ(stats().released, 1U);
  EXPECT_EQ(stats().lost, 1U);
}

TEST_F(LockTrackerTest, PlacesThatAreNamedAfterTheirLeasesAreContenders) {
  for (int i = 0; i < 2; ++i) {
    const int64_t lease = driver_.grant();
    std::ostringstream key;
    key << "/l/mutex/" << std::hex << lease;
    EXPECT_EQ(driver_.put(key.str(), "", lease), "");
    look();
  }
  EXPECT_EQ(present().holders, 1U);
  EXPECT_EQ(present().waiters, 1U);
}

TEST_F(LockTrackerTest, ReadersShareUntilTheFirstWriter) {
  const std::string reader = contend("read-");
  contend("read-");
  const std::string writer = contend("write-");
  contend("read-");
  EXPECT_EQ(present().holders, 2U);
  EXPECT_EQ(present().waiters, 2U);
  leave(reader);
  EXPECT_EQ(present().holders, 1U);
  leave(writer);  // gives up, and lets in the reader behind it
  EXPECT_EQ(present().holders, 2U);
  EXPECT_EQ(present().waiters, 0U);
}

TEST_F(LockTrackerTest, ReadersAreKnownByTheNamesOfTheRecipes) {
  const std::vector<std::pair<std::string, bool>> shared_by_prefix = {
      {"read-", true},         {"_c_0a1b-read-", true}, {"_c_0a1b-__READ__", true},
      {"0a1b__rlock__", true}, {"thread-", false},      {"spread-", false},
      {"read-only-", false},   {"_c_0a1b-lock-", false}};
  for (const auto& [prefix, is_shared] : shared_by_prefix) {
    const std::string first = contend(prefix);
    const std::string second = contend(prefix);
    EXPECT_EQ(present().holders, is_shared ? 2U : 1U) << prefix;
    leave(first);
    leave(second);
  }
}

TEST_F(LockTrackerTest, OtherZnodesAreNoContenders) {
  EXPECT_EQ(driver_.write(state::create("/l/q/plain", "",
                                        {.flags = static_cast<int32_t>(CreateMode::kEphemeral)})),
            ErrorCode::kOk);
  EXPECT_EQ(driver_.write(state::create(
                "/l/q/n", "", {.flags = static_cast<int32_t>(CreateMode::kPersistentSequential)})),
            ErrorCode::kOk);
  look();
  EXPECT_EQ(present().holders, 0U);
}

TEST_F(LockTrackerTest, AFollowerSeesButDoesNotCount) {
  counts_ = false;
  const std::string first = contend("lock-");
  now_us_ += kSecond;
  counts_ = true;  // it leads now, and knows since when the lock is held
  leave(first);
  EXPECT_EQ(stats().wait_us.count(), 0U);
  EXPECT_EQ(stats().hold_us.sum(), kSecond);
}

TEST_F(LockTrackerTest, WhatIsFoundAtTheStartIsFollowedButNotMeasured) {
  const std::string first = contend("lock-");
  contend("lock-");
  LockTracker late(1);
  late.restart(driver_.state, now_us_);
  watch_ = std::move(late);
  EXPECT_EQ(present().holders, 1U);
  EXPECT_EQ(present().waiters, 1U);
  now_us_ += kSecond;
  EXPECT_EQ(present().longest_wait_us, kSecond);
  EXPECT_EQ(present().longest_hold_us, kSecond);
  leave(first);
  EXPECT_EQ(stats().hold_us.count(), 0U);
  EXPECT_EQ(stats().wait_us.count(), 0U);
  EXPECT_EQ(stats().released, 1U);
  EXPECT_EQ(present().holders, 1U);
}

TEST_F(LockTrackerTest, MoreContendersThanCanBeFollowedAreCounted) {
  constexpr size_t kMax = 5;
  watch_ = LockTracker(1, kMax);
  for (size_t i = 0; i < kMax + 3; ++i) contend("lock-");
  EXPECT_EQ(present().holders + present().waiters, kMax);
  EXPECT_EQ(watch_.not_followed(), 3U);
}

}  // namespace
}  // namespace topod::monitor
