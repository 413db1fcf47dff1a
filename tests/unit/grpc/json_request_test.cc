#include "server/grpc/json_request.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>

#include "proto/etcd.pb.h"

namespace topod::grpc {
namespace {

// Empty: the body is accepted.
template <class Request>
std::string error_of_json(const std::string& body) {
  const auto messages = messages_of_json(body, Request::default_instance(), 1);
  return messages ? "" : messages.error();
}

template <class Request>
Request request_of_json(const std::string& body) {
  Request request;
  const auto messages = messages_of_json(body, request, 1);
  EXPECT_TRUE(messages && request.ParseFromString(messages->at(0))) << body;
  return request;
}

TEST(JsonRequest, Base64MayHaveLineEnds) {
  const auto put = request_of_json<etcd::PutRequest>(R"({"key":"L2s=\n","value":"dm\r\nFs\n"})");
  EXPECT_EQ(put.key(), "/k");
  EXPECT_EQ(put.value(), "val");
}

TEST(JsonRequest, AnEnumIsANameOrANumber) {
  for (const std::string value : {R"("DESCEND")", "2", R"("2")"}) {
    EXPECT_EQ(request_of_json<etcd::RangeRequest>(R"({"sortOrder":)" + value + "}").sort_order(),
              etcd::RangeRequest::DESCEND);
  }
  EXPECT_EQ(request_of_json<etcd::AlarmRequest>(R"({"alarm":"NOSPACE"})").alarm(), etcd::NOSPACE);
}

TEST(JsonRequest, AMisspeltEnumIsRefusedAtAnyDepth) {
  EXPECT_EQ(error_of_json<etcd::RangeRequest>(R"({"key":"L2s=","sort_order":"descend"})"),
            R"(unknown value "descend" for sort_order: use one of NONE, ASCEND, DESCEND)");
  EXPECT_THAT(error_of_json<etcd::TxnRequest>(
                  R"({"success":[{},{"requestTxn":{"compare":[{"result":"GRAETER"}]}}]})"),
              testing::HasSubstr("GRAETER"));
  EXPECT_THAT(
      error_of_json<etcd::WatchRequest>(R"({"create_request":{"filters":["NOPUT","NODEL"]}})"),
      testing::HasSubstr("\"NODEL\""));
}

TEST(JsonRequest, ARoundedRevisionIsRefusedWithTheCure) {
  for (const std::string number : {"3.9913442080771e+14", "3.991344208E14", "4e14", "1e+14",
                                   R"("3.9913442080771e+14")", "9007199254740993.0"}) {
    EXPECT_THAT(error_of_json<etcd::WatchRequest>(R"({"create_request":{"start_revision":)" +
                                                  number + "}}"),
                testing::AllOf(testing::HasSubstr("for start_revision"),
                               testing::HasSubstr("encode_number_precision(16)")))
        << number;
  }
}

TEST(JsonRequest, EveryRevisionAndLeaseIdIsCheckedForRounding) {
  const auto rounded = testing::HasSubstr("rounded");
  EXPECT_THAT(error_of_json<etcd::RangeRequest>(R"({"revision": 4e14})"), rounded);
  EXPECT_THAT(error_of_json<etcd::RangeRequest>(R"({"minCreateRevision":4e14})"), rounded);
  EXPECT_THAT(error_of_json<etcd::TxnRequest>(R"({"compare":[{},{"mod_revision":4e14}]})"),
              rounded);
  EXPECT_THAT(error_of_json<etcd::TxnRequest>(R"({"success":[{"request_put":{"lease":4e14}}]})"),
              rounded);
  EXPECT_THAT(error_of_json<etcd::LeaseKeepAliveRequest>(R"({"ID":4e14})"), rounded);
  EXPECT_THAT(error_of_json<etcd::ResignRequest>(R"({"leader":{"rev":4e14}})"), rounded);
  EXPECT_EQ(error_of_json<etcd::RangeRequest>(R"({"limit":4e14,"note":{"revision":4e14}})"), "");
}

TEST(JsonRequest, AnExactRevisionMayHaveAnyForm) {
  const auto revision_of = [](const std::string& number) {
    return request_of_json<etcd::RangeRequest>(R"({"revision":)" + number + "}").revision();
  };
  EXPECT_EQ(revision_of("1e3"), 1'000);
  EXPECT_EQ(revision_of("5.0"), 5);
  EXPECT_EQ(revision_of("9.9e13"), 99'000'000'000'000);
  EXPECT_EQ(revision_of("9007199254740993"), 9'007'199'254'740'993);
  for (const char* number : {"399134420807710", R"("399134420807710")", "399134420807710.0",
                             "3.99134420807710e+14", "3991344208077100e-1"}) {
    EXPECT_EQ(revision_of(number), 399'134'420'807'710) << number;
  }
}

TEST(JsonRequest, UnknownFieldsAreIgnoredWhateverTheyContain) {
  EXPECT_EQ(request_of_json<etcd::RangeRequest>(
                R"({"note":{"sort_order":"x","text":["}\"\\n]\\"]},"limit":3})")
                .limit(),
            3);
}

TEST(JsonRequest, AStreamHasSeveralRequestsUpToALimit) {
  const std::string body = "{\"ID\":1}\n {\"ID\":2}{}\r\n";
  const auto& type = etcd::LeaseKeepAliveRequest::default_instance();
  EXPECT_THAT(messages_of_json(body, type, 3).value(),
              testing::ElementsAre("\x08\x01", "\x08\x02", ""));
  EXPECT_FALSE(messages_of_json(body, type, 2));
  EXPECT_THAT(messages_of_json("", type, 1).value(), testing::ElementsAre(""));
}

TEST(JsonRequest, MalformedJsonIsRefused) {
  const std::string whole = R"({"key":"L2s=\n","a":[{"b":1}]})";
  for (size_t size = 1; size < whole.size(); ++size) {
    EXPECT_NE(error_of_json<etcd::PutRequest>(whole.substr(0, size)), "") << size;
  }
  for (const char* body : {"[]", "1", "}", "{]", "{}}", R"({"key":"!"})"}) {
    EXPECT_NE(error_of_json<etcd::PutRequest>(body), "") << body;
  }
  EXPECT_THAT(error_of_json<etcd::PutRequest>("{\"a\":" + std::string(100'000, '[')),
              testing::HasSubstr("too deeply"));
}

}  // namespace
}  // namespace topod::grpc
