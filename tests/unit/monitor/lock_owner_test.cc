#include "server/monitor/lock_owner.h"

#include "tests/unit/replica/etcd/fixture.h"

namespace topod::monitor {
namespace {

class LockOwners : public replica::EtcdFixture {
 protected:
  // A client of the follower takes the lock.
  void lock(const std::string& directory, int64_t lease_seconds) {
    const int64_t lease = grant(client_, lease_seconds);
    put(client_, directory + "/locks/" + std::to_string(lease), "holder", lease);
  }
  bool seems_abandoned(int member, int64_t seconds_later) {
    LockTracker tracker(1);
    tracker.restart(ensemble_.replica(member).state(), 0);
    NodeId last;
    const auto key = tracker.next_etcd_key(last);
    EXPECT_TRUE(key);
    Moment now = ensemble_.now(member);
    now.wall_ms += seconds_later * 1'000;
    now.monotonic_us += seconds_later * 1'000'000;
    return key && owner_of_lock(ensemble_.replica(member), *key, now).seems_abandoned;
  }

  Client& client_ = ensemble_.open_etcd(follower_);
};

TEST_F(LockOwners, HaveTenMinutesWithAConnectionAndThirtySecondsWithout) {
  lock("/g/keyspaces/k", 86'400);
  EXPECT_TRUE(seems_abandoned(leader_, 40));
  EXPECT_FALSE(seems_abandoned(follower_, 590));
  EXPECT_TRUE(seems_abandoned(follower_, 610));
  ensemble_.replica(follower_).etcd(ensemble_.now(follower_)).closed(client_.connection);
  EXPECT_FALSE(seems_abandoned(follower_, 20));
  EXPECT_TRUE(seems_abandoned(follower_, 40));
}

TEST_F(LockOwners, OfShortLeasesAreLeftToExpire) {
  lock("/g/keyspaces/k", 90);
  EXPECT_FALSE(seems_abandoned(leader_, 80));
}

TEST_F(LockOwners, OutsideVitessMayRenewRarely) {
  lock("/jobs", 86'400);
  EXPECT_FALSE(seems_abandoned(leader_, 3'600));
}

}  // namespace
}  // namespace topod::monitor
