// Clients of etcd's API at the client port.
#include "server/net/client/etcd_port.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>
#include <chrono>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <asio/buffer.hpp>
#include <asio/io_context.hpp>
#include <asio/ip/tcp.hpp>
#include <asio/write.hpp>

#include "server/net/client/etcd_connection.h"
#include "server/net/client/listener.h"
#include "server/state/read/long_answers.h"
#include "server/system/clock.h"
#include "tests/unit/grpc/client.h"
#include "tests/unit/net/client/noting_handler.h"

namespace topod::net {
namespace {

using asio::ip::tcp;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

class NotingEtcdHandler final : public loop::EtcdHandler {
 public:
  void etcd_opened(ConnectionId id, std::string_view, uint16_t, std::string) override {
    opened.push_back(id);
  }
  void etcd_proved(ConnectionId, std::vector<state::AuthId>) override {}
  bool etcd_message(replica::EtcdStream stream, replica::EtcdMethod,
                    std::string_view message) override {
    streams.push_back(stream);
    messages.emplace_back(message);
    return takes_more;
  }
  [[nodiscard]] std::optional<int64_t> etcd_leaderless_ms() const override { return leaderless_ms; }
  void etcd_download_asked(replica::EtcdStream) override {}
  void etcd_download_decided(replica::EtcdMethod, std::vector<state::AuthId>, bool) override {}
  void etcd_ended(replica::EtcdStream) override {}
  void etcd_cancelled(replica::EtcdStream stream) override { cancelled.push_back(stream); }
  void etcd_full(ConnectionId, bool is_full) override { (is_full ? full : free) += 1; }
  [[nodiscard]] size_t etcd_shared_bytes() const override { return shared.held_bytes(); }
  void etcd_closed(ConnectionId id) override { closed.push_back(id); }

  bool takes_more = true;
  std::optional<int64_t> leaderless_ms;
  std::vector<ConnectionId> opened;
  std::vector<replica::EtcdStream> streams;
  std::vector<std::string> messages;
  std::vector<replica::EtcdStream> cancelled;
  std::vector<ConnectionId> closed;
  int full = 0;
  int free = 0;
  state::LongAnswers shared;
};

replica::ClientBytes long_answer(size_t bytes) {
  return replica::ClientBytes(std::string(bytes, 'x'));
}

class EtcdClients : public testing::Test {
 protected:
  void start(bool is_served = true) {
    options_.plain->host = "127.0.0.1";
    listener_.emplace(io_, options_);
    ASSERT_TRUE(listener_->listen().has_value());
    if (is_served) listener_->etcd().start(etcd_);
    listener_->start(handler_);
    socket_.connect({asio::ip::address_v4::loopback(), listener_->port()});
    socket_.non_blocking(true);
  }
  // The client and the server say what they have to say until this holds.
  template <class Condition>
  [[nodiscard]] bool talk_until(Condition condition) {
    const auto deadline = std::chrono::steady_clock::now() + std::chrono::seconds(20);
    while (!condition() && std::chrono::steady_clock::now() < deadline) {
      asio::error_code error;
      const std::string said = is_silent_ ? "" : client_.output();
      if (!said.empty()) asio::write(socket_, asio::buffer(said), error);
      io_.run_one_for(std::chrono::milliseconds(10));
      while (listener_->resume_sending()) io_.poll();
      std::array<char, 65'536> room;
      while (!is_reading_nothing_) {
        const size_t size = socket_.read_some(asio::buffer(room), error);
        if (error == asio::error::eof) is_ended_ = true;
        if (error) break;
        client_.receive({room.data(), size});
      }
    }
    return condition();
  }

  asio::io_context io_;
  ClientOptions options_;
  NotingHandler handler_;
  NotingEtcdHandler etcd_;
  std::optional<ClientListener> listener_;
  tcp::socket socket_{io_};
  grpc::Client client_;
  bool is_silent_ = false;
  bool is_reading_nothing_ = false;
  bool is_ended_ = false;
};

TEST_F(EtcdClients, AreKnownByTheirFirstBytesAndAnswered) {
  start();
  const int32_t stream = client_.call(grpc::kRange, grpc::framed("request"));
  ASSERT_TRUE(talk_until([&] { return !etcd_.messages.empty(); }));
  EXPECT_THAT(etcd_.messages, ElementsAre("request"));
  EXPECT_EQ(etcd_.streams[0].stream, stream);
  EXPECT_THAT(etcd_.opened, ElementsAre(etcd_.streams[0].connection));
  EXPECT_EQ(listener_->socket_count(), 1U);
  listener_->etcd().answer_etcd({etcd_.streams[0], replica::ClientBytes("answer"), etcd::Status{}});
  EXPECT_TRUE(talk_until([&] { return client_.heard(stream).closed.has_value(); }));
  EXPECT_EQ(client_.heard(stream).body, grpc::framed("answer"));
  EXPECT_TRUE(listener_->all_sent());
}

TEST_F(EtcdClients, AreRefusedWhereNobodyServesThem) {
  start(false);
  ASSERT_TRUE(talk_until([&] { return !handler_.closed.empty(); }));
  EXPECT_THAT(handler_.closed, ElementsAre(HasSubstr("featureLevelMax=3")));
}

TEST_F(EtcdClients, WhoSaysNothingAfterTheFirstWordsIsClosed) {
  options_.sessionless_timeout_ms = 100;
  start();
  is_silent_ = true;
  asio::write(socket_, asio::buffer(std::string_view("PRI * HTTP/2.0\r\n")));
  EXPECT_TRUE(talk_until([&] { return listener_->port_stats().sessionless_closed == 1; }));
  EXPECT_EQ(etcd_.closed, etcd_.opened);
  EXPECT_EQ(listener_->socket_count(), 0U);
}

TEST_F(EtcdClients, TheLoopHearsOfAConnectionThatAsksNothing) {
  start();
  EXPECT_TRUE(talk_until([&] { return !etcd_.opened.empty(); }));
  EXPECT_EQ(listener_->port_stats().etcd.connections, 1U);
}

// Its answer may come in the same tick of the coarse clock.
TEST_F(EtcdClients, WhoAnswersAPingAtOnceIsNotTakenForSilent) {
  start();
  client_.call(grpc::kRange, grpc::framed("request"));
  ASSERT_TRUE(talk_until([&] { return !etcd_.messages.empty(); }));
  const auto connection = listener_->find<EtcdConnection>(etcd_.opened[0]);
  const int64_t later_ms = system::coarse_ms() + 70'000;
  EXPECT_FALSE(connection->overdue(later_ms)) << "it is asked";
  client_.ping();
  ASSERT_TRUE(talk_until([&] { return client_.pongs() == 1; }));
  EXPECT_FALSE(connection->overdue(later_ms + 30'000));
  EXPECT_TRUE(connection->overdue(later_ms + 60'000)) << "nothing has come since";
}

TEST_F(EtcdClients, WhoIsPausedGoesOnWhenTheLoopSaysSo) {
  start();
  etcd_.takes_more = false;
  for (int i = 0; i < 3; ++i) client_.call(grpc::kRange, grpc::framed("request"));
  ASSERT_TRUE(talk_until([&] { return !etcd_.messages.empty(); }));
  client_.ping();
  ASSERT_TRUE(talk_until([&] { return client_.pongs() == 1; }));
  EXPECT_THAT(etcd_.messages, SizeIs(1));
  etcd_.takes_more = true;
  listener_->etcd().resume_etcd(etcd_.opened[0]);
  EXPECT_THAT(etcd_.messages, SizeIs(3));
}

TEST_F(EtcdClients, AnIncompleteRequestCountsAsMemoryUntilItsConnectionCloses) {
  start();
  client_.call(grpc::kPut, grpc::framed(std::string(20'000, 'x')).substr(0, 10'000), false);
  EXPECT_TRUE(talk_until([&] { return listener_->port_stats().read_buffer_bytes == 10'000; }));
  listener_->close_all();
  EXPECT_EQ(listener_->port_stats().read_buffer_bytes, 0U);
}

TEST_F(EtcdClients, ACallThatRequiresALeaderIsRefusedOnArrival) {
  start();
  etcd_.leaderless_ms = 400;
  const int32_t patient = client_.call(grpc::kPut, grpc::framed("patient"));
  const int32_t json = client_.http("POST", "/v3/kv/put", "{}", "grpc-metadata-hasleader", "true");
  client_.require_leader();
  const int32_t put = client_.call(grpc::kPut, grpc::framed("put"));
  const int32_t silent = client_.call(grpc::kWatch, "", false);
  for (const int32_t stream : {json, put, silent}) {
    ASSERT_TRUE(talk_until([&] { return client_.heard(stream).closed.has_value(); }));
  }
  for (const int32_t stream : {put, silent}) {
    EXPECT_EQ(client_.status(stream), "14");
    EXPECT_EQ(client_.heard(stream).headers.at("grpc-message"), "etcdserver: no leader");
  }
  EXPECT_THAT(client_.heard(json).body, HasSubstr("etcdserver: no leader"));
  EXPECT_EQ(client_.status(patient), "none");
  EXPECT_THAT(etcd_.messages, ElementsAre("patient"));
}

TEST_F(EtcdClients, AStreamThatRequiresALeaderSurvivesAnElectionButNoLongOutage) {
  start();
  const int32_t patient = client_.call(grpc::kWatch, grpc::framed("create"), false);
  client_.require_leader();
  const int32_t put = client_.call(grpc::kPut, grpc::framed("put"));
  ASSERT_TRUE(talk_until([&] { return etcd_.messages.size() == 2; }));
  etcd_.leaderless_ms = 10;
  const int32_t silent = client_.call(grpc::kWatch, "", false);
  const int32_t watch = client_.call(grpc::kWatch, grpc::framed("create"), false);
  ASSERT_TRUE(talk_until([&] { return etcd_.messages.size() == 3; }));
  etcd_.leaderless_ms = 999;
  EXPECT_FALSE(listener_->find<EtcdConnection>(etcd_.opened[0])->overdue(system::coarse_ms()));
  client_.ping();
  ASSERT_TRUE(talk_until([&] { return client_.pongs() == 1; }));
  EXPECT_THAT(etcd_.cancelled, IsEmpty());

  etcd_.leaderless_ms = 1'200;
  for (const int32_t stream : {silent, watch}) {
    ASSERT_TRUE(talk_until([&] { return client_.heard(stream).closed.has_value(); }));
    EXPECT_EQ(client_.heard(stream).headers.at("grpc-message"), "etcdserver: no leader");
  }
  EXPECT_THAT(etcd_.cancelled, ElementsAre(etcd_.streams[2]));
  EXPECT_EQ(client_.status(patient), "none");
  EXPECT_EQ(client_.status(put), "none") << "the write may still be committed";
}

TEST_F(EtcdClients, WhoAsksTooFastWaitsAndNothingIsLost) {
  options_.max_requests_per_second = 50;
  start();
  constexpr size_t kCalls = 60;
  for (size_t i = 0; i < kCalls; ++i) client_.call(grpc::kRange, grpc::framed("request"));
  EXPECT_TRUE(talk_until([&] { return etcd_.messages.size() == kCalls; }));
  EXPECT_GT(listener_->port_stats().delayed_requests, 0U);
}

TEST_F(EtcdClients, APausedWatcherKeepsItsConnection) {
  start();
  client_.call(grpc::kWatch, grpc::framed("request"), false);
  ASSERT_TRUE(talk_until([&] { return !etcd_.messages.empty(); }));
  const auto connection = listener_->find<ClientSocket>(etcd_.opened.at(0));
  for (int64_t minutes = 1; minutes <= 10; ++minutes) {
    EXPECT_FALSE(connection->overdue(system::coarse_ms() + minutes * 60'000));
  }
}

TEST_F(EtcdClients, TheLoopHearsWhoTakesNoAnswers) {
  start();
  is_reading_nothing_ = true;
  const int32_t stream = client_.call(grpc::kRange, grpc::framed("request"));
  ASSERT_TRUE(talk_until([&] { return !etcd_.messages.empty(); }));
  listener_->etcd().answer_etcd({etcd_.streams[0], long_answer(3'000'000), etcd::Status{}});
  EXPECT_EQ(etcd_.full, 1);
  is_reading_nothing_ = false;
  EXPECT_TRUE(talk_until([&] { return client_.heard(stream).closed.has_value(); }));
  EXPECT_EQ(etcd_.full, 1);
  EXPECT_EQ(etcd_.free, 1);
}

TEST_F(EtcdClients, OneThatDoesNotReadIsClosed) {
  options_.max_unsent_bytes = 100'000;
  start();
  is_reading_nothing_ = true;
  client_.call(grpc::kRange, grpc::framed("request"));
  ASSERT_TRUE(talk_until([&] { return !etcd_.messages.empty(); }));
  listener_->etcd().answer_etcd({etcd_.streams[0], long_answer(1'000'000), etcd::Status{}});
  EXPECT_TRUE(talk_until([&] { return !etcd_.closed.empty(); }));
  EXPECT_EQ(listener_->port_stats().slow_readers_closed, 1U);
  EXPECT_EQ(listener_->port_stats().unsent_bytes, 0U);
  EXPECT_THAT(etcd_.cancelled, IsEmpty());
}

TEST_F(EtcdClients, WhatManyAreToldCountsOnce) {
  options_.max_unsent_bytes_total = 20'000'000;
  start();
  is_reading_nothing_ = true;
  constexpr size_t kWatches = 10;
  for (size_t i = 0; i < kWatches; ++i) {
    client_.call(grpc::kWatch, grpc::framed("create"), false);
  }
  ASSERT_TRUE(talk_until([&] { return etcd_.messages.size() == kWatches; }));
  const auto tell_all = [&] {
    const state::SharedBody event = etcd_.shared.add(std::string(5'000'000, 'x'));
    for (const replica::EtcdStream& stream : etcd_.streams) {
      replica::ClientBytes message("an event: ");
      message.add(event);
      listener_->etcd().answer_etcd({stream, std::move(message), {}});
    }
  };
  tell_all();
  client_.ping();
  is_reading_nothing_ = false;
  EXPECT_TRUE(talk_until([&] { return client_.pongs() == 1; }));
  EXPECT_THAT(etcd_.closed, IsEmpty());
  is_reading_nothing_ = true;
  for (int i = 0; i < 4; ++i) tell_all();
  EXPECT_TRUE(talk_until([&] { return etcd_.cancelled.size() == kWatches; }));
  EXPECT_EQ(etcd_.shared.held_bytes(), 0U);
  // A closed connection would make the client resume, perhaps without some events.
  is_reading_nothing_ = false;
  const grpc::Heard& heard = client_.heard(etcd_.streams[0].stream);
  EXPECT_TRUE(talk_until([&] { return heard.closed.has_value(); }));
  EXPECT_EQ(heard.closed, NGHTTP2_ENHANCE_YOUR_CALM);
  EXPECT_THAT(etcd_.closed, IsEmpty());
}

TEST_F(EtcdClients, AServerThatStopsFinishesWhatRunsAndCloses) {
  start();
  const int32_t stream = client_.call(grpc::kRange, grpc::framed("request"));
  ASSERT_TRUE(talk_until([&] { return !etcd_.messages.empty(); }));
  listener_->stop_reading();
  ASSERT_TRUE(talk_until([&] { return client_.last_stream().has_value(); }));
  EXPECT_THAT(etcd_.closed, IsEmpty());
  listener_->etcd().answer_etcd({etcd_.streams[0], replica::ClientBytes("answer"), etcd::Status{}});
  EXPECT_TRUE(talk_until([&] { return is_ended_; }));
  EXPECT_EQ(client_.heard(stream).body, grpc::framed("answer"));
  EXPECT_EQ(listener_->socket_count(), 0U);
}

}  // namespace
}  // namespace topod::net
