#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proto/limits.h"
#include "tests/unit/state/read_fixture.h"

namespace topod::state {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

constexpr int64_t kNone = -1;  // zxid of events that no transaction fired

class SetWatchesTest : public ReadTest {
 protected:
  std::vector<Notification> set(const SetWatchesRequest& request, bool has_persistent = false) {
    const Reply reply = ask(has_persistent ? OpCode::kSetWatches2 : OpCode::kSetWatches,
                            encode(request, has_persistent));
    EXPECT_EQ(reply.error, ErrorCode::kOk);
    EXPECT_EQ(reply.body, "");
    return parse_notifications(reply.events);
  }
};

TEST_F(SetWatchesTest, ChangeOfDataDoesNotConcernAChildWatch) {
  set_mzxid("/a", 100);
  EXPECT_THAT(set({.relative_zxid = 12, .child = {"/a"}}), IsEmpty());
}

TEST_F(SetWatchesTest, SetWatchesWithoutTheNewListsIgnoresWhatFollows) {
  const SetWatchesRequest request{.relative_zxid = 100, .data = {"/a"}, .persistent = {"/p"}};
  EXPECT_EQ(ask(OpCode::kSetWatches, encode(request, true)).error, ErrorCode::kOk);
  EXPECT_EQ(watches_.watch_count(), 1U);
}

TEST_F(SetWatchesTest, EventsComeInTheOrderOfTheLists) {
  set_mzxid("/a", 50);
  EXPECT_THAT(set({.relative_zxid = 1, .data = {"/a", "/x"}, .exist = {"/a"}, .child = {"/a"}}),
              ElementsAre(Notification{kNone, EventType::kNodeDataChanged, "/a"},
                          Notification{kNone, EventType::kNodeDeleted, "/x"},
                          Notification{kNone, EventType::kNodeCreated, "/a"},
                          Notification{kNone, EventType::kNodeChildrenChanged, "/a"}));
}

TEST_F(SetWatchesTest, NullListsAreEmpty) {
  std::string body;
  JuteWriter out(body);
  out.write_long(0);
  for (int lists = 0; lists < 3; ++lists) out.write_null();
  const Reply reply = ask(OpCode::kSetWatches, body);
  EXPECT_EQ(reply.error, ErrorCode::kOk);
  EXPECT_EQ(reply.events, "");
}

// Reads and addWatch leave watches on such paths: their client must be able to set them again.
TEST_F(SetWatchesTest, TakesEveryPathThatAWatchWasLeftOn) {
  for (const char* path : {"", "a"}) {
    const SetWatchesRequest request{
        .data = {path}, .exist = {path}, .child = {path}, .persistent_recursive = {path}};
    EXPECT_EQ(ask(OpCode::kSetWatches2, encode(request, true)).error, ErrorCode::kOk) << path;
  }
}

TEST_F(SetWatchesTest, TooManyPathsAreRefusedBeforeAnythingIsDone) {
  SetWatchesRequest request;
  request.data.assign(limits::kMaxSetWatchesPaths, "/");
  request.child = {"/a"};
  const Reply reply = ask(OpCode::kSetWatches, encode(request, false));
  EXPECT_EQ(reply.error, ErrorCode::kThrottledOp);
  EXPECT_EQ(reply.events, "");
  EXPECT_TRUE(watches_.empty());
}

TEST_F(SetWatchesTest, OneShotWatchWithoutRoomIsToldAtOnceAndSpent) {
  watch_limit_ = 1;
  EXPECT_THAT(set({.relative_zxid = 100, .data = {"/a", "/a/b"}}),
              ElementsAre(Notification{kNone, EventType::kNodeDataChanged, "/a/b"}));
  EXPECT_THAT(set({.relative_zxid = 100, .exist = {"/none"}}),
              ElementsAre(Notification{kNone, EventType::kNodeCreated, "/none"}));
  EXPECT_THAT(set({.relative_zxid = 100, .child = {"/a"}}),
              ElementsAre(Notification{kNone, EventType::kNodeChildrenChanged, "/a"}));
  EXPECT_EQ(watches_.watch_count(), 1U);
  EXPECT_EQ(watches_.refusals(), 3U);
}

TEST_F(SetWatchesTest, PersistentWatchesComeFirstAndAreRefusedOpenly) {
  watch_limit_ = 2;
  SetWatchesRequest request{.relative_zxid = 100, .data = {"/a"}, .persistent = {"/p", "/q"}};
  const Reply told = ask(OpCode::kSetWatches2, encode(request, true));
  EXPECT_EQ(told.error, ErrorCode::kOk);
  EXPECT_EQ(parse_notifications(told.events).size(), 1U);
  request.persistent_recursive = {"/r"};
  EXPECT_EQ(ask(OpCode::kSetWatches2, encode(request, true)).error, ErrorCode::kThrottledOp);
  EXPECT_TRUE(watches_.contains(kConnection, "/q", WatcherType::kPersistent));
}

TEST_F(SetWatchesTest, HundredThousandPathsInOneRequest) {
  std::vector<std::string> paths;
  for (int i = 0; i < 100'000; ++i) paths.push_back("/cells/" + std::to_string(i));
  SetWatchesRequest request{.relative_zxid = 100};
  request.exist.assign(paths.begin(), paths.end());
  EXPECT_THAT(set(request), IsEmpty());
  EXPECT_EQ(watches_.count_of(kConnection), paths.size());
  EXPECT_THAT(fire(EventType::kNodeCreated, paths.back()), ElementsAre(kConnection));
}

TEST_F(ReadTest, AddWatchBeyondTheLimitIsRefused) {
  watch_limit_ = 1;
  EXPECT_EQ(ask_mode(OpCode::kAddWatch, "/a", 0).error, ErrorCode::kOk);
  EXPECT_EQ(ask_mode(OpCode::kAddWatch, "/b", 0).error, ErrorCode::kThrottledOp);
}

TEST_F(ReadTest, WatchesOfOtherConnectionsAreNotFound) {
  watches_.add(ConnectionId(8), "/a", Watches::kData);
  EXPECT_EQ(ask_mode(OpCode::kCheckWatches, "/a", 3).error, ErrorCode::kNoWatcher);
  EXPECT_EQ(ask_mode(OpCode::kRemoveWatches, "/a", 3).error, ErrorCode::kNoWatcher);
  EXPECT_EQ(watches_.watch_count(), 1U);
}

}  // namespace
}  // namespace topod::state
