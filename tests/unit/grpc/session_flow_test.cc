// Flow control of large requests that share one connection.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "proto/jute.h"
#include "server/grpc/session.h"
#include "tests/unit/grpc/client.h"

namespace topod::grpc {
namespace {

class GrpcFlow : public testing::Test {
 protected:
  static constexpr size_t kKiB = 1024;
  static constexpr size_t kLongest = 200 * kKiB;

  // Returns the number of round trips.
  int talk() {
    for (int round_trips = 0;; ++round_trips) {
      const std::string said = client_.output();
      for (size_t i = 0; i < said.size(); i += 16 * kKiB) {
        server_.receive(std::string_view(said).substr(i, 16 * kKiB));
        peak_bytes_ = std::max(peak_bytes_, server_.request_bytes());
      }
      std::string answered;
      server_.write(answered, SIZE_MAX);
      if (!server_.step() && said.empty() && answered.empty()) return round_trips;
      client_.receive(answered);
    }
  }
  static size_t bound_for(size_t calls) { return 6 * kLongest + (2'048 + calls) * kKiB; }
  static std::string request_of(size_t bytes) { return framed(std::string(bytes, 'x')); }
  // Begins puts of the longest size whose last byte does not come.
  std::vector<int32_t> stall_puts(size_t count) {
    std::vector<int32_t> streams;
    for (size_t i = 0; i < count; ++i) {
      streams.push_back(
          client_.call(kPut, request_of(kLongest).substr(0, kPrefixBytes + kLongest - 1), false));
    }
    talk();
    return streams;
  }

  NotingService service_;
  Session server_{service_, {.message_bytes_max = kLongest}};
  Client client_;
  size_t peak_bytes_ = 0;
};

// The client begins before it has seen the server's settings.
TEST_F(GrpcFlow, ConcurrentLargeRequestsAllArriveInBoundedMemory) {
  for (int i = 0; i < 100; ++i) client_.call(kPut, request_of(kLongest));
  talk();
  ASSERT_EQ(service_.messages.size(), 100U);
  for (const auto& message : service_.messages) EXPECT_EQ(message.text.size(), kLongest);
  EXPECT_LE(peak_bytes_, bound_for(100));
  EXPECT_EQ(server_.request_bytes(), 0U);
}

TEST_F(GrpcFlow, ThousandsOfStreamsStayWithinTheBound) {
  talk();
  for (int i = 0; i < 3'000; ++i) client_.call(kPut, request_of(20 * kKiB));
  talk();
  EXPECT_EQ(service_.messages.size(), 3'000U);
  EXPECT_LE(peak_bytes_, bound_for(3'000));
}

TEST_F(GrpcFlow, JsonBodiesAndMessagesOfStreamsTakeTurnsToo) {
  const std::string body = R"({"value":")" + std::string(kLongest, 'A') + "\"}";
  for (int i = 0; i < 30; ++i) {
    client_.http("POST", "/v3/kv/put", body);
    client_.call(kWatch, request_of(kLongest) + request_of(10) + request_of(kLongest), false);
  }
  const int32_t too_large = client_.http("POST", "/v3/kv/put", body + body);
  talk();
  EXPECT_EQ(service_.messages.size(), 30U * 4);
  EXPECT_EQ(client_.heard(too_large).headers.at(":status"), "400");
  EXPECT_LE(peak_bytes_, bound_for(61));
}

TEST_F(GrpcFlow, AStalledRequestBlocksNoOther) {
  client_.call(kPut, request_of(kLongest).substr(0, 2 * kKiB), false);
  talk();
  for (int i = 0; i < 50; ++i) client_.call(kPut, request_of(kLongest));
  talk();
  EXPECT_EQ(service_.messages.size(), 50U);
}

TEST_F(GrpcFlow, SmallRequestsAndOpenStreamsPassLargeRequestsThatWait) {
  // This stream has used more than the smaller window before the session becomes crowded.
  const int32_t watch = client_.call(kWatch, request_of(100 * kKiB), false);
  talk();
  for (const int32_t stream : stall_puts(100)) EXPECT_EQ(client_.status(stream), "none");
  EXPECT_LE(peak_bytes_, bound_for(101));
  service_.messages.clear();
  client_.call(kRange, request_of(1'000));
  EXPECT_EQ(talk(), 1);
  EXPECT_EQ(service_.messages.size(), 1U);
  for (int i = 0; i < 100; ++i) client_.send(watch, request_of(900));
  talk();
  EXPECT_EQ(service_.messages.size(), 101U);
}

TEST_F(GrpcFlow, CancelledRequestsMakeRoomAndTheUsualWindowReturns) {
  const std::vector<int32_t> stalled = stall_puts(100);
  client_.call(kPut, request_of(kLongest));
  talk();
  EXPECT_THAT(service_.messages, testing::IsEmpty());
  for (const int32_t stream : stalled) client_.cancel(stream);
  talk();
  EXPECT_EQ(service_.messages.size(), 1U);
  client_.call(kPut, request_of(kLongest));
  EXPECT_GT(client_.output().size(), kLongest) << "a single request needs no further round trip";
}

TEST_F(GrpcFlow, CompleteMessagesMayEndTheirStreamsLater) {
  std::vector<int32_t> streams;
  for (int i = 0; i < 100; ++i) streams.push_back(client_.call(kPut, request_of(kLongest), false));
  talk();
  EXPECT_LE(peak_bytes_, bound_for(100));
  for (const int32_t stream : streams) client_.send(stream, "", true);
  talk();
  EXPECT_EQ(service_.messages.size(), 100U);
}

TEST_F(GrpcFlow, AServiceThatPausesLosesNothing) {
  service_.takes_more = false;
  for (int i = 0; i < 50; ++i) client_.call(kPut, request_of(kLongest));
  for (size_t given = 1; given <= 50; ++given) {
    talk();
    ASSERT_EQ(service_.messages.size(), given);
    server_.resume();
  }
  EXPECT_LE(peak_bytes_, bound_for(50) + 1'024 * kKiB);
}

TEST_F(GrpcFlow, AClientThatIgnoresTheSmallerWindowsIsRefused) {
  std::vector<int32_t> streams;
  for (int i = 0; i < 50; ++i) streams.push_back(client_.call(kPut, "", false));
  talk();
  const std::string begun = request_of(kLongest).substr(0, kLongest);
  std::string answered;
  for (const int32_t stream : streams) {
    for (size_t i = 0; i < begun.size(); i += 8 * kKiB) {
      std::string frame("\0\x20\0\0\0", 5);  // DATA of 8 KiB
      JuteWriter(frame).write_int(stream);
      server_.receive(frame + begun.substr(i, 8 * kKiB));
      server_.write(answered, SIZE_MAX);
      ASSERT_LE(server_.request_bytes(), bound_for(50));
    }
  }
  client_.receive(answered);
  EXPECT_EQ(client_.status(streams.back()), "8");
}

}  // namespace
}  // namespace topod::grpc
