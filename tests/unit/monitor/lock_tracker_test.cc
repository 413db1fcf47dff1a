#include "server/monitor/lock_tracker.h"

#include <gmock/gmock.h>

#include <sstream>
#include <string>
#include <tuple>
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
  std::string contend(const std::string& prefix, const std::string& queue = "/l/locks") {
    for (size_t end = 0; end != std::string::npos;) {
      end = queue.find('/', end + 1);
      static_cast<void>(driver_.write(state::create(queue.substr(0, end))));
    }
    EXPECT_EQ(
        driver_.write(state::create(queue + "/" + prefix, "", {.flags = kEphemeralSequential})),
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
  std::vector<std::string> labels() const {
    std::vector<std::string> names;
    for (const auto& slot : watch_.labels().slots()) names.push_back(slot.name);
    return names;
  }
  std::vector<admin::LockWait> longest(size_t count, int64_t min_us) const {
    return watch_.longest_waits(driver_.state.tree, count, min_us, now_us_);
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

TEST_F(LockTrackerTest, LongestWaitsHaveFullPathsAndTheLongestComesFirst) {
  for (const std::string queue : {"/l/locks/older", "/l/shop/locks"}) {
    for (int i = 0; i < 3; ++i) {
      contend("lock-", queue);
      now_us_ += kSecond;
    }
  }
  const std::vector<admin::LockWait> waits = longest(10, kSecond);
  ASSERT_EQ(waits.size(), 2U);
  EXPECT_EQ(waits[0].path, "/l/locks/older");
  EXPECT_EQ(waits[1].path, "/l/shop/locks");
  EXPECT_EQ(waits[1].wait_us, 2 * kSecond);
  EXPECT_EQ(waits[1].hold_us, 3 * kSecond);
  EXPECT_EQ(waits[1].waiters, 2U);
  EXPECT_EQ(longest(1, kSecond).size(), 1U);
  EXPECT_EQ(longest(10, 3 * kSecond).size(), 1U);
}

TEST_F(LockTrackerTest, OnlyARealLockHasALongWaitOrHold) {
  const std::vector<std::tuple<std::string, std::string, bool>> queues = {
      {"/vitess/global/keyspaces/shop/locks", "", true},
      {"/vitess/global/keyspaces/elections/locks", "", true},
      {"/jobs/locks", "", true},
      {"/locks/user1", "_c_0a1b-lock-", true},
      {"/app/locks/orders/7", "0a1b__lock__", true},
      {"/app/jobLock", "_c_0a1b-lock-", true},
      {"/locks/leaderboard", "0a1b__lock__", true},
      {"/LOCKS/selection", "0a1b__lock__", true},
      {"/mutex/a", "0a1b__lock__", true},
      {"/app/mutex", "node-", true},
      {"/app/lock", "x-72057594037927937-", true},
      {"/nightly", "x-72057594037927937-", false},
      {"/services/lock-manager", "member_", false},
      {"/locks/job", "_c_0a1b-latch-", false},
      {"/app/leader-lock", "_c_0a1b-lock-", false},
      {"/locks/numbers", "block-", false},
      {"/locks/table", "_c_0a1b-__WRIT__", true},
      {"/vitess/global/elections/vtorc/locks", "", false},
      {"/druid/coordinator/_COORDINATOR", "_c_0a1b-latch-", false},
      {"/locks/leader", "_c_0a1b-latch-", false},
      {"/app/selector", "_c_0a1b-lock-", false},
      {"/app/blocks", "0a1b__lock__", false},
      {"/solr/overseer_elect/election", "70-solr:8983_solr-n_", false},
      {"/hiveserver2", "serverUri=hive:10000;sequence=", false},
      {"/counters/producer-name", "-", false}};
  for (const auto& [queue, prefix, is_real] : queues) {
    const std::string first = contend(prefix, queue);
    const std::string second = contend(prefix, queue);
    now_us_ += kSecond;
    EXPECT_EQ(present().waiters, 1U) << queue;
    EXPECT_EQ(longest(10, kSecond).size(), is_real ? 1U : 0U) << queue;
    EXPECT_EQ(present().longest_wait_us, is_real ? kSecond : 0) << queue;
    EXPECT_EQ(present().longest_hold_us, is_real ? kSecond : 0) << queue;
    leave(first);
    leave(second);
  }
}

TEST_F(LockTrackerTest, AQueueThatIsOftenReleasedQuicklyIsALockUnderAnyName) {
  const auto is_reported = [&] {
    const std::string holder = contend("0a1b__lock__", "/billing/nightly");
    const std::string waiter = contend("0a1b__lock__", "/billing/nightly");
    now_us_ += LockTracker::kShortHoldUs;
    const bool waits = !longest(1, kSecond).empty();
    EXPECT_EQ(watch_.longest_waits(driver_.state.tree, 1, 0, now_us_, true).at(0).is_lock, waits);
    leave(contend("0a1b__lock__", "/billing/nightly"));  // A standby polls.
    leave(waiter);
    leave(holder);
    return waits;
  };
  for (uint32_t hold = 0; hold < LockTracker::kShortHoldsOfLock; ++hold) {
    EXPECT_FALSE(is_reported()) << hold;
    leave(contend("0a1b__lock__", "/billing/nightly"));
  }
  EXPECT_TRUE(is_reported());
}

TEST_F(LockTrackerTest, TheLocksOfOneDirectoryShareALabel) {
  watch_ = LockTracker(3);
  for (const std::string queue : {"/locks/user1", "/locks/user2", "/shop/locks", "/a/b/c/d/e"}) {
    leave(contend("lock-", queue));
  }
  EXPECT_THAT(labels(), testing::ElementsAre("other", "/locks", "/shop/locks", "/a/b/c"));
}

TEST_F(LockTrackerTest, AStreamOfNewPathsAddsNoLabelsForADay) {
  watch_ = LockTracker(3);
  const auto lock_for_user = [&](size_t user) {
    leave(contend("lock-", "/users/" + std::to_string(user) + "/locks"));
  };
  for (size_t user = 0; user < LockTracker::kPrefixesMax; ++user) lock_for_user(user);
  const std::vector<std::string> before = labels();
  for (size_t hour = 1; hour < 24; ++hour) {
    now_us_ += 3'600 * kSecond;
    lock_for_user(100 + hour);
  }
  EXPECT_EQ(labels(), before);
  now_us_ += 3'600 * kSecond;
  lock_for_user(200);
  EXPECT_THAT(labels(), testing::Contains("/users/200/locks"));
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

TEST_F(LockTrackerTest, ASemaphoreIsOneLockWhoseHoldersAreItsGrantedLeases) {
  // All clients start at once, so the mutex has its queue before the first lease exists.
  std::vector<std::string> mutexes(4);
  for (std::string& mutex : mutexes) mutex = contend("_c_0a1b-lock-", "/l/mutex/locks");
  const auto lease = [&] { return contend("_c_0a1b-lease-", "/l/mutex/leases"); };
  const std::string first = lease();
  leave(mutexes[0]);
  const std::string second = lease();
  leave(mutexes[1]);
  const std::string third = lease();
  for (const bool restarts : {false, true}) {
    if (restarts) watch_.restart(driver_.state, now_us_);
    now_us_ += kSecond;
    EXPECT_EQ(present().holders, 2U);
    EXPECT_EQ(present().waiters, 2U);
    const std::vector<admin::LockWait> waits = longest(10, 0);
    ASSERT_EQ(waits.size(), 1U);
    EXPECT_EQ(waits[0].path, "/l/mutex");
    EXPECT_EQ(waits[0].waiters, 2U);
    EXPECT_EQ(waits[0].wait_us, kSecond);
    EXPECT_EQ(watch_.held_by(waits[0].holder), 2U);
  }
  leave(first);
  leave(mutexes[2]);
  const std::string fourth = lease();
  EXPECT_EQ(present().holders, 2U);
  EXPECT_EQ(longest(10, 0).at(0).waiters, 1U);
  for (const std::string& path : {fourth, mutexes[3], second, third}) leave(path);
  EXPECT_EQ(stats().released, 3U);
  EXPECT_EQ(stats().given_up, 1U);
  EXPECT_EQ(present().holders + present().waiters, 0U);
}

TEST_F(LockTrackerTest, ASemaphoreWithANeutralNameMayBeAnElection) {
  contend("_c_0a1b-lease-", "/l/active/leases");
  contend("_c_0a1b-lock-", "/l/active/locks");
  contend("_c_0a1b-lease-", "/l/active/leases");
  contend("_c_0a1b-lock-", "/l/active/locks");
  now_us_ += kSecond;
  EXPECT_THAT(longest(10, 0), testing::IsEmpty());
  EXPECT_EQ(watch_.longest_waits(driver_.state.tree, 10, 0, now_us_, true).size(), 1U);
}

TEST_F(LockTrackerTest, ALeaseThatIsDeletedTogetherWithTheMutexWasNeverHeld) {
  contend("_c_0a1b-lease-", "/l/pool/leases");
  for (const bool is_mutex_first : {true, false}) {
    const std::string mutex = contend("_c_0a1b-lock-", "/l/pool/locks");
    const std::string lease = contend("_c_0a1b-lease-", "/l/pool/leases");
    ASSERT_EQ(driver_.write(state::remove(is_mutex_first ? mutex : lease)), ErrorCode::kOk);
    leave(is_mutex_first ? lease : mutex);
  }
  EXPECT_EQ(stats().given_up, 2U);
  EXPECT_EQ(present().holders, 1U);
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
