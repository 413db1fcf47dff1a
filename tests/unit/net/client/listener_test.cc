// The client port against clients that ask for more than they may have.
#include "server/net/client/listener.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include <asio/buffer.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/read.hpp>
#include <asio/write.hpp>

#include "server/system/clock.h"
#include "tests/unit/net/client/noting_handler.h"

namespace topod::net {
namespace {

using asio::ip::tcp;
using testing::ElementsAre;
using testing::SizeIs;

class ClientPort : public testing::Test {
 protected:
  void start() {
    options_.plain->host = "127.0.0.1";
    listener_.emplace(io_, options_);
    const auto bound = listener_->listen();
    ASSERT_TRUE(bound.has_value()) << bound.error().what;
    listener_->start(handler_);
  }
  void connect() {
    clients_.emplace_back(io_).connect({asio::ip::address_v4::loopback(), listener_->port()});
  }
  template <class Condition>
  [[nodiscard]] bool run_until(Condition condition) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (!condition() && std::chrono::steady_clock::now() < deadline) {
      while (listener_->resume_sending()) io_.poll();
      io_.run_one_for(std::chrono::milliseconds(100));
    }
    return condition();
  }

  asio::io_context io_;
  ClientOptions options_;
  NotingHandler handler_;
  std::optional<ClientListener> listener_;
  std::vector<tcp::socket> clients_;
};

// The handler forgets the connection while its bytes are being sent.
TEST_F(ClientPort, AClientThatDoesNotReadIsClosedAndItsBytesAreNotTouchedAgain) {
  options_.unsent_pause_bytes = 1'024;
  options_.max_unsent_bytes = 2'048;
  start();
  connect();
  ASSERT_TRUE(run_until([&] { return !handler_.out.empty(); }));
  const ConnectionId id = handler_.out.begin()->first;
  constexpr size_t kPiece = 32 * 1024;
  constexpr int kPiecesMax = 10'000;  // more than the kernel's buffers take
  for (int piece = 0; piece < kPiecesMax && handler_.closed.empty(); ++piece) {
    handler_.out.at(id).own.assign(kPiece, 'x');
    listener_->send(id, handler_.out.at(id));
  }
  ASSERT_THAT(handler_.closed, ElementsAre(testing::StartsWith("client does not read: ")));
  EXPECT_EQ(handler_.out.at(id).own, kGone);
  EXPECT_EQ(listener_->port_stats().slow_readers_closed, 1U);
}

TEST_F(ClientPort, AShortOutputDoesNotWaitForLongOnes) {
  constexpr size_t kClients = 40;
  start();
  for (size_t i = 0; i < kClients; ++i) connect();
  ASSERT_TRUE(run_until([&] { return handler_.out.size() == kClients; }));
  // Like every response of the etcd API, the short output must now wait for its turn.
  while (listener_->may_write_now()) {
  }
  const ConnectionId last = handler_.out.rbegin()->first;
  for (auto& [id, bytes] : handler_.out) {
    bytes.own.assign(id == last ? 1 : 500'000, 'x');
    listener_->send(id, bytes);
  }
  EXPECT_TRUE(listener_->resume_sending());
  EXPECT_TRUE(listener_->resume_sending());
  EXPECT_EQ(listener_->describe(last).unsent_bytes, 0U);
}

TEST_F(ClientPort, ALongOutputTakesSeveralTurnsWhileRequestsWaitToBeRead) {
  start();
  connect();
  ASSERT_TRUE(run_until([&] { return !handler_.out.empty(); }));
  handler_.is_input_waiting = true;
  auto& [id, bytes] = *handler_.out.begin();
  bytes.own.assign(500'000, 'x');
  listener_->send(id, bytes);
  const uint64_t before = listener_->port_stats().bytes_sent;
  EXPECT_TRUE(listener_->resume_sending());
  EXPECT_THAT(listener_->port_stats().bytes_sent - before,
              testing::AllOf(testing::Gt(0U), testing::Le(128U * 1'024)));
}

TEST_F(ClientPort, ATurnWritesALimitedNumberOfSocketsAndTheRestFollowInOrder) {
  constexpr size_t kClients = kSocketsPerTurn + 20;
  start();
  for (size_t i = 0; i < kClients; ++i) {
    connect();
    ASSERT_TRUE(run_until([&] { return handler_.out.size() > i; }));
  }
  const auto send_to_all = [&](const char* text) {
    for (auto& [id, bytes] : handler_.out) {
      bytes.own = text;
      listener_->send(id, bytes);
    }
  };
  const uint64_t& sent = listener_->port_stats().bytes_sent;
  send_to_all("1");
  EXPECT_TRUE(listener_->resume_sending());
  EXPECT_EQ(sent, kSocketsPerTurn);
  send_to_all("2");
  EXPECT_TRUE(listener_->resume_sending());
  EXPECT_EQ(sent, 2 * kSocketsPerTurn + 20) << "the 20 that waited get both bytes in one write";
  EXPECT_FALSE(listener_->resume_sending());
  for (tcp::socket& client : clients_) {
    std::string received(2, '\0');
    asio::read(client, asio::buffer(received));
    ASSERT_EQ(received, "12");
  }
}

TEST_F(ClientPort, LargeFramesAreReceivedOneAfterAnotherIfMemoryIsShort) {
  options_.max_large_frame_bytes = 1;
  start();
  const std::string frame = std::string("\0\4\0\0", 4) + std::string(256 * 1'024, 'x');
  for (size_t i = 1; i <= 2; ++i) {
    connect();
    asio::write(clients_.back(), asio::buffer("\0\0\0\1x", 5));
    ASSERT_TRUE(run_until([&] { return std::cmp_equal(handler_.frames, i); }));
  }
  for (tcp::socket& client : clients_) {
    asio::async_write(client, asio::buffer(frame), [](const asio::error_code&, size_t) {});
  }
  for (const auto& [id, bytes] : handler_.out) listener_->resume_reading(id);
  const uint64_t& received = listener_->port_stats().bytes_received;
  ASSERT_TRUE(run_until(
      [&] { return handler_.frames == 3 && received >= frame.size() + limits::kReadChunkBytes; }));
  io_.poll();
  EXPECT_LT(received, 2 * frame.size()) << "the first connection is still paused with its frame";
  for (const auto& [id, bytes] : handler_.out) listener_->resume_reading(id);
  EXPECT_TRUE(run_until([&] { return handler_.frames == 4; }));
  listener_->close_all();
  EXPECT_EQ(listener_->port_stats().read_buffer_bytes, 0U);
}

TEST_F(ClientPort, RequestsThatComeTooFastWaitAndNoneIsLost) {
  options_.max_requests_per_second = 50;
  constexpr int kRequests = 60;
  start();
  connect();
  ASSERT_TRUE(run_until([&] { return !handler_.out.empty(); }));
  const ConnectionId id = handler_.out.begin()->first;
  std::string requests;
  for (int i = 0; i < kRequests; ++i) requests += std::string("\0\0\0\1x", 5);
  asio::write(clients_.front(), asio::buffer(requests));
  // The handler takes one after the other.
  const auto take_all = [&] {
    for (int i = 0; i < kRequests; ++i) listener_->resume_reading(id);
    return handler_.frames == kRequests;
  };
  EXPECT_TRUE(run_until(take_all));
  EXPECT_GT(listener_->port_stats().delayed_requests, 0U);
}

// A connection whose requests are not read, and which the test asks itself whether its client
// lives.
class UnreadClient : public ClientPort {
 protected:
  void SetUp() override {
    options_.unsent_pause_bytes = 1'024;
    start();
    tcp::acceptor acceptor(io_, {asio::ip::address_v4::loopback(), 0});
    client_.connect(acceptor.local_endpoint());
    tcp::socket accepted = acceptor.accept();
    accepted.non_blocking(true);
    connection_ = std::make_shared<ClientConnection>(*listener_, ConnectionId(77),
                                                     std::move(accepted), "127.0.0.1", 1, 0);
    connection_->start();
  }
  void TearDown() override { connection_->drop(); }

  void send(size_t size) {
    replica::ClientBytes bytes;
    bytes.own.assign(size, 'x');
    connection_->send(bytes);
    while (listener_->resume_sending()) io_.poll();
  }
  // Whose answer is so long.
  void ask_word(size_t size) {
    handler_.word.assign(size, 'x');
    asio::write(client_, asio::buffer("dump", 4));
    ASSERT_TRUE(run_until([&] { return connection_->closing(); }));
  }
  void take(size_t size) {
    std::string read(size, '\0');
    for (size_t taken = 0; taken < size;) {
      ASSERT_TRUE(run_until([&] { return client_.available() > 0; }));
      taken += client_.read_some(asio::buffer(read.data() + taken, size - taken));
    }
  }

  tcp::socket client_{io_};
  std::shared_ptr<ClientConnection> connection_;
};

TEST_F(UnreadClient, IsTakenToLiveForALimitedTimeWhileOnlyTheServerIsBusy) {
  EXPECT_FALSE(connection_->lives_unread(0)) << "it is read: it can speak for itself";
  asio::write(client_, asio::buffer("\0\0\0\1x", 5));
  ASSERT_TRUE(run_until([&] { return handler_.frames == 1; }));
  EXPECT_TRUE(connection_->lives_unread(1'000));
  EXPECT_TRUE(connection_->lives_unread(1'000 + limits::kPausedAliveMs - 1));
  EXPECT_FALSE(connection_->lives_unread(1'000 + limits::kPausedAliveMs));
  connection_->resume();
  EXPECT_FALSE(connection_->lives_unread(100'000));
}

TEST_F(UnreadClient, LivesAsLongAsItTakesWhatIsSentToIt) {
  constexpr size_t kUnsentBytes = 32 << 20;  // more than the kernel's buffers take
  send(kUnsentBytes);
  ASSERT_GT(connection_->unsent_bytes(), 0U);
  const auto lives = [&] { return connection_->lives_unread(0); };
  // The kernel takes some for it, and then nothing more.
  ASSERT_TRUE(run_until([&] { return !lives(); }));
  EXPECT_FALSE(lives());
  // Perhaps not enough for the socket to take more, but a sign of life.
  std::string read(1 << 20, '\0');
  asio::read(client_, asio::buffer(read));
  bool has_lived = false;
  EXPECT_TRUE(run_until([&] { return has_lived = has_lived || lives(); }));
}

TEST_F(UnreadClient, HasTheWholeTimeOnceItHasTakenEverything) {
  constexpr size_t kBytes = 32 << 20;
  send(kBytes);
  ASSERT_GT(connection_->unsent_bytes(), 0U);
  static_cast<void>(connection_->lives_unread(1'000));
  const int64_t later_ms = 1'000 + 2 * limits::kPausedAliveMs;
  static_cast<void>(connection_->lives_unread(later_ms));  // it takes its time
  take(kBytes);
  ASSERT_TRUE(run_until([&] { return connection_->unsent_bytes() == 0; }));
  EXPECT_TRUE(connection_->lives_unread(later_ms + limits::kPausedAliveMs - 1));
  EXPECT_FALSE(connection_->lives_unread(later_ms + limits::kPausedAliveMs));
}

TEST_F(UnreadClient, HasNotStalledWhileItWaitsForItsTurn) {
  const int64_t later_ms = system::coarse_ms() + 60'000;
  replica::ClientBytes bytes;
  bytes.own.assign(32 << 20, 'x');
  connection_->send(bytes);
  EXPECT_FALSE(connection_->has_stalled(later_ms));
  EXPECT_TRUE(connection_->lives_unread(0));
  ASSERT_TRUE(run_until([&] { return connection_->has_stalled(later_ms); }));
  EXPECT_FALSE(connection_->has_stalled(system::coarse_ms()));
}

// Somebody looks at it page by page.
TEST_F(UnreadClient, GetsTheWholeAnswerToAWordThoughItPauses) {
  constexpr int64_t kPauseMs = 50'000;
  ask_word(32 << 20);
  int64_t now_ms = system::coarse_ms();
  size_t taken = 0;
  // Once its machine has everything, however much of that it has read, the server may close.
  while (connection_->unsent_bytes() > 0) {
    take(4 << 20);
    taken += 4 << 20;
    now_ms += kPauseMs;
    ASSERT_TRUE(run_until([&] {
      return connection_->unsent_bytes() == 0 || !connection_->overdue(now_ms);
    })) << taken;
  }
  take(handler_.word.size() - taken);
}

TEST_F(UnreadClient, IsGivenUpInTheEndIfItTakesNothingOfAWordsAnswer) {
  ask_word(32 << 20);
  int64_t now_ms = system::coarse_ms();
  // The kernel takes some for it, and then nothing more.
  EXPECT_TRUE(run_until([&] { return connection_->overdue(now_ms += 61'000).has_value(); }));
}

// Asked for by many at the same moment.
class LongAnswer : public ClientPort {
 protected:
  static constexpr size_t kBytes = 900'000;

  void SetUp() override {
    start();
    for (size_t i = 0; i < kClients; ++i) connect();
    ASSERT_TRUE(run_until([&] { return handler_.out.size() == kClients; }));
  }

  static constexpr size_t kClients = 20;
  state::LongAnswers answers_;
  state::SharedBody body_ = answers_.add(std::string(kBytes, 'x'));
};

TEST_F(LongAnswer, IsNotCopiedAndTakesManyTurnsWhileAShortOneGoesOutAtOnce) {
  for (auto& [id, bytes] : handler_.out) {
    bytes.own = "header";
    bytes.add(body_);
    if (id != handler_.out.rbegin()->first) listener_->send(id, bytes);
  }
  EXPECT_EQ(listener_->port_stats().bytes_sent, 0U);
  EXPECT_EQ(answers_.held_bytes(), kBytes);
  const ConnectionId last = handler_.out.rbegin()->first;
  replica::ClientBytes bytes;
  bytes.own = "short";
  EXPECT_EQ(listener_->send(last, bytes), 0U);
  for (uint64_t before = listener_->port_stats().bytes_sent; listener_->resume_sending();) {
    const uint64_t now = listener_->port_stats().bytes_sent;
    EXPECT_LE(now - before, limits::kTurnWorkBytes + limits::kReadChunkBytes);
    before = now;
  }
  // In one piece behind its header, whatever the kernel took at a time.
  std::string read("header" + std::string(kBytes, ' '));
  size_t got = 0;
  while (got < read.size()) {
    ASSERT_TRUE(run_until([&] { return clients_.front().available() > 0; }));
    got += clients_.front().read_some(asio::buffer(read.data() + got, read.size() - got));
  }
  EXPECT_EQ(read, "header" + std::string(kBytes, 'x'));
}

TEST_F(ClientPort, WritesAnIpv6AddressInBrackets) {
  options_.plain->host = "::1";
  listener_.emplace(io_, options_);
  if (!listener_->listen()) GTEST_SKIP() << "this machine has no IPv6";
  listener_->start(handler_);
  clients_.emplace_back(io_).connect({asio::ip::address_v6::loopback(), listener_->port()});
  ASSERT_TRUE(run_until([&] { return !handler_.out.empty(); }));
  const uint16_t port = clients_.front().local_endpoint().port();
  EXPECT_EQ(listener_->describe(ConnectionId(1)).peer, "[::1]:" + std::to_string(port));
}

TEST_F(ClientPort, TellsThatAnUnreadClientLives) {
  start();
  connect();
  asio::write(clients_.front(), asio::buffer("\0\0\0\1x", 5));
  EXPECT_TRUE(run_until([&] { return handler_.signs_of_life > 1; }));
}

TEST_F(ClientPort, ConnectionsLeaveDescriptorsToTheRestOfTheServer) {
  options_.max_connections_by_files = 2;
  start();
  for (int client = 0; client < 3; ++client) connect();
  ASSERT_TRUE(run_until([&] { return !handler_.rejected.empty(); }));
  EXPECT_THAT(handler_.rejected, ElementsAre(testing::StartsWith("open files")));
  EXPECT_THAT(handler_.out, SizeIs(2));
  // A connection that closes makes room.
  clients_.front().close();
  ASSERT_TRUE(run_until([&] { return !handler_.closed.empty(); }));
  connect();
  ASSERT_TRUE(run_until([&] { return handler_.out.size() == 3; }));
}

}  // namespace
}  // namespace topod::net
