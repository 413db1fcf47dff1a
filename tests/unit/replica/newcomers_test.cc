// Servers with an empty disk that meet somebody who cannot tell them where they belong: a leader
// that has just been voted out, or an observer.
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/replica/known_members.h"
#include "tests/unit/replica/reconfiguration_fixture.h"

namespace topod::replica {
namespace {

constexpr EnsembleId kAnother(999);

class Newcomers : public Reconfiguration {
 protected:
  void lose_disk(int id) {
    ensemble().crash(id);
    ensemble().wipe(id);
    ensemble().config(id).fresh_ensemble = kAnother;
    ensemble().isolate(id);
  }
  // The leader is voted out, and leads until it hears that the others know. The newcomer reaches
  // nobody else.
  void meet_leaver(int newcomer, int leader, const std::vector<int>& joining = {}) {
    ensemble().set_filter([=](int from, int to, const peer::Message& message) {
      return from != leader || to == newcomer || !has_confirmation(message);
    });
    (void)ensemble().reconfigure(leader, joining, {leader});
    ensemble().run();
    ASSERT_FALSE(is_voter(leader, leader));
    ensemble().start(newcomer);
    ensemble().heal(newcomer, leader);
    ensemble().advance(300);
    ASSERT_EQ(ensemble().leader(), leader);
  }
  void step(int newcomer) {
    ensemble().set_filter({});
    ensemble().rejoin(newcomer);
  }
};

TEST_F(Newcomers, WaitForAVoterWhenTheirLeaderIsVotedOut) {
  found(1, 2);
  lose_disk(3);
  meet_leaver(3, 1, {2});
  EXPECT_EQ(zab(3).role(), zab::Role::kLooking);
  step(3);
  ASSERT_TRUE(ensemble().await_agreement());
  EXPECT_EQ(membership(3).ensemble(), membership(2).ensemble());
}

// The leaver is up to date with the newcomer, and has not stepped down yet.
TEST_F(Newcomers, AreNotMadeVotersBeforeTheyKnowTheirEnsemble) {
  found(1, 2);
  lose_disk(3);
  meet_leaver(3, 1, {2});
  Client& reader = ensemble().connect(1);
  ensemble().run();
  ensemble().set_filter({});
  ensemble().run();
  ensemble().sync(reader, 1);
  ensemble().run();
  (void)ensemble().reconfigure(1, {3}, {});
  ensemble().run();
  ensemble().rejoin(3);
  EXPECT_TRUE(ensemble().await([&] { return ensemble().leader() > 1; }));
}

// The newcomer applies one entry in each turn, so it already has the leader's UP_TO_DATE when it
// passes through the configuration that names server 4. It must not dial that server.
TEST_F(Newcomers, AreCatchingUpUntilTheyHaveAppliedTheLatestConfiguration) {
  found(3, 2);
  ensemble().crash(5);
  change({4}, {});
  for (int i = 0; i < 20; ++i) ensemble().write(1, "/n" + std::to_string(i));
  change({}, {4});
  ensemble().crash(4);
  ensemble().advance(1'000);
  ensemble().config(5).apply_budget = 1;
  ensemble().start(5);
  ASSERT_TRUE(ensemble().await([&] { return zab(5).leader() && is_voter(4, 5); }));
  EXPECT_TRUE(is_catching_up(ensemble().replica(5)));
  ASSERT_TRUE(ensemble().await_agreement());
  EXPECT_FALSE(is_catching_up(ensemble().replica(5)));
}

class LostVoter : public Newcomers, public testing::WithParamInterface<int> {};

TEST_P(LostVoter, VotesAgainThoughItMetALeaverFirst) {
  const int lost = GetParam();
  found(3, 1);
  change({4}, {});
  make_lead(4);
  lose_disk(lost);
  ensemble().advance(300);
  ASSERT_EQ(ensemble().leader(), 4);
  meet_leaver(lost, 4);
  step(lost);
  ASSERT_TRUE(ensemble().await([&] { return membership(lost).votes(); }));
  ASSERT_TRUE(ensemble().await_agreement());
  ensemble().crash(lost == 3 ? 2 : 3);
  EXPECT_TRUE(ensemble().await_leader()) << "two of three live";
}

INSTANTIATE_TEST_SUITE_P(Each, LostVoter, testing::Values(1, 2, 3));

// Its file is as old as the ensemble, and names nobody else.
TEST_F(Newcomers, FoundNothingWhileAnObserverKnowsThem) {
  found(1, 3);
  change({2, 3}, {});
  ensemble().advance(500);
  lose_disk(1);
  ensemble().start(1);
  ensemble().heal(1, 4);
  ensemble().advance(1'000);
  ensemble().cut(1, 4);
  ensemble().advance(8'000);
  EXPECT_EQ(membership(1).ensemble(), EnsembleId{}) << "it has called, and may come back";
  EXPECT_TRUE(zab(1).bootstrap().is_missed());
  EXPECT_FALSE(ensemble().replica(1).serving());
  ensemble().rejoin(1);
  ASSERT_TRUE(ensemble().await_agreement());
  EXPECT_EQ(membership(1).ensemble(), membership(2).ensemble());
}

// Two ensembles, by a wrong address: the observer of one reaches the leader that leaves the other.
TEST_F(Newcomers, KeepTheDataOfTheirOwnEnsemble) {
  found(1, 3);
  for (const int id : {3, 4}) lose_disk(id);
  for (const int id : {3, 4}) {
    std::vector<zab::PeerConfig>& members = ensemble().config(id).members;
    members.assign(2, {});
    for (const int other : {3, 4}) {
      zab::PeerConfig& member = members[static_cast<size_t>(other - 3)];
      member.id = ServerId(static_cast<uint32_t>(other));
      member.observer = other == 4;
      member.lines = server_line(other) + (member.observer ? ":observer\n" : "\n");
    }
  }
  ensemble().start(3);
  ensemble().start(4);
  ensemble().heal(3, 4);
  ASSERT_TRUE(ensemble().await([&] { return ensemble().replica(4).serving(); }));
  ASSERT_EQ(membership(4).ensemble(), kAnother);
  ensemble().write(3, "/of-the-other");
  ensemble().crash(3);
  ensemble().set_filter([](int from, int to, const peer::Message& message) {
    return from != 1 || to == 4 || !has_confirmation(message);
  });
  (void)ensemble().reconfigure(1, {2}, {1});
  ensemble().run();
  ASSERT_EQ(voters(1), (std::vector{2}));
  ensemble().heal(1, 4);
  ensemble().advance(300);
  EXPECT_TRUE(ensemble().has(4, "/of-the-other"));
  EXPECT_EQ(zab(4).role(), zab::Role::kLooking);
}

// As earlier versions left a disk when they had followed such a leader.
TEST_F(Newcomers, ComeBackWithTheDataOfAnEnsembleThatNobodyHasNamed) {
  found(3, 1);
  for (const int id : {1, 4}) {
    ensemble().crash(id);
    ensemble().append_to_log(id, {LogRecordKind::kFounding, Zxid(0), 0, {}});
    ensemble().start(id);
    ASSERT_TRUE(ensemble().await_agreement()) << id;
    EXPECT_EQ(membership(id).ensemble(), membership(2).ensemble()) << id;
  }
  EXPECT_TRUE(membership(1).votes());
}

}  // namespace
}  // namespace topod::replica
