// Members that join a leader which has a quorum already.
#include <gtest/gtest.h>

#include "tests/unit/replica/ensemble_driver.h"

namespace topod::replica {
namespace {

EnsembleDriver::Options one_observer() {
  EnsembleDriver::Options options;
  options.observers = 1;
  return options;
}
constexpr int kObserver = 4;

// As an older binary would say, or one with a longer memory. The driver's message is its own.
peer::FollowerInfo* info_of(int from, int who, const peer::Message& message) {
  if (from != who || !message.has_follower_info()) return nullptr;
  return const_cast<peer::Message&>(message).mutable_follower_info();
}

TEST(Joining, AServerThatDoesNotKnowTheFeatureLevelIsKeptOut) {
  EnsembleDriver ensemble(one_observer());
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  const int leader = ensemble.leader();
  ASSERT_TRUE(ensemble.await([&] {
    return ensemble.replica(leader).state().feature_level == state::kFeatureLevel;
  })) << "everybody is here";
  const Epoch epoch = ensemble.replica(leader).zab().leading()->epoch();
  ensemble.crash(kObserver);
  bool is_old = true;
  ensemble.set_filter([&](int from, int, const peer::Message& message) {
    peer::FollowerInfo* info = info_of(from, kObserver, message);
    if (info != nullptr && is_old) info->set_feature_level(state::kFeatureLevel - 1);
    return true;
  });
  ensemble.start(kObserver);
  ensemble.advance(2'000);
  EXPECT_FALSE(ensemble.replica(kObserver).serving());
  EXPECT_FALSE(ensemble.replica(leader).zab().leading()->learners().contains(ServerId(kObserver)));
  EXPECT_EQ(ensemble.replica(leader).zab().leading()->epoch(), epoch)
      << "the others are not disturbed";
  is_old = false;
  EXPECT_TRUE(ensemble.await_agreement()) << "it has been upgraded";
}

// It comes when a quorum has promised already, every time.
TEST(Joining, AnObserverThatHasAcceptedALaterEpochIsBroughtBackByAHigherOne) {
  EnsembleDriver ensemble(one_observer());
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  const uint32_t later = ensemble.replica(ensemble.leader()).zab().leading()->epoch().value() + 5;
  ensemble.crash(kObserver);
  ensemble.set_filter([&](int from, int to, const peer::Message& message) {
    peer::FollowerInfo* info = info_of(from, kObserver, message);
    if (info == nullptr) return true;
    info->set_accepted_epoch(later);
    const zab::Leader* now = ensemble.replica(to).zab().leading();
    return now == nullptr || now->established();
  });
  ensemble.start(kObserver);
  ASSERT_TRUE(ensemble.await([&] { return ensemble.replica(kObserver).serving(); }));
  EXPECT_GT(ensemble.replica(ensemble.leader()).zab().leading()->epoch(), Epoch(later));
}

// How many configurations a member asks, and whether a restart would find the same.
size_t in_force(EnsembleDriver& ensemble, int member) {
  return ensemble.replica(member).zab().membership().in_force().all().size();
}
bool is_settled(EnsembleDriver& ensemble, int member) {
  return ensemble.replica(member).zab().membership().is_settled();
}
bool votes(EnsembleDriver& ensemble, int member) {
  return ensemble.replica(member).zab().membership().votes();
}

void replace_disk(EnsembleDriver& ensemble, int member) {
  ensemble.crash(member);
  ensemble.wipe(member);
  ensemble.start(member);
}

// What is in memory moves on while the log is read: who was brought only to its beginning would run
// after it.
TEST(Joining, WhoIsFarBehindIsSentTheLogUpToTheMiddleOfWhatIsInMemory) {
  EnsembleDriver ensemble;
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  const int leader = ensemble.leader();
  EnsembleDriver::Client& client = ensemble.connect(leader);
  ensemble.run();
  const std::string data(1'000'000, 'x');
  for (int32_t i = 1; i <= 24; ++i) {
    ensemble.create(client, i, "/" + std::to_string(i), CreateMode::kPersistent, data);
    ensemble.run();
  }
  replace_disk(ensemble, leader == 1 ? 2 : 1);
  ASSERT_TRUE(ensemble.await_agreement());
  ASSERT_FALSE(ensemble.history_reads.empty());
  const zab::History& history = ensemble.replica(leader).zab().history();
  const size_t above =
      history.proposals().size() - history.first_above(ensemble.history_reads.back().through);
  EXPECT_GT(above, 4U);
  EXPECT_LT(above, history.proposals().size() - 4);
}

TEST(Joining, AMemberThatLostItsDiskTwiceCountsByItsLastDirectory) {
  EnsembleDriver ensemble;
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  const int leader = ensemble.leader();
  const int wiped = leader == 1 ? 2 : 1;
  for (int times = 0; times < 2; ++times) {
    replace_disk(ensemble, wiped);
    ASSERT_TRUE(ensemble.await([&] { return votes(ensemble, wiped); }));
    ASSERT_TRUE(ensemble.await_agreement());
  }
  ensemble.crash(leader);
  EXPECT_TRUE(ensemble.await_leader()) << "two of three are there";
}

// Both are due at once, and each is a change of members.
TEST(Joining, ADiskThatIsReplacedBeforeTheFirstConfigurationIsAdmittedByItOrBehindIt) {
  EnsembleDriver::Options options;
  options.feature_level = zab::kConfigurationLevel;
  EnsembleDriver ensemble(options);
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await([&] { return ensemble.replica(1).state().members.size() == 3; }));
  ASSERT_FALSE(ensemble.replica(1).zab().membership().has_configuration());
  replace_disk(ensemble, 1);
  ASSERT_TRUE(ensemble.await([&] {
    return votes(ensemble, 1) && ensemble.replica(1).zab().membership().has_configuration();
  }));
}

// Until then it asks for a quorum with the old directory and for one with the new.
TEST(Joining, AnAdmissionIsSettledOnceARestartWouldFindItCommitted) {
  EnsembleDriver ensemble({.feature_level = state::kFirstFeatureLevel});
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  const int leader = ensemble.leader();
  const int wiped = leader == 1 ? 2 : 1;
  const int other = 6 - leader - wiped;
  bool is_held = false;  // the disk, from when the admission is applied
  ensemble.set_filter([&](int from, int to, const peer::Message& message) {
    if (from == leader && to == other && message.has_commit() && in_force(ensemble, other) == 2) {
      ensemble.hold_flushes(other, true);
      is_held = true;
    }
    return true;
  });
  replace_disk(ensemble, wiped);
  ASSERT_TRUE(ensemble.await([&] { return is_held; }));
  ensemble.advance(100);
  EXPECT_EQ(in_force(ensemble, other), 1u);
  EXPECT_FALSE(is_settled(ensemble, other));
  ensemble.hold_flushes(other, false);
  ensemble.run();
  EXPECT_TRUE(is_settled(ensemble, other));
  ensemble.crash(other);
  ensemble.isolate(other);
  ensemble.start(other);
  EXPECT_EQ(in_force(ensemble, other), 1u);
  EXPECT_TRUE(is_settled(ensemble, other));
}

// Its own history ends before the admission: it votes for a directory that it does not know.
TEST(Joining, AMemberThatWasAwayDuringAnAdmissionElectsTheAdmitted) {
  EnsembleDriver::Options options;
  options.voters = 5;
  EnsembleDriver ensemble(options);
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  ASSERT_EQ(ensemble.leader(), 5);
  ensemble.crash(1);
  replace_disk(ensemble, 4);
  ASSERT_TRUE(ensemble.await([&] { return votes(ensemble, 4); }));
  ASSERT_TRUE(ensemble.await_agreement());
  for (const int member : {2, 3, 4, 5}) ensemble.crash(member);
  for (const int member : {1, 2, 4}) ensemble.start(member);
  EXPECT_TRUE(ensemble.await_leader()) << "three of five are there";
  EXPECT_EQ(ensemble.leader(), 4);
}

// It has the admission and the best history, and would ask for the lost directory for ever.
// From the next feature level on, a CONFIRM in the log tells.
TEST(Joining, WhoHasAnAdmissionButNotTheNewsHearsFromOthersThatItIsCommitted) {
  EnsembleDriver::Options options;
  options.feature_level = state::kFirstFeatureLevel;
  EnsembleDriver ensemble(options);
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  ASSERT_EQ(ensemble.leader(), 3);
  ensemble.set_filter([&](int from, int to, const peer::Message&) {
    return from != 3 || to != 2 || !ensemble.is_up(2) || in_force(ensemble, 2) == 1;
  });
  replace_disk(ensemble, 1);
  ASSERT_TRUE(ensemble.await([&] { return votes(ensemble, 1) && is_settled(ensemble, 1); }));
  ASSERT_EQ(in_force(ensemble, 2), 2u);
  ASSERT_GE(ensemble.replica(2).zab().history().last_zxid(),
            ensemble.replica(1).zab().history().last_zxid());
  ensemble.crash(3);
  EXPECT_TRUE(ensemble.await_leader()) << "two of three are there";
}

// An operator who reads that a member votes again may stop another one.
TEST(Joining, AMemberVotesForGoodOnceItsAdmissionIsCommitted) {
  EnsembleDriver ensemble;
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  ASSERT_EQ(ensemble.leader(), 3);
  ensemble.hold_flushes(2, true);
  replace_disk(ensemble, 1);
  ASSERT_TRUE(ensemble.await([&] { return in_force(ensemble, 3) == 2; }));
  const zab::Membership& membership = ensemble.replica(3).zab().membership();
  const InstanceId& directory = ensemble.config(1).instance;
  EXPECT_TRUE(membership.counts(ServerId(1), directory));
  EXPECT_FALSE(membership.has_admitted(ServerId(1), directory));
  ensemble.hold_flushes(2, false);
  EXPECT_TRUE(ensemble.await([&] { return membership.has_admitted(ServerId(1), directory); }));
}

// The admission comes behind the snapshot: it is in the log, and not yet that it is committed.
TEST(Joining, AnAdmissionBehindASnapshotIsInForceAfterARestart) {
  constexpr int kAway = 2;
  constexpr int kWiped = 1;
  EnsembleDriver::Options options;
  options.voters = 5;
  options.feature_level = state::kFirstFeatureLevel;
  options.readable_transactions = 0;
  EnsembleDriver ensemble(options);
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  ensemble.crash(kAway);
  for (int i = 0; i < 10; ++i) ensemble.write(ensemble.leader(), "/missed" + std::to_string(i));
  // Nobody remembers what it misses.
  for (const int member : {1, 3, 4, 5}) ensemble.crash(member);
  for (const int member : {1, 3, 4, 5}) ensemble.start(member);
  ASSERT_TRUE(ensemble.await_agreement());
  bool is_held = true;  // the end of the snapshot, and what follows it
  ensemble.set_filter([&](int, int to, const peer::Message& message) {
    return to != kAway || !message.has_snapshot_end() || !is_held;
  });
  ensemble.start(kAway);
  ensemble.run();
  replace_disk(ensemble, kWiped);
  ASSERT_TRUE(ensemble.await([&] { return votes(ensemble, kWiped); }, 300));
  const Zxid admitted = ensemble.replica(kWiped).state().applied;
  ensemble.hold_flushes(kAway, true);
  is_held = false;
  ensemble.run();
  ensemble.flush(kAway);
  ensemble.run();
  ASSERT_GE(ensemble.replica(kAway).state().applied, admitted);
  EXPECT_FALSE(is_settled(ensemble, kAway));
  ensemble.crash(kAway);
  ensemble.isolate(kAway);
  ensemble.start(kAway);
  EXPECT_EQ(in_force(ensemble, kAway), 2u) << "that is what the disk says";
}

// Until then it may be the leader who lacks something; and it needs nobody but the other one.
TEST(Joining, ABetterHistoryIsLeftAloneUntilOthersHavePromisedAndEndsNoReign) {
  constexpr int kBetter = 1;
  constexpr int kOther = 2;
  EnsembleDriver ensemble;
  bool has_answered = false;
  bool is_held = true;  // the other one's promise
  bool is_touched = false;
  ensemble.set_filter([&](int from, int to, peer::Message& message) {
    if (from == kBetter && message.has_ack_epoch() && is_held) {
      peer::AckEpoch& ack = *message.mutable_ack_epoch();
      ack.set_current_epoch(99);
      ack.set_last_zxid(make_zxid(Epoch(99), 1).value());
      has_answered = true;
    }
    is_touched |= to == kBetter && is_held &&
                  (message.has_truncate() || message.has_propose() || message.has_new_leader());
    return from != kOther || !message.has_ack_epoch() || !is_held;
  });
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await([&] { return has_answered; }));
  ensemble.advance(500);
  EXPECT_FALSE(is_touched);
  EXPECT_NE(ensemble.replica(3).zab().leading(), nullptr);
  EXPECT_EQ(ensemble.leader(), 0);
  is_held = false;
  ensemble.expect_nonsense();  // what it is told to cut off is not there
  ensemble.run();
  ensemble.heal(kBetter, 3);
  EXPECT_TRUE(ensemble.await_agreement());
  EXPECT_EQ(ensemble.leader(), 3);
}

}  // namespace
}  // namespace topod::replica
