// Members that change while the ensemble serves: requests that come twice, too late or too early,
// files that do not know of them, and members that run an older program.
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "tests/unit/replica/reconfiguration_fixture.h"

namespace topod::replica {
namespace {

// History 29: a member repeats a request that was carried out under the last leader, and undone
// since.
TEST_F(Reconfiguration, IsNotMadeAgainByARepeatedRequest) {
  found(3, 1);
  make_lead(3);
  std::string request;
  ensemble().set_filter([&](int, int, const peer::Message& message) {
    if (request.empty()) request = change_forwarded(message);
    return true;
  });
  const Client& client = ensemble().reconfigure(1, {4}, {});
  ASSERT_TRUE(ensemble().await([&] { return !client.answers.empty(); }));
  ASSERT_FALSE(request.empty());
  ASSERT_EQ(voters(3), (std::vector{1, 2, 3, 4}));
  ensemble().crash(3);
  ASSERT_TRUE(ensemble().await([&] { return is_settled(); }));
  ensemble().start(3);
  ASSERT_TRUE(ensemble().await_agreement());
  ensemble().advance(1'000);
  change({}, {4});
  bool is_repeated = false;
  size_t most = 0;
  ensemble().set_filter([&](int from, int, peer::Message& message) {
    if (from == 1 && message.has_forward() && !is_repeated) {
      message.mutable_forward()->add_entries(request);
      is_repeated = true;
    }
    most = std::max(most, in_force(ensemble().leader()));
    return true;
  });
  ensemble().write(1, "/another-request");
  ASSERT_TRUE(is_repeated);
  EXPECT_EQ(most, 1u) << "not even until it is evaluated";
  EXPECT_EQ(voters(1), (std::vector{1, 2, 3}));
}

// History 30: the session has moved before the request is evaluated.
TEST_F(Reconfiguration, WithoutEffectLeavesNoTrace) {
  found(3, 2);
  make_lead(3);
  change_in_vain({4, 5}, {});
  size_t most = 0;
  ensemble().set_filter([&](int, int, const peer::Message&) {
    most = std::max(most, in_force(3));
    return true;
  });
  ensemble().run();
  EXPECT_EQ(most, 2u) << "it is in force until it is evaluated";
  for (const int member : {1, 2, 3, 4, 5}) {
    EXPECT_EQ(in_force(member), 1u) << member;
    EXPECT_EQ(voters(member), (std::vector{1, 2, 3})) << member;
  }
}

// History 31: a data directory that is replaced meanwhile has to wait.
TEST_F(Reconfiguration, IsOneAtATime) {
  found(3, 2);
  make_lead(3);
  ensemble().set_filter(
      [&](int, int to, const peer::Message& message) { return to > 2 || !has_change(message); });
  (void)ensemble().reconfigure(3, {4}, {2});
  ensemble().run();
  ASSERT_EQ(in_force(3), 2u);
  const Client& second = ensemble().reconfigure(3, {5}, {});
  ensemble().crash(1);
  ensemble().wipe(1);
  ensemble().start(1);
  ensemble().advance(300);
  EXPECT_EQ(in_force(3), 2u);
  ensemble().set_filter({});
  ASSERT_TRUE(ensemble().await([&] { return !second.answers.empty(); }));
  EXPECT_EQ(second.answers[0].error, ErrorCode::kReconfigInProgress);
  ASSERT_TRUE(ensemble().await([&] { return membership(1).votes(); }));
}

// A server that is upgraded serves some ticks before its members are in the state.
TEST(FirstConfiguration, IsAwaitedByARequestForTheNext) {
  EnsembleDriver ensemble({.voters = 1, .guests = 1});
  ensemble.config(1).skip_acl = true;
  ensemble.config(1).feature_level = state::kFirstFeatureLevel;
  ensemble.start(1);
  ASSERT_TRUE(ensemble.await_leader());
  ensemble.crash(1);
  ensemble.config(1).feature_level = state::kFeatureLevel;
  ensemble.start(1);
  ASSERT_TRUE(ensemble.await_leader());
  const EnsembleDriver::Client& client = ensemble.reconfigure(1, {2}, {});
  ensemble.run();
  EXPECT_TRUE(client.answers.empty());
  ASSERT_TRUE(ensemble.await([&] { return !client.answers.empty(); }));
  EXPECT_EQ(client.answers[0].error, ErrorCode::kNewConfigNoQuorum) << "that server is not there";
}

// Its client has been answered because the others have the CONFIRM on their disks.
TEST_F(Reconfiguration, MayFollowAnotherThatTheLeadersOwnDiskHasNotConfirmed) {
  found(3, 2);
  const int leader = ensemble().leader();
  const int follower = leader == 1 ? 2 : 1;
  ensemble().set_filter([&](int from, int, const peer::Message& message) {
    if (from == leader && has_confirmation(message)) ensemble().hold_flushes(leader, true);
    return true;
  });
  const Client& first = ensemble().reconfigure(follower, {4}, {});
  ASSERT_TRUE(ensemble().await([&] { return !first.answers.empty(); }));
  ASSERT_EQ(first.answers[0].error, ErrorCode::kOk);
  ensemble().set_filter({});
  const Client& second = ensemble().reconfigure(follower, {5}, {});
  ensemble().run();
  ensemble().hold_flushes(leader, false);
  ASSERT_TRUE(ensemble().await([&] { return !second.answers.empty(); }));
  EXPECT_EQ(second.answers[0].error, ErrorCode::kOk);
}

// History 32: the founder has lost its disk, and its file still names nobody else.
TEST_F(Reconfiguration, CallsBackAFounderThatHasForgottenIt) {
  found(1, 2);
  change({2, 3}, {});
  ensemble().crash(1);
  ensemble().wipe(1);
  ensemble().isolate(1);
  ensemble().start(1);
  ensemble().advance(2'000);
  ASSERT_EQ(membership(1).ensemble(), EnsembleId{}) << "it has founded another ensemble";
  ensemble().rejoin(1);
  ASSERT_TRUE(ensemble().await([&] { return membership(1).votes(); }));
  EXPECT_EQ(voters(1), (std::vector{1, 2, 3}));
}

// History 34: one of three is left alone, and its file still names three. If its tree is damaged,
// only FOUNDING in its log tells that nobody else has the data.
TEST_F(Reconfiguration, IsToldToAStartWithDamagedFiles) {
  found(3, 0);
  make_lead(3);
  change({}, {1, 2});
  ensemble().advance(1'000);
  std::vector<uint32_t> founders;
  for (const LogRecord& record : ensemble().log(3)) {
    if (record.kind != LogRecordKind::kFounding) continue;
    entry::Founding founding;
    ASSERT_TRUE(founding.ParseFromString(record.payload));
    founders.clear();
    for (const auto& voter : founding.voters()) founders.push_back(voter.server());
  }
  EXPECT_EQ(founders, (std::vector<uint32_t>{3}));
}

// ---- older programs --------------------------------------------------------------------------

// Three founders, of whom some know nothing of members that change.
class ReconfigurationOfOldPrograms : public testing::Test {
 protected:
  void found(const std::vector<int>& old) {
    for (int id = 1; id <= ensemble_.size(); ++id) {
      ensemble_.config(id).feature_level = zab::kConfigurationLevel;
      ensemble_.config(id).skip_acl = true;
    }
    for (const int id : old) ensemble_.config(id).feature_level = state::kFirstFeatureLevel;
    ensemble_.start_all();
    ASSERT_TRUE(ensemble_.await_agreement());
    ASSERT_EQ(ensemble_.leader(), 3);
    ensemble_.advance(2'000);
  }
  void upgrade(int id) {
    ensemble_.crash(id);
    ensemble_.config(id).feature_level = zab::kConfigurationLevel;
    ensemble_.start(id);
    ASSERT_TRUE(ensemble_.await_agreement());
  }
  [[nodiscard]] bool has_configuration(int id) {
    return ensemble_.replica(id).zab().membership().has_configuration();
  }
  // Asks the leader, and waits for the answer.
  [[nodiscard]] ErrorCode remove(int id) {
    const EnsembleDriver::Client& client = ensemble_.reconfigure(ensemble_.leader(), {}, {id});
    EXPECT_TRUE(ensemble_.await([&] { return !client.answers.empty(); }));
    return client.answers.empty() ? ErrorCode::kSystemError : client.answers[0].error;
  }

  EnsembleDriver ensemble_;
};

// History 11: one member runs an old program. To it the entry would mean nothing, and it would go
// on counting the old members.
TEST_F(ReconfigurationOfOldPrograms, WaitsForTheLastOfThem) {
  found({1});
  EXPECT_EQ(remove(2), ErrorCode::kReconfigDisabled);
  EXPECT_FALSE(has_configuration(3));
  upgrade(1);
  ASSERT_TRUE(ensemble_.await([&] { return has_configuration(1); }));
  ensemble_.advance(1'000);
  EXPECT_EQ(remove(2), ErrorCode::kOk);
}

// History 35: a new program leads the ensemble that it has founded with two old ones. Its fresh
// state must not begin with more than they know.
TEST_F(ReconfigurationOfOldPrograms, IsNoPartOfWhatTheyFound) {
  found({1, 2});
  for (int id = 1; id <= 3; ++id) {
    EXPECT_EQ(ensemble_.replica(id).state().feature_level, state::kFirstFeatureLevel) << id;
    EXPECT_FALSE(has_configuration(id)) << id;
  }
  ensemble_.write(1, "/evaluated-alike");
  EXPECT_TRUE(ensemble_.await_agreement());
}

// History 21: one that is lost for good must not keep the others from removing it.
TEST_F(ReconfigurationOfOldPrograms, NeedsNoMemberThatHasBeenAwayForTenMinutes) {
  found({1, 2, 3});
  for (const int member : {1, 2, 3}) ensemble_.crash(member);
  for (const int member : {1, 2}) {
    ensemble_.config(member).feature_level = zab::kConfigurationLevel;
    ensemble_.start(member);
  }
  ensemble_.advance(9 * 60'000);
  EXPECT_EQ(ensemble_.replica(1).state().feature_level, state::kFirstFeatureLevel);
  ensemble_.advance(2 * 60'000);
  ASSERT_EQ(ensemble_.replica(1).state().feature_level, zab::kConfigurationLevel);
  EXPECT_EQ(remove(3), ErrorCode::kOk);
}

}  // namespace
}  // namespace topod::replica
