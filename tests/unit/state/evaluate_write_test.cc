// What clients cannot see of their writes, and what would take too many of them. The rest is in
// tests/clients: wire and transcripts.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <limits>

#include "tests/unit/state/state_driver.h"

namespace topod::state {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

class EvaluateWrite : public testing::Test, protected StateDriver {
 protected:
  // As after many writes.
  template <class Change>
  void change_fields(std::string_view path, const Change& change) {
    const NodeSlot slot = state.tree.find(path);
    state.digest.subtract(digest_of_fields(state.tree, slot));
    NodeFields changed = state.tree.fields(slot);
    change(changed);
    state.tree.set_fields(slot, changed);
    state.digest.add(digest_of_fields(state.tree, slot));
  }
};

TEST_F(EvaluateWrite, KindsAreRememberedWhereTheyMatter) {
  ASSERT_EQ(write(create("/e", "", {.flags = 1})), ErrorCode::kOk);
  ASSERT_EQ(write(create_with(OpCode::kCreateContainer, "/c", 0)), ErrorCode::kOk);
  ASSERT_EQ(write(create_with(OpCode::kCreateTtl, "/t", 5, 77)), ErrorCode::kOk);
  ASSERT_EQ(write(create("/plain", "", {.flags = 4})), ErrorCode::kOk);
  EXPECT_EQ(stat("/e").ephemeral_owner, session.value());
  EXPECT_EQ(stat("/c").ephemeral_owner, 0);
  EXPECT_EQ(stat("/t").ephemeral_owner, 0);
  EXPECT_THAT(state.sessions.find(session)->ephemerals, ElementsAre(fields("/e").id));
  EXPECT_THAT(state.reapable, ElementsAre(std::pair(fields("/c").id, NodeKind::kContainer),
                                          std::pair(fields("/t").id, NodeKind::kTtl)));
  EXPECT_EQ(fields("/t").owner_or_ttl_ms, 77);
  for (const auto path : {"/e", "/c", "/t"}) ASSERT_EQ(write(remove(path)), ErrorCode::kOk);
  EXPECT_TRUE(state.sessions.find(session)->ephemerals.empty());
  EXPECT_TRUE(state.reapable.empty());
}

TEST_F(EvaluateWrite, SequenceGoesOnPastThirtyTwoBits) {
  ASSERT_EQ(write(create("/s")), ErrorCode::kOk);
  change_fields("/s", [](NodeFields& fields) { fields.children_created = 2'147'483'647; });
  ASSERT_EQ(write(create("/s/n-", "", {.flags = 2})), ErrorCode::kOk);
  EXPECT_EQ(created_path(), "/s/n-2147483647");
  ASSERT_EQ(write(create("/s/n-", "", {.flags = 2})), ErrorCode::kOk);
  EXPECT_EQ(created_path(), "/s/n-2147483648");
  ASSERT_EQ(write(create("/s/n-", "", {.flags = 2})), ErrorCode::kOk);
  EXPECT_EQ(created_path(), "/s/n-2147483649");
  // 2 * 2147483650 - 3, of which 32 bits are visible.
  EXPECT_EQ(stat("/s").cversion, 1);
}

TEST_F(EvaluateWrite, VersionGoesRoundAndLeavesOutTheWildcard) {
  ASSERT_EQ(write(create("/a")), ErrorCode::kOk);
  change_fields("/a",
                [](NodeFields& fields) { fields.version = std::numeric_limits<int32_t>::max(); });
  ASSERT_EQ(write(set_data("/a", "")), ErrorCode::kOk);
  EXPECT_EQ(stat("/a").version, std::numeric_limits<int32_t>::min());
  change_fields("/a", [](NodeFields& fields) { fields.version = -2; });
  ASSERT_EQ(write(set_data("/a", "", -2)), ErrorCode::kOk);
  EXPECT_EQ(stat("/a").version, 0);
}

TEST_F(EvaluateWrite, ListOfADeletedNodeCanBeReadUntilTheNextEntry) {
  ASSERT_EQ(write(create("/a", "", {.acl = {{kPermAll, "ip", "127.0.0.1"}}})), ErrorCode::kOk);
  const AclId acl = fields("/a").acl;
  ASSERT_EQ(write(remove("/a")), ErrorCode::kOk);
  EXPECT_EQ(state.acls.get(acl)[0].scheme, "ip");
  state.changes.clear();
  ASSERT_EQ(write(create("/b")), ErrorCode::kOk);
  EXPECT_EQ(state.acls.find(acl), nullptr);
  EXPECT_THAT(state.changes.acls, ElementsAre(acl));
}

TEST_F(EvaluateWrite, SubjectsAreReadAsTheyAreMeantFromOneLevelOn) {
  const StoredAclEntry written{kPermAll, "x509", "O = Shop, CN = ops"};
  ASSERT_EQ(write(create("/a", "", {.acl = {{written.perms, written.scheme, written.id}}})),
            ErrorCode::kOk);
  ids.push_back({"x509", "CN=ops,O=Shop"});
  state.feature_level = kSubjectsLevel - 1;
  EXPECT_EQ(write(create("/a/b")), ErrorCode::kNoAuth);
  state.feature_level = kSubjectsLevel;
  EXPECT_EQ(write(create("/a/b")), ErrorCode::kOk);
  EXPECT_EQ(state.acls.get(fields("/a").acl), Acl{written});
}

TEST_F(EvaluateWrite, EqualListKeepsItsReferences) {
  ASSERT_EQ(write(create("/a", "", {.acl = {{kPermAll, "ip", "127.0.0.1"}}})), ErrorCode::kOk);
  ASSERT_EQ(write(set_acl("/a", {{kPermAll, "ip", "127.0.0.1"}})), ErrorCode::kOk);
  ASSERT_EQ(write(set_acl("/a", {{kPermAll, "ip", "127.0.0.1"}})), ErrorCode::kOk);
  const AclId acl = fields("/a").acl;
  ASSERT_EQ(write(remove("/a")), ErrorCode::kOk);
  ASSERT_EQ(write(create("/b")), ErrorCode::kOk);
  EXPECT_EQ(state.acls.find(acl), nullptr);
}

TEST_F(EvaluateWrite, FailedMultiNamesNoChanges) {
  ASSERT_EQ(write(create("/a", "", {.acl = {{kPermAll, "ip", "127.0.0.1"}}})), ErrorCode::kOk);
  state.changes.clear();
  ASSERT_EQ(write(multi({create("/b", "", {.acl = {{kPermAll, "ip", "10.0.0.0/8"}}}),
                         set_data("/a", "x"), remove("/a"), check("/", 99)})),
            ErrorCode::kOk);
  EXPECT_TRUE(exists("/a"));
  EXPECT_THAT(state.changes.nodes, IsEmpty());
  EXPECT_THAT(state.changes.acls, IsEmpty());
}

TEST_F(EvaluateWrite, OtherOperationsAreRefused) {
  EXPECT_EQ(write({OpCode::kReconfig, {}}), ErrorCode::kReconfigDisabled);
  EXPECT_EQ(write(check("/")), ErrorCode::kUnimplemented);
  EXPECT_EQ(write({OpCode::kDeleteContainer, {}}), ErrorCode::kUnimplemented);
  EXPECT_EQ(write({static_cast<OpCode>(4711), {}}), ErrorCode::kUnimplemented);
}

}  // namespace
}  // namespace topod::state
