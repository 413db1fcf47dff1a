// Requests over HTTP/2 that are not gRPC.
#include <gmock/gmock.h>
#include <google/protobuf/util/json_util.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>

#include "proto/etcd.pb.h"
#include "tests/unit/grpc/client.h"

namespace topod::grpc {
namespace {

using replica::ClientBytes;
using replica::EtcdStatus;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::SizeIs;

class JsonOverHttp2 : public testing::Test {
 protected:
  const Heard& heard(int32_t stream) {
    do {
      client_.talk_to(server_);
    } while (server_.has_output());
    return client_.heard(stream);
  }
  std::string status_of(int32_t stream) { return heard(stream).headers.at(":status"); }

  NotingService service_;
  Session server_{service_, {.message_bytes_max = 1'000}};
  Client client_;
};

TEST_F(JsonOverHttp2, PagesAreServedBesideGrpc) {
  client_.call(kRange, framed("request"));
  const int32_t version = client_.http("GET", "/version");
  const int32_t head = client_.http("HEAD", "/livez");
  EXPECT_THAT(heard(version).body, HasSubstr(R"("etcdserver":"3.6.0")"));
  EXPECT_EQ(heard(version).closed, NGHTTP2_NO_ERROR);
  EXPECT_EQ(status_of(head), "200");
  EXPECT_EQ(heard(head).body, "");
  EXPECT_THAT(service_.messages, SizeIs(1));
}

TEST_F(JsonOverHttp2, LongAnswersOfSeveralStreamsAreCountedAndConverted) {
  const int32_t first = client_.http("POST", "/v3/kv/range", R"({"key":"L2E="})");
  const int32_t second = client_.http("POST", "/v3/kv/range", "{}", "expect", "100-continue");
  const int32_t cancelled = client_.http("POST", "/v3/kv/range", "{}");
  EXPECT_EQ(status_of(second), "100");
  etcd::RangeResponse response;
  for (int i = 0; i < 10; ++i) response.add_kvs()->set_value(std::string(20'000, 'v'));
  for (const int32_t stream : {first, second, cancelled}) {
    server_.answer(stream, ClientBytes(response.SerializeAsString()), EtcdStatus{});
  }
  EXPECT_EQ(server_.unsent_answers_bytes(), 3 * response.ByteSizeLong());
  client_.cancel(cancelled);
  std::string whole;
  ASSERT_TRUE(google::protobuf::util::MessageToJsonString(response, &whole).ok());
  EXPECT_TRUE(heard(first).body == whole);
  EXPECT_TRUE(heard(second).body == whole);
  EXPECT_EQ(server_.unsent_bytes(), 0U);
  EXPECT_EQ(server_.calls(), 0U);
}

TEST_F(JsonOverHttp2, AWatchHasALineForEachMessageUntilItIsCancelled) {
  const int32_t stream = client_.http("POST", "/v3/watch", R"({"create_request":{"key":"L2E="}})");
  EXPECT_EQ(heard(stream).body, "");
  etcd::WatchResponse created;
  created.set_created(true);
  for (int i = 0; i < 2; ++i) {
    server_.answer(stream, ClientBytes(created.SerializeAsString()), std::nullopt);
    EXPECT_FALSE(heard(stream).closed);
  }
  EXPECT_EQ(heard(stream).body,
            "{\"result\":{\"created\":true}}\n{\"result\":{\"created\":true}}\n");
  client_.cancel(stream);
  EXPECT_TRUE(heard(stream).closed);
  EXPECT_THAT(service_.cancelled_streams, ElementsAre(stream));
}

TEST_F(JsonOverHttp2, OnlyAClientWithACertificateGetsTheWholePageOfMetrics) {
  const int32_t anonymous = client_.http("GET", "/metrics", "", "accept-encoding", "gzip");
  EXPECT_EQ(heard(anonymous).body, "");
  server_.answer(anonymous, ClientBytes(""), EtcdStatus{});
  EXPECT_THAT(heard(anonymous).body, HasSubstr("etcd_server_has_leader 0\n"));
  EXPECT_FALSE(heard(anonymous).headers.contains("content-encoding"));
  service_.has_certificate = true;
  const int32_t known = client_.http("GET", "/metrics?a=b", "", "accept-encoding", "gzip");
  EXPECT_EQ(heard(known).body, "");
  server_.answer(known, ClientBytes("the page"), EtcdStatus{});
  EXPECT_EQ(heard(known).body, "the page");
  EXPECT_EQ(heard(known).headers.at("content-encoding"), "gzip");
  EXPECT_THAT(service_.scrapes, ElementsAre("", "a=b"));
  EXPECT_THAT(service_.messages, SizeIs(1));
}

TEST_F(JsonOverHttp2, BadRequestsAreRefusedWithAStatus) {
  EXPECT_EQ(status_of(client_.http("POST", "/v3/kv/put", "{}", "origin", "https://a.test")), "403");
  EXPECT_EQ(status_of(client_.http("POST", kRange, "{}")), "404");
  EXPECT_EQ(status_of(client_.http("GET", "/v3/kv/put")), "404");
  EXPECT_EQ(status_of(client_.http("DELETE", "/version")), "400");
  EXPECT_EQ(status_of(client_.http("GET", "/%zz")), "400");
  EXPECT_THAT(heard(client_.http("POST", "/v3/kv/put", std::string(100'000, ' '))).body,
              HasSubstr("jute.maxbuffer"));
  EXPECT_THAT(service_.messages, IsEmpty());
  EXPECT_EQ(server_.calls(), 0U);
}

}  // namespace
}  // namespace topod::grpc
