#include "server/zab/election.h"

#include <optional>

#include <gtest/gtest.h>

#include "proto/limits.h"

namespace topod::zab {
namespace {

peer::Notification looking(uint64_t round, Zxid zxid, std::optional<uint32_t> vote) {
  peer::Notification notification;
  notification.set_round(round);
  notification.set_last_zxid(zxid.value());
  notification.set_eligible(true);
  if (vote) notification.set_vote(*vote);
  return notification;
}

constexpr InstanceId kDirectory = {7};
Quorums voters(std::initializer_list<uint32_t> ids) {
  std::vector<Voter> all;
  for (const uint32_t id : ids) all.push_back({ServerId(id), 1, 0, kDirectory});
  return Quorums({Quorum(all)});
}

// 0 is a server, and no vote is not one for it.
TEST(Election, ServerZeroIsElectedByThoseWhoVoteForIt) {
  const Quorums quorums = voters({0, 1, 2});
  Election election(ServerId(0), kDirectory, quorums);
  election.look({Epoch(1), Zxid(9), true, 0, ServerId(0)}, Election::Part::kCandidate, 0);
  EXPECT_EQ(election.vote(), ServerId(0));
  const int64_t later_ms = limits::kElectionSettleMs;
  election.on_notification(ServerId(1), kDirectory,
                           looking(election.round(), Zxid(1), std::nullopt), 0);
  EXPECT_FALSE(election.won(later_ms));
  election.on_notification(ServerId(1), kDirectory, looking(election.round(), Zxid(1), 0), 0);
  EXPECT_TRUE(election.won(later_ms));
}

TEST(Election, OthersVoteForServerZeroIfItsHistoryIsTheBest) {
  const Quorums quorums = voters({0, 1, 2});
  Election election(ServerId(2), kDirectory, quorums);
  election.look({Epoch(0), Zxid(1), true, 0, ServerId(2)}, Election::Part::kCandidate, 0);
  election.on_notification(ServerId(0), kDirectory, looking(election.round(), Zxid(9), 0), 0);
  EXPECT_EQ(election.vote(), ServerId(0));
}

// Only who wants to lead must know who counts; it may have learned of an admission before others.
TEST(Election, WhoSaysThatItMayLeadIsElectedAlsoByThoseWhoDoNotKnowItsDirectory) {
  const Quorums quorums = voters({1, 2, 3});
  Election election(ServerId(2), kDirectory, quorums);
  election.look({Epoch(0), Zxid(1), true, 0, ServerId(2)}, Election::Part::kCandidate, 0);
  const uint64_t later = election.round() + 5;
  election.on_notification(ServerId(3), {9}, looking(later, Zxid(9), 3), 0);
  EXPECT_EQ(election.vote(), ServerId(3));
  EXPECT_EQ(election.round(), later) << "else they would never meet";
}

TEST(Election, VotesFromOtherDirectoriesThanTheAdmittedAreNotCounted) {
  const Quorums quorums = voters({1, 2, 3});
  Election election(ServerId(3), kDirectory, quorums);
  election.look({Epoch(1), Zxid(9), true, 0, ServerId(3)}, Election::Part::kCandidate, 0);
  const int64_t later_ms = limits::kElectionSettleMs;
  election.on_notification(ServerId(1), {9}, looking(election.round(), Zxid(1), 3), 0);
  EXPECT_FALSE(election.won(later_ms));
  election.on_notification(ServerId(2), kDirectory, looking(election.round(), Zxid(1), 3), 0);
  EXPECT_TRUE(election.won(later_ms));
}

TEST(Election, ASlowDiskDecidesOnlyAfterABetterVoterHasHadTimeToStand) {
  const Quorums quorums = voters({1, 2, 3});
  Election election(ServerId(2), kDirectory, quorums);
  election.look({Epoch(0), Zxid(5), true, 0, ServerId(2)}, Election::Part::kCandidate, 0);
  peer::Notification supporter = looking(election.round(), Zxid(1), 2);
  supporter.set_has_slow_disk(true);
  election.on_notification(ServerId(1), kDirectory, supporter, 0);
  EXPECT_TRUE(election.won(0));

  peer::Notification better = looking(election.round(), Zxid(6), std::nullopt);
  better.set_eligible(false);
  election.on_notification(ServerId(3), kDirectory, better, 0);
  EXPECT_FALSE(election.won(limits::kElectionSettleMs));
  EXPECT_TRUE(election.won(limits::kElectionPatienceMs / 2));

  supporter.set_has_slow_disk(false);
  election.on_notification(ServerId(1), kDirectory, supporter, 0);
  EXPECT_TRUE(election.won(0));
}

// It would promise one epoch after another to a server that can never lead.
TEST(Election, WhoHasLeftHelpsOnlyThoseWhoHaveHeardOfIt) {
  const Quorums quorums = voters({1, 2, 3});
  Election election(ServerId(4), kDirectory, quorums);
  election.look({Epoch(3), Zxid(5), true, 0, ServerId(4)}, Election::Part::kGuest, 0);
  election.on_notification(ServerId(1), kDirectory, looking(election.round(), Zxid(4), 1), 0);
  EXPECT_EQ(election.vote(), std::nullopt);
  election.on_notification(ServerId(2), kDirectory, looking(election.round(), Zxid(5), 2), 0);
  EXPECT_EQ(election.vote(), ServerId(2)) << "though its epoch is an earlier one";
}

// As it goes over the wire: earlier versions write 0 for nobody, which is nothing at all.
TEST(Election, AVoteForServerZeroIsNotNobodys) {
  peer::Notification nobody;
  ASSERT_TRUE(nobody.ParseFromString(looking(0, Zxid(), std::nullopt).SerializeAsString()));
  EXPECT_FALSE(nobody.has_vote());
  peer::Notification zero;
  ASSERT_TRUE(zero.ParseFromString(looking(0, Zxid(), 0).SerializeAsString()));
  EXPECT_TRUE(zero.has_vote());
}

}  // namespace
}  // namespace topod::zab
