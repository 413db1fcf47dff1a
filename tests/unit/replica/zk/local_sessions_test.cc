// Sessions that only one server knows, until their clients write.
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "proto/base/check.h"
#include "tests/unit/proto/encode.h"
#include "tests/unit/replica/ensemble_driver.h"

namespace topod::replica {
namespace {

using Client = EnsembleDriver::Client;

class LocalSession : public testing::Test {
 protected:
  static EnsembleDriver::Options options() {
    EnsembleDriver::Options options;
    options.read_only = true;
    options.local_sessions = true;
    return options;
  }
  LocalSession() {
    ensemble.start_all();
    CHECK(ensemble.await_agreement());
    ensemble.advance(1'000);  // the members have agreed on who they are
    leader = ensemble.leader();
    follower = leader % 3 + 1;
    other = follower % 3 + 1;
  }
  Client& connect(int member, int32_t timeout_ms = 10'000) {
    Client& client = ensemble.connect(member, timeout_ms);
    ensemble.run();
    return client;
  }
  Client& reconnect(int member, const Client& before) {
    Client& client = ensemble.reconnect(member, before);
    ensemble.run();
    return client;
  }
  // In this epoch.
  [[nodiscard]] int64_t entries() {
    return counter_of(ensemble.replica(leader).zab().history().last_zxid());
  }
  void exists(Client& client, int32_t xid, const std::string& path, bool watch = false) {
    ensemble.request(client, xid, OpCode::kExists, encode(PathWatchRequest{path, watch}));
  }
  static int64_t owner_in(const Reply& reply) {
    JuteReader in(reply.body);
    Stat stat;
    stat.read(in);
    return stat.ephemeral_owner;
  }

  EnsembleDriver ensemble{options()};
  int leader = 0;
  int follower = 0;
  int other = 0;
};

TEST_F(LocalSession, CostsNoEntryWhileItsClientReads) {
  ensemble.write(leader, "/n");
  const int64_t before = entries();
  Client& client = connect(follower);
  ASSERT_TRUE(client.connected);
  EXPECT_EQ(ensemble.replica(follower).clients().local_sessions().size(), 1u);
  exists(client, 1, "/n", true);
  ensemble.sync(client, 2);
  ensemble.run();
  ASSERT_EQ(client.answers.size(), 2u);
  ensemble.request(client, 3, OpCode::kCloseSession, "");
  ensemble.run();
  EXPECT_EQ(client.answers.back().error, ErrorCode::kOk);
  EXPECT_EQ(client.reason, CloseReason::kClosedByClient);
  EXPECT_EQ(entries(), before);
  EXPECT_EQ(ensemble.replica(follower).clients().local_sessions().size(), 0u);
  EXPECT_TRUE(reconnect(follower, client).refused) << "it has been closed";
}

TEST_F(LocalSession, IsFoundAgainAtItsServerAndNowhereElse) {
  Client& client = connect(follower);
  ensemble.drop(client);
  EXPECT_TRUE(reconnect(other, client).refused);
  Client& back = reconnect(follower, client);
  EXPECT_TRUE(back.connected);
  EXPECT_EQ(back.session, client.session);
  Client& twice = reconnect(follower, client);
  EXPECT_TRUE(twice.connected);
  EXPECT_EQ(back.reason, CloseReason::kSessionMoved);
  Client thief = client;
  thief.password.back() ^= 1;
  EXPECT_TRUE(reconnect(follower, thief).refused);
  EXPECT_FALSE(twice.closed);
}

TEST_F(LocalSession, IsOneOfTheEnsembleOnceItsClientHasWritten) {
  Client& client = connect(follower);
  ensemble.create(client, 1, "/a");
  ensemble.create(client, 2, "/b");
  exists(client, 3, "/b");
  ensemble.run();
  ASSERT_EQ(client.answers.size(), 3u);
  for (const Reply& reply : client.answers) EXPECT_EQ(reply.error, ErrorCode::kOk);
  EXPECT_EQ(ensemble.replica(follower).clients().local_sessions().size(), 0u);
  EXPECT_EQ(ensemble.replica(other).state().sessions.size(), 1u);
  Client& moved = reconnect(other, client);
  EXPECT_TRUE(moved.connected);
  EXPECT_EQ(moved.session, client.session);
}

// Its client asks for a new one, and is served. With ephemerals it might still hold a lock.
TEST_F(LocalSession, ThatOwnsNothingIsGivenUpForReadOnlyService) {
  Client& writer = connect(follower, 60'000);
  ensemble.create(writer, 1, "/a");
  Client& owner = connect(follower, 60'000);
  ensemble.create(owner, 1, "/e", CreateMode::kEphemeral);
  ensemble.advance(1'000);
  for (int member = 1; member <= 3; ++member) {
    if (member != other) ensemble.crash(member);
  }
  ensemble.advance(5'000);
  const Client& writer_again = ensemble.reconnect(other, writer, 60'000, true);
  const Client& owner_again = ensemble.reconnect(other, owner, 60'000, true);
  ensemble.run();
  EXPECT_TRUE(writer_again.refused);
  EXPECT_TRUE(owner_again.closed);
  EXPECT_FALSE(owner_again.refused);
}

TEST_F(LocalSession, OwnsItsEphemeralsInTheEyesOfItsClient) {
  Client& client = connect(follower);
  ensemble.create(client, 1, "/e", CreateMode::kEphemeral);
  exists(client, 2, "/e");
  CreateRequest create;
  create.path = "/f";
  create.acl = {{kPermAll, "world", "anyone"}};
  create.flags = static_cast<int32_t>(CreateMode::kEphemeral);
  std::string body;
  JuteWriter out(body);
  create.write(out, false);
  ensemble.request(client, 3, OpCode::kCreate2, body);
  ensemble.run();
  ASSERT_EQ(client.answers.size(), 3u);
  EXPECT_EQ(owner_in(client.answers[1]), client.session.value());
  Reply created = client.answers[2];
  created.body.erase(0, sizeof(int32_t) + 2);  // the path
  EXPECT_EQ(owner_in(created), client.session.value());

  Client& moved = reconnect(other, client);
  exists(moved, 1, "/e");
  Client& stranger = connect(other);
  exists(stranger, 1, "/e");
  ensemble.run();
  EXPECT_EQ(owner_in(moved.answers.at(0)), client.session.value());
  EXPECT_EQ(owner_in(stranger.answers.at(0)),
            ensemble.replica(other).state().sessions.begin()->first.value());

  ensemble.request(moved, 2, OpCode::kCloseSession, "");
  ensemble.run();
  EXPECT_FALSE(ensemble.has(leader, "/e"));
  EXPECT_FALSE(ensemble.has(leader, "/f"));
}

TEST_F(LocalSession, ExpiresAtItsServerWhenItsClientIsSilent) {
  const int64_t before = entries();
  Client& lost = connect(follower, 1'000);
  Client& silent = connect(follower, 1'000);
  Client& lively = connect(follower, 1'000);
  ensemble.drop(lost);
  for (int i = 0; i < 4; ++i) {
    ensemble.advance(400);
    ensemble.request(lively, kXidPing, OpCode::kPing, "");
  }
  EXPECT_EQ(silent.reason, CloseReason::kSessionExpired);
  EXPECT_FALSE(lively.closed);
  EXPECT_TRUE(reconnect(follower, lost).refused);
  EXPECT_TRUE(reconnect(follower, silent).refused);
  EXPECT_EQ(ensemble.replica(follower).clients().request_stats().sessions_expired, 2u);
  EXPECT_LE(entries(), before + 2) << "but for the clients that came again";
}

TEST_F(LocalSession, MissesNoEventWhileItIsTakenOver) {
  Client& client = connect(follower);
  exists(client, 1, "/seen", true);
  ensemble.run();
  ensemble.set_filter([&](int, int to, peer::Message&) { return to != follower; });
  ensemble.create(client, 2, "/own");
  ensemble.run();
  ensemble.write(leader, "/seen");
  ensemble.set_filter(nullptr);
  ensemble.run();
  ASSERT_EQ(client.answers.size(), 3u);
  EXPECT_EQ(client.answers[1].xid, kXidNotification);
  EXPECT_EQ(client.answers[2].error, ErrorCode::kOk);
}

TEST_F(LocalSession, IsTakenOverByTheNextLeaderIfTheOldOneDies) {
  Client& client = connect(follower);
  ensemble.isolate(leader);
  ensemble.create(client, 1, "/e", CreateMode::kEphemeral);
  ensemble.crash(leader);
  ASSERT_TRUE(ensemble.await([&] { return !client.answers.empty(); }));
  EXPECT_EQ(client.answers[0].error, ErrorCode::kOk);
  EXPECT_TRUE(ensemble.has(other, "/e"));
}

// Its server has asked for it, and does not know yet whether it has it.
TEST_F(LocalSession, ThatIsBeingTakenOverIsFoundByItsClientWhereverItGoes) {
  for (const int next : {follower, other}) {
    Client& client = connect(follower);
    ensemble.set_filter([&](int, int to, peer::Message&) { return to != follower; });
    ensemble.create(client, 1, "/n" + std::to_string(next));
    ensemble.run();
    ensemble.drop(client);
    Client& back = ensemble.reconnect(next, client);
    ensemble.run();
    ensemble.set_filter(nullptr);
    ensemble.run();
    EXPECT_TRUE(back.connected) << next;
    EXPECT_EQ(back.session, client.session);
    ensemble.create(back, 1, "/e" + std::to_string(next), CreateMode::kEphemeral);
    ensemble.run();
    ASSERT_EQ(back.answers.size(), 1u);
    EXPECT_EQ(back.answers[0].error, ErrorCode::kOk);
  }
}

// No leader was ever given the request.
TEST_F(LocalSession, ThatNobodyHasTakenOverStaysWithItsServer) {
  Client& client = connect(follower);
  ensemble.isolate(follower);
  ensemble.create(client, 1, "/n");
  ensemble.run();
  ensemble.drop(client);
  ensemble.advance(1'500);
  ensemble.rejoin(follower);
  ASSERT_TRUE(ensemble.await_agreement());
  Client& back = reconnect(follower, client);
  EXPECT_TRUE(back.connected);
  EXPECT_EQ(back.session, client.session);
  ensemble.create(back, 1, "/m");
  ensemble.run();
  ASSERT_EQ(back.answers.size(), 1u);
  EXPECT_TRUE(ensemble.has(leader, "/m"));
}

TEST_F(LocalSession, OutlivesReadOnlyService) {
  Client& client = ensemble.connect_read_only(follower);
  ensemble.run();
  ensemble.crash(leader);
  ensemble.crash(other);
  ensemble.advance(5'000);
  EXPECT_TRUE(client.closed);
  Client& reads = ensemble.reconnect(follower, client, 10'000, true);
  ensemble.run();
  ASSERT_TRUE(reads.connected);
  EXPECT_EQ(reads.session, client.session);
  ensemble.create(reads, 1, "/no");
  ensemble.run();
  EXPECT_EQ(reads.answers.at(0).error, ErrorCode::kNotReadOnly);
  ensemble.start(other);
  ASSERT_TRUE(ensemble.await_agreement());
  EXPECT_EQ(reads.reason, CloseReason::kReadOnlyEnds);
  Client& writes = reconnect(follower, reads);
  ASSERT_TRUE(writes.connected);
  EXPECT_EQ(writes.session, client.session);
  ensemble.create(writes, 1, "/yes");
  ensemble.run();
  EXPECT_EQ(writes.answers.at(0).error, ErrorCode::kOk);
}

TEST_F(LocalSession, HasAnIdThatNoOtherServerAndNoEarlierRunHasGiven) {
  std::set<SessionId> ids;
  size_t sessions = 0;
  for (int run = 0; run < 2; ++run) {
    for (int member = 1; member <= 3; ++member) {
      for (int i = 0; i < 5; ++i, ++sessions) ids.insert(connect(member).session);
    }
    ensemble.crash(follower);
    ensemble.advance(1);  // the ids hold the time, and no restart is faster
    ensemble.start(follower);
    ASSERT_TRUE(ensemble.await_agreement());
  }
  EXPECT_EQ(ids.size(), sessions);
}

TEST_F(LocalSession, MayOwnNothingWhereTheConfigurationSaysSo) {
  ensemble.crash(follower);
  ensemble.config(follower).local_sessions_upgrade = false;
  ensemble.start(follower);
  ASSERT_TRUE(ensemble.await_agreement());
  const int64_t before = entries();
  Client& client = connect(follower);
  ensemble.create(client, 1, "/e", CreateMode::kEphemeralSequential);
  ensemble.run();
  ASSERT_EQ(client.answers.size(), 1u);
  EXPECT_EQ(client.answers[0].error, ErrorCode::kEphemeralOnLocalSession);
  EXPECT_EQ(entries(), before);
  ensemble.create(client, 2, "/p");
  ensemble.create(client, 3, "/e", CreateMode::kEphemeral);
  ensemble.run();
  ASSERT_EQ(client.answers.size(), 3u);
  EXPECT_EQ(client.answers[1].error, ErrorCode::kOk);
  EXPECT_EQ(client.answers[2].error, ErrorCode::kEphemeralOnLocalSession);
}

}  // namespace
}  // namespace topod::replica
