// Counts, limits and odd paths. Who is told of what, the transcripts and watches_model_test.cc say.
#include "server/state/read/watches.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

namespace topod::state {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Key;

constexpr ConnectionId kAnn{1};
constexpr ConnectionId kBob{2};
constexpr ConnectionId kCy{3};

class WatchesTest : public ::testing::Test {
 protected:
  std::vector<ConnectionId> fire(EventType type, std::string_view path) {
    std::vector<ConnectionId> connections;
    watches_.fire(type, path, connections);
    return connections;
  }
  std::vector<ConnectionId> changed(std::string_view path) {
    return fire(EventType::kNodeDataChanged, path);
  }
  std::vector<ConnectionId> children_changed(std::string_view path) {
    return fire(EventType::kNodeChildrenChanged, path);
  }

  Watches watches_;
};

TEST_F(WatchesTest, SettingAWatchAgainChangesNothing) {
  watches_.add(kAnn, "/a", Watches::kData);
  watches_.add(kAnn, "/a", Watches::kData);
  EXPECT_EQ(watches_.watch_count(), 1U);
  EXPECT_THAT(changed("/a"), ElementsAre(kAnn));
  EXPECT_TRUE(watches_.empty());
}

TEST_F(WatchesTest, ConnectionsAreToldInAscendingOrder) {
  for (const ConnectionId id : {kCy, kAnn, kBob}) watches_.add(id, "/a", Watches::kData);
  EXPECT_THAT(changed("/a"), ElementsAre(kAnn, kBob, kCy));
}

TEST_F(WatchesTest, ClosedConnectionLeavesNothingBehind) {
  for (int i = 0; i < 100; ++i) {
    watches_.add(kAnn, "/a/" + std::to_string(i), Watches::kData);
    watches_.add(kBob, "/a/" + std::to_string(i / 2), Watches::kPersistentRecursive);
  }
  watches_.remove_connection(kAnn);
  watches_.remove_connection(kCy);
  EXPECT_EQ(watches_.watch_count(), 50U);
  EXPECT_EQ(watches_.connection_count(), 1U);
  EXPECT_EQ(watches_.count_of(kAnn), 0U);
  EXPECT_THAT(changed("/a/7"), ElementsAre(kBob));
  EXPECT_FALSE(watches_.free_closed());
  EXPECT_EQ(watches_.path_count(), 50U);
  watches_.remove_connection(kBob);
  EXPECT_TRUE(watches_.empty());
  Cursor cursor;
  EXPECT_THAT(watches_.by_path(cursor), IsEmpty());
}

TEST_F(WatchesTest, TheWatchesOfAClosedConnectionAreFreedInPiecesAndHoldMemoryUntilThen) {
  for (const size_t count : {size_t{10'000}, size_t{100'000}}) {
    for (size_t i = 0; i < count; ++i) watches_.add(kAnn, "/" + std::to_string(i), Watches::kData);
    const size_t bytes = watches_.memory_bytes();
    EXPECT_GT(bytes, count * 80);
    EXPECT_LT(bytes, count * 130);
    EXPECT_NEAR(static_cast<double>(watches_.memory_bytes_of(kAnn)) / static_cast<double>(bytes), 1,
                0.15);
    watches_.remove_connection(kAnn);
    EXPECT_TRUE(watches_.empty());
    EXPECT_EQ(watches_.memory_bytes(), bytes);
    for (uint64_t left = count; left > 0; left = watches_.path_count()) {
      EXPECT_GT(watches_.memory_bytes_of(kAnn), 0U);
      watches_.free_closed();
      ASSERT_EQ(left - watches_.path_count(), std::min<uint64_t>(left, Watches::kFreedPerCall));
    }
    EXPECT_EQ(watches_.memory_bytes(), 0U);
  }
}

TEST_F(WatchesTest, ListingsComeInPiecesAndMissNoWatchThatStays) {
  for (const size_t count : {size_t{3'000}, size_t{30'000}}) {
    Watches watches;
    for (size_t i = 0; i < count; ++i) {
      watches.add(kAnn, "/goes/" + std::to_string(i), Watches::kData);
      watches.add(kAnn, "/stays/" + std::to_string(i), Watches::kData);
    }
    std::set<std::string> by_path;
    std::set<std::string> of_ann;
    size_t gone = 0;
    for (Cursor paths, ann; !paths.is_at_end || !ann.is_at_end;) {
      const auto piece = watches.by_path(paths);
      const auto her_piece = watches.paths_of(kAnn, ann);
      ASSERT_LE(std::max(piece.size(), her_piece.size()), kPieceRows);
      for (const auto& [path, watchers] : piece) by_path.insert(path);
      of_ann.insert(her_piece.begin(), her_piece.end());
      for (int i = 0; i < 300; ++i) {
        watches.remove(kAnn, "/goes/" + std::to_string(gone++), WatcherType::kAny);
      }
    }
    const auto stays = [](const std::string& path) { return path.starts_with("/stays/"); };
    EXPECT_EQ(static_cast<size_t>(std::ranges::count_if(by_path, stays)), count);
    EXPECT_EQ(static_cast<size_t>(std::ranges::count_if(of_ann, stays)), count);
  }
}

TEST_F(WatchesTest, LimitStopsNewWatchesOnly) {
  EXPECT_TRUE(watches_.add(kAnn, "/a", Watches::kData, 2));
  EXPECT_TRUE(watches_.add(kAnn, "/a", Watches::kChild, 2));
  EXPECT_FALSE(watches_.add(kAnn, "/b", Watches::kData, 2));
  EXPECT_FALSE(watches_.add(kAnn, "/a", Watches::kPersistent, 2));
  EXPECT_TRUE(watches_.add(kAnn, "/a", Watches::kData, 2)) << "set before";
  EXPECT_TRUE(watches_.add(kBob, "/b", Watches::kData, 2)) << "another connection";
  EXPECT_EQ(watches_.path_count(), 2U);
  EXPECT_THAT(changed("/a"), ElementsAre(kAnn));
  EXPECT_TRUE(watches_.add(kAnn, "/b", Watches::kData, 2)) << "room again";
}

TEST_F(WatchesTest, EmptyPathIsTheRoot) {
  watches_.add(kAnn, "", Watches::kChild);
  EXPECT_TRUE(watches_.contains(kAnn, "/", WatcherType::kChildren));
  EXPECT_THAT(children_changed("/"), ElementsAre(kAnn));
}

TEST_F(WatchesTest, PathsThatCannotExistAreHarmless) {
  for (const char* path : {"a", "//", "/a/", "a/b", "\x01"}) {
    watches_.add(kAnn, path, Watches::kPersistentRecursive);
    EXPECT_THAT(changed(path), ElementsAre(kAnn));
  }
  EXPECT_THAT(changed("/a/b"), IsEmpty());
}

TEST_F(WatchesTest, DumpListsConnectionsByPathInOrderButNoChildWatches) {
  watches_.add(kBob, "/c", Watches::kChild);
  watches_.add(kBob, "/b", Watches::kPersistentRecursive);
  watches_.add(kBob, "/a", Watches::kData);
  watches_.add(kAnn, "/b", Watches::kPersistent);
  watches_.add(kCy, "/b", Watches::kChild);
  Cursor cursor;
  const auto by_path = watches_.by_path(cursor);
  EXPECT_THAT(by_path, ElementsAre(Key("/a"), Key("/b")));
  EXPECT_THAT(by_path.at("/b"), ElementsAre(kAnn, kBob));
}

TEST_F(WatchesTest, SummaryCountsWhatTheDumpLists) {
  EXPECT_EQ(watches_.summary().pairs, 0U);
  watches_.add(kAnn, "/a", Watches::kData);
  watches_.add(kAnn, "/a", Watches::kPersistent);
  watches_.add(kAnn, "/b", Watches::kPersistentRecursive);
  watches_.add(kBob, "/a", Watches::kData);
  watches_.add(kCy, "/c", Watches::kChild);
  const Watches::Summary summary = watches_.summary();
  EXPECT_EQ(summary.connections, 2U);
  EXPECT_EQ(summary.paths, 2U);
  EXPECT_EQ(summary.pairs, 3U);
}

TEST_F(WatchesTest, MillionWatchesComeAndGo) {
  constexpr int kPaths = 100'000;
  constexpr uint64_t kConnections = 10;
  for (uint64_t connection = 1; connection <= kConnections; ++connection) {
    for (int i = 0; i < kPaths; ++i) {
      watches_.add(ConnectionId(connection), "/topology/cells/" + std::to_string(i),
                   Watches::kData);
    }
  }
  EXPECT_EQ(watches_.watch_count(), kConnections * kPaths);
  EXPECT_EQ(watches_.path_count(), uint64_t{kPaths});
  for (int i = 0; i < kPaths; i += 2) {
    EXPECT_EQ(changed("/topology/cells/" + std::to_string(i)).size(), kConnections);
  }
  EXPECT_EQ(watches_.watch_count(), kConnections * kPaths / 2);
  for (uint64_t connection = 1; connection <= kConnections; ++connection) {
    watches_.remove_connection(ConnectionId(connection));
  }
  EXPECT_TRUE(watches_.empty());
  while (watches_.free_closed()) {
  }
  EXPECT_EQ(watches_.path_count(), 0U);
  EXPECT_EQ(watches_.memory_bytes(), 0U);
}

}  // namespace
}  // namespace topod::state
