// What a server has asked of a leader that is lost: given to the next one once, in order, and only
// for those who still wait for it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/unit/replica/ensemble_driver.h"

namespace topod::replica {
namespace {

using Client = EnsembleDriver::Client;
using ::testing::ElementsAre;

std::vector<std::string> created(const Client& client) {
  std::vector<std::string> paths;
  for (const Reply& answer : client.answers) {
    JuteReader in(answer.body);
    paths.emplace_back(in.read_string().value_or("no path"));
  }
  return paths;
}

TEST(Forwards, OfAConnectionThatHasClosedAreNotGivenToTheNextLeader) {
  EnsembleDriver ensemble;
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  const int leader = ensemble.leader();
  const int member = leader % 3 + 1;
  Client& gone = ensemble.connect(member);
  Client& waiting = ensemble.connect(member);
  ensemble.run();
  // One is given to the old leader, and does not arrive; others wait for the next.
  ensemble.set_filter([=](int from, int to, const peer::Message& message) {
    return from != member || to != leader || !message.has_forward();
  });
  ensemble.create(gone, 1, "/given-in-vain");
  ensemble.create(waiting, 1, "/first");
  ensemble.run();
  ensemble.crash(leader);
  ensemble.create(gone, 2, "/held");
  ensemble.create(waiting, 2, "/second");
  ensemble.drop(gone);
  ensemble.set_filter({});
  ASSERT_TRUE(ensemble.await_agreement());
  ASSERT_TRUE(ensemble.await([&] { return waiting.answers.size() == 2; }));
  EXPECT_THAT(created(waiting), ElementsAre("/first", "/second"));
  ensemble.start(leader);
  ASSERT_TRUE(ensemble.await_agreement());
  for (int id = 1; id <= 3; ++id) {
    EXPECT_TRUE(ensemble.has(id, "/first") && ensemble.has(id, "/second")) << id;
    EXPECT_FALSE(ensemble.has(id, "/given-in-vain")) << id;
    EXPECT_FALSE(ensemble.has(id, "/held")) << id;
  }
}

TEST(Forwards, OfAConnectionThatHasClosedTakeNoRoomFromOthers) {
  EnsembleDriver ensemble;
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  const int leader = ensemble.leader();
  const int member = leader % 3 + 1;
  Client& gone = ensemble.connect(member);
  Client& other = ensemble.connect(member);
  ensemble.run();
  // More than may be under way to the leader at once, and than fits behind that.
  const std::string data(900'000, 'x');
  constexpr int kWrites = 3 * limits::kPeerWindowBytes / 900'000;
  for (int i = 1; i <= kWrites; ++i) {
    ensemble.create(gone, i, "/gone" + std::to_string(i), CreateMode::kPersistent, data);
  }
  ensemble.drop(gone);
  ensemble.create(other, 1, "/other");
  EXPECT_TRUE(ensemble.await([&] { return !other.answers.empty(); }));
}

TEST(Forwards, OfADemotedLeadersOwnClientAreNotGivenOnceItHasClosed) {
  EnsembleDriver ensemble;
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  const int leader = ensemble.leader();
  Client& gone = ensemble.connect(leader);
  Client& waiting = ensemble.connect(leader);
  ensemble.run();
  // Proposed to nobody, and cut off by the next leader.
  ensemble.set_filter([=](int from, int, const peer::Message& message) {
    return from != leader || !message.has_propose();
  });
  ensemble.create(gone, 1, "/proposed");
  ensemble.create(waiting, 1, "/again");
  ensemble.run();
  ensemble.isolate(leader);
  ensemble.set_filter({});
  ensemble.create(gone, 2, "/held");
  ensemble.drop(gone);
  ASSERT_TRUE(
      ensemble.await([&] { return ensemble.leader() != 0 && ensemble.leader() != leader; }));
  ensemble.rejoin(leader);
  ASSERT_TRUE(ensemble.await_agreement());
  ASSERT_TRUE(ensemble.await([&] { return waiting.answers.size() == 1; }));
  EXPECT_THAT(created(waiting), ElementsAre("/again"));
  for (int id = 1; id <= 3; ++id) {
    EXPECT_FALSE(ensemble.has(id, "/proposed")) << id;
    EXPECT_FALSE(ensemble.has(id, "/held")) << id;
  }
}

// The member becomes the only one while a write of its client waits, and the first thing that it
// does then is to let in a client that was held.
TEST(Forwards, OfWhoIsLeftAloneAreNotOvertaken) {
  EnsembleDriver::Options options;
  options.voters = 2;
  options.feature_level = zab::kConfigurationLevel;
  EnsembleDriver ensemble(options);
  for (const int id : {1, 2}) ensemble.config(id).skip_acl = true;
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  ASSERT_EQ(ensemble.leader(), 2);
  ensemble.advance(2'000);
  Client& waiting = ensemble.connect(1);
  const Client& asker = ensemble.reconfigure(2, {}, {2});
  ensemble.run();
  ASSERT_EQ(asker.answers.size(), 1u);
  ASSERT_TRUE(ensemble.replica(1).zab().membership().is_alone());
  ensemble.set_filter(
      [](int, int, const peer::Message& message) { return !message.has_forward(); });
  ensemble.create(waiting, 1, "/first");
  ensemble.create(waiting, 2, "/second");
  ensemble.run();
  ensemble.hold_flushes(1, true);
  ensemble.crash(2);
  const Client& held = ensemble.connect(1);
  ensemble.hold_flushes(1, false);
  ASSERT_TRUE(ensemble.await([&] { return held.connected; }));
  EXPECT_THAT(created(waiting), ElementsAre("/first", "/second"));
}

struct Ensemble {
  EnsembleDriver::Options options;
  int member = 0;  // whose link breaks
};

Ensemble with_an_observer() {
  EnsembleDriver::Options options;
  options.observers = 1;
  return {options, 4};
}

// The leader and one follower are no majority.
Ensemble of_five() {
  EnsembleDriver::Options options;
  options.voters = 5;
  return {options, 1};
}

class Barrier : public testing::TestWithParam<Ensemble> {};

// The leader's log has it, though nobody knows whether it will be committed.
TEST_P(Barrier, IsAwaitedOnANewLinkBeforeAnythingIsGivenAgain) {
  EnsembleDriver ensemble(GetParam().options);
  const int member = GetParam().member;
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  const int leader = ensemble.leader();
  ASSERT_NE(leader, member);
  Client& client = ensemble.connect(member);
  ensemble.run();
  bool is_held = true;
  int given = 0;
  ensemble.set_filter([&](int from, int to, const peer::Message& message) {
    if (from == leader && to != member && message.has_propose()) return !is_held;
    if (from == member && message.has_forward()) given += message.forward().entries_size();
    return true;
  });
  ensemble.create(client, 1, "/s-", CreateMode::kPersistentSequential);
  ensemble.run();
  ASSERT_EQ(given, 1);
  const Zxid proposed = ensemble.replica(leader).zab().history().last_zxid();
  ASSERT_GT(proposed, ensemble.replica(leader).zab().leading()->committed());
  ensemble.cut(leader, member);
  ensemble.heal(leader, member);
  ensemble.run();
  const zab::Follower* following = ensemble.replica(member).zab().following();
  ASSERT_NE(following, nullptr);
  EXPECT_FALSE(following->up_to_date()) << "the leader has not applied the barrier";
  EXPECT_FALSE(ensemble.replica(member).serving());
  ensemble.create(client, 2, "/s-", CreateMode::kPersistentSequential);
  ensemble.run();
  EXPECT_EQ(given, 1) << "nothing overtakes it";
  is_held = false;
  ASSERT_TRUE(ensemble.await_agreement());
  EXPECT_THAT(created(client), ElementsAre("/s-0000000000", "/s-0000000001"));
  EXPECT_EQ(ensemble.replica(member).zab().barrier(), proposed);
  EXPECT_EQ(given, 2) << "each of them once";
}

INSTANTIATE_TEST_SUITE_P(Forwards, Barrier, testing::Values(with_an_observer(), of_five()),
                         [](const auto& test) {
                           return test.param.options.observers > 0 ? "Observer" : "Follower";
                         });

// The link stays, and what comes through it was meant for the epoch before: the first of two comes
// when nobody leads, the second when there is a leader again. It must not be evaluated before the
// first.
TEST(Forwards, OfAnEarlierEpochAreDiscardedByTheNextOfTheSameLeader) {
  EnsembleDriver ensemble(with_an_observer().options);
  constexpr int kObserver = 4;
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  const int leader = ensemble.leader();
  const int member = leader % 3 + 1;
  const Epoch epoch = ensemble.replica(leader).zab().leading()->epoch();
  Client& client = ensemble.connect(member);
  ensemble.run();
  ensemble.crash(kObserver);
  int late = 0;
  bool ends = false;
  ensemble.set_filter([&](int from, int to, const peer::Message& message) {
    if (from == kObserver && message.has_follower_info() && !ends) {
      // With a later epoch than anybody here it ends this one.
      auto& info = *const_cast<peer::Message&>(message).mutable_follower_info();
      info.set_accepted_epoch(epoch.value() + 5);
      ends = true;
    }
    if (from != member || to != leader || !message.has_forward() || late == 2) return true;
    const zab::Leader* now = ensemble.replica(leader).zab().leading();
    const bool is_over = now == nullptr;
    const bool is_next = now != nullptr && now->established() && now->epoch() > epoch;
    if (late == 0 ? !is_over : !is_next) return false;
    ++late;
    return true;
  });
  ensemble.create(client, 1, "/s-", CreateMode::kPersistentSequential);
  ensemble.create(client, 2, "/s-", CreateMode::kPersistentSequential);
  ensemble.start(kObserver);
  ASSERT_TRUE(ensemble.await([&] { return late == 2; }));
  ASSERT_TRUE(ensemble.await_agreement());
  ASSERT_EQ(ensemble.leader(), leader);
  EXPECT_GT(ensemble.replica(leader).zab().leading()->epoch(), epoch);
  EXPECT_FALSE(client.closed);
  EXPECT_THAT(created(client), ElementsAre("/s-0000000000", "/s-0000000001"));
}

}  // namespace
}  // namespace topod::replica
