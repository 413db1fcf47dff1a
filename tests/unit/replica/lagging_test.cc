// A member hears its leader, but applies nothing for a while.
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "proto/etcd.pb.h"
#include "proto/limits.h"
#include "storage/wal/log_format.h"
#include "tests/unit/replica/ensemble_driver.h"

namespace topod::replica {
namespace {

class Lagging : public testing::Test {
 protected:
  static constexpr int64_t kTtlSeconds = 3;

  void SetUp() override {
    ensemble_.start_all();
    ASSERT_TRUE(ensemble_.await_agreement());
    leader_ = ensemble_.leader();
    follower_ = leader_ % 3 + 1;
    client_ = &ensemble_.open_etcd(follower_);
    etcd::LeaseGrantRequest grant;
    grant.set_ttl(kTtlSeconds);
    ensemble_.call(*client_, EtcdMethod::kLeaseGrant, grant.SerializeAsString());
    ensemble_.run();
    etcd::LeaseGrantResponse granted;
    ASSERT_TRUE(granted.ParseFromString(ensemble_.etcd_answers.at(0).message->text()));
    lease_ = granted.id();
  }

  // The follower would leave its leader if the third member could report a working disk.
  void fall_behind() {
    ensemble_.cut(follower_, follower_ % 3 + 1);
    ensemble_.hold_flushes(follower_, true);
  }

  void hold_all_flushes(bool hold) {
    for (int member = 1; member <= 3; ++member) ensemble_.hold_flushes(member, hold);
  }

  // Returns the TTL that is confirmed within a second.
  std::optional<int64_t> renew() {
    ensemble_.etcd_answers.clear();
    etcd::LeaseKeepAliveRequest request;
    request.set_id(lease_);
    ensemble_.call(*client_, EtcdMethod::kLeaseKeepAlive, request.SerializeAsString());
    ensemble_.advance(1'000);
    if (ensemble_.etcd_answers.empty()) return std::nullopt;
    etcd::LeaseKeepAliveResponse response;
    EXPECT_TRUE(response.ParseFromString(ensemble_.etcd_answers[0].message->text()));
    return response.ttl();
  }

  EnsembleDriver ensemble_{{.tick_ms = 2'000}};
  EnsembleDriver::EtcdClient* client_ = nullptr;
  int64_t lease_ = 0;
  int leader_ = 0;
  int follower_ = 0;
};

TEST_F(Lagging, RenewalsAreAnsweredUntilTheLeaseHasExpiredAtTheLeader) {
  fall_behind();
  ensemble_.write(leader_, "/backlog");
  for (int second = 0; second <= kTtlSeconds; ++second) EXPECT_EQ(renew(), kTtlSeconds);
  ensemble_.advance(kTtlSeconds * 1'000);
  EXPECT_EQ(renew(), std::nullopt);
  ensemble_.hold_flushes(follower_, false);
  EXPECT_EQ(renew(), 0);
}

TEST_F(Lagging, NoRenewalIsConfirmedWhileTheExpiryIsUnderWay) {
  hold_all_flushes(true);
  ensemble_.advance((kTtlSeconds + 1) * 1'000);
  EXPECT_EQ(renew(), std::nullopt);
  EXPECT_EQ(renew(), std::nullopt);
  hold_all_flushes(false);
  EXPECT_EQ(renew(), 0);
}

TEST_F(Lagging, ASessionLivesWhileItsClientWaitsToResumeIt) {
  EnsembleDriver::Client& holder = ensemble_.connect(follower_, 4'000);
  ensemble_.run();
  ensemble_.create(holder, 1, "/lock", CreateMode::kEphemeral);
  ensemble_.run();
  ensemble_.drop(holder);
  fall_behind();
  const EnsembleDriver::Client& again = ensemble_.reconnect(follower_, holder, 4'000);
  ensemble_.advance(9'000);
  EXPECT_FALSE(again.connected);
  EXPECT_TRUE(ensemble_.has(leader_, "/lock"));
  ensemble_.hold_flushes(follower_, false);
  ensemble_.run();
  EXPECT_TRUE(again.connected);
  EXPECT_TRUE(ensemble_.await([&] { return !ensemble_.has(leader_, "/lock"); }));
}

TEST_F(Lagging, TheLogQueueStaysWithinThePeerWindow) {
  EnsembleDriver::Client& writer = ensemble_.connect(leader_);
  ensemble_.run();
  ensemble_.hold_flushes(follower_, true);
  const auto& log = ensemble_.log(follower_);
  const size_t durable = log.size();
  const std::string data(limits::kPeerWindowBytes / 100, 'x');
  for (int xid = 1; xid <= 110; ++xid) {
    ensemble_.create(writer, xid, "/n" + std::to_string(xid), CreateMode::kPersistent, data);
  }
  ensemble_.run();
  size_t bytes = 0;
  for (size_t i = durable; i < log.size(); ++i) {
    bytes += storage::kRecordHeaderBytes + log[i].payload.size();
  }
  EXPECT_GT(bytes, limits::kPeerWindowBytes / 2);
  EXPECT_LE(bytes, limits::kPeerWindowBytes);
}

}  // namespace
}  // namespace topod::replica
