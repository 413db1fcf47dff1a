#include "tools/zookeeper/snapshot.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/zookeeper/written_files.h"

namespace topod::zookeeper {
namespace {

using ::testing::HasSubstr;

std::string trouble_in(const std::string& bytes) {
  RebuiltTree tree;
  const auto shown = read_snapshot(stream_of(bytes), tree);
  return shown ? "none" : shown.error().what;
}

TEST(Snapshot, AllThatItHoldsIsInTheTree) {
  WrittenSnapshot written{{{"/a", 5, 0, 1}, {"/a/null", 7}, {"/unknown", 6, 0, 9}}};
  written.nodes[1].data = std::nullopt;
  written.sessions = {{77, 4'000}};
  written.acls = {{1, state::world_acl(kPermRead)}};
  RebuiltTree tree;
  const auto shown = read_snapshot(stream_of(bytes_of(written)), tree);
  ASSERT_TRUE(shown) << shown.error().what;
  EXPECT_EQ(*shown, Zxid(7));
  EXPECT_EQ(tree.sessions().at(77), 4'000);
  const state::NodeFields fields = tree.tree.fields(tree.tree.find("/a"));
  EXPECT_EQ(fields.czxid, Zxid(5));
  EXPECT_EQ(fields.mtime_ms, 2'000);
  EXPECT_EQ(tree.acls.get(fields.acl), state::world_acl(kPermRead));
  EXPECT_EQ(tree.tree.data(tree.tree.find("/a/null")), std::nullopt);
  // The list was made while the snapshot was written.
  EXPECT_EQ(tree.tree.fields(tree.tree.find("/unknown")).acl, AclId{});
}

TEST(Snapshot, ItShowsChangesUpToThoseThatItsLastPartsName) {
  for (const auto& [digest, last, expected] :
       std::vector<std::tuple<std::optional<int64_t>, std::optional<int64_t>, int64_t>>{
           {{}, {}, 5}, {8, {}, 8}, {{}, 9, 9}, {10, 9, 10}, {9, 10, 10}}) {
    const WrittenSnapshot written{{{"/a", 5}}, {}, {}, digest, last};
    RebuiltTree tree;
    EXPECT_EQ(read_snapshot(stream_of(bytes_of(written)), tree), Zxid(expected));
  }
}

TEST(Snapshot, AnyCutOrChangedByteIsNoticed) {
  const WrittenSnapshot written{{{"/a", 5}}, {{1, 2}}, {{1, state::world_acl(1)}}, 5, 5};
  const std::string whole = bytes_of(written);
  ASSERT_EQ(trouble_in(whole), "none");
  constexpr size_t kLastParts = 54;  // without them it is one of an older version
  constexpr size_t kLastPart = 21;
  for (size_t size = 0; size < whole.size(); ++size) {
    if (size + kLastParts == whole.size() || size + kLastPart == whole.size()) continue;
    EXPECT_NE(trouble_in(whole.substr(0, size)), "none") << size;
  }
  for (size_t at = 0; at < whole.size(); ++at) {
    std::string changed = whole;
    changed[at] = static_cast<char>(changed[at] ^ 1);
    EXPECT_NE(trouble_in(changed), "none") << at;
  }
  EXPECT_THAT(trouble_in(whole.substr(0, 100)), HasSubstr("at byte 100: it is cut short"));
}

TEST(Snapshot, ZnodesWithoutAPlaceAreRefused) {
  for (const char* path : {"/a/b", "/zookeeper", "a", "/a/", "//"}) {
    EXPECT_THAT(trouble_in(bytes_of({{{path}}})), HasSubstr("a znode has no parent")) << path;
  }
}

}  // namespace
}  // namespace topod::zookeeper
