// The rules by which a log is applied to a tree that may show some of its changes already.
#include "tools/zookeeper/transactions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/zookeeper/written_files.h"

namespace topod::zookeeper {
namespace {

using ::testing::HasSubstr;

class Transactions : public ::testing::Test {
 protected:
  void apply(int64_t zxid, int32_t type, const std::string& body, int64_t session = 0) {
    const auto applied = apply_transaction(record_of(zxid, type, body, session), tree_);
    EXPECT_TRUE(applied) << applied.error().what;
  }
  void create(int64_t zxid, const WrittenCreate& made, int64_t session = 0) {
    apply(zxid, kTypeCreate, body_of(made), session);
  }
  [[nodiscard]] bool has(const std::string& path) const {
    return tree_.tree.find(path) != state::kNoNode;
  }
  [[nodiscard]] state::NodeFields fields(const std::string& path) const {
    return tree_.tree.fields(tree_.tree.find(path));
  }

  RebuiltTree tree_ = RebuiltTree::blank();
};

TEST_F(Transactions, ACreateThatTheSnapshotShowsAlreadyKeepsTheZnodeButTakesTheList) {
  create(5, {"/a"});
  apply(6, kTypeSetData, body_of("/a", int_bytes(3) + "new" + int_bytes(9)));
  create(2, {"/a", 1, false, state::world_acl(kPermRead)});
  EXPECT_EQ(tree_.tree.data(tree_.tree.find("/a")), "new");
  EXPECT_EQ(fields("/a").czxid, Zxid(5));
  EXPECT_EQ(fields("/a").version, 9);
  EXPECT_EQ(tree_.acls.get(fields("/a").acl), state::world_acl(kPermRead));
}

TEST_F(Transactions, TheCounterOfChildrenNeverGoesDown) {
  create(5, {"/a", 7});
  create(2, {"/b", 3});
  EXPECT_EQ(fields("/").children_created, 7);
  EXPECT_EQ(fields("/").pzxid, Zxid(5));
  create(6, {"/c", -1});  // as ZooKeeper 3.3 wrote it
  EXPECT_EQ(fields("/").children_created, 8);
}

TEST_F(Transactions, ADeletionTakesTheChildrenThatWereMadeLater) {
  create(5, {"/a"});
  create(6, {"/a/b"});
  create(7, {"/a/b/c"});
  apply(2, kTypeDelete, body_of("/a"));
  EXPECT_FALSE(has("/a"));
  EXPECT_EQ(tree_.tree.size(), 4);
  EXPECT_EQ(fields("/").pzxid, Zxid(5));
  apply(9, kTypeDelete, body_of("/a"));
  EXPECT_EQ(fields("/").pzxid, Zxid(9));
}

TEST_F(Transactions, ChangesOfWhatIsNotThereDoNothing) {
  create(5, {"/a/b"});
  apply(6, kTypeSetData, body_of("/c", int_bytes(0) + int_bytes(1)));
  apply(7, kTypeSetAcl, body_of("/c", int_bytes(0) + int_bytes(1)));
  apply(8, kTypeDelete, body_of("/c/d"));
  EXPECT_EQ(tree_.tree.size(), 4);
}

TEST_F(Transactions, AMultiIsAppliedUnlessOneOfItsPartsFailed) {
  const auto part = [](int32_t type, const std::string& body) {
    return int_bytes(type) + int_bytes(static_cast<int32_t>(body.size())) + body;
  };
  const std::string made = part(kTypeCreate, body_of(WrittenCreate{"/a"}));
  apply(5, kTypeMulti, int_bytes(2) + made + part(kTypeError, int_bytes(-101)));
  EXPECT_FALSE(has("/a"));
  apply(6, kTypeMulti, int_bytes(2) + made + part(kTypeCreate, body_of(WrittenCreate{"/a/b"})));
  EXPECT_TRUE(has("/a/b"));
}

TEST_F(Transactions, AClosedSessionTakesWhatItOwnsAndWhatIsListed) {
  const std::string digest = int_bytes(2) + std::string(8, '\x5a');
  for (const std::string& list : {std::string(), digest, int_bytes(1) + body_of("/ab!"),
                                  int_bytes(1) + body_of("/ab!") + digest}) {
    apply(5, kTypeOpenSession, int_bytes(4'000), 77);
    EXPECT_EQ(tree_.sessions().at(77), 4'000);
    create(6, {"/own", 1, true}, 77);
    create(7, {"/ab!"});
    apply(8, kTypeCloseSession, list, 77);
    EXPECT_FALSE(has("/own"));
    EXPECT_EQ(has("/ab!"), list.empty() || list == digest);
    EXPECT_TRUE(tree_.sessions().empty());
  }
}

TEST_F(Transactions, ContainersAndTimesToLiveAreInTheOwner) {
  const std::string rest = int_bytes(0) + int_bytes(0) + int_bytes(1);  // data, list, created
  apply(5, kTypeContainer, body_of("/container", rest));
  apply(6, kTypeTtl, body_of("/ttl", rest + int_bytes(0) + int_bytes(500)));
  EXPECT_EQ(fields("/container").owner_or_ttl_ms, kContainerOwner);
  EXPECT_EQ(fields("/ttl").owner_or_ttl_ms, kTtlOwner + 500);
  EXPECT_TRUE(is_ttl_owner(fields("/ttl").owner_or_ttl_ms));
}

TEST_F(Transactions, WhatIsUnknownOrCannotBeDecodedIsNamed) {
  const auto trouble_with = [&](const std::string& record) {
    const auto applied = apply_transaction(record, tree_);
    return applied ? "none" : applied.error().what;
  };
  EXPECT_THAT(trouble_with(record_of(5, 99, "")), HasSubstr("unknown type 99"));
  EXPECT_THAT(trouble_with(record_of(5, kTypeCreate, "")), HasSubstr("cannot be decoded"));
  for (const char* path : {"", "a", "/", "/a/"}) {
    EXPECT_THAT(trouble_with(record_of(5, kTypeDelete, body_of(path))),
                HasSubstr("cannot be decoded"));
  }
  const std::string inner = int_bytes(kTypeMulti) + int_bytes(4) + int_bytes(0);
  EXPECT_THAT(trouble_with(record_of(5, kTypeMulti, int_bytes(1) + inner)),
              HasSubstr("cannot be decoded"));
  EXPECT_EQ(tree_.tree.size(), 4);
}

}  // namespace
}  // namespace topod::zookeeper
