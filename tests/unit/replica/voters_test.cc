// A list of voters in the configuration that is not the one under which the ensemble was founded.
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/replica/ensemble_driver.h"

namespace topod::replica {
namespace {

// Each of them makes `self` a majority in its own eyes.
void weigh_more(ReplicaConfig& config) {
  for (zab::PeerConfig& member : config.members) {
    if (member.id == config.self) member.weight = 5;
  }
}
void list_itself_alone(ReplicaConfig& config) {
  std::erase_if(config.members,
                [&](const zab::PeerConfig& member) { return member.id != config.self; });
}
void make_the_others_observers(ReplicaConfig& config) {
  for (zab::PeerConfig& member : config.members) member.observer = member.id != config.self;
}

struct Change {
  std::string name;
  void (*make)(ReplicaConfig&);
};
const Change kChanges[] = {{"AWeight", weigh_more},
                           {"FewerMembers", list_itself_alone},
                           {"Observers", make_the_others_observers}};

class OtherVoters : public testing::TestWithParam<Change> {};

// Of feature level 1, so that no configuration tells the voters.
TEST_P(OtherVoters, ThanThoseLoggedCountForNothing) {
  EnsembleDriver ensemble({.feature_level = 1});
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  for (int id = 1; id <= 3; ++id) ensemble.crash(id);
  GetParam().make(ensemble.config(1));
  ensemble.start(1);
  EXPECT_TRUE(ensemble.replica(1).zab().membership().differs());
  for (int ms = 0; ms < 3'000; ms += 10) {
    ensemble.advance(10);
    ASSERT_EQ(ensemble.replica(1).zab().role(), zab::Role::kLooking) << ms;
  }
  ensemble.start(2);
  ASSERT_TRUE(ensemble.await_agreement()) << "its vote counts as it did";
  ensemble.write(1, "/goes-on");
}

INSTANTIATE_TEST_SUITE_P(Voters, OtherVoters, testing::ValuesIn(kChanges),
                         [](const auto& test) { return test.param.name; });

TEST(Voters, ThatAllFilesAgreeOnDoNotReplaceThoseLogged) {
  EnsembleDriver ensemble({.feature_level = 1});
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  for (int id = 1; id <= 3; ++id) {
    ensemble.crash(id);
    ensemble.config(id).members[0].weight = 3;
  }
  for (int id = 2; id <= 3; ++id) ensemble.start(id);
  EXPECT_TRUE(ensemble.await_agreement());
}

}  // namespace
}  // namespace topod::replica
