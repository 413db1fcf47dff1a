// What etcd's clients see of the tree, and do to it.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdio>
#include <map>
#include <random>
#include <string>
#include <vector>

#include "server/state/etcd/keys.h"
#include "server/state/etcd/missed.h"
#include "server/state/etcd/size_check.h"
#include "tests/unit/state/etcd/driver.h"

namespace topod::state {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class Etcd : public ::testing::Test {
 protected:
  Etcd() { driver_.session = driver_.open_session(ConnectionId(1)); }

  EtcdDriver driver_;
};

// ---- reading -------------------------------------------------------------------------------

TEST_F(Etcd, KeysAreTheZnodesWithDataInTheOrderOfTheirBytes) {
  driver_.write(create("/a", std::nullopt));
  driver_.write(create("/a/x", ""));
  driver_.write(create("/a-b", "1"));
  driver_.write(create("/a/x/y", "2"));
  // The tree has "a" and all below it before "a-b".
  EXPECT_THAT(driver_.keys_below("/"), ElementsAre("/a-b", "/a/x", "/a/x/y"));
  EXPECT_THAT(driver_.keys_below("/a/"), ElementsAre("/a/x", "/a/x/y"));
  EXPECT_THAT(driver_.keys_below("/a"), ElementsAre("/a-b", "/a/x", "/a/x/y"));
  EXPECT_THAT(driver_.keys_below("/a/x"), ElementsAre("/a/x", "/a/x/y"));
  EXPECT_THAT(driver_.keys(range_of("/a-b", "/a/x/")), ElementsAre("/a-b", "/a/x"));
  EXPECT_THAT(driver_.keys(range_of("/a/x", std::string_view("\0", 1))),
              ElementsAre("/a/x", "/a/x/y"));
  EXPECT_THAT(driver_.keys(range_of("/a")), IsEmpty());
}

TEST_F(Etcd, WhatIsNoPathIsNotFound) {
  driver_.put("/a/b", "1");
  for (const char* key : {"health", "/", "/a/", "//a", "/a/./b", "/a//b", "/zookeeper/config"}) {
    EXPECT_THAT(driver_.keys(range_of(key)), IsEmpty()) << key;
  }
}

// What passes the objections comes into the log: nothing of it may end a server.
TEST_F(Etcd, WhateverIsAskedForIsAnswered) {
  using namespace std::string_literals;
  const std::vector<std::string> pieces = {"",    "/",    "/",     "/",         "//",         "a",
                                           "a-b", "foo",  "locks", "elections", ".",          "123",
                                           "\0"s, "\xff", "quota", "zookeeper", "0000000001", "c"};
  const auto seed = std::random_device{}();
  std::printf("seed %u\n", seed);  // an invariant that breaks ends the test
  std::mt19937 random(seed);
  const auto word = [&] {
    std::string text;
    for (size_t left = random() % 8; left > 0; --left) text += pieces[random() % pieces.size()];
    return text;
  };
  int carried_out = 0;
  for (int i = 0; i < 20'000; ++i) {
    const std::string key = word();
    const std::string end = random() % 3 == 0 ? "" : word();
    const etcd::RangeRequest asked = range_of(key, end);
    if (!objection_to(asked, kEtcdLevel)) static_cast<void>(driver_.range(asked));
    const KeyRange range(key, end);
    static_cast<void>(MissedChanges(driver_.state, range, Zxid(2), [this] {
                        return driver_.state.changed;
                      }).search(SIZE_MAX));
    etcd::DeleteRangeRequest deletion;
    deletion.set_key(key);
    deletion.set_range_end(end);
    static_cast<void>(EtcdSizeCheck(driver_.state, deletion, {.deleted = 1}).step(SIZE_MAX));
    etcd::TxnRequest txn = create_of(key, "x");
    txn.mutable_compare(0)->set_range_end(end);
    *txn.add_success()->mutable_request_range() = asked;
    if (random() % 4 == 0) *txn.add_failure()->mutable_request_delete_range() = deletion;
    if (objection_to(txn, kEtcdLevel)) continue;
    if (driver_.txn(txn).succeeded()) ++carried_out;
  }
  EXPECT_GT(carried_out, 10);
}

// Each directory that is missing is made, and its path told.
TEST_F(Etcd, AKeyBelowTensOfThousandsOfDirectoriesIsRefusedBeforeTheLog) {
  std::string key;
  for (int i = 0; i < 100; ++i) key += "/a";
  EXPECT_FALSE(objection_to_depth(put_of(key, "v")));
  for (int i = 0; i < 10'000; ++i) key += "/a";
  EXPECT_TRUE(objection_to_depth(put_of(key, "v")));
  EXPECT_TRUE(objection_to_depth(create_of(key, "v")));
}

TEST_F(Etcd, AValueThatIsNullIsComparedAsAnEmptyOne) {
  const int64_t lease = driver_.grant();
  const std::string key = "/app/locks/" + std::to_string(lease);
  driver_.put(key, "v", lease);
  driver_.write(set_data(driver_.state.tree.path(find_key(driver_.state, key)), std::nullopt));
  etcd::TxnRequest txn = create_of(key, "x");
  txn.mutable_compare(0)->set_target(etcd::Compare::VALUE);
  txn.mutable_compare(0)->set_value("v");
  EXPECT_FALSE(driver_.txn(txn).succeeded());
}

TEST_F(Etcd, FiltersComeBeforeSortingAndTheLimitLast) {
  for (const char* key : {"/k/c", "/k/a", "/k/b"}) driver_.put(key, key);
  const int64_t last = driver_.state.applied.value();
  etcd::RangeRequest request = range_of("/k/", "/k0");
  request.set_sort_target(etcd::RangeRequest::MOD);
  EXPECT_THAT(driver_.keys(request), ElementsAre("/k/c", "/k/a", "/k/b"));
  request.set_sort_order(etcd::RangeRequest::DESCEND);
  request.set_max_mod_revision(last - 1);
  request.set_limit(1);
  const etcd::RangeResponse response = driver_.range(request);
  ASSERT_EQ(response.kvs_size(), 1);
  EXPECT_EQ(response.kvs(0).key(), "/k/a");
  EXPECT_TRUE(response.more());
  EXPECT_EQ(response.count(), 3);
}

TEST_F(Etcd, AnOldRevisionIsShownOnlyOfAKeyThatHasNotChangedSince) {
  driver_.put("/a", "1");
  const int64_t then = driver_.state.applied.value();
  driver_.put("/b", "1");
  etcd::RangeRequest request = range_of("/a");
  request.set_revision(then);
  EXPECT_EQ(driver_.range(request).kvs(0).value(), "1");
  driver_.put("/a", "2");
  EXPECT_EQ(read_range(driver_.state, {}, request).error().text, etcd::kCompacted.text);
  request.set_revision(driver_.state.applied.value() + 1);
  EXPECT_EQ(read_range(driver_.state, {}, request).error().text, etcd::kFutureRevision.text);
}

// Any bytes are keys; a map knows what etcd would answer.
TEST_F(Etcd, KeysThatAreNoPathsAreFoundInTheOrderOfTheirBytes) {
  driver_.state.feature_level = kWholeEtcdLevel;
  std::mt19937 random(7);
  const std::vector<std::string> parts = {"",  "a", "b",  ".",        "..",        "%%", "%%a",
                                          "%", "0", "-x", "\xff\x01", "zookeeper", " "};
  const auto any_key = [&] {
    std::string key;
    const size_t slashes = random() % 4;
    for (size_t i = 0; i <= slashes; ++i) {
      if (i > 0) key += '/';
      key += parts[random() % parts.size()];
    }
    return key.empty() ? std::string("/") : key;
  };
  std::map<std::string, std::string> expected;
  for (int i = 0; i < 4'000; ++i) {
    const std::string key = any_key();
    const std::string end = random() % 3 == 0 ? std::string(1, '\0') : any_key();
    const auto first = expected.lower_bound(key);
    auto last = end == std::string(1, '\0') ? expected.end() : expected.lower_bound(end);
    if (end != std::string(1, '\0') && end <= key) last = first;
    if (random() % 4 > 0) {
      ASSERT_EQ(driver_.put(key, std::to_string(i)), "") << key;
      expected[key] = std::to_string(i);
    } else if (random() % 8 == 0) {
      ASSERT_EQ(driver_.remove_range(key, end), std::distance(first, last)) << key << ' ' << end;
      expected.erase(first, last);
    } else {
      ASSERT_EQ(driver_.remove_range(key), static_cast<int64_t>(expected.erase(key))) << key;
    }
    const std::string from = any_key();
    std::vector<std::string> keys;
    for (auto at = expected.lower_bound(from); at != expected.end(); ++at)
      keys.push_back(at->first);
    ASSERT_EQ(driver_.keys(range_of(from, std::string(1, '\0'))), keys) << from;
    const std::string prefix = from + "/";
    std::erase_if(keys, [&](const std::string& one) { return !one.starts_with(prefix); });
    ASSERT_EQ(driver_.keys_below(prefix), keys) << prefix;
    const auto found = expected.find(from);
    const etcd::RangeResponse one = driver_.range(range_of(from));
    ASSERT_EQ(one.kvs_size(), found == expected.end() ? 0 : 1) << from;
    if (found != expected.end()) {
      ASSERT_EQ(one.kvs(0).value(), found->second);
    }
  }
}

// ---- writing -------------------------------------------------------------------------------

TEST_F(Etcd, APutMakesParentsThatAreNoKeys) {
  EXPECT_EQ(driver_.put("/a/b/c", "1"), "");
  EXPECT_EQ(driver_.data("/a/b"), "(null)");
  EXPECT_THAT(driver_.keys_below("/"), ElementsAre("/a/b/c"));
  const etcd::KeyValue shown = driver_.range(range_of("/a/b/c")).kvs(0);
  EXPECT_EQ(shown.create_revision(), driver_.state.applied.value());
  EXPECT_EQ(shown.mod_revision(), driver_.state.applied.value());
  EXPECT_EQ(shown.version(), 1);
  driver_.put("/a/b/c", "2");
  EXPECT_EQ(driver_.range(range_of("/a/b/c")).kvs(0).version(), 2);
}

TEST_F(Etcd, ANewKeyHasVersion1WhateverLiesBelowIt) {
  driver_.state.feature_level = kKeyVersionLevel;
  const auto version = [&] { return driver_.range(range_of("/a")).kvs(0).version(); };
  const auto znode = [&] { return driver_.state.tree.fields(driver_.state.tree.find("/a")); };
  driver_.put("/a/b", "below");
  for (int life = 0; life < 2; ++life) {
    const int32_t before = znode().version;
    driver_.put("/a", "1");
    EXPECT_EQ(version(), 1);
    EXPECT_EQ(znode().version, before + 1) << "a ZooKeeper client may hold the old version";
    etcd::TxnRequest swap = create_of("/a", "2");
    swap.mutable_compare(0)->set_version(1);
    EXPECT_TRUE(driver_.txn(swap).succeeded());
    EXPECT_EQ(version(), 2);
    EXPECT_EQ(driver_.remove_range("/a"), 1);
  }
  driver_.write(set_data("/a", "by ZooKeeper"));
  EXPECT_EQ(version(), 1);
  EXPECT_EQ(driver_.state.digest, recompute_digest(driver_.state));
}

TEST_F(Etcd, ANewKeyHasVersion1AfterMoreChangesThanItsBaseCanCount) {
  driver_.state.feature_level = kKeyVersionLevel;
  driver_.put("/a/b", "below");
  for (int i = 0; i <= UINT16_MAX; ++i) driver_.put("/a", "old");
  driver_.remove_range("/a");
  driver_.put("/a", "new");
  EXPECT_EQ(driver_.range(range_of("/a")).kvs(0).version(), 1);
}

TEST_F(Etcd, BelowItsFeatureLevelANewKeyContinuesTheVersionOfItsDirectory) {
  driver_.state.feature_level = kKeyVersionLevel - 1;
  driver_.put("/a/b", "below");
  driver_.put("/a", "1");
  EXPECT_EQ(driver_.range(range_of("/a")).kvs(0).version(), 2);
}

TEST_F(Etcd, ADirectoryThatBecomesAKeyDoesNotGoWithTheLastKeyBelowIt) {
  driver_.put("/a/b", "1");
  EXPECT_EQ(driver_.fields("/a").kind, NodeKind::kContainer);
  driver_.put("/a", "2");
  EXPECT_EQ(driver_.fields("/a").kind, NodeKind::kPersistent);
  EXPECT_TRUE(driver_.state.reapable.empty());
  driver_.remove_range("/a/b");
  EXPECT_EQ(driver_.data("/a"), "2");
}

TEST_F(Etcd, ADeletionTakesEmptyParentsAlongAndLeavesKeysBelow) {
  driver_.put("/a/b/c", "1");
  driver_.put("/a/b/c/d", "2");
  EXPECT_EQ(driver_.remove_range("/a/b/c"), 1);
  EXPECT_EQ(driver_.data("/a/b/c"), "(null)");
  EXPECT_EQ(driver_.remove_range("/a/b/c"), 0);
  EXPECT_EQ(driver_.remove_range("/a/", "/a0"), 1);
  EXPECT_FALSE(driver_.exists("/a"));
}

TEST_F(Etcd, AFailedTxnChangesNothing) {
  driver_.put("/leased", "1", driver_.grant());
  const Digest before = driver_.state.digest;
  etcd::TxnRequest request;
  *request.add_success()->mutable_request_put() = put_of("/x/y", "1");
  *request.add_success()->mutable_request_put() = put_of("/leased/below", "1");
  driver_.txn(request);
  EXPECT_EQ(driver_.error(), etcd::kBelowLeased.status().text);
  EXPECT_FALSE(driver_.exists("/x"));
  EXPECT_TRUE(driver_.effects.events.empty());
  EXPECT_NE(driver_.state.digest, before) << "the number of the request counts";
}

TEST_F(Etcd, TheAnswersOfATxnTogetherAreNoLongerThanThatOfARange) {
  driver_.state.feature_level = kWholeEtcdLevel;
  driver_.put("/large", std::string(kEtcdAnswerBytesMax / 4, 'x'));
  etcd::TxnRequest request;
  for (int i = 0; i < 3; ++i) *request.add_success()->mutable_request_range() = range_of("/large");
  EXPECT_EQ(
      response_in<etcd::TxnResponse>(read_txn(driver_.state, {}, request).value()).responses_size(),
      3);
  *request.add_success()->mutable_request_range() = range_of("/large");
  EXPECT_EQ(read_txn(driver_.state, {}, request).error().text, etcd::kAnswerTooLong.text);
  *request.add_success()->mutable_request_put() = put_of("/written", "1");
  driver_.txn(request);
  EXPECT_EQ(driver_.error(), etcd::kAnswerTooLong.status().text);
  EXPECT_FALSE(driver_.exists("/written"));
}

TEST_F(Etcd, ATxnSeesItsOwnWritesAndTellsWhichListItTook) {
  etcd::TxnRequest request = create_of("/a", "1");
  *request.add_success()->mutable_request_range() = range_of("/a");
  *request.add_failure()->mutable_request_range() = range_of("/a");
  etcd::TxnResponse response = driver_.txn(request);
  EXPECT_TRUE(response.succeeded());
  EXPECT_EQ(response.responses(1).response_range().kvs(0).value(), "1");
  response = driver_.txn(request);
  EXPECT_FALSE(response.succeeded());
  ASSERT_EQ(response.responses_size(), 1);
  EXPECT_EQ(response.responses(0).response_range().kvs_size(), 1);
}

// So a client takes back a key that may have gone meanwhile.
TEST_F(Etcd, ATxnWithinATxnIsChosenBeforeAnythingIsWritten) {
  driver_.state.feature_level = kWholeEtcdLevel;
  etcd::TxnRequest request;
  *request.add_success()->mutable_request_put() = put_of("/outer", "1");
  etcd::TxnRequest& inner = *request.add_success()->mutable_request_txn();
  inner = create_of("/inner", "1");
  inner.mutable_compare(0)->set_key("/outer");
  etcd::TxnResponse response = driver_.txn(request);
  EXPECT_EQ(driver_.data("/inner"), "1") << "/outer did not exist before";
  EXPECT_TRUE(response.responses(1).response_txn().succeeded());
  response = driver_.txn(request);
  EXPECT_TRUE(response.succeeded());
  EXPECT_FALSE(response.responses(1).response_txn().succeeded());

  *request.add_failure()->mutable_request_txn() = inner;
  EXPECT_FALSE(objection_to(request, kWholeEtcdLevel)) << "one list alone is carried out";
  EXPECT_EQ(objection_to(request, kEtcdLevel)->text, etcd::kNeedsLevel4.text);
  *request.add_success()->mutable_request_put() = put_of("/inner", "1");
  EXPECT_EQ(objection_to(request, kWholeEtcdLevel)->text, etcd::kDuplicateKey.text);
}

TEST_F(Etcd, TxnsWithinEachOtherHaveABound) {
  etcd::TxnRequest deep = create_of("/a", "1");
  for (int depth = 1; depth < kEtcdTxnDepthMax; ++depth) {
    etcd::TxnRequest outer;
    *outer.add_success()->mutable_request_txn() = deep;
    deep = outer;
  }
  EXPECT_FALSE(objection_to(deep, kWholeEtcdLevel));
  etcd::TxnRequest deeper;
  *deeper.add_success()->mutable_request_txn() = deep;
  EXPECT_EQ(objection_to(deeper, kWholeEtcdLevel)->text, etcd::kTooManyOperations.text);

  etcd::TxnRequest wide;
  for (int i = 0; i < kEtcdOperationsMax / 2; ++i) {
    *wide.add_success()->mutable_request_txn()->add_failure()->mutable_request_range() =
        range_of("/a");
  }
  EXPECT_FALSE(objection_to(wide, kWholeEtcdLevel));
  *wide.add_success()->mutable_request_range() = range_of("/a");
  EXPECT_EQ(objection_to(wide, kWholeEtcdLevel)->text, etcd::kTooManyOperations.text);
}

TEST_F(Etcd, FromLevel5OnEvaluationLimitsOnlyTheNestedTxns) {
  etcd::TxnRequest wide;
  for (int i = 0; i < 1'000; ++i) {
    *wide.add_success()->mutable_request_put() = put_of("/put/" + std::to_string(i), "");
    wide.add_success()->mutable_request_delete_range()->set_key("/gone/" + std::to_string(i));
  }
  driver_.state.feature_level = kLargeTxnLevel - 1;
  EXPECT_FALSE(driver_.txn(wide).succeeded());
  driver_.state.feature_level = kLargeTxnLevel;
  EXPECT_EQ(driver_.txn(wide).responses_size(), 2'000);
  wide.add_success()->mutable_request_delete_range()->set_key("/put/999");
  EXPECT_EQ(objection_to(wide, kLargeTxnLevel)->text, etcd::kDuplicateKey.text);

  etcd::TxnRequest nested;
  for (int i = 0; i < kEtcdOperationsMax; ++i) nested.add_success()->mutable_request_txn();
  EXPECT_FALSE(objection_to(nested, kLargeTxnLevel));
  nested.add_success()->mutable_request_txn();
  EXPECT_EQ(objection_to(nested, kLargeTxnLevel)->text, etcd::kTooManyOperations.text);
}

TEST_F(Etcd, OfAMissingKeyAllNumbersAreZeroAndNoValueCompares) {
  etcd::TxnRequest request;
  etcd::Compare& compare = *request.add_compare();
  compare.set_key("/missing");
  compare.set_target(etcd::Compare::CREATE);
  EXPECT_TRUE(driver_.txn(request).succeeded());
  compare.set_target(etcd::Compare::VALUE);
  compare.set_result(etcd::Compare::NOT_EQUAL);
  compare.set_value("x");
  EXPECT_FALSE(driver_.txn(request).succeeded());
}

TEST_F(Etcd, RefusalsSayLiterallyWhatEtcdSays) {
  EXPECT_EQ(driver_.put("", "1"), "etcdserver: key is not provided");
  EXPECT_THAT(driver_.put("a", "1"), HasSubstr("absolute path"));
  EXPECT_THAT(driver_.put("/a/", "1"), HasSubstr("absolute path"));
  EXPECT_THAT(driver_.put("/zookeeper/a", "1"), HasSubstr("reserved"));
  EXPECT_EQ(driver_.put("/a", "1", 77), "etcdserver: requested lease not found");
  etcd::TxnRequest twice;
  *twice.add_success()->mutable_request_put() = put_of("/a", "1");
  *twice.add_success()->mutable_request_put() = put_of("/a", "2");
  driver_.txn(twice);
  EXPECT_EQ(driver_.error(), "etcdserver: duplicate key given in txn request");
  etcd::TxnRequest deleted;
  *deleted.add_success()->mutable_request_put() = put_of("/a/b", "1");
  deleted.add_success()->mutable_request_delete_range()->set_key("/a/");
  deleted.mutable_success(1)->mutable_request_delete_range()->set_range_end("/a0");
  driver_.txn(deleted);
  EXPECT_EQ(driver_.error(), "etcdserver: duplicate key given in txn request");
}

TEST_F(Etcd, AccessControlListsHoldForClientsOfEtcd) {
  driver_.ids.push_back({"digest", "user:hash"});
  driver_.write(create("/secret", "1", {.acl = {{kPermAll, "auth", ""}}}));
  driver_.ids.pop_back();
  EXPECT_EQ(driver_.put("/secret", "2"), "etcdserver: permission denied");
  EXPECT_EQ(driver_.put("/secret/below", "2"), "etcdserver: permission denied");
  EXPECT_EQ(read_range(driver_.state, {.ids = driver_.ids}, range_of("/secret")).error().text,
            "permission denied");
  driver_.ids.push_back({"digest", "user:hash"});
  EXPECT_EQ(driver_.put("/secret", "2"), "");
}

TEST_F(Etcd, ZooKeepersWatchersHearOfAPut) {
  driver_.put("/a/b", "1");
  EXPECT_THAT(driver_.events(), ElementsAre(ToldEvent{EventType::kNodeCreated, "/a"},
                                            ToldEvent{EventType::kNodeChildrenChanged, "/"},
                                            ToldEvent{EventType::kNodeCreated, "/a/b"},
                                            ToldEvent{EventType::kNodeChildrenChanged, "/a"}));
}

}  // namespace
}  // namespace topod::state
