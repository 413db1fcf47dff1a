// Leases of etcd's clients, their keys, and their places in the queues of locks.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/state/etcd/deletions.h"
#include "server/state/etcd/key_walk.h"
#include "server/state/etcd/keys.h"
#include "tests/unit/state/etcd/driver.h"
#include "tests/unit/state/row_store.h"

namespace topod::state {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class EtcdLeased : public ::testing::Test {
 protected:
  EtcdLeased() { driver_.session = driver_.open_session(ConnectionId(1)); }

  EtcdDriver driver_;
};

TEST_F(EtcdLeased, AKeyBelowALeasedOneOutlivesIt) {
  driver_.state.feature_level = kWholeEtcdLevel;
  const int64_t lease = driver_.grant();
  EXPECT_EQ(driver_.put("/a", "leased", lease), "");
  EXPECT_EQ(driver_.put("/a/b/stays", "1"), "");
  EXPECT_EQ(driver_.put("/a/goes", "1", lease), "");
  EXPECT_EQ(driver_.put("/a/b", "a directory until now", lease), "");
  EXPECT_EQ(driver_.write(create("/a/c")), ErrorCode::kNoChildrenForEphemerals);
  RowStore rows;
  rows.take_changes(driver_.state);
  EXPECT_EQ(rows.load().digest, driver_.state.digest);

  EXPECT_EQ(driver_.revoke(lease), "");
  EXPECT_THAT(driver_.keys_below("/"), ElementsAre("/a/b/stays"));
  EXPECT_EQ(driver_.fields("/a").kind, NodeKind::kContainer);
  driver_.remove_range("/a/b/stays");
  EXPECT_FALSE(driver_.exists("/a"));
}

TEST_F(EtcdLeased, ADeletedKeyWithOthersBelowItLeavesItsLease) {
  driver_.state.feature_level = kWholeEtcdLevel;
  const int64_t lease = driver_.grant();
  driver_.put("/a", "1", lease);
  driver_.put("/a/b", "1");
  EXPECT_EQ(driver_.remove_range("/a"), 1);
  EXPECT_THAT(driver_.state.sessions.find(SessionId(lease))->ephemerals, IsEmpty());
  driver_.put("/a", "2");
  const etcd::KeyValue again = driver_.range(range_of("/a")).kvs(0);
  EXPECT_EQ(again.create_revision(), again.mod_revision()) << "so clients tell that it is new";
}

TEST_F(EtcdLeased, WhoMayNotDeleteAKeyMayNotGiveItALease) {
  driver_.state.feature_level = kWholeEtcdLevel;
  const int32_t perms = kPermRead | kPermCreate;
  driver_.write(create("/kept", std::nullopt, {.acl = {{perms, "world", "anyone"}}}));
  driver_.put("/kept/key", "1");
  driver_.write(create("/kept/directory", std::nullopt));
  const int64_t lease = driver_.grant();
  for (const char* key : {"/kept/key", "/kept/directory"}) {
    EXPECT_EQ(driver_.put(key, "2", lease), etcd::kDenied.status().text);
  }
  // As with ephemerals, what was made to go may go.
  EXPECT_EQ(driver_.put("/kept/leased", "1", driver_.grant()), "");
  EXPECT_EQ(driver_.put("/kept/leased", "2", lease), "");
  driver_.revoke(lease);
  EXPECT_THAT(driver_.children("/kept"), ElementsAre("directory", "key"));
}

TEST_F(EtcdLeased, NothingLiesBelowWhatOthersWaitFor) {
  driver_.state.feature_level = kWholeEtcdLevel;
  driver_.write(create("/of-a-session", "1", {.flags = 1}));
  EXPECT_EQ(driver_.put("/of-a-session/below", "1"), etcd::kBelowLeased.status().text);
  const int64_t lease = driver_.grant();
  driver_.put("/p/locks/" + std::to_string(lease), "1", lease);
  EXPECT_EQ(driver_.put("/p/locks/0000000000/below", "1"), etcd::kBelowLeased.status().text);
}

TEST_F(EtcdLeased, AClientMayChooseAnIdThatNoSessionHas) {
  driver_.state.feature_level = kWholeEtcdLevel;
  EXPECT_EQ(driver_.grant(30, 777), 777);
  for (const int64_t taken : {int64_t{777}, driver_.session.value()}) {
    driver_.grant(30, taken);
    EXPECT_EQ(driver_.error(), "etcdserver: lease already exists");
  }
  // Those of the next two entries.
  const int64_t next = driver_.next_zxid + 2;
  driver_.grant(30, next);
  driver_.grant(30, next + 1);
  EXPECT_EQ(driver_.open_session(ConnectionId(2)).value(), next + 2);
  EXPECT_EQ(driver_.grant(), next + 3);
}

TEST_F(EtcdLeased, TheExpiryOfALeaseDoesNotEndTheNextOneWithItsId) {
  driver_.state.feature_level = kWholeEtcdLevel;
  const auto expiry = [&] {
    const Attachment judged = driver_.state.sessions.find(SessionId(777))->attachment;
    entry::Entry entry;
    entry.mutable_expire_session()->set_session(777);
    entry.mutable_expire_session()->set_incarnation(judged.incarnation.value());
    entry.mutable_expire_session()->set_connection(judged.connection.value());
    return entry;
  };
  driver_.grant(30, 777);
  const entry::Entry under_way = expiry();
  driver_.revoke(777);
  driver_.grant(30, 777);
  EXPECT_EQ(driver_.evaluate_as_is(under_way).closed_session, SessionId{});
  EXPECT_EQ(driver_.evaluate_as_is(expiry()).closed_session, SessionId(777));
}

TEST_F(EtcdLeased, ALeaseLastsForUpTo68Years) {
  const auto granted = [&](int64_t seconds) {
    return lifetime_ms(*driver_.state.sessions.find(SessionId(driver_.grant(seconds)))) / 1000;
  };
  constexpr int64_t kYear = int64_t{365} * 24 * 3600;
  EXPECT_EQ(granted(kYear), kShortLeaseSecondsMax) << "as an older member grants it";
  driver_.state.feature_level = kWholeEtcdLevel;
  EXPECT_EQ(granted(kShortLeaseSecondsMax), kShortLeaseSecondsMax);
  EXPECT_EQ(granted(kYear), kYear);
  EXPECT_EQ(granted(kLeaseSecondsMax) / kYear, 68);
}

TEST_F(EtcdLeased, ARevokedLeaseTakesItsKeysAlongAndIsGoneForGood) {
  const int64_t lease = driver_.grant();
  driver_.put("/a/b", "1", lease);
  EXPECT_EQ(driver_.range(range_of("/a/b")).kvs(0).lease(), lease);
  EXPECT_EQ(driver_.revoke(lease), "");
  EXPECT_FALSE(driver_.exists("/a/b"));
  EXPECT_EQ(driver_.revoke(lease), "etcdserver: requested lease not found");
}

// As Vitess deletes a keyspace: the lock is its last key.
TEST_F(EtcdLeased, ALeaseThatEndsTakesEmptyDirectoriesAlongWhoeverMadeThem) {
  driver_.write(create("/g", std::nullopt));
  const auto delete_locked = [&] {
    driver_.write(create("/g/made-by-zookeepers-client", std::nullopt));
    driver_.put("/g/made-by-zookeepers-client/Keyspace", "1");
    driver_.put("/g/ks/Keyspace", "1");
    const int64_t lease = driver_.grant();
    for (const std::string keyspace : {"/g/ks", "/g/made-by-zookeepers-client"}) {
      driver_.put(keyspace + "/locks/" + std::to_string(lease), "", lease);
      driver_.remove_range(keyspace + "/Keyspace");
      EXPECT_TRUE(driver_.exists(keyspace + "/locks"));
    }
    driver_.revoke(lease);
  };
  driver_.state.feature_level = kEtcdLevel;
  delete_locked();
  EXPECT_TRUE(driver_.exists("/g/ks/locks")) << "an older member leaves it, too";
  driver_.state.feature_level = kWholeEtcdLevel;
  driver_.put("/g/stays", "1");
  delete_locked();
  EXPECT_THAT(driver_.children("/g"), ElementsAre("stays"));
}

// As programs do that put their key anew with each heartbeat.
TEST_F(EtcdLeased, AKeyLivesAsLongAsTheLeaseThatItWasPutWithLast) {
  const int64_t first = driver_.grant();
  const int64_t second = driver_.grant();
  driver_.put("/a", "1", first);
  EXPECT_THAT(driver_.put("/a", "2", second), HasSubstr("lease")) << "an older member refuses it";
  driver_.state.feature_level = kWholeEtcdLevel;
  EXPECT_EQ(driver_.put("/a", "2", second), "");
  EXPECT_EQ(driver_.put("/b", "1"), "");
  EXPECT_EQ(driver_.put("/b", "2", second), "");
  EXPECT_EQ(driver_.put("/c", "1", second), "");
  EXPECT_EQ(driver_.put("/c", "2"), "");
  EXPECT_EQ(driver_.put("/c", "2", 12'345), "etcdserver: requested lease not found");
  driver_.revoke(first);
  EXPECT_THAT(driver_.keys_below("/"), ElementsAre("/a", "/b", "/c"));
  driver_.revoke(second);
  EXPECT_THAT(driver_.keys_below("/"), ElementsAre("/c"));
  EXPECT_EQ(recompute_digest(driver_.state), driver_.state.digest);
}

TEST_F(EtcdLeased, TheSessionOfAnotherClientIsNoLease) {
  const int64_t session = driver_.session.value();
  EXPECT_EQ(driver_.revoke(session), "etcdserver: requested lease not found");
  EXPECT_EQ(driver_.put("/a", "1", session), "etcdserver: requested lease not found");
  // Nor does a client get hold of a lease as its session.
  entry::Entry entry;
  entry.mutable_attach()->set_session(driver_.grant());
  entry.mutable_attach()->set_connection(9);
  entry.mutable_attach()->set_secret(std::string(kPasswordBytes, '\0'));
  EXPECT_EQ(driver_.evaluate(entry).error, ErrorCode::kSessionExpired);
}

TEST_F(EtcdLeased, LocksOfBothKindsOfClientsStandInOneOrder) {
  driver_.write(create("/p", std::nullopt));
  driver_.write(create("/p/locks", std::nullopt));
  const auto lock = [&] { return driver_.write(create("/p/locks/", "zk", {.flags = 3})); };
  ASSERT_EQ(lock(), ErrorCode::kOk);
  const int64_t lease = driver_.grant();
  const std::string key = "/p/locks/" + std::to_string(lease);
  EXPECT_TRUE(driver_.txn(create_of(key, "etcd", lease)).succeeded());
  ASSERT_EQ(lock(), ErrorCode::kOk);
  // ZooKeeper's clients compare names, and etcd's revisions.
  EXPECT_THAT(driver_.children("/p/locks"), ElementsAre("0000000000", "0000000001", "0000000002"));
  etcd::RangeRequest by_age = range_of("/p/locks/", "/p/locks0");
  by_age.set_sort_target(etcd::RangeRequest::MOD);
  EXPECT_THAT(driver_.keys(by_age), ElementsAre("/p/locks/0000000000", key, "/p/locks/0000000002"));
  EXPECT_EQ(driver_.range(range_of(key)).kvs(0).value(), "etcd");
  EXPECT_THAT(driver_.keys(range_of("/p/locks/0000000001")), IsEmpty());
  EXPECT_FALSE(driver_.txn(create_of(key, "again", lease)).succeeded());
  EXPECT_EQ(driver_.remove_range(key), 1);
  EXPECT_THAT(driver_.children("/p/locks"), ElementsAre("0000000000", "0000000002"));
}

// Its names are the leases in hexadecimal.
TEST_F(EtcdLeased, LocksOfEtcdsOwnRecipeStandInTheSameOrder) {
  driver_.state.feature_level = kWholeEtcdLevel;
  driver_.write(create("/p", std::nullopt));
  driver_.write(create("/p/locks", std::nullopt));
  driver_.next_zxid = 0x1630abcdef001;
  const int64_t lease = driver_.grant();
  const std::string key = "/p/locks/1630abcdef001";
  ASSERT_EQ(lease, 0x1630abcdef001);
  EXPECT_TRUE(driver_.txn(create_of(key, "", lease)).succeeded());
  EXPECT_FALSE(driver_.txn(create_of(key, "", lease)).succeeded()) << "it is there";
  ASSERT_EQ(driver_.write(create("/p/locks/", "zk", {.flags = 3})), ErrorCode::kOk);
  EXPECT_THAT(driver_.children("/p/locks"), ElementsAre("0000000000", "0000000001"));
  EXPECT_EQ(driver_.remove_range(key), 1);
  EXPECT_THAT(driver_.children("/p/locks"), ElementsAre("0000000001"));
}

TEST_F(EtcdLeased, ALockKeyIsListedAndDeletedUnderTheNameWithWhichItWasWritten) {
  driver_.state.feature_level = kLockNamesLevel;
  driver_.write_etcd<etcd::PutResponse>(EtcdWrite::kListDeletions, etcd::PutRequest());
  const int64_t lease = driver_.grant(30, 0xabc);
  for (const std::string queue : {"/p/locks/", "/elections/n/locks/", "apart/locks/"}) {
    const std::vector<std::string> keys = {queue + "2748", queue + "ABC", queue + "abc"};
    for (const std::string& key : keys) {
      EXPECT_TRUE(driver_.txn(create_of(key, key, lease)).succeeded()) << key;
      EXPECT_EQ(driver_.range(range_of(key)).kvs(0).value(), key);
    }
    EXPECT_EQ(driver_.keys_below(queue), keys);
  }
  EXPECT_THAT(driver_.children("/p/locks"), ElementsAre("0000000000", "0000000001", "0000000002"));
  EXPECT_EQ(driver_.remove_range("/p/locks/a", "/p/locks/b"), 1);
  driver_.revoke(lease);
  std::vector<std::string> deleted;
  const KeyRange range("/p/", "/p0");
  for (const Deletion& one :
       find_deletions(driver_.state, range, {}, driver_.state.changed).found) {
    deleted.push_back(one.key);
  }
  EXPECT_THAT(deleted, ElementsAre("/p/locks/abc", "/p/locks/2748", "/p/locks/ABC"));
}

TEST_F(EtcdLeased, ALockFromBeforeLevel5IsStillReleasedByItsHolder) {
  driver_.state.feature_level = kWholeEtcdLevel;
  const int64_t lease = driver_.grant(30, 0xabc);
  EXPECT_EQ(driver_.put("/p/locks/abc", "", lease), "");
  driver_.state.feature_level = kLockNamesLevel;
  EXPECT_THAT(driver_.keys_below("/p/"), ElementsAre("/p/locks/2748"));
  EXPECT_EQ(driver_.remove_range("/p/locks/abc"), 1);
}

TEST_F(EtcdLeased, ARangeThatFindsALockUnderBothOfItsNamesDeletesItOnce) {
  driver_.state.feature_level = kWholeEtcdLevel;
  EXPECT_EQ(driver_.put("p/locks/abc", "plain"), "");
  EXPECT_EQ(driver_.put("p/locks/2748", "lock", driver_.grant(30, 0xabc)), "");
  driver_.remove_range("p/", "p0");
  EXPECT_EQ(driver_.error(), "");
  EXPECT_THAT(driver_.keys(range_of("p/locks/2748")), IsEmpty());
}

TEST_F(EtcdLeased, CandidatesOfBothKindsOfClientsStandInOneOrder) {
  const auto stand = [&] {
    const int64_t lease = driver_.grant();
    const std::string key = "/r/elections/n/locks/" + std::to_string(lease);
    EXPECT_TRUE(driver_.txn(create_of(key, "etcd", lease)).succeeded());
    return key;
  };
  const std::string first = stand();
  // ZooKeeper's clients make this directory once, and find it whoever has stood in it.
  EXPECT_EQ(driver_.fields("/r/elections/n").kind, NodeKind::kPersistent);
  EXPECT_EQ(driver_.write(create("/r/elections/n/", "zk", {.flags = 3})), ErrorCode::kOk);
  const std::string last = stand();
  EXPECT_THAT(driver_.children("/r/elections/n"),
              ElementsAre("0000000000", "0000000001", "0000000002"));
  const std::string second = "/r/elections/n/locks/0000000001";
  for (const std::string prefix : {"/r/elections/n/locks/", "/r/elections/n/", "/r/"}) {
    etcd::RangeRequest by_age = range_of(prefix, end_of_prefix(prefix));
    by_age.set_sort_target(etcd::RangeRequest::MOD);
    EXPECT_THAT(driver_.keys(by_age), ElementsAre(first, second, last)) << prefix;
  }
  EXPECT_EQ(driver_.range(range_of(second)).kvs(0).value(), "zk");
  EXPECT_THAT(driver_.keys(range_of("/r/elections/n/0000000001")), IsEmpty());
  const Zxid before = driver_.state.applied;
  EXPECT_EQ(driver_.write(remove("/r/elections/n/0000000001")), ErrorCode::kOk);
  EXPECT_GT(KeyWalk(driver_.state, KeyRange(second, "")).last_loss(), before);
  EXPECT_EQ(driver_.remove_range(first) + driver_.remove_range(last), 2);
  EXPECT_TRUE(driver_.exists("/r/elections/n"));
}

TEST_F(EtcdLeased, AnElectionOfEtcdsOwnRecipeKeepsItsNames) {
  const int64_t lease = driver_.grant();
  // All digits, as it happens with numbers in hexadecimal.
  EXPECT_EQ(driver_.put("/elections/n/10000000001", "x", lease), "");
  EXPECT_THAT(driver_.keys_below("/"), ElementsAre("/elections/n/10000000001"));
  EXPECT_THAT(driver_.put("/elections/n/0000000001", "x", lease), HasSubstr("queue of locks"));
}

}  // namespace
}  // namespace topod::state
