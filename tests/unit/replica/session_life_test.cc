// What keeps the sessions of an ensemble alive, whichever member their clients are connected to.
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "proto/base/check.h"
#include "tests/unit/replica/ensemble_driver.h"

namespace topod::replica {
namespace {

using Client = EnsembleDriver::Client;

// Until it serves; the number of a follower.
int start(EnsembleDriver& ensemble) {
  ensemble.start_all();
  CHECK(ensemble.await_agreement());
  return ensemble.leader() % 3 + 1;
}

// As with ZooKeeper: a client that holds two connections of one session is not sent to and fro.
TEST(MembersSession, ThatMovesLeavesItsOldConnectionOpenUntilThatWrites) {
  EnsembleDriver ensemble;
  start(ensemble);
  Client& first = ensemble.connect(1, 10'000);
  ensemble.run();
  ensemble.create(first, 1, "/e", CreateMode::kEphemeral);
  ensemble.run();
  Client& second = ensemble.reconnect(2, first);
  ensemble.run();
  EXPECT_TRUE(second.connected);
  EXPECT_EQ(second.session, first.session);
  EXPECT_FALSE(first.closed);
  ensemble.create(first, 2, "/late");
  ensemble.run();
  EXPECT_EQ(first.reason, CloseReason::kSessionMoved);
  EXPECT_FALSE(second.closed);
  EXPECT_TRUE(ensemble.has(3, "/e"));
  EXPECT_FALSE(ensemble.has(3, "/late"));
}

TEST(MembersSession, LeavesNoConnectionThatIsSilentOrOutlivesIt) {
  EnsembleDriver ensemble;
  start(ensemble);
  Client& silent = ensemble.connect(1, 10'000);
  ensemble.run();
  Client& living = ensemble.reconnect(2, silent);
  ensemble.run();
  for (int i = 0; i < 4; ++i) {
    ensemble.request(living, -2, OpCode::kPing, "");
    ensemble.advance(3'000);
  }
  EXPECT_EQ(silent.reason, CloseReason::kSessionMoved);
  Client& last = ensemble.reconnect(3, living);
  ensemble.run();
  EXPECT_FALSE(living.closed);
  ensemble.request(last, 1, OpCode::kCloseSession, "");
  ensemble.run();
  EXPECT_EQ(living.reason, CloseReason::kSessionExpired);
}

TEST(MembersSession, IsKeptByPingsToAFollowerAndExpiresWithoutThem) {
  EnsembleDriver ensemble;
  const int follower = start(ensemble);
  Client& client = ensemble.connect(follower, 1'000);
  ensemble.run();
  ensemble.create(client, 1, "/e", CreateMode::kEphemeral);
  for (int i = 0; i < 20; ++i) {
    ensemble.request(client, -2, OpCode::kPing, "");
    ensemble.advance(300);
    ASSERT_FALSE(client.closed) << i << ' ' << name_of(client.reason);
  }
  EXPECT_TRUE(ensemble.has(1, "/e"));
  ensemble.advance(2'500);
  EXPECT_FALSE(ensemble.has(1, "/e"));
  EXPECT_TRUE(client.closed);
}

// Wherever in a tick and between two heartbeats it is.
TEST(MembersSession, OfAFollowerIsKeptByASignOfLifeJustInTime) {
  EnsembleDriver::Options options;
  options.tick_ms = 300;
  EnsembleDriver ensemble(options);
  Client& client = ensemble.connect(start(ensemble), 1'000);
  ensemble.run();
  ensemble.create(client, 1, "/e", CreateMode::kEphemeral);
  for (int i = 0; i < 300; ++i) {
    ensemble.request(client, -2, OpCode::kPing, "");
    ensemble.advance(990);
    ensemble.request(client, -2, OpCode::kPing, "");
    ensemble.advance(10 * (i % 37));
    ASSERT_FALSE(client.closed) << i << ' ' << name_of(client.reason);
  }
  EXPECT_TRUE(ensemble.has(1, "/e"));
}

// A leader of an earlier version learns from nothing else which of its sessions live.
TEST(MembersSession, ThatWasActiveIsNamedByItsFollowersHeartbeat) {
  EnsembleDriver ensemble;
  const int follower = start(ensemble);
  Client& writes = ensemble.connect(follower);
  Client& syncs = ensemble.connect(follower);
  Client& pings = ensemble.connect(follower);
  ensemble.advance(500);
  std::set<int64_t> named;
  ensemble.set_filter([&](int, int, const peer::Message& message) {
    for (const peer::Touch& touch : message.heartbeat_reply().touches()) {
      named.insert(touch.session());
    }
    return true;
  });
  ensemble.request(pings, kXidPing, OpCode::kPing, "");
  ensemble.create(writes, 1, "/n");
  ensemble.sync(syncs, 1);
  ensemble.advance(500);
  const std::set<int64_t> all = {writes.session.value(), syncs.session.value(),
                                 pings.session.value()};
  EXPECT_EQ(named, all);
}

// Heartbeats say so later than the answer, which the client takes as proof.
TEST(MembersSession, OfAFollowerIsKeptByAWriteOrASyncAlone) {
  EnsembleDriver ensemble;
  const int follower = start(ensemble);
  Client& writes = ensemble.connect(follower, 1'000);
  Client& syncs = ensemble.connect(follower, 1'000);
  ensemble.run();
  ensemble.set_filter([](int, int, peer::Message& message) {
    if (message.has_heartbeat_reply()) message.mutable_heartbeat_reply()->clear_touches();
    return true;
  });
  for (int32_t xid = 1; xid <= 10; ++xid) {
    ensemble.create(writes, xid, "/n" + std::to_string(xid));
    ensemble.sync(syncs, xid);
    ensemble.advance(900);
    ASSERT_FALSE(writes.closed || syncs.closed) << xid;
  }
}

}  // namespace
}  // namespace topod::replica
