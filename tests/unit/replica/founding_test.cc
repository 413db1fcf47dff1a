// Files that say something else than the data, and ensembles that must not serve beside another.
#include <gtest/gtest.h>

#include <vector>

#include "tests/unit/replica/reconfiguration_fixture.h"

namespace topod::replica {
namespace {

std::vector<zab::PeerConfig> file_of(const std::vector<int>& voters) {
  std::vector<zab::PeerConfig> lines;
  for (const int id : voters) {
    lines.push_back({.id = ServerId(static_cast<uint32_t>(id)), .lines = server_line(id) + "\n"});
  }
  return lines;
}

const zab::Membership& membership_of(EnsembleDriver& ensemble, int id) {
  return ensemble.replica(id).zab().membership();
}

void restart_with(EnsembleDriver& ensemble, int id, const std::vector<int>& voters) {
  if (ensemble.is_up(id)) ensemble.crash(id);
  ensemble.config(id).members = file_of(voters);
  ensemble.start(id);
}

TEST(NewEnsemble, ServesOnlyWithItsFeatureLevelAndConfiguration) {
  for (const int voters : {1, 3}) {
    EnsembleDriver ensemble({.voters = voters});
    ensemble.start_all();
    ASSERT_TRUE(ensemble.await([&] { return ensemble.replica(1).serving(); })) << voters;
    EXPECT_EQ(ensemble.replica(1).state().feature_level, state::kFeatureLevel);
    const Zxid version = membership_of(ensemble, 1).version();
    ensemble.advance(5'000);
    EXPECT_EQ(membership_of(ensemble, 1).version(), version);
  }
}

TEST(NewEnsemble, ServesInTheEndThoughAnObserverNeverStarts) {
  EnsembleDriver ensemble({.observers = 1});
  for (const int id : {1, 2, 3}) ensemble.start(id);
  ASSERT_TRUE(ensemble.await_agreement());
  EXPECT_EQ(ensemble.replica(1).state().feature_level, state::kFirstFeatureLevel);
}

using Founding = Reconfiguration;

TEST_F(Founding, IsNotDoneAgainByFormerMembersThatAreCalledInTime) {
  found(3, 1);
  change({4}, {1, 2, 3});
  ASSERT_TRUE(ensemble().await([&] { return ensemble().leader() == 4; }));
  split({4});
  for (const int id : {1, 2, 3}) {
    ensemble().crash(id);
    ensemble().wipe(id);
    ensemble().config(id).fresh_ensemble = EnsembleId(999);
    ensemble().config(id).can_be_called = true;
  }
  for (const int id : {1, 2, 3}) ensemble().start(id);
  ensemble().advance(4'000);
  ensemble().heal(2, 4);
  ensemble().advance(8'000);
  EXPECT_FALSE(ensemble().replica(1).serving());
  unite();
  ASSERT_TRUE(ensemble().await_agreement());
  EXPECT_EQ(membership(1).ensemble(), membership(4).ensemble());
}

TEST(FirstStart, OfSeveralWhomNobodyCallsFoundsAnEnsemble) {
  EnsembleDriver ensemble;
  for (const int id : {1, 2, 3}) ensemble.config(id).can_be_called = true;
  ensemble.start_all();
  EXPECT_TRUE(ensemble.await_agreement());
}

TEST(FirstStart, GoesOnWhenAWrongLineIsPutRight) {
  EnsembleDriver ensemble({.voters = 4});
  for (const int id : {1, 2}) restart_with(ensemble, id, {1, 2, 4});
  ensemble.advance(1'000);
  for (const int id : {1, 2, 3}) restart_with(ensemble, id, {1, 2, 3});
  EXPECT_TRUE(ensemble.await_agreement());
}

TEST(EditedFiles, ChangeNoVoterBeforeThereIsAConfiguration) {
  EnsembleDriver ensemble({.voters = 3, .guests = 2, .feature_level = 1});
  for (const int id : {1, 2, 3}) ensemble.start(id);
  ASSERT_TRUE(ensemble.await_agreement());
  for (const int id : {4, 1, 2, 5, 3}) {
    restart_with(ensemble, id, {1, 2, 3, 4, 5});
    ASSERT_TRUE(ensemble.await_agreement()) << id;
    ensemble.write(id, "/by-" + std::to_string(id));
    EXPECT_TRUE(membership_of(ensemble, id).differs());
  }
  for (const int id : {1, 2}) ensemble.crash(id);
  ensemble.advance(3'000);
  EXPECT_EQ(ensemble.leader(), 0) << "three of five, and one of three";
}

class SingleServers : public testing::Test {
 protected:
  void serve_alone(int id) {
    restart_with(ensemble_, id, {});
    ASSERT_TRUE(ensemble_.await([&] { return ensemble_.replica(id).serving(); }));
    ensemble_.write(id, "/of-" + std::to_string(id));
    ensemble_.crash(id);
  }

  EnsembleDriver ensemble_;
};

TEST_F(SingleServers, ServeWithOthersWhenAllHaveAnswered) {
  serve_alone(2);
  ensemble_.config(2).newly_listed = {ServerId(1), ServerId(3)};
  for (const int id : {1, 2}) restart_with(ensemble_, id, {1, 2, 3});
  ensemble_.advance(8'000);
  EXPECT_EQ(ensemble_.leader(), 0);
  ensemble_.start(3);
  ASSERT_TRUE(ensemble_.await([&] { return membership_of(ensemble_, 3).votes(); }));
  EXPECT_TRUE(ensemble_.has(3, "/of-2"));
  EXPECT_EQ(membership_of(ensemble_, 3).voters().size(), 3u);
}

TEST_F(SingleServers, DoNotServeBesideAnotherWithDataOfItsOwn) {
  for (const int id : {1, 2}) serve_alone(id);
  ensemble_.cut(1, 2);
  for (const int id : {1, 2, 3}) restart_with(ensemble_, id, {1, 2, 3});
  ensemble_.advance(8'000);
  for (const int id : {1, 2, 3}) EXPECT_FALSE(ensemble_.replica(id).serving()) << id;
  ensemble_.crash(1);
  ensemble_.wipe(1);
  ensemble_.start(1);
  ensemble_.heal(1, 2);
  ASSERT_TRUE(ensemble_.await_agreement());
  EXPECT_TRUE(ensemble_.has(1, "/of-2"));
}

}  // namespace
}  // namespace topod::replica
