#include "tests/unit/client/session_fixture.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <utility>

namespace topod::client {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

std::string stat_bytes() {
  std::string bytes;
  JuteWriter out(bytes);
  Stat{}.write(out);
  return bytes;
}

TEST_F(SessionTest, EveryServerIsTriedBeforeOneIsTriedAgain) {
  make(5);
  give(Session::Tick{});
  for (int i = 0; i < 4; ++i) {
    give(Session::Closed{"refused"});
    pass(60);
  }
  EXPECT_THAT(std::set<size_t>(tried_.begin(), tried_.end()), testing::SizeIs(5));
}

TEST_F(SessionTest, AServerThatAcceptsAndSaysNothingIsLeft) {
  make(2);
  give(Session::Tick{});
  give(Session::Opened{});
  pass(5'100);
  EXPECT_EQ(tried_.size(), 2U);
}

TEST_F(SessionTest, PatienceWithAServerGrowsEachTimeAllHaveBeenTried) {
  make(2, 500);
  give(Session::Tick{});
  give(Session::Opened{});
  pass(499);
  EXPECT_EQ(tried_.size(), 1U);
  pass(51 + 500 + 50);
  EXPECT_EQ(tried_.size(), 3U);
  const int64_t second_round_ms = now_ms_;
  while (tried_.size() < 4 && now_ms_ < second_round_ms + 5'000) pass(10);
  EXPECT_GE(now_ms_ - second_round_ms, 900);
}

TEST_F(SessionTest, ASilentServerIsAskedForASignOfLifeAndThenLeft) {
  make(2);
  connect();
  pass(kTimeoutMs / 3);
  // The one from the server, the other from the leader.
  const auto signs = asked();
  ASSERT_EQ(signs.size(), 2U);
  EXPECT_EQ(signs[0].xid, kXidPing);
  EXPECT_EQ(signs[1].op, OpCode::kSync);
  EXPECT_TRUE(is_open_);
  pass(kTimeoutMs / 3);
  EXPECT_FALSE(is_open_);
  EXPECT_THAT(states_, ElementsAre(SessionState::kConnected, SessionState::kSuspended));
}

TEST_F(SessionTest, AServerThatAnswersOnlyPingsIsLeft) {
  make(2);
  connect();
  call(get_request("/a"));
  for (int i = 0; i < 6 && is_open_; ++i) {
    pass(1'000);
    for (const Asked& one : asked()) {
      if (one.xid == kXidPing) reply(kXidPing, 5);
    }
  }
  EXPECT_FALSE(is_open_);
}

TEST_F(SessionTest, ALaggingServerIsLeftBeforeTheSessionIsInDoubt) {
  make(2);
  connect();
  for (int i = 0; i < 30 && is_open_; ++i) {
    for (const Asked& one : asked()) {
      if (one.xid == kXidPing) reply(kXidPing, 5);
    }
    pass(kTimeoutMs / 30);
  }
  EXPECT_FALSE(is_open_);
  EXPECT_GT(session_->proven_until_ms() - now_ms_, kTimeoutMs / 4);
}

TEST_F(SessionTest, ASessionIsTakenToTheNextServerWithWhatItHasSeen) {
  make(2);
  connect(7);
  const CallId id = call(get_request("/a"));
  reply(asked().back().xid, 42);
  EXPECT_TRUE(answers_.at(id));
  give(Session::Closed{"killed"});
  pass(60);
  give(Session::Opened{});
  ASSERT_EQ(frames_.size(), 1U);
  JuteReader in(frames_[0]);
  ConnectRequest request;
  request.read(in);
  EXPECT_EQ(request.session, 7);
  EXPECT_EQ(request.last_zxid_seen, 42);
  EXPECT_EQ(request.password, std::string(kPasswordBytes, 'p'));
}

TEST_F(SessionTest, ReadsAreAskedAgainAndWritesAreUncertainWhenAConnectionBreaks) {
  make(1);
  connect();
  const CallId read = call(get_request("/a"));
  const CallId write = call(set_request("/a", "x", kAnyVersion));
  const CallId second = call(exists_request("/b"));
  asked();
  give(Session::Closed{"cut"});
  EXPECT_EQ(failure(write), Failure::kConnectionLost);
  EXPECT_TRUE(answers_.at(write).error().outcome_is_unknown());
  connect();
  const auto again = asked();
  ASSERT_EQ(again.size(), 2U);
  EXPECT_EQ(again[0].op, OpCode::kGetData);
  EXPECT_EQ(again[1].op, OpCode::kExists);
  reply(again[0].xid, 9);
  reply(again[1].xid, 9, ErrorCode::kNoNode);
  EXPECT_TRUE(answers_.at(read));
  EXPECT_TRUE(answers_.at(second).error().is(ErrorCode::kNoNode));
}

TEST_F(SessionTest, ACallIsAnsweredAtItsDeadlineWhateverHappens) {
  make(1);
  give(Session::Tick{});
  const CallId unsent = call(get_request("/a"), 500);
  pass(499);
  EXPECT_THAT(answers_, IsEmpty());
  pass(1);
  EXPECT_EQ(failure(unsent), Failure::kNotSent);
  connect();
  const CallId sent = call(set_request("/a", "x", 1), 500);
  pass(500);
  EXPECT_EQ(failure(sent), Failure::kTimedOut);
}

TEST_F(SessionTest, AnAnswerThatComesAfterItsDeadlineDisturbsNobody) {
  make(1);
  connect();
  call(get_request("/a"), 500);
  const CallId next = call(get_request("/b"));
  pass(500);
  const auto sent = asked();
  reply(sent[0].xid, 5);
  reply(sent[1].xid, 6, ErrorCode::kNoNode);
  EXPECT_TRUE(answers_.at(next).error().is(ErrorCode::kNoNode));
  EXPECT_EQ(answers_.size(), 2U);
}

TEST_F(SessionTest, WatchesAreSetAgainBeforeAnythingElseIsAsked) {
  make(1);
  connect();
  call(get_request("/data", true));
  call(exists_request("/missing", true));
  call(children_request("/list", true));
  call(get_request("/fired", true));
  call(add_watch_request("/tree", true));
  const auto sent = asked();
  reply(sent[0].xid, 5);
  reply(sent[1].xid, 5, ErrorCode::kNoNode);
  reply(sent[2].xid, 5);
  reply(sent[3].xid, 5);
  reply(sent[4].xid, 5);
  event(EventType::kNodeDataChanged, "/fired");
  EXPECT_THAT(news_, ElementsAre("/fired"));
  give(Session::Closed{"cut"});
  call(get_request("/later"));
  connect();
  const auto again = asked();
  ASSERT_EQ(again.size(), 2U);
  EXPECT_EQ(again[0].op, OpCode::kSetWatches2);
  JuteReader in(again[0].body);
  SetWatchesRequest watches;
  watches.read(in, true);
  EXPECT_EQ(watches.relative_zxid, 5);
  EXPECT_THAT(watches.data, ElementsAre("/data"));
  EXPECT_THAT(watches.exist, ElementsAre("/missing"));
  EXPECT_THAT(watches.child, ElementsAre("/list"));
  EXPECT_THAT(watches.persistent_recursive, ElementsAre("/tree"));
  EXPECT_EQ(again[1].op, OpCode::kGetData);
}

// The answer to a part of them tells a zxid up to which the others have told nothing.
TEST_F(SessionTest, WatchesThatWereNotSetAgainAreSetFromTheSameMomentOn) {
  make(1);
  connect();
  const std::string long_name(900, 'n');
  for (int i = 0; i < 300; ++i) {
    call(get_request("/" + long_name + std::to_string(i), true));
    reply(asked().back().xid, 100);
  }
  for (int round = 0; round < 2; ++round) {
    give(Session::Closed{"cut"});
    connect();
    const auto again = asked();
    ASSERT_GT(again.size(), 1U);
    for (const Asked& one : again) {
      JuteReader in(one.body);
      EXPECT_EQ(in.read_long(), 100);
    }
    reply(kXidSetWatches, 200);
  }
}

// A server that is cut off from the majority answers both.
TEST_F(SessionTest, NeitherPingsNorReadsProveThatItLives) {
  make(2);
  connect();
  const int64_t proven_until_ms = session_->proven_until_ms();
  for (int i = 0; i < 20 && is_open_; ++i) {
    call(get_request("/a"));
    for (const Asked& one : asked()) {
      if (one.xid == kXidPing || one.op == OpCode::kGetData) reply(one.xid, 5);
    }
    pass(kTimeoutMs / 10);
  }
  EXPECT_FALSE(is_open_);
  EXPECT_EQ(session_->proven_until_ms(), proven_until_ms);
  connect();
  pass(kTimeoutMs / 3);
  const int64_t asked_ms = now_ms_;
  for (const Asked& one : asked()) reply(one.xid, 5);
  EXPECT_EQ(session_->proven_until_ms(), asked_ms + kTimeoutMs);
}

TEST_F(SessionTest, ARefusedReadLeavesNoWatch) {
  make(1);
  connect();
  call(get_request("/missing", true));
  reply(asked()[0].xid, 5, ErrorCode::kNoNode);
  give(Session::Closed{"cut"});
  connect();
  EXPECT_THAT(asked(), IsEmpty());
}

TEST_F(SessionTest, AnExpiredSessionAnswersAllCallsAndTriesNoMore) {
  make(1);
  connect();
  const CallId waiting = call(get_request("/a"));
  give(Session::Closed{"cut"});
  pass(60);
  give(Session::Opened{});
  accept(0, 0);
  EXPECT_EQ(session_->state(), SessionState::kExpired);
  EXPECT_EQ(failure(waiting), Failure::kSessionExpired);
  EXPECT_EQ(failure(call(get_request("/b"))), Failure::kSessionExpired);
  const size_t attempts = tried_.size();
  pass(60'000);
  EXPECT_EQ(tried_.size(), attempts);
}

TEST_F(SessionTest, WhoHasBeenAwayForTheWholeTimeoutIsTold) {
  make(1);
  connect();
  pass(1'000);
  give(Session::Closed{"cut"});
  pass(kTimeoutMs - 1'001);
  EXPECT_EQ(session_->state(), SessionState::kSuspended);
  pass(1);
  EXPECT_EQ(session_->state(), SessionState::kOverdue);
  connect();
  EXPECT_THAT(states_, ElementsAre(SessionState::kConnected, SessionState::kSuspended,
                                   SessionState::kOverdue, SessionState::kConnected));
}

TEST_F(SessionTest, AfterAPauseTheSessionIsDoubtedBeforeAnythingIsBelieved) {
  make(1);
  connect();
  const CallId id = call(get_request("/a"), 100 * kTimeoutMs);
  const int32_t xid = asked().back().xid;
  now_ms_ += 10 * kTimeoutMs;
  reply(xid, 5, ErrorCode::kOk, stat_bytes());  // it lay in the socket all the time
  EXPECT_EQ(session_->state(), SessionState::kOverdue);
  EXPECT_FALSE(answers_.contains(id));
}

TEST_F(SessionTest, IdentitiesAreGivenAgainToEveryServer) {
  make(1);
  connect();
  const CallId id = call(authenticate_request("digest", "u:p"));
  EXPECT_EQ(asked().back().xid, kXidAuth);
  reply(kXidAuth, 0);
  EXPECT_TRUE(answers_.at(id));
  give(Session::Closed{"cut"});
  connect();
  const auto again = asked();
  ASSERT_EQ(again.size(), 1U);
  EXPECT_EQ(again[0].op, OpCode::kAuth);
}

TEST_F(SessionTest, ARefusedIdentityEndsTheSession) {
  make(1);
  connect();
  const CallId id = call(authenticate_request("nonsense", ""));
  reply(kXidAuth, 0, ErrorCode::kAuthFailed);
  EXPECT_EQ(session_->state(), SessionState::kAuthenticationFailed);
  EXPECT_EQ(failure(id), Failure::kAuthenticationFailed);
  // Nor does who asks later take it for an ordinary end.
  EXPECT_EQ(failure(call(get_request("/a"))), Failure::kAuthenticationFailed);
}

TEST_F(SessionTest, ANewSessionIsGivenUpWhenNoServerAndWeAcceptEachOther) {
  make(2);
  const CallId id = call(get_request("/a"));
  give(Session::Closed{"wrong certificate", true});
  pass(1'000);
  give(Session::Closed{"down"});
  pass(1'000);
  // The other one may come back; until then, what it says hides nothing.
  EXPECT_EQ(session_->state(), SessionState::kConnecting);
  EXPECT_EQ(session_->why_lost(), "wrong certificate");
  give(Session::Closed{"wrong certificate", true});
  pass(1'000);
  give(Session::Closed{"wrong name", true});
  EXPECT_EQ(session_->state(), SessionState::kAuthenticationFailed);
  EXPECT_EQ(session_->why_lost(), "wrong name");
  EXPECT_EQ(failure(id), Failure::kAuthenticationFailed);
}

TEST_F(SessionTest, ASessionOutlivesServersThatRefuseItsCertificate) {
  make(1);
  connect();
  give(Session::Closed{"cut"});
  pass(100);
  give(Session::Closed{"wrong certificate", true});
  EXPECT_EQ(session_->state(), SessionState::kSuspended);
  connect();
}

TEST_F(SessionTest, NothingIsAskedBeforeTheIdentitiesAreAccepted) {
  make(1);
  connect();
  call(authenticate_request("digest", "u:p"));
  reply(kXidAuth, 0);
  give(Session::Closed{"cut"});
  connect();
  call(get_request("/a"));
  pass(kTimeoutMs / 2);
  for (const Asked& one : asked()) {
    EXPECT_TRUE(one.op == OpCode::kAuth || one.op == OpCode::kPing) << name_of(one.op);
  }
  reply(kXidAuth, 0);
  EXPECT_EQ(asked().front().op, OpCode::kGetData);
}

TEST_F(SessionTest, AServerThatClosesWhenItIsGivenAnIdentityHasRefusedIt) {
  make(1);
  connect();
  call(authenticate_request("digest", "u:p"));
  reply(kXidAuth, 0);
  const CallId id = call(set_request("/a", "x", kAnyVersion), 1'000);
  give(Session::Closed{"cut"});
  EXPECT_EQ(failure(id), Failure::kConnectionLost);
  const CallId next = call(get_request("/a"), 1'000);
  for (int i = 0; i < 10 && !answers_.contains(next); ++i) {
    connect();
    give(Session::Closed{"cut"});
    pass(200);
  }
  EXPECT_EQ(failure(next), Failure::kAuthenticationFailed);
}

TEST_F(SessionTest, ARequestThatIsAskedOnceIsNotRepeated) {
  make(1);
  connect();
  Request request = get_request("/a");
  request.is_asked_once = true;
  const CallId id = call(request);
  give(Session::Closed{"cut"});
  EXPECT_EQ(failure(id), Failure::kConnectionLost);
}

TEST_F(SessionTest, ClosingWaitsForTheServerAndNoLongerThanItMay) {
  for (const bool answers : {true, false}) {
    make(1);
    states_.clear();
    connect();
    asked();
    give(Session::Close{now_ms_ + 1'000});
    const auto sent = asked();
    ASSERT_EQ(sent.size(), 1U);
    EXPECT_EQ(sent[0].op, OpCode::kCloseSession);
    EXPECT_EQ(session_->state(), SessionState::kConnected);
    if (answers) reply(sent[0].xid, 5);
    if (!answers) pass(1'000);
    EXPECT_EQ(session_->state(), SessionState::kClosed);
    frames_.clear();
  }
}

// Its ephemeral znodes would else stay for as long as its timeout.
TEST_F(SessionTest, ClosedBetweenTwoServersItIsClosedAtTheNextOne) {
  make(1);
  connect();
  give(Session::Closed{"cut"});
  give(Session::Close{now_ms_ + 1'000});
  pass(60);
  give(Session::Opened{});
  frames_.clear();
  accept(7);
  const auto sent = asked();
  ASSERT_EQ(sent.size(), 1U);
  EXPECT_EQ(sent[0].op, OpCode::kCloseSession);
  reply(sent[0].xid, 5);
  EXPECT_EQ(session_->state(), SessionState::kClosed);
}

TEST_F(SessionTest, NonsenseFromAServerCostsNoMoreThanTheConnection) {
  const unsigned seed = std::random_device{}();
  RecordProperty("seed", static_cast<int>(seed));
  SCOPED_TRACE(seed);
  std::mt19937 random(seed);
  for (int round = 0; round < 300; ++round) {
    make(2);
    answers_.clear();
    connect();
    for (int i = 0; i < 4; ++i) call(get_request("/a", true));
    std::string frame(random() % 60, '\0');
    for (char& byte : frame) byte = static_cast<char>(random() % 4 == 0 ? random() : 0xff);
    give(Session::Received{frame});
    connect();
    for (const Asked& one : asked()) {
      if (one.op == OpCode::kGetData) reply(one.xid, 5, ErrorCode::kNoNode);
    }
    pass(60'000);
    EXPECT_EQ(answers_.size(), 4U);
    for (const auto& [id, result] : answers_) {
      if (result) {
        EXPECT_FALSE(node(*result)) << id;
      }
    }
    frames_.clear();
  }
}

}  // namespace
}  // namespace topod::client
