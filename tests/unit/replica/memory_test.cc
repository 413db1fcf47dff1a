// What an ensemble admits while the memory of a member is full.
#include <gtest/gtest.h>

#include <string>

#include "proto/jute.h"
#include "proto/records.h"
#include "server/replica/memory_needs.h"
#include "tests/unit/replica/etcd/fixture.h"

namespace topod::replica {
namespace {

using zab::MemorySpace;

class FullMemory : public EtcdFixture {
 protected:
  void fill(int member, MemorySpace space) {
    ensemble_.replica(member).set_memory({.space = space});
    ensemble_.advance(200);
  }
  // Whether a new client of the member may send this write.
  template <class Send>
  bool is_admitted(int member, const Send& send) {
    EnsembleDriver::Client& client = ensemble_.connect(member);
    ensemble_.run();
    send(client);
    EXPECT_TRUE(ensemble_.await([&] { return client.answers.size() == 1; }));
    return client.answers.at(0).error != ErrorCode::kSystemError;
  }
  bool may_create(int member, CreateMode mode = CreateMode::kPersistent, size_t bytes = 4) {
    return is_admitted(member, [&](EnsembleDriver::Client& client) {
      ensemble_.create(client, 1, "/n" + std::to_string(++names_), mode, std::string(bytes, 'x'));
    });
  }
  template <class Request>
  bool may_send(OpCode op, const Request& request) {
    std::string body;
    JuteWriter out(body);
    request.write(out);
    return is_admitted(
        follower_, [&](EnsembleDriver::Client& client) { ensemble_.request(client, 1, op, body); });
  }
  [[nodiscard]] int third() const { return 6 - leader_ - follower_; }

  int names_ = 0;
};

TEST_F(FullMemory, OfOneVoterStopsGrowthEverywhereWithoutAnElection) {
  for (const int full : {third(), leader_}) {
    fill(full, MemorySpace::kReserve);
    for (const int member : {1, 2, 3}) {
      EXPECT_FALSE(may_create(member)) << member;
      EXPECT_EQ(ensemble_.replica(member).zab().disk_space(), zab::DiskSpace::kEnough);
    }
    fill(full, MemorySpace::kEnough);
    for (const int member : {1, 2, 3}) EXPECT_TRUE(may_create(member)) << member;
    EXPECT_EQ(ensemble_.leader(), leader_);
  }
}

TEST_F(FullMemory, OfOneVoterIsWhatTenantsShareEverywhere) {
  const auto use = [&](size_t percent_of_third) {
    for (int round = 0; round < 2; ++round) {
      for (const int member : {1, 2, 3}) {
        const size_t free_percent = member == third() ? 100 - percent_of_third : 90;
        ensemble_.replica(member).set_memory({.for_all = {100'000'000, free_percent * 1'000'000}});
      }
      ensemble_.advance(200);
    }
  };
  for (const size_t percent : {96U, 50U}) {
    use(percent);
    EXPECT_TRUE(may_create(follower_));
    for (const int member : {leader_, follower_}) {
      Client& tenant = ensemble_.open_etcd(member);
      ensemble_.replica(member)
          .etcd(ensemble_.now(member))
          .proved(tenant.connection, {{"confined", "/t"}});
      EXPECT_EQ(
          ensemble_.replica(member).etcd().find(tenant.connection)->has_room(MemorySpace::kEnough),
          percent == 50);
    }
  }
}

TEST_F(FullMemory, OfAVoterThatIsGoneStopsNothing) {
  fill(third(), MemorySpace::kReserve);
  ensemble_.crash(third());
  ensemble_.advance(200);
  EXPECT_TRUE(may_create(follower_));
}

TEST_F(FullMemory, IsToldToReleasedFollowersAsAFullDisk) {
  ensemble_.set_filter([&](int /*from*/, int to, peer::Message& message) {
    if (to == follower_ && message.has_notification()) {
      message.mutable_notification()->clear_memory_space();
      message.mutable_notification()->clear_lacks_only_memory();
    }
    return true;
  });
  fill(third(), MemorySpace::kReserve);
  EXPECT_FALSE(may_create(follower_));
}

TEST_F(FullMemory, HasAReserveForLocksAndThenForSessions) {
  ASSERT_TRUE(may_create(follower_));
  fill(third(), MemorySpace::kReserve);
  EXPECT_TRUE(may_create(follower_, CreateMode::kEphemeralSequential, 1'024));
  EXPECT_FALSE(may_create(follower_, CreateMode::kEphemeral, 1'025));
  fill(third(), MemorySpace::kSessionsOnly);
  EXPECT_FALSE(may_create(follower_, CreateMode::kEphemeral));
  EXPECT_FALSE(may_send(OpCode::kSetData, SetDataRequest{"/n1", "12345"}));
  EXPECT_TRUE(may_send(OpCode::kSetData, SetDataRequest{"/n1", "1234"}));
  EXPECT_TRUE(may_send(OpCode::kDelete, PathVersionRequest{"/n1"}));
  const EnsembleDriver::Client& old = ensemble_.connect(follower_);
  fill(third(), MemorySpace::kNoSessions);
  const EnsembleDriver::Client& fresh = ensemble_.connect(follower_);
  const EnsembleDriver::Client& moved = ensemble_.reconnect(leader_, old);
  ensemble_.run();
  EXPECT_EQ(fresh.reason, CloseReason::kNoMemory);
  EXPECT_TRUE(moved.connected);
}

TEST_F(FullMemory, AdmitsTheSameForEtcd) {
  Client& client = ensemble_.open_etcd(follower_);
  put(client, "/a", "1234");
  fill(third(), MemorySpace::kReserve);
  EXPECT_EQ(put(client, "/b", "1"), 0);
  EXPECT_EQ(ended_, etcd::kNoSpace.status());
  const int64_t lease = grant(client, 60);
  ASSERT_NE(lease, 0);
  EXPECT_NE(put(client, "/leased", "1", lease), 0);
  fill(third(), MemorySpace::kNoSessions);
  EXPECT_EQ(grant(client, 60), 0);
  EXPECT_EQ(put(client, "/a", "12345"), 0);
  EXPECT_NE(put(client, "/a", "abcd"), 0);
  remove(client, "/a");
  EXPECT_EQ(get(client, "/a"), "(none)");
}

TEST_F(FullMemory, NearTheCapAdmitsOnlySessionsAndDeletes) {
  ASSERT_TRUE(may_create(follower_));
  fill(third(), MemorySpace::kDeletesOnly);
  EXPECT_FALSE(may_send(OpCode::kSetData, SetDataRequest{"/n1", "1234"}));
  EXPECT_TRUE(may_send(OpCode::kDelete, PathVersionRequest{"/n1"}));
}

TEST_F(FullMemory, GivesEachConnectionAShareOfTheReserveAndTakesBackWhatItDeletes) {
  Client& flooder = ensemble_.open_etcd(follower_);
  Client& other = ensemble_.open_etcd(follower_);
  fill(third(), MemorySpace::kReserve);
  const int64_t lease = grant(other, 3'600);
  const std::string value(1'000, 'x');
  int taken = 0;
  while (put(flooder, "/" + std::to_string(taken), value, lease) != 0) ASSERT_LT(++taken, 65);
  EXPECT_GT(taken, 50);
  for (int round = 0; round < 100; ++round) {
    ASSERT_NE(put(other, "/" + value, value, lease), 0) << round;
    remove(other, "/" + value);
  }
  fill(third(), MemorySpace::kEnough);
  put(other, "/between", "");
  fill(third(), MemorySpace::kReserve);
  EXPECT_NE(put(flooder, "/again", value, lease), 0);
}

TEST(MemoryNeedOfAnUpdate, DependsOnItsSizeAndItsAuthor) {
  const state::State state = state::State::initial();
  const auto need = [&](std::string_view path, size_t bytes, bool is_super) {
    std::string body;
    JuteWriter out(body);
    const std::string data(bytes, 'x');
    SetDataRequest{path, data}.write(out);
    return memory_need(state.tree, OpCode::kSetData, body, is_super);
  };
  EXPECT_EQ(need("/", 0, false), zab::MemoryNeed::kUpdate);
  EXPECT_EQ(need("/", 1'024, false), zab::MemoryNeed::kReserve);
  EXPECT_EQ(need("/", 1'025, false), zab::MemoryNeed::kRoom);
  EXPECT_EQ(need("/", 65'536, true), zab::MemoryNeed::kReserve);
  EXPECT_EQ(need("/zookeeper/clients", 100, false), zab::MemoryNeed::kReserve);
  EXPECT_EQ(need("/zookeeper/clients", 100, true), zab::MemoryNeed::kNothing);
  EXPECT_EQ(need("/zookeeper/clients", 65'537, true), zab::MemoryNeed::kRoom);
}

TEST(MemoryOfTheEtcdHistory, CountsEachAclOnceUntilItsLastEventIsGone) {
  EtcdHistory history;
  history.set_limit(100'000);
  int64_t zxid = 0;
  const auto add = [&](char reader) {
    const state::Acl acl = {{kPermRead, "x509", std::string(30'000, reader)}};
    history.add({.zxid = Zxid(++zxid), .key = "/k", .bytes = {}, .acl = &acl});
  };
  for (int i = 0; i < 20; ++i) add('a');
  EXPECT_EQ(history.after(), Zxid(0));
  EXPECT_EQ(history.memory_bytes() / 10'000, 3U);
  for (const char reader : {'b', 'c', 'd'}) add(reader);
  EXPECT_EQ(history.after(), Zxid(20));
  EXPECT_EQ(history.memory_bytes() / 10'000, 9U);
  EXPECT_EQ(history.first_after(Zxid(20))->acl->at(0).id.front(), 'b');
}

TEST(MemoryNeedOfAMulti, IsThatOfItsNeediestOperation) {
  const state::State state = state::State::initial();
  const auto need = [&](bool also_creates, size_t cut_bytes) {
    std::string body;
    JuteWriter out(body);
    MultiHeader{static_cast<int32_t>(OpCode::kDelete), false, -1}.write(out);
    PathVersionRequest{"/a"}.write(out);
    if (also_creates) {
      MultiHeader{static_cast<int32_t>(OpCode::kCreate), false, -1}.write(out);
      CreateRequest create;
      create.path = "/b";
      create.data = "x";
      create.write(out, false);
    }
    MultiHeader::end().write(out);
    body.resize(body.size() - cut_bytes);
    return memory_need(state.tree, OpCode::kMulti, body, false);
  };
  EXPECT_EQ(need(false, 0), zab::MemoryNeed::kNothing);
  EXPECT_EQ(need(true, 0), zab::MemoryNeed::kRoom);
  EXPECT_EQ(need(false, 12), zab::MemoryNeed::kRoom);
}

}  // namespace
}  // namespace topod::replica
