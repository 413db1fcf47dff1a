// Long answers to requests that were sent all at once: what is held back, and in which order it
// comes.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <numeric>
#include <string>
#include <vector>

#include "proto/limits.h"
#include "tests/unit/replica/replica_driver.h"

namespace topod::replica {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr size_t kLargeBytes = limits::kUnsentPauseBytes / 2;
constexpr int32_t kReads = 2 + limits::kUnsentCloseBytes / kLargeBytes;

class LongAnswers : public testing::Test {
 protected:
  LongAnswers() {
    driver_.create(client_, 1, "/large");
    driver_.set_data(client_, 2, "/large", std::string(kLargeBytes, 'x'));
    driver_.create(client_, 3, "/a");
    driver_.flush();
    driver_.xids(client_);
  }

  // One write, and `reads` of them behind it. Their xids begin with 1.
  void send_write_and_reads(int32_t reads) {
    driver_.set_data(client_, 1, "/a", "");
    for (int32_t xid = 2; xid < 2 + reads; ++xid) driver_.get_data(client_, xid, "/large");
  }

  ReplicaDriver driver_;
  ConnectionId client_ = driver_.connect();
};

TEST_F(LongAnswers, BehindAWriteComeAsFastAsTheClientReadsThem) {
  send_write_and_reads(kReads);
  driver_.flush();
  std::vector<int32_t> answered = driver_.xids(client_);
  EXPECT_THAT(answered, ElementsAre(1, 2, 3)) << "the rest waits for the client";
  while (driver_.drain(client_)) {
    const std::vector<int32_t> more = driver_.xids(client_);
    EXPECT_LE(more.size(), 2U);
    answered.insert(answered.end(), more.begin(), more.end());
  }
  std::vector<int32_t> all(1 + kReads);
  std::iota(all.begin(), all.end(), 1);
  EXPECT_EQ(answered, all);
  EXPECT_EQ(driver_.closed(client_), CloseReason::kNone);
}

// Each write that is applied answers the reads behind it, whatever the turns before have left in
// the socket.
TEST_F(LongAnswers, BetweenWritesComeAsFastAsTheSocketTakesThem) {
  constexpr int32_t kPairs = 3 * limits::kMaxOvertakenReads;
  driver_.make_slow(client_);
  for (int32_t pair = 0; pair < kPairs; ++pair) {
    driver_.set_data(client_, 2 * pair + 1, "/a", "");
    driver_.get_data(client_, 2 * pair + 2, "/large");
  }
  driver_.flush();
  std::vector<int32_t> answered = driver_.xids(client_);
  EXPECT_LE(answered.size(), 2 * (limits::kMaxOvertakenReads + 1))
      << "the rest waits for the client";
  while (driver_.drain(client_)) {
    driver_.flush();
    const std::vector<int32_t> more = driver_.xids(client_);
    EXPECT_LE(more.size(), 6U);
    answered.insert(answered.end(), more.begin(), more.end());
  }
  std::vector<int32_t> all(2 * kPairs);
  std::iota(all.begin(), all.end(), 1);
  EXPECT_EQ(answered, all);
}

TEST_F(LongAnswers, ThatAreHeldBackAreNotOvertaken) {
  send_write_and_reads(4);
  driver_.flush();
  EXPECT_THAT(driver_.xids(client_), ElementsAre(1, 2, 3));
  driver_.set_data(client_, 6, "/large", "short");
  driver_.get_data(client_, 7, "/large");
  driver_.request(client_, kXidPing, OpCode::kPing);
  EXPECT_EQ(driver_.unflushed(), 0U) << "it would change what is still to be answered";
  EXPECT_THAT(driver_.xids(client_), ElementsAre(kXidPing));
  ASSERT_TRUE(driver_.drain(client_));
  driver_.flush();
  for (const int32_t xid : {4, 5}) {
    const auto reply = driver_.next_reply(client_);
    EXPECT_EQ(reply->xid, xid);
    EXPECT_GT(reply->body.size(), kLargeBytes);
  }
  ASSERT_TRUE(driver_.drain(client_));
  driver_.flush();
  EXPECT_THAT(driver_.xids(client_), ElementsAre(6, 7));
}

// Its answer must show the state before the write that is in the log already.
TEST_F(LongAnswers, InFrontOfALoggedWriteAreNotHeldBack) {
  send_write_and_reads(5);
  driver_.set_data(client_, 7, "/large", "short");
  EXPECT_EQ(driver_.unflushed(), 2U);
  driver_.flush();
  EXPECT_EQ(driver_.next_reply(client_)->xid, 1);
  for (int32_t xid = 2; xid < 7; ++xid) {
    const auto reply = driver_.next_reply(client_);
    EXPECT_EQ(reply->xid, xid);
    EXPECT_GT(reply->body.size(), kLargeBytes);
  }
  EXPECT_THAT(driver_.xids(client_), ElementsAre(7));
}

TEST_F(LongAnswers, AreNotAskedForInFrontOfALoggedWriteWithoutEnd) {
  driver_.set_data(client_, 1, "/a", "");
  driver_.request(client_, 2, OpCode::kMultiRead);
  driver_.set_data(client_, 3, "/a", "");
  EXPECT_EQ(driver_.unflushed(), 1U) << "a multiRead may be as long as it likes";
  driver_.flush();
  EXPECT_THAT(driver_.xids(client_), ElementsAre(1, 2, 3));

  const auto overtaken = static_cast<int32_t>(limits::kMaxOvertakenReads);
  driver_.set_data(client_, 1, "/a", "");
  for (int32_t xid = 2; xid < 2 + overtaken; ++xid) driver_.exists(client_, xid, "/a");
  driver_.set_data(client_, 2 + overtaken, "/a", "");
  EXPECT_EQ(driver_.unflushed(), 2U);
  driver_.exists(client_, 3 + overtaken, "/a");
  driver_.set_data(client_, 4 + overtaken, "/a", "");
  EXPECT_EQ(driver_.unflushed(), 2U);
  driver_.flush();
  EXPECT_THAT(driver_.xids(client_), SizeIs(4 + overtaken));
}

TEST(SilentSession, LivesOnWhileItsClientIsKnownToLive) {
  ReplicaDriver driver;
  const ConnectionId unread = driver.connect(4'000);
  const ConnectionId silent = driver.connect(4'000);
  for (int i = 0; i < 10; ++i) {
    driver.replica().client_alive(unread, driver.now());
    driver.advance(1'000);
    driver.flush();
  }
  EXPECT_EQ(driver.closed(silent), CloseReason::kSessionExpired);
  EXPECT_EQ(driver.closed(unread), CloseReason::kNone);
  driver.advance(6'000);
  driver.flush();
  EXPECT_EQ(driver.closed(unread), CloseReason::kSessionExpired);
}

// Until then it could neither be expired nor be taken up by a client that had to connect again.
TEST(SilentSession, HasItsTimeoutAndNoMoreOnceThereIsLogSpaceAgain) {
  ReplicaDriver driver;
  const ConnectionId before = driver.connect(4'000);
  const ConnectionId until_then = driver.connect(4'000);
  driver.set_no_log_space(true);
  for (int second = 0; second < 100; ++second) {
    driver.request(until_then, kXidPing, OpCode::kPing);
    driver.advance(1'000);
  }
  driver.set_no_log_space(false);
  driver.advance(2'900);
  driver.flush();
  for (const ConnectionId client : {before, until_then}) {
    EXPECT_EQ(driver.closed(client), CloseReason::kNone);
  }
  driver.advance(2'500);
  driver.flush();
  for (const ConnectionId client : {before, until_then}) {
    EXPECT_EQ(driver.closed(client), CloseReason::kSessionExpired);
  }
}

TEST(SilentSession, HasNoMoreThanItsTimeoutIfItsLastWordsWaitedWhileTheServerStoodStill) {
  ReplicaDriver driver;
  const ConnectionId client = driver.connect(4'000);
  Moment awake = driver.now();
  awake.monotonic_us += 60'000'000;
  driver.replica().client_alive(client, awake);
  driver.jump(60'000);
  driver.advance(5'200);
  driver.flush();
  EXPECT_EQ(driver.closed(client), CloseReason::kSessionExpired);
}

TEST(SilentSession, ThatExpiresIsDescribedWithItsLastClient) {
  ReplicaDriver driver;
  const ConnectionId client = driver.connect(4'000);
  const SessionId session = driver.session(client);
  driver.create(client, 1, "/e", CreateMode::kEphemeral);
  driver.flush();
  driver.drop(client);
  EXPECT_THAT(driver.expired, IsEmpty());
  driver.advance(10'000);
  driver.flush();
  ASSERT_THAT(driver.expired, SizeIs(1));
  const ExpiredSession& expired = driver.expired.front();
  EXPECT_EQ(expired.session, session);
  EXPECT_EQ(expired.timeout_ms, 4'000);
  EXPECT_EQ(expired.ephemerals, 1U);
  EXPECT_EQ(expired.address, "127.0.0.1");
  EXPECT_EQ(expired.port, 40'000);
}

}  // namespace
}  // namespace topod::replica
