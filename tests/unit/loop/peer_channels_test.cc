#include "server/loop/peer_channels.h"

#include <gtest/gtest.h>

#include <random>
#include <string>
#include <utility>
#include <vector>

#include "proto/limits.h"

namespace topod::loop {
namespace {

constexpr LinkId kChannelLink{1};

// One end of a link. Its frames wait until the test delivers them.
struct ChannelEnd final : PeerNet {
  explicit ChannelEnd(const system::Clock& clock) : channels(clock) {
    channels.set_net(*this);
    channels.connected(kChannelLink);
  }
  void send(LinkId, std::string_view message) override { frames.emplace_back(message); }
  void close(LinkId, std::string_view) override { is_closed = true; }
  [[nodiscard]] size_t queued_bytes(LinkId) const override { return unsent_bytes; }

  PeerChannels::Received take(const std::string& frame) {
    peer::Message message;
    const PeerChannels::Received result = channels.receive(kChannelLink, frame, message);
    if (result == PeerChannels::Received::kMessage) received.push_back(message.SerializeAsString());
    return result;
  }
  void deliver_to(ChannelEnd& other) {
    for (const std::string& frame : std::exchange(frames, {})) {
      ASSERT_NE(other.take(frame), PeerChannels::Received::kInvalid);
    }
  }

  PeerChannels channels;
  std::vector<std::string> frames;
  std::vector<std::string> received;
  size_t unsent_bytes = 0;
  bool is_closed = false;
};

class Channels : public testing::Test, public system::Clock {
 protected:
  [[nodiscard]] Moment now() const override { return {now_us_, 0}; }

  static std::string notification(uint32_t revision) {
    peer::Message message;
    message.mutable_notification()->set_revision(revision);
    return message.SerializeAsString();
  }
  static std::string proposal(size_t bytes) {
    peer::Message message;
    message.mutable_propose()->add_entries()->set_entry(std::string(bytes, 'x'));
    return message.SerializeAsString();
  }
  void introduce(uint32_t revision = 1) {
    for (ChannelEnd* end : {&one_, &two_}) {
      end->take(notification(revision));
      end->received.clear();
    }
  }
  void round_trips(int count, int64_t us) {
    for (int i = 0; i < count; ++i) {
      one_.channels.tick();
      one_.deliver_to(two_);
      now_us_ += us;
      two_.deliver_to(one_);
    }
  }

  int64_t now_us_ = 0;
  ChannelEnd one_{*this};
  ChannelEnd two_{*this};
};

TEST_F(Channels, AHeartbeatOvertakesALargeEntryButANotificationDoesNot) {
  introduce();
  peer::Message heartbeat;
  heartbeat.mutable_heartbeat()->set_token(1);
  const std::vector sent = {proposal(1'000'000), notification(1), heartbeat.SerializeAsString()};
  for (const std::string& message : sent) one_.channels.send(kChannelLink, message);
  EXPECT_EQ(one_.channels.queued_bytes(kChannelLink),
            sent[0].size() + sent[1].size() - PeerChannels::kWindowMinBytes);
  round_trips(4, 70'000);
  EXPECT_TRUE(two_.received == (std::vector{sent[2], sent[0], sent[1]}));
}

TEST_F(Channels, MessagesOfAnySizeArriveWholeAndInOrder) {
  introduce();
  std::mt19937 random(1);
  std::vector<std::string> sent;
  for (int i = 0; i < 500; ++i) {
    const size_t most = size_t{1} << random() % 20;
    one_.channels.send(kChannelLink, sent.emplace_back(proposal(random() % most)));
    if (random() % 4 == 0) round_trips(1, static_cast<int64_t>(random() % 600'000));
  }
  round_trips(20, 1'000);
  EXPECT_TRUE(two_.received == sent);
  EXPECT_EQ(one_.channels.queued_bytes(kChannelLink), 0U);
}

TEST_F(Channels, APingMayOvertakeTheGreeting) {
  one_.take(notification(1));
  one_.channels.tick();
  ASSERT_EQ(one_.frames.size(), 1U);
  EXPECT_EQ(two_.take(one_.frames[0]), PeerChannels::Received::kNothing);
}

TEST_F(Channels, AFastPhaseNeitherEnlargesFramesNorFloodsAFullSocket) {
  introduce();
  one_.channels.send(kChannelLink, proposal(8'000'000));
  round_trips(10, 1'000);
  one_.unsent_bytes = PeerChannels::kWindowMinBytes;
  one_.channels.send(kChannelLink, proposal(1'000'000));
  EXPECT_EQ(one_.frames.size(), 4U);
  for (const std::string& frame : one_.frames) EXPECT_LT(frame.size(), 33U * 1024);
  round_trips(10, 1'000);
  EXPECT_EQ(two_.received.size(), 2U);
}

TEST_F(Channels, ADeadlineClosesOnlyALinkThatStillHasItsBacklog) {
  introduce();
  one_.channels.send(kChannelLink, proposal(1'000'000));
  one_.channels.set_deadline(kChannelLink, 100);
  round_trips(10, 1'000);
  one_.channels.send(kChannelLink, proposal(1'000'000));
  now_us_ += 200'000;
  one_.channels.tick();
  EXPECT_FALSE(one_.is_closed);

  one_.channels.set_deadline(kChannelLink, 100);
  now_us_ += 200'000;
  one_.channels.tick();
  EXPECT_TRUE(one_.is_closed);
}

TEST_F(Channels, AnEarlierVersionGetsNothingThatItDoesNotKnow) {
  EXPECT_FALSE(one_.channels.has_long_frames(kChannelLink));
  introduce(0);
  one_.take(proposal(1'000'000));
  one_.channels.send(kChannelLink, proposal(1'000'000));
  one_.channels.tick();
  EXPECT_TRUE(one_.frames == std::vector{proposal(1'000'000)});
  EXPECT_TRUE(one_.channels.has_long_frames(kChannelLink));
}

TEST_F(Channels, TheRoundTripIgnoresOneLatePingAndFollowsALongerRoute) {
  introduce();
  round_trips(100, 20'000);
  round_trips(2, 300'000);
  EXPECT_EQ(one_.channels.round_trip_us(kChannelLink), 20'000);
  round_trips(50, 100'000);
  EXPECT_EQ(one_.channels.round_trip_us(kChannelLink), 100'000);
}

TEST_F(Channels, RefusesFalseReportsAndFragments) {
  introduce();
  peer::Message message;
  message.mutable_link_status()->set_received_bytes(1);
  EXPECT_EQ(one_.take(message.SerializeAsString()), PeerChannels::Received::kInvalid);
  message.mutable_fragment()->set_data(notification(1));
  message.mutable_fragment()->set_is_last(true);
  EXPECT_EQ(one_.take(message.SerializeAsString()), PeerChannels::Received::kInvalid);
  message.mutable_fragment()->mutable_data()->resize(limits::kMaxPeerFrameBytes / 2 + 1);
  message.mutable_fragment()->set_is_last(false);
  EXPECT_EQ(one_.take(message.SerializeAsString()), PeerChannels::Received::kProgress);
  EXPECT_EQ(one_.take(message.SerializeAsString()), PeerChannels::Received::kInvalid);
}

TEST_F(Channels, APeerThatReportsNothingLosesItsLinkAtTheLimit) {
  introduce();
  const std::string half = proposal(limits::kPeerQueueBytes / 2);
  for (const bool is_closed : {false, false, true}) {
    one_.channels.send(kChannelLink, half);
    EXPECT_EQ(one_.is_closed, is_closed);
  }
}

}  // namespace
}  // namespace topod::loop
