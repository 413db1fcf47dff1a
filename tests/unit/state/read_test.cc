// Of reads, what the tests of clients do not see: limits, the order of children, the configuration.
#include "server/state/read/read.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/state/path.h"
#include "tests/unit/state/read_fixture.h"

namespace topod::state {
namespace {

using ::testing::ElementsAre;

std::vector<std::string> parse_strings(std::string_view body) {
  JuteReader in(body);
  std::vector<std::string_view> views;
  read_strings(in, views);
  EXPECT_TRUE(in.ok());
  EXPECT_EQ(in.remaining(), 0U);
  return {views.begin(), views.end()};
}

Stat parse_stat(std::string_view body) {
  JuteReader in(body);
  Stat stat;
  stat.read(in);
  EXPECT_TRUE(in.ok());
  return stat;
}

TEST_F(ReadTest, TheConfigurationNodeShowsWhatTheAnsweringServerIsTold) {
  const auto data_and_length = [&] {
    const Reply reply = ask_path(OpCode::kGetData, kConfigPath);
    EXPECT_EQ(reply.error, ErrorCode::kOk);
    JuteReader in(reply.body);
    const std::string data(in.read_buffer().value_or("(null)"));
    Stat stat;
    stat.read(in);
    EXPECT_EQ(parse_stat(ask_path(OpCode::kExists, kConfigPath).body).data_length,
              stat.data_length);
    return std::pair(data, stat.data_length);
  };
  EXPECT_EQ(data_and_length(), std::pair(std::string(), 0));
  config_node_data_ = "version=0";
  EXPECT_EQ(data_and_length(), std::pair(config_node_data_, 9));
  // Nothing but this node.
  EXPECT_EQ(parse_stat(ask_path(OpCode::kExists, "/a").body).data_length, 9);
  EXPECT_EQ(parse_stat(ask_path(OpCode::kExists, "/a/b").body).data_length, 0);
}

TEST_F(ReadTest, ChildrenAreSortedNamesAndLeaveAChildWatch) {
  const Reply reply = ask_path(OpCode::kGetChildren, "/a", true);
  ASSERT_EQ(reply.error, ErrorCode::kOk);
  EXPECT_THAT(parse_strings(reply.body), ElementsAre("b", "c"));
  EXPECT_TRUE(watches_.contains(kConnection, "/a", WatcherType::kChildren));
  EXPECT_FALSE(watches_.contains(kConnection, "/a", WatcherType::kData));
}

TEST_F(ReadTest, NullPathIsABadArgument) {
  for (const OpCode op : {OpCode::kExists, OpCode::kGetData, OpCode::kGetChildren,
                          OpCode::kGetChildren2, OpCode::kGetAcl, OpCode::kGetAllChildrenNumber}) {
    EXPECT_EQ(ask_path(op, std::nullopt).error, ErrorCode::kBadArguments) << name_of(op);
  }
  EXPECT_EQ(ask_mode(OpCode::kAddWatch, std::nullopt, 0).error, ErrorCode::kBadArguments);
  EXPECT_EQ(ask_mode(OpCode::kCheckWatches, std::nullopt, 1).error, ErrorCode::kBadArguments);
  EXPECT_EQ(ask_mode(OpCode::kRemoveWatches, std::nullopt, 1).error, ErrorCode::kBadArguments);
}

TEST_F(ReadTest, WatchBeyondTheLimitFailsTheRead) {
  watch_limit_ = 1;
  EXPECT_EQ(ask_path(OpCode::kGetData, "/a", true).error, ErrorCode::kOk);
  EXPECT_EQ(ask_path(OpCode::kGetData, "/a", true).error, ErrorCode::kOk) << "the same watch";
  for (const OpCode op : {OpCode::kExists, OpCode::kGetData, OpCode::kGetChildren}) {
    EXPECT_EQ(ask_path(op, "/a/b", true).error, ErrorCode::kThrottledOp) << name_of(op);
  }
  EXPECT_EQ(ask_path(OpCode::kGetData, "/a/b").error, ErrorCode::kOk);
}

TEST_F(ReadTest, ManyLargeAnswersFailAMultiRead) {
  const std::string large(1'000'000, 'x');
  add("/large", large, 14);
  const auto ask_times = [&](int times) {
    std::string body;
    JuteWriter out(body);
    for (int i = 0; i < times; ++i) {
      MultiHeader{static_cast<int32_t>(OpCode::kGetData), false, -1}.write(out);
      PathWatchRequest{"/large", false}.write(out);
    }
    MultiHeader::end().write(out);
    return ask(OpCode::kMultiRead, body).error;
  };
  EXPECT_EQ(ask_times(10), ErrorCode::kOk);
  EXPECT_EQ(ask_times(1000), ErrorCode::kMarshallingError);
}

TEST_F(ReadTest, OnlyReadsAreReads) {
  for (int32_t number = -12; number < 300; ++number) {
    const auto op = static_cast<OpCode>(number);
    if (!is_read(op)) {
      EXPECT_EQ(ask(op, "").error, ErrorCode::kUnimplemented) << number;
      continue;
    }
    EXPECT_NE(ask(op, "").error, ErrorCode::kUnimplemented) << number;
    EXPECT_TRUE(is_client_request(op)) << number;
    EXPECT_FALSE(is_write(op)) << number;
  }
}

}  // namespace
}  // namespace topod::state
