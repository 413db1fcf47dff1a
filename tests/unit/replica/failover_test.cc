// A silent leader, leader transfer, commits by an offer, and the budget between entries. The
// simulator has the bounds of whole failovers (tests/sim/failovers.h).
#include <gtest/gtest.h>

#include <algorithm>
#include <set>
#include <string>
#include <utility>

#include "proto/etcd.pb.h"
#include "tests/unit/replica/ensemble_driver.h"

namespace topod::replica {
namespace {

class Failover : public testing::Test {
 protected:
  Failover() {
    ensemble_.set_filter([this](int from, int to, peer::Message& message) {
      const bool is_held = holds_acks_ && message.has_ack();
      return !is_held && !silent_.contains({from, to});
    });
  }

  void start() {
    ensemble_.start_all();
    ASSERT_TRUE(ensemble_.await_agreement());
    leader_ = ensemble_.leader();
    first_ = leader_ % 3 + 1;
    second_ = 6 - leader_ - first_;
  }
  // No link is closed: messages wait.
  void silence(int a, int b) { silent_.insert({{a, b}, {b, a}}); }
  [[nodiscard]] const zab::Zab& zab(int member) { return ensemble_.replica(member).zab(); }
  [[nodiscard]] uint32_t epoch(int member) { return zab(member).promises().current_epoch.value(); }
  void set_round_trip(int a, int b, int64_t ms) {
    for (const auto& [from, to] : {std::pair(a, b), std::pair(b, a)}) {
      const LinkId link = zab(from).peers().at(ServerId(static_cast<uint32_t>(to))).link;
      ensemble_.replica(from).set_round_trip(link, ms * 1000);
    }
  }

  EnsembleDriver ensemble_{{.tick_ms = 2'000}};
  std::set<std::pair<int, int>> silent_;
  bool holds_acks_ = false;
  int leader_ = 0;
  int first_ = 0;
  int second_ = 0;
};

TEST_F(Failover, ASilentLeaderIsReplacedAndTheOutageIsDatedFromItsStart) {
  start();
  ensemble_.advance(1'000);
  const int64_t began_ms = ensemble_.now(first_).monotonic_ms();
  silence(leader_, first_);
  silence(leader_, second_);
  ensemble_.advance(300);
  EXPECT_FALSE(zab(first_).suspects_since_ms());
  ensemble_.advance(200);
  EXPECT_GT(epoch(first_), epoch(leader_));
  EXPECT_TRUE(ensemble_.replica(first_).serving());
  const zab::ElectionStats& stats = zab(first_).elections();
  EXPECT_EQ(stats.evictions, 1U);
  EXPECT_EQ(stats.outages.count, 1U);
  EXPECT_LE(stats.outages.last_began_ms, began_ms);
  EXPECT_GE(stats.outages.last_began_ms, began_ms - 200);
}

TEST_F(Failover, ACutOffFollowerSendsItsClientsOnAndDisturbsNobody) {
  start();
  const EnsembleDriver::Client& client = ensemble_.connect(first_, 40'000);
  ensemble_.advance(1'000);
  const uint32_t before = epoch(leader_);
  silence(leader_, first_);
  ensemble_.advance(2'200);
  EXPECT_TRUE(zab(first_).suspects_since_ms());
  EXPECT_FALSE(client.closed);
  ensemble_.advance(300);
  EXPECT_TRUE(client.closed);
  EXPECT_FALSE(ensemble_.replica(first_).serving());
  EXPECT_EQ(ensemble_.leader(), leader_);
  EXPECT_EQ(epoch(leader_), before);
}

TEST_F(Failover, TheSecondEvictionInAMinuteDoublesTheTimeout) {
  const zab::Config config;
  const zab::Quorums quorums;
  const zab::Peers peers;
  zab::FailureDetector detector(config, quorums, peers);
  EXPECT_EQ(detector.timeout_ms(0, 1'000), config.sync_limit_ms) << "an earlier version";
  detector.note_eviction(1'000);
  EXPECT_EQ(detector.timeout_ms(100, 1'000), 400);
  detector.note_eviction(50'000);
  EXPECT_EQ(detector.timeout_ms(100, 50'000), 800);
  EXPECT_EQ(detector.timeout_ms(100, 110'000), 400);
}

TEST_F(Failover, RecentEvictionsDoNotDelayTheReportOfAnOutage) {
  start();
  for (int evictions = 0; evictions < 3; ++evictions) {
    silence(leader_, first_);
    silence(leader_, second_);
    ASSERT_TRUE(ensemble_.await([&] { return epoch(first_) > epoch(leader_); }));
    silent_.clear();
    ensemble_.advance(1'000);
    ASSERT_TRUE(ensemble_.await_agreement());
    leader_ = ensemble_.leader();
    first_ = leader_ % 3 + 1;
    second_ = 6 - leader_ - first_;
  }
  // Member 1 has the lowest rank, so it has seen every eviction as a follower.
  ASSERT_EQ(zab(1).elections().evictions, 3U);
  const auto expect_outage_after = [&](int64_t ms) {
    const uint32_t before = epoch(1);
    ensemble_.advance(ms);
    EXPECT_TRUE(zab(1).outage_since_ms());
    EXPECT_FALSE(zab(1).suspects_since_ms());
    silent_.clear();
    ensemble_.advance(200);
    EXPECT_FALSE(zab(1).outage_since_ms());
    EXPECT_EQ(epoch(1), before);
  };
  silence(leader_, 1);
  expect_outage_after(500);

  set_round_trip(leader_, 1, 20);
  set_round_trip(leader_, 5 - leader_, 70);
  ensemble_.replica(leader_).hand_over(ensemble_.now(leader_));
  ASSERT_TRUE(ensemble_.await([&] { return ensemble_.leader() == 1; }));
  ensemble_.advance(200);
  silent_ = {{2, 1}, {3, 1}};
  expect_outage_after(850);
}

TEST_F(Failover, AStoppingLeaderNamesTheNearestFollowerAndWaitsForItsQuorum) {
  start();
  const int near = std::min(first_, second_);  // which would lose an election by its id
  set_round_trip(leader_, near, 20);
  set_round_trip(leader_, first_ + second_ - near, 70);
  const uint32_t before = epoch(leader_);
  ensemble_.hold_flushes(first_ + second_ - near, true);
  ensemble_.replica(leader_).hand_over(ensemble_.now(leader_));
  ensemble_.advance(100);
  EXPECT_EQ(ensemble_.leader(), near);
  EXPECT_FALSE(zab(leader_).may_stop()) << "it is still part of the quorum";
  ensemble_.hold_flushes(first_ + second_ - near, false);
  ensemble_.advance(100);
  EXPECT_TRUE(zab(leader_).may_stop());
  EXPECT_EQ(epoch(near), before + 1);
}

TEST_F(Failover, ATransferToASilentMemberIsGivenUp) {
  start();
  silence(leader_, first_);
  const uint32_t before = epoch(leader_);
  const ServerId silent(static_cast<uint32_t>(first_));
  EXPECT_EQ(ensemble_.replica(second_).move_leader(ServerId(9), ensemble_.now(second_)),
            zab::MoveVerdict::kNoSuccessor);
  EXPECT_EQ(ensemble_.replica(second_).move_leader(silent, ensemble_.now(second_)),
            zab::MoveVerdict::kAccepted);
  ensemble_.advance(1'100);
  silent_.clear();
  ensemble_.advance(500);
  EXPECT_EQ(ensemble_.leader(), leader_);
  EXPECT_EQ(epoch(leader_), before);
}

TEST_F(Failover, ADistantFollowerCommitsByItsOwnFsyncAndASyncElsewhereCoversThat) {
  start();
  set_round_trip(leader_, first_, 20);
  EnsembleDriver::Client& writer = ensemble_.connect(first_);
  EnsembleDriver::Client& reader = ensemble_.connect(second_);
  ensemble_.run();
  holds_acks_ = true;
  ensemble_.hold_flushes(second_, true);
  ensemble_.create(writer, 1, "/early");
  ensemble_.run();
  EXPECT_EQ(writer.answers.size(), 1U);
  EXPECT_FALSE(ensemble_.has(leader_, "/early"));
  ensemble_.sync(reader, 1);
  ensemble_.run();
  EXPECT_TRUE(reader.answers.empty());
  holds_acks_ = false;
  ensemble_.hold_flushes(second_, false);
  ensemble_.run();
  EXPECT_EQ(reader.answers.size(), 1U);
  EXPECT_TRUE(ensemble_.has(second_, "/early"));
}

TEST_F(Failover, AStallOfAllDisksCostsNoElectionAndNoConnection) {
  start();
  EnsembleDriver::Client& writer = ensemble_.connect(first_, 60'000);
  ensemble_.advance(100);
  const uint32_t before = epoch(leader_);
  for (int member = 1; member <= 3; ++member) ensemble_.hold_flushes(member, true);
  ensemble_.create(writer, 1, "/waits");
  ensemble_.advance(2 * ensemble_.config(leader_).sync_limit_ms);
  for (int member = 1; member <= 3; ++member) ensemble_.hold_flushes(member, false);
  ensemble_.advance(3'000);
  EXPECT_EQ(writer.answers.size(), 1U);
  EXPECT_FALSE(writer.closed);
  EXPECT_EQ(epoch(leader_), before);
}

TEST_F(Failover, TheLeaderReportsTheTimeLeftOfALeaseOnlyAfterApplyingItsGrant) {
  start();
  EnsembleDriver::EtcdClient& client = ensemble_.open_etcd(first_);
  ensemble_.advance(100);
  ensemble_.hold_flushes(leader_, true);
  etcd::LeaseGrantRequest grant;
  grant.set_ttl(60);
  ensemble_.call(client, EtcdMethod::kLeaseGrant, grant.SerializeAsString());
  ensemble_.run();
  ASSERT_EQ(ensemble_.etcd_answers.size(), 1U);
  etcd::LeaseGrantResponse granted;
  ASSERT_TRUE(granted.ParseFromString(ensemble_.etcd_answers[0].message->text()));
  etcd::LeaseTimeToLiveRequest question;
  question.set_id(granted.id());
  ensemble_.call(client, EtcdMethod::kLeaseTimeToLive, question.SerializeAsString());
  ensemble_.run();
  ensemble_.hold_flushes(leader_, false);
  ensemble_.run();
  ASSERT_EQ(ensemble_.etcd_answers.size(), 2U);
  etcd::LeaseTimeToLiveResponse left;
  ASSERT_TRUE(left.ParseFromString(ensemble_.etcd_answers[1].message->text()));
  EXPECT_GE(left.ttl(), 59);
}

TEST_F(Failover, CommittedEntriesBeyondTheBudgetWaitForTheNextTurn) {
  for (int member = 1; member <= 3; ++member) ensemble_.config(member).apply_budget = 1;
  start();
  EnsembleDriver::Client& writer = ensemble_.connect(leader_);
  ensemble_.advance(100);
  ensemble_.hold_flushes(first_, true);
  for (int xid = 1; xid <= 20; ++xid) ensemble_.create(writer, xid, "/n" + std::to_string(xid));
  ensemble_.advance(300);
  ASSERT_EQ(writer.answers.size(), 20U);
  const uint64_t applied = ensemble_.replica(first_).stats().applied;
  ensemble_.flush(first_);
  EXPECT_EQ(ensemble_.replica(first_).stats().applied, applied + 1);
  EXPECT_TRUE(zab(first_).has_backlog());
  ensemble_.advance(300);
  EXPECT_TRUE(ensemble_.has(first_, "/n20"));
}

}  // namespace
}  // namespace topod::replica
