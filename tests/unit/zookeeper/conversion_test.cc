#include "tools/zookeeper/conversion.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/recovery/stored_tree.h"
#include "server/state/takeover.h"
#include "tests/unit/storage/temporary_folder.h"
#include "tests/unit/zookeeper/written_files.h"
#include "tools/zookeeper/snapshot.h"
#include "tools/zookeeper/stored_copy.h"

namespace topod::zookeeper {
namespace {

using state::NodeKind;
using ::testing::Contains;
using ::testing::HasSubstr;

class ConversionOf : public ::testing::Test {
 protected:
  state::State converted(const WrittenSnapshot& written) {
    Rebuilt rebuilt;
    const auto shown = read_snapshot(stream_of(bytes_of(written)), rebuilt.tree);
    EXPECT_TRUE(shown) << shown.error().what;
    rebuilt.zxid = *shown;
    said_.clear();
    auto state =
        convert(std::move(rebuilt), [&](const std::string& what) { said_.push_back(what); });
    EXPECT_TRUE(state) << state.error().what;
    return std::move(*state);
  }
  static state::NodeFields fields(const state::State& state, const std::string& path) {
    return state.tree.fields(state.tree.find(path));
  }

  std::vector<std::string> said_;
};

TEST_F(ConversionOf, OwnersTellWhatKindAZnodeIsOf) {
  constexpr int64_t kOldTtl = INT64_MIN + 700;  // as ZooKeeper 3.5.3 has it
  const state::State state = converted({{{"/persistent", 5},
                                         {"/container", 5, kContainerOwner},
                                         {"/ttl", 5, kTtlOwner + 600},
                                         {"/old", 5, kOldTtl},
                                         {"/ephemeral", 5, 77}},
                                        {{77, 4'000}}});
  EXPECT_EQ(fields(state, "/persistent").kind, NodeKind::kPersistent);
  EXPECT_EQ(fields(state, "/container").kind, NodeKind::kContainer);
  EXPECT_EQ(fields(state, "/ttl").kind, NodeKind::kTtl);
  EXPECT_EQ(fields(state, "/ttl").owner_or_ttl_ms, 600);
  EXPECT_EQ(fields(state, "/old").owner_or_ttl_ms, 700);
  EXPECT_EQ(fields(state, "/ephemeral").owner_or_ttl_ms, 77);
  EXPECT_EQ(state.sessions.find(SessionId(77))->timeout_ms, 4'000);
  EXPECT_EQ(state.sessions.find(SessionId(77))->ephemerals.size(), 1);
  EXPECT_TRUE(said_.empty());
}

TEST_F(ConversionOf, EphemeralsWithoutASessionThatCanBeKeptGetOneThatNobodyCanTakeUp) {
  constexpr int64_t kOfServer200 = int64_t{200 - 256} << 56 | 5;
  const WrittenSnapshot written{{{"/lost", 5, 1234}, {"/negative", 5, kOfServer200}},
                                {{1, 4'000}, {kOfServer200, 4'000}}};
  const state::State state = converted(written);
  const int64_t owner = fields(state, "/lost").owner_or_ttl_ms;
  EXPECT_EQ(owner, 2);  // the first free one
  EXPECT_EQ(fields(state, "/negative").owner_or_ttl_ms, owner);
  EXPECT_EQ(state.sessions.size(), 2);
  EXPECT_NE(state.sessions.find(SessionId(owner))->secret,
            state::zookeeper_password(SessionId(owner)));
  EXPECT_THAT(said_, Contains(HasSubstr("2 ephemeral znodes have no session")));
  // Each voter of an ensemble makes its own copy, and they must agree.
  EXPECT_EQ(state.digest, converted(written).digest);
}

TEST_F(ConversionOf, WhoseListIsLostAdmitsNobody) {
  const state::State state = converted({{{"/a", 5, 0, 9}}});
  const state::Acl& acl = state.acls.get(fields(state, "/a").acl);
  const state::AuthId somebody{"ip", "127.0.0.1"};
  for (const int32_t wanted : {kPermRead, kPermWrite, kPermCreate, kPermDelete, kPermAdmin}) {
    EXPECT_FALSE(state::permits(acl, wanted, {&somebody, 1}));
  }
  EXPECT_THAT(said_, Contains(HasSubstr("/a")));
}

TEST_F(ConversionOf, ASequenceCounterThatOverflowedContinuesAboveEveryUsedNumber) {
  const state::State state = converted({{{"/usual", 5, 0, -1, "", INT32_MAX - 1},
                                         {"/stuck", 5, 0, -1, "", INT32_MAX},
                                         {"/stuck/n-2147483647", 5},
                                         {"/wrapped", 5, 0, -1, "", INT32_MIN + 7}}});
  EXPECT_EQ(fields(state, "/usual").children_created, 2'147'483'646);
  EXPECT_EQ(fields(state, "/stuck").children_created, 2'147'483'648);
  EXPECT_EQ(fields(state, "/wrapped").children_created, 2'147'483'655);
}

TEST_F(ConversionOf, QuotasCountAnew) {
  const state::State state =
      converted({{{"/a", 5},
                  {"/a/b", 5, 0, -1, "1234"},
                  {"/zookeeper/quota/a", 5},
                  {"/zookeeper/quota/a/zookeeper_limits", 5, 0, -1, "count=9"},
                  {"/zookeeper/quota/a/zookeeper_stats", 5, 0, -1, "old"}}});
  EXPECT_EQ(state.tree.data(state.tree.find("/zookeeper/quota/a/zookeeper_stats")),
            "count=2,bytes=4");
}

TEST_F(ConversionOf, WhatIsStoredIsTheSameState) {
  WrittenSnapshot written{{}, {{77, 4'000}}, {{1, state::world_acl(kPermRead)}}};
  for (int number = 0; number < 40'000; ++number) {  // several pieces
    written.nodes.push_back(
        {"/" + std::to_string(number), 5, number % 2 * 77, number % 3 == 0 ? 1 : -1});
  }
  const state::State state = converted(written);
  const storage::TemporaryFolder folder;
  ASSERT_TRUE(write_state(state, folder / "tree"));
  const auto stored = recovery::load_stored_tree(folder / "tree");
  ASSERT_TRUE(stored) << stored.error().what;
  EXPECT_EQ(stored->state.digest, state.digest);
  EXPECT_EQ(stored->state.tree.size(), 40'004);
  EXPECT_EQ(stored->state.applied, Zxid(5));
}

// Each ZooKeeper server writes its snapshots in the order of its own hash tables.
TEST_F(ConversionOf, TheOrderOfTheSnapshotAndTheNumbersOfItsAclsDoNotMatter) {
  const state::Acl reads = state::world_acl(kPermRead);
  const state::Acl writes = state::world_acl(kPermWrite);
  const state::State one = converted({{{"/a", 5, 0, 1}, {"/a/x", 5, 77}, {"/b", 5, 77, 2}},
                                      {{77, 4'000}},
                                      {{1, reads}, {2, writes}}});
  const state::State other = converted({{{"/b", 5, 77, 3}, {"/a", 5, 0, 8}, {"/a/x", 5, 77}},
                                        {{77, 4'000}},
                                        {{3, writes}, {8, reads}}});
  EXPECT_EQ(one.digest, other.digest);
  EXPECT_EQ(one.tree.id(one.tree.find("/b")), other.tree.id(other.tree.find("/b")));
}

TEST_F(ConversionOf, NothingAtAllIsRefused) {
  Rebuilt nothing;
  nothing.tree = RebuiltTree::blank();
  EXPECT_FALSE(convert(std::move(nothing), [](const std::string&) {}));
}

TEST(Secret, ItIsTheOneThatZooKeeperGaveToTheClient) {
  const state::Secret expected = {0x68, 0x29, 0xd1, 0xa5, 0xc3, 0xf9, 0x6e, 0x81,
                                  0x32, 0xb6, 0xa5, 0x4c, 0xdd, 0xf6, 0xc7, 0xb3};
  EXPECT_EQ(state::zookeeper_password(SessionId(0x100007312940002)), expected);
}

}  // namespace
}  // namespace topod::zookeeper
