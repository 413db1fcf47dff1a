// Calls of a client that behaves.
#include "server/grpc/session.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "tests/unit/grpc/client.h"

namespace topod::grpc {
namespace {

using replica::EtcdMethod;
using replica::EtcdStatus;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

class GrpcSession : public testing::Test {
 protected:
  void talk(size_t piece = SIZE_MAX) { client_.talk_to(server_, piece); }

  NotingService service_;
  Session server_{service_, {}};
  Client client_;
};

TEST_F(GrpcSession, SpeaksFirst) {
  std::string said;
  server_.write(said, SIZE_MAX);
  constexpr size_t kTypeAt = 3;
  ASSERT_GT(said.size(), kTypeAt);
  EXPECT_EQ(said[kTypeAt], NGHTTP2_SETTINGS);
  EXPECT_FALSE(server_.is_greeted());
  client_.receive(said);
  talk();
  EXPECT_TRUE(server_.is_greeted());
}

TEST_F(GrpcSession, ACallIsAnsweredWithAMessageAndAStatus) {
  const int32_t stream = client_.call(kRange, framed("request"));
  talk(1);
  ASSERT_THAT(service_.messages, SizeIs(1));
  EXPECT_EQ(service_.messages[0].stream, stream);
  EXPECT_EQ(service_.messages[0].method, EtcdMethod::kRange);
  EXPECT_EQ(service_.messages[0].text, "request");
  EXPECT_EQ(client_.status(stream), "none");

  server_.answer(stream, replica::ClientBytes("answer"), EtcdStatus{});
  talk();
  const Heard& heard = client_.heard(stream);
  EXPECT_EQ(heard.body, framed("answer"));
  EXPECT_EQ(heard.headers.at(":status"), "200");
  EXPECT_EQ(heard.headers.at("content-type"), "application/grpc");
  EXPECT_EQ(client_.status(stream), "0");
  EXPECT_EQ(heard.closed, NGHTTP2_NO_ERROR);
  EXPECT_EQ(server_.calls(), 0U);
  EXPECT_EQ(server_.unsent_bytes(), 0U);
  EXPECT_THAT(service_.cancelled_streams, IsEmpty());
}

TEST_F(GrpcSession, ARequestIsGivenOnlyOnceItIsComplete) {
  const int32_t stream = client_.call(kRange, framed("request"), false);
  talk();
  EXPECT_THAT(service_.messages, IsEmpty());
  client_.send(stream, "", true);
  talk();
  EXPECT_THAT(service_.messages, SizeIs(1));
}

TEST_F(GrpcSession, AnErrorHasItsTextInAHeader) {
  const int32_t stream = client_.call(kRange, framed("request"));
  talk();
  server_.answer(stream, std::nullopt, EtcdStatus{etcd::kUnavailable, "etcdserver: 100 %"});
  talk();
  EXPECT_EQ(client_.status(stream), "14");
  EXPECT_EQ(client_.heard(stream).headers.at("grpc-message"), "etcdserver: 100 %25");
  EXPECT_EQ(client_.heard(stream).body, "");
}

TEST_F(GrpcSession, ALongAnswerComesWhole) {
  const int32_t stream = client_.call(kRange, framed("request"));
  talk();
  const std::string answer(3'000'000, 'x');
  server_.answer(stream, replica::ClientBytes(answer), EtcdStatus{});
  talk();
  EXPECT_EQ(client_.heard(stream).body, framed(answer));
  EXPECT_EQ(client_.status(stream), "0");
}

TEST_F(GrpcSession, AStreamCarriesMessagesInBothDirectionsUntilBothEnd) {
  const int32_t stream = client_.call(kWatch, framed("create"), false);
  talk();
  server_.answer(stream, replica::ClientBytes("created"), std::nullopt);
  talk();
  client_.send(stream, framed("cancel") + framed("create"));
  talk();
  server_.answer(stream, replica::ClientBytes("event"), std::nullopt);
  server_.answer(stream, replica::ClientBytes("event"), std::nullopt);
  talk();
  EXPECT_THAT(service_.messages, SizeIs(3));
  EXPECT_EQ(client_.heard(stream).body, framed("created") + framed("event") + framed("event"));
  EXPECT_THAT(service_.ended_streams, IsEmpty());
  client_.send(stream, "", true);
  talk();
  EXPECT_THAT(service_.ended_streams, ElementsAre(stream));
  server_.answer(stream, std::nullopt, EtcdStatus{});
  talk();
  EXPECT_EQ(client_.status(stream), "0");
  EXPECT_EQ(server_.calls(), 0U);
}

TEST_F(GrpcSession, WhoEndsAStreamWithoutAskingForAnythingIsAnsweredAtOnce) {
  const int32_t stream = client_.call(kWatch, "");
  talk();
  EXPECT_EQ(client_.status(stream), "0");
  EXPECT_THAT(service_.ended_streams, IsEmpty());
}

TEST_F(GrpcSession, ACallThatIsGivenUpNeedsNoAnswer) {
  const int32_t stream = client_.call(kRange, framed("request"));
  talk();
  client_.cancel(stream);
  talk();
  EXPECT_THAT(service_.cancelled_streams, ElementsAre(stream));
  server_.answer(stream, replica::ClientBytes("answer"), EtcdStatus{});
  talk();
  EXPECT_EQ(client_.heard(stream).body, "");
  EXPECT_EQ(server_.unsent_bytes(), 0U);
}

TEST_F(GrpcSession, AnUnknownMethodIsRefusedWhileTheClientIsStillSending) {
  const int32_t stream = client_.call("/etcdserverpb.Cluster/MemberAdd", framed(""), false);
  talk();
  EXPECT_EQ(client_.status(stream), "12");
  EXPECT_THAT(client_.heard(stream).headers.at("grpc-message"), HasSubstr("topoctl member"));
  EXPECT_EQ(client_.heard(stream).closed, NGHTTP2_NO_ERROR);
}

TEST_F(GrpcSession, AGoAwayThatNamesAStreamOfTheClientIsAnErrorOnlyIfItSaysSo) {
  for (const char code : {'\0', '\1'}) {
    Session server(service_, {});
    Client client;
    client.talk_to(server);
    server.receive(std::string("\0\0\x08\x07\0\0\0\0\0\x7f\xff\xff\xff\0\0\0", 16) + code);
    std::string last_words;
    server.write(last_words, SIZE_MAX);
    EXPECT_TRUE(server.is_over());
    EXPECT_EQ(server.error().empty(), code == '\0') << server.error();
  }
}

// So a client that is told that its write was not carried out can believe it.
TEST_F(GrpcSession, GoingAwayFinishesWhatRunsAndEndsWhatWouldNotEnd) {
  const int32_t range = client_.call(kRange, framed("request"));
  const int32_t watch = client_.call(kWatch, framed("create"), false);
  const int32_t half = client_.call(kRange, framed("request"), false);
  talk();
  server_.go_away();
  talk();
  EXPECT_EQ(client_.last_stream(), half);
  EXPECT_EQ(client_.status(watch), "14");
  EXPECT_EQ(client_.status(half), "14");
  EXPECT_EQ(client_.heard(half).headers.at("grpc-message"), "etcdserver: server stopped");
  EXPECT_EQ(client_.status(range), "none");
  EXPECT_FALSE(server_.is_over());
  server_.answer(range, replica::ClientBytes("answer"), EtcdStatus{});
  talk();
  EXPECT_EQ(client_.status(range), "0");
  EXPECT_TRUE(server_.is_over());
  EXPECT_EQ(server_.error(), "");
}

}  // namespace
}  // namespace topod::grpc
