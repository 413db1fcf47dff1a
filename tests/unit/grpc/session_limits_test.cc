// Clients that ask for too much, take too little, or speak something else.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "server/grpc/session.h"
#include "tests/unit/grpc/client.h"

namespace topod::grpc {
namespace {

using replica::EtcdStatus;
using testing::ElementsAre;
using testing::IsEmpty;
using testing::SizeIs;

constexpr size_t kMessageBytesMax = 100'000;
constexpr size_t kMegabyte = size_t{1024} * 1024;

class GrpcLimits : public testing::Test {
 protected:
  void talk() { client_.talk_to(server_); }

  NotingService service_;
  Session server_{service_, {.message_bytes_max = kMessageBytesMax}};
  Client client_;
};

TEST_F(GrpcLimits, AMessageThatIsTooLongIsRefusedInEtcdsWords) {
  const int32_t stream = client_.call(kPut, framed(std::string(kMessageBytesMax + 1, 'x')));
  talk();
  EXPECT_EQ(client_.status(stream), "3");
  EXPECT_EQ(client_.heard(stream).headers.at("grpc-message"), "etcdserver: request is too large");
  EXPECT_EQ(service_.too_large, 1);
  EXPECT_THAT(service_.messages, IsEmpty());
}

// A recent nghttp2 limits the frames that arrive for streams which it has reset.
TEST_F(GrpcLimits, ManyOversizedRequestsKeepTheConnection) {
  const std::string request = framed(std::string(2 * kMegabyte, 'x'));
  talk();
  for (int count = 0; count < 100; ++count) {
    const int32_t stream = client_.call(kPut, request);
    const std::string sent = client_.output();
    server_.receive(sent.substr(0, kMessageBytesMax));
    std::string refusal;
    server_.write(refusal, SIZE_MAX);
    server_.receive(sent.substr(kMessageBytesMax));
    client_.receive(refusal);
    talk();
    ASSERT_EQ(client_.status(stream), "3") << count;
  }
}

TEST_F(GrpcLimits, ACallOfOneMessageHasOne) {
  const int32_t none = client_.call(kPut, "");
  const int32_t two = client_.call(kPut, framed("one") + framed("two"));
  const int32_t half = client_.call(kPut, framed("half").substr(0, 7));
  const int32_t compressed = client_.call(kPut, "\1" + framed("x").substr(1));
  talk();
  for (const int32_t stream : {none, two, half, compressed}) {
    EXPECT_EQ(client_.status(stream), "12");
  }
  EXPECT_THAT(service_.messages, IsEmpty());
}

TEST_F(GrpcLimits, AClientHasNoMoreCreditThanTheServiceTakesAndPingsAreAnsweredAllTheSame) {
  service_.takes_more = false;
  const int32_t stream = client_.call(kWatch, "", false);
  const std::string message(kMessageBytesMax / 2, 'x');
  constexpr size_t kMessages = 100;
  for (size_t i = 0; i < kMessages; ++i) client_.send(stream, framed(message));
  client_.ping();
  talk();
  EXPECT_THAT(service_.messages, SizeIs(1));
  EXPECT_GT(client_.unsent(stream), kMessages * message.size() - 2 * kMegabyte);
  EXPECT_EQ(client_.pongs(), 1);
  server_.resume();
  EXPECT_THAT(service_.messages, SizeIs(2));

  service_.takes_more = true;
  server_.resume();
  talk();
  EXPECT_THAT(service_.messages, SizeIs(kMessages));
  EXPECT_EQ(client_.unsent(stream), 0U);
}

TEST_F(GrpcLimits, ALeaseRenewalOvertakesTheRequestsThatWait) {
  service_.takes_more = false;
  for (int i = 0; i < 3; ++i) client_.call(kWatch, framed("bulk"), false);
  talk();
  client_.call("/etcdserverpb.Lease/LeaseKeepAlive", framed("renewal"), false);
  talk();
  server_.resume();
  ASSERT_THAT(service_.messages, SizeIs(2));
  EXPECT_EQ(service_.messages.back().text, "renewal");
}

TEST_F(GrpcLimits, WhoTakesNoAnswersIsAskedForNoMoreRequests) {
  client_.stop_taking();
  const int32_t first = client_.call(kPut, framed("first"));
  talk();
  server_.answer(first, replica::ClientBytes(std::string(2 * kMegabyte, 'x')), EtcdStatus{});
  client_.call(kPut, framed("second"));
  talk();
  EXPECT_THAT(service_.messages, SizeIs(1));
  client_.cancel(first);
  talk();
  EXPECT_THAT(service_.messages, SizeIs(2));
}

TEST_F(GrpcLimits, AWatcherThatTakesNothingIsEndedBeforeItTakesAllMemory) {
  client_.stop_taking();
  const int32_t stream = client_.call(kWatch, framed("create"), false);
  talk();
  const std::string event(kMegabyte, 'x');
  server_.answer(stream, replica::ClientBytes(event), std::nullopt);
  talk();
  for (size_t i = 0; i < 40; ++i) {
    server_.answer(stream, replica::ClientBytes(event), std::nullopt);
    EXPECT_LE(server_.unsent_bytes(), 33 * kMegabyte);
  }
  EXPECT_LE(server_.unsent_bytes(), kMegabyte + kPrefixBytes);
  EXPECT_THAT(service_.cancelled_streams, IsEmpty());  // the service may be at work
  server_.step();
  EXPECT_THAT(service_.cancelled_streams, ElementsAre(stream));
}

TEST_F(GrpcLimits, AnObserverThatReadsNothingHoldsUpNoOtherCall) {
  client_.stop_taking();
  const int32_t stream = client_.call("/v3electionpb.Election/Observe", framed("name"));
  talk();
  for (size_t i = 0; i < 20; ++i) {
    server_.answer(stream, replica::ClientBytes(std::string(kMegabyte, 'x')), std::nullopt);
  }
  client_.call(kWatch, framed("create"), false);
  talk();
  EXPECT_THAT(service_.messages, SizeIs(2));
}

TEST_F(GrpcLimits, ThousandsOfStreamsAreServedOnOneConnection) {
  constexpr size_t kStreams = 5'000;
  talk();
  for (size_t i = 0; i < kStreams; ++i) client_.call(kWatch, framed("watch"), false);
  talk();
  EXPECT_THAT(service_.messages, SizeIs(kStreams));
  EXPECT_EQ(service_.limits_reached, 0);
}

TEST_F(GrpcLimits, TheServiceIsToldWhenAClientHasAllTheCallsThatItMay) {
  Session server(service_, {.calls_max = 3});
  client_.talk_to(server);
  const int32_t first = client_.call(kWatch, framed("watch"), false);
  for (int i = 0; i < 3; ++i) client_.call(kWatch, framed("watch"), false);
  client_.talk_to(server);
  EXPECT_THAT(service_.messages, SizeIs(3));
  EXPECT_EQ(service_.limits_reached, 1);
  client_.cancel(first);
  client_.talk_to(server);
  EXPECT_THAT(service_.messages, SizeIs(4));
}

TEST_F(GrpcLimits, ManyCancelledWatchesDoNotEndTheConnection) {
  constexpr size_t kWatches = 5'000;
  for (size_t i = 0; i < kWatches && !server_.is_over(); ++i) {
    const int32_t stream = client_.call(kWatch, framed("create"), false);
    talk();
    client_.cancel(stream);
    talk();
    ASSERT_FALSE(client_.last_stream()) << "GOAWAY after " << i;
  }
  EXPECT_EQ(service_.cancelled_streams.size(), kWatches);
}

TEST_F(GrpcLimits, CallsThatAreResetWhileTheyWaitDoNotPileUp) {
  service_.takes_more = false;
  client_.call(kPut, framed("first"));
  client_.call(kPut, framed("second"));
  for (int i = 0; i < 500; ++i) {
    const int32_t stream = client_.http("GET", "/health");
    talk();
    client_.cancel(stream);
    talk();
  }
  EXPECT_LT(server_.request_bytes(), 1'000U);
  server_.resume();
  EXPECT_EQ(service_.messages.back().text, "second");
}

TEST_F(GrpcLimits, HeadersHaveABound) {
  const int32_t stream = client_.call("/" + std::string(20'000, 'x'), framed("x"));
  talk();
  EXPECT_EQ(client_.heard(stream).closed, NGHTTP2_INTERNAL_ERROR);
  EXPECT_EQ(server_.calls(), 0U);
}

TEST_F(GrpcLimits, WhatIsNoHttp2EndsTheConnection) {
  server_.receive("PRI * HTTP/1.1\r\n\r\n");
  EXPECT_TRUE(server_.is_over());
  EXPECT_NE(server_.error(), "");
}

TEST_F(GrpcLimits, AFrameThatMakesNoSenseEndsTheConnectionAndTheClientIsTold) {
  talk();
  // DATA for the connection itself.
  server_.receive(std::string_view("\0\0\1\0\0\0\0\0\0x", 10));
  std::string last_words;
  server_.write(last_words, SIZE_MAX);
  EXPECT_NE(last_words, "");
  EXPECT_TRUE(server_.is_over());
  EXPECT_NE(server_.error(), "");
}

TEST_F(GrpcLimits, ABandwidthPingIsAnsweredWithBulkDataOrAfterAWhile) {
  constexpr uint8_t kPayload[] = {2, 4, 16, 16, 9, 14, 7, 7};
  const int32_t stream = client_.call(kWatch, framed("request"), false);
  const auto pongs_after_ping = [&] {
    client_.ping(kPayload);
    talk();
    return client_.pongs();
  };
  EXPECT_EQ(pongs_after_ping(), 0);
  EXPECT_TRUE(server_.answer_held_ping());
  EXPECT_FALSE(server_.answer_held_ping());
  EXPECT_EQ(pongs_after_ping(), 1);
  server_.answer(stream, replica::ClientBytes(std::string(40'000, 'x')), std::nullopt);
  EXPECT_EQ(pongs_after_ping(), 3);
}

TEST_F(GrpcLimits, AFloodOfPingsWhoseAnswersAreNotReadEndsTheConnection) {
  talk();
  for (int i = 0; i < 20'000; ++i) client_.ping();
  server_.receive(client_.output());
  EXPECT_TRUE(server_.is_over());
}

}  // namespace
}  // namespace topod::grpc
