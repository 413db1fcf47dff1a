// etcd's service Lock.
#include "tests/unit/replica/etcd/fixture.h"

namespace topod::replica {
namespace {

class EtcdLocking : public EtcdFixture {
 protected:
  static std::string request_of(int64_t lease, const std::string& name = "name") {
    etcd::LockRequest request;
    request.set_name(name);
    request.set_lease(lease);
    return request.SerializeAsString();
  }
  EtcdStream lock(int member, int64_t lease, const std::string& name = "name") {
    return ensemble_.call(ensemble_.open_etcd(member), EtcdMethod::kLock, request_of(lease, name));
  }
  // The key of the lock; empty: it is not held.
  std::string held(const EtcdStream& stream) {
    ensemble_.advance(100);
    const auto answers = take<etcd::LockResponse>(stream);
    return answers.empty() ? "" : answers[0].key();
  }
  void cancel(int member, const EtcdStream& stream) {
    ensemble_.replica(member).etcd(ensemble_.now(member)).cancelled(stream);
  }
  int64_t places() {
    ensemble_.advance(100);
    auto request = with_key<etcd::RangeRequest>("name/");
    request.set_range_end("name0");
    return ask<etcd::RangeResponse>(client_, EtcdMethod::kRange, request).count();
  }

  Client& client_ = ensemble_.open_etcd(follower_);
};

TEST_F(EtcdLocking, ANewCallDoesNotReadTheWholeQueue) {
  const auto work_of_one_call = [&](const std::string& name) {
    const uint64_t before = ensemble_.replica(1).state().work.total();
    lock(1, 0, name);
    ensemble_.run();
    return ensemble_.replica(1).state().work.total() - before;
  };
  for (int i = 0; i < 300; ++i) work_of_one_call("/long/locks");
  for (int i = 0; i < 3; ++i) work_of_one_call("/short/locks");
  const uint64_t in_short_queue = work_of_one_call("/short/locks");
  EXPECT_LT(work_of_one_call("/long/locks"), in_short_queue + 100);
}

TEST_F(EtcdLocking, CallsAreAnsweredInTheirOrderAsTheOnesBeforeThemGo) {
  const std::string first = held(lock(1, grant(client_, 60)));
  const EtcdStream second = lock(2, grant(client_, 5));
  EXPECT_EQ(held(second), "");
  const EtcdStream third = lock(3, 0);
  EXPECT_EQ(held(third), "");
  remove(client_, first);
  EXPECT_THAT(held(second), ::testing::StartsWith("name/"));
  EXPECT_EQ(held(third), "");
  ensemble_.advance(5'000);
  EXPECT_NE(held(third), "");
  ensemble_.advance(60'000);
  EXPECT_EQ(places(), 0) << "it had a lease of its own";
}

TEST_F(EtcdLocking, WhoGivesUpLeavesTheQueueAndDoesNotLetTheNextOnePass) {
  const std::string first = held(lock(1, 0));
  const EtcdStream waiting = lock(2, 0);
  EXPECT_EQ(places(), 2);
  const EtcdStream last = lock(3, 0);
  cancel(2, waiting);
  // Before its key is there.
  const EtcdStream hasty{ensemble_.open_etcd(leader_).connection, 1};
  const Moment now = ensemble_.now(leader_);
  ensemble_.replica(leader_).etcd(now).message(hasty, EtcdMethod::kLock, request_of(0), now);
  cancel(leader_, hasty);
  EXPECT_EQ(places(), 2);
  EXPECT_EQ(held(last), "");
  remove(client_, first);
  EXPECT_NE(held(last), "");
}

TEST_F(EtcdLocking, ALateGivingUpDoesNotTakeALockThatWasAskedForAgainElsewhere) {
  const std::string first = held(lock(leader_, 0));
  const int64_t lease = grant(client_, 60);
  const EtcdStream given_up = lock(follower_, lease);
  EXPECT_EQ(held(given_up), "");
  const EtcdStream again = lock(leader_, lease);
  EXPECT_EQ(held(again), "");
  cancel(follower_, given_up);
  EXPECT_EQ(places(), 2);
  remove(client_, first);
  EXPECT_NE(held(again), "");
}

TEST_F(EtcdLocking, ACallThatArrivesAfterItsRepetitionDoesNotTakeTheLockAway) {
  const int64_t lease = grant(client_, 60);
  EXPECT_NE(held(lock(follower_, lease)), "");
  const EtcdStream late{ensemble_.open_etcd(leader_).connection, 1};
  const Moment now = ensemble_.now(leader_);
  ensemble_.replica(leader_).etcd(now).message(late, EtcdMethod::kLock, request_of(lease), now);
  cancel(leader_, late);
  EXPECT_EQ(places(), 1);
  EXPECT_EQ(held(lock(1, 0)), "") << "two hold the lock";
}

TEST_F(EtcdLocking, WhoAsksAgainAndThenGivesUpLeavesTheQueue) {
  EXPECT_NE(held(lock(1, 0)), "");
  const int64_t lease = grant(client_, 60);
  EXPECT_EQ(held(lock(2, lease)), "");
  const EtcdStream again = lock(3, lease);
  EXPECT_EQ(places(), 2);
  cancel(3, again);
  EXPECT_EQ(places(), 1);
}

TEST_F(EtcdLocking, WhoseLeaseEndsWhileHeWaitsIsToldSo) {
  EXPECT_NE(held(lock(1, 0)), "");
  const EtcdStream waiting = lock(2, grant(client_, 2));
  ensemble_.advance(3'000);
  EXPECT_EQ(held(waiting), "");
  EXPECT_EQ(ended_.value(), etcd::kLeaseNotFound.status());
  ended_.reset();
  EXPECT_EQ(held(lock(2, 12'345)), "");
  EXPECT_EQ(ended_.value(), etcd::kLeaseNotFound.status());
}

TEST_F(EtcdLocking, AWaiterOutlastsTheLeaderAndWaitsForZooKeepersClientsToo) {
  ensemble_.write(follower_, "/p");
  ensemble_.write(follower_, "/p/locks");
  auto& holder = ensemble_.connect(follower_, 60'000);
  ensemble_.run();
  ensemble_.create(holder, 1, "/p/locks/", CreateMode::kEphemeralSequential);
  ensemble_.run();
  const EtcdStream waiting = lock(follower_, 0, "/p/locks");
  EXPECT_EQ(held(waiting), "");
  ensemble_.crash(leader_);
  ASSERT_TRUE(ensemble_.await_leader());
  EXPECT_EQ(held(waiting), "");
  remove(client_, "/p/locks/0000000000");
  const std::string key = held(waiting);
  EXPECT_TRUE(ensemble_.has(follower_, "/p/locks/0000000001"));
  remove(client_, key);
  EXPECT_FALSE(ensemble_.has(follower_, "/p/locks/0000000001"));
}

}  // namespace
}  // namespace topod::replica
