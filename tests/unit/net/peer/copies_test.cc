// Two processes with the same data directory id: which of them is told that it is a copy.
#include "server/net/peer/copies.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/net/peer/world.h"

namespace topod::net {
namespace {

using testing::HasSubstr;

// The parameter is the member that is copied: the higher id has the last word in a handshake.
class CopiedMember : public testing::TestWithParam<uint32_t> {
 protected:
  [[nodiscard]] static uint32_t witness_id() { return 3 - GetParam(); }

  PeerNode& start_process(bool is_at_address, std::string& told) {
    PeerOptions options = world_.options(GetParam());
    if (!is_at_address) options.listen = {{"127.0.0.1", 0}};
    options.called_a_copy = [&told](const std::string& why) { told = why; };
    return world_.start(std::move(options));
  }
  [[nodiscard]] bool await_link(PeerNode& witness, PeerNode& process) {
    return world_.run_until(
        [&] { return witness.told.linked(GetParam()) && process.told.linked(witness_id()); });
  }
  void expect_only_refusals(PeerNode& second) {
    ASSERT_TRUE(world_.run_until([&] { return second.mesh.refusals().count > 2; }));
    EXPECT_THAT(second.mesh.refusals().last, HasSubstr("stop one of the two"));
    EXPECT_EQ(told_first_, "");
    EXPECT_EQ(told_second_, "");
  }

  std::string told_first_;
  std::string told_second_;
  PeerWorld world_{2};
};

INSTANTIATE_TEST_SUITE_P(Either, CopiedMember, testing::Values(1U, 2U));

TEST_P(CopiedMember, TheCopyIsToldAndStaysRefusedWhenTheOriginalIsGone) {
  PeerNode& witness = world_.start(witness_id());
  PeerNode& original = start_process(true, told_first_);
  ASSERT_TRUE(await_link(witness, original));
  PeerNode& copy = start_process(false, told_second_);
  ASSERT_TRUE(world_.run_until([&] { return !told_second_.empty(); }));
  EXPECT_THAT(told_second_, HasSubstr("runs on a copy"));
  EXPECT_THAT(witness.mesh.refusals().last, HasSubstr("runs on a copy"));
  EXPECT_EQ(told_first_, "");
  EXPECT_EQ(original.mesh.refusals().count, 0U) << "the probe does not disturb it";
  EXPECT_EQ(original.told.disconnected, 0);

  original.mesh.stop();
  ASSERT_TRUE(world_.run_until([&] { return !witness.told.linked(GetParam()); }));
  const uint64_t refusals = copy.mesh.refusals().count;
  ASSERT_TRUE(world_.run_until([&] { return copy.mesh.refusals().count > refusals + 1; }));
  EXPECT_EQ(copy.told.connected, 0);
}

// The copy has started first, or has taken over the address of an original that still runs.
TEST_P(CopiedMember, NobodyIsToldIfLinkAndAddressDisagree) {
  PeerNode& witness = world_.start(witness_id());
  PeerNode& first = start_process(false, told_first_);
  ASSERT_TRUE(await_link(witness, first));
  PeerNode& second = start_process(true, told_second_);
  expect_only_refusals(second);
  first.mesh.stop();
  EXPECT_TRUE(await_link(witness, second));
}

TEST_P(CopiedMember, NobodyIsToldIfTheAddressDoesNotAnswer) {
  PeerNode& witness = world_.start(witness_id());
  ASSERT_TRUE(await_link(witness, start_process(false, told_first_)));
  expect_only_refusals(start_process(false, told_second_));
}

TEST_P(CopiedMember, NobodyIsToldIfOnlyAnOutdatedAddressAnswers) {
  PeerOptions options = world_.options(witness_id());
  std::vector<HostPort>& addresses = options.members.front().addresses;
  addresses.insert(addresses.begin(), {"127.0.0.1", 0});
  PeerNode& witness = world_.start(std::move(options));
  ASSERT_TRUE(await_link(witness, start_process(true, told_first_)));
  expect_only_refusals(start_process(false, told_second_));
}

// The ensemble has agreed on the address of a copy, and a file still names that of the original.
TEST_P(CopiedMember, NobodyIsToldIfBothAnswerAtAKnownAddress) {
  PeerNode& first = start_process(false, told_first_);
  PeerOptions options = world_.options(witness_id());
  std::vector<HostPort>& addresses = options.members.front().addresses;
  addresses.insert(addresses.begin(), {"127.0.0.1", first.mesh.ports().front()});
  PeerNode& witness = world_.start(std::move(options));
  ASSERT_TRUE(await_link(witness, first));
  expect_only_refusals(start_process(true, told_second_));
}

TEST(PeerCopies, AProbeThatBeganEarlierSaysNothingAboutAProcess) {
  PeerCopies copies;
  EXPECT_EQ(copies.suspect(2, 0), PeerCopies::Verdict::kPending);
  ASSERT_TRUE(copies.begin_probe());
  EXPECT_EQ(copies.suspect(3, 1), PeerCopies::Verdict::kPending);
  copies.end_probe(1, 1);
  EXPECT_TRUE(copies.is_copy(2));
  EXPECT_FALSE(copies.is_copy(3)) << "it may be the restart of the process that answered";
  EXPECT_TRUE(copies.begin_probe());
}

TEST(PeerCopies, AProbeThatFailedIsRepeatedAfterAWhile) {
  PeerCopies copies;
  EXPECT_EQ(copies.suspect(2, 0), PeerCopies::Verdict::kPending);
  ASSERT_TRUE(copies.begin_probe());
  copies.end_probe(std::nullopt, 1);
  EXPECT_EQ(copies.suspect(2, 100), PeerCopies::Verdict::kUndecided);
  EXPECT_FALSE(copies.begin_probe());
  EXPECT_EQ(copies.suspect(2, 10'000), PeerCopies::Verdict::kUndecided);
  ASSERT_TRUE(copies.begin_probe());
  copies.end_probe(1, 1);
  EXPECT_TRUE(copies.is_copy(2));
}

TEST(PeerCopies, AVerdictWithoutTheSecretIsNotBelieved) {
  Hello own;
  Hello other;
  own.server = other.target = ServerId(1);
  own.target = other.server = ServerId(2);
  other.instance.fill(2);
  other.nonce.fill(2);
  PeerHandshake dialer(PeerHandshake::Side::kDialer, own, {ServerId(2)}, config::Secret("shared"));
  // A hello, the refusal kCopy, and a proof of the right length.
  EXPECT_EQ(dialer.receive("\x01" + encode(other)), PeerHandshake::Progress::kContinues);
  EXPECT_EQ(dialer.receive("\x04\x0f"), PeerHandshake::Progress::kContinues);
  EXPECT_FALSE(dialer.is_called_a_copy());
  EXPECT_EQ(dialer.receive("\x02" + std::string(32, 'x')), PeerHandshake::Progress::kRefused);
  EXPECT_FALSE(dialer.is_called_a_copy());
}

TEST(PeerMesh, AServerThatHasLeftIsNotDialedAndMayStillConnect) {
  PeerWorld world(2);
  PeerOptions options = world.options(1);
  options.members.front().has_left = true;
  PeerNode& one = world.start(std::move(options));
  EXPECT_TRUE(one.mesh.peers().empty());
  PeerNode& two = world.start(2);
  ASSERT_TRUE(world.run_until([&] { return one.told.linked(2) && two.told.linked(1); }));
  EXPECT_EQ(one.mesh.peers().size(), 1U);
}

}  // namespace
}  // namespace topod::net
