// The list of deletions, and what the state tells a watch that has been away.
#include "server/state/etcd/missed.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <map>
#include <random>
#include <string>
#include <vector>

#include "server/state/etcd/deletions.h"
#include "server/state/path.h"
#include "tests/unit/state/etcd/driver.h"
#include "tests/unit/state/row_store.h"

namespace topod::state {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class EtcdMissed : public ::testing::Test {
 protected:
  EtcdMissed() {
    driver_.state.feature_level = kWholeEtcdLevel;
    driver_.session = driver_.open_session(ConnectionId(1));
  }

  void begin_list() {
    driver_.write_etcd<etcd::PutResponse>(EtcdWrite::kListDeletions, etcd::PutRequest());
  }
  [[nodiscard]] Zxid next_revision() const { return Zxid(driver_.state.changed.value() + 1); }
  // "PUT key" and "DELETE key", or "compacted".
  std::vector<std::string> missed_since(Zxid from, const std::string& key) {
    MissedChanges missed(driver_.state, KeyRange(key, key.ends_with('/') ? end_of_prefix(key) : ""),
                         from, [this] { return driver_.state.changed; });
    static_cast<void>(missed.search(SIZE_MAX));
    if (missed.compacted()) return {"compacted"};
    std::vector<std::string> told;
    for (; !missed.empty(); missed.pop()) {
      EXPECT_GE(missed.front().zxid, from);
      told.push_back((missed.front().is_deletion ? "DELETE " : "PUT ") + missed.front().key);
    }
    return told;
  }
  // About a thirtieth of the list.
  void delete_much() {
    for (int i = 0; i < 5; ++i) driver_.put("/much/" + std::string(56'000, char('a' + i)), "");
    driver_.remove_range("/much/", "/much0");
  }

  EtcdDriver driver_;
};

TEST_F(EtcdMissed, OnlyChangesRaiseTheRevisionAndAStartFindsItAgain) {
  RowStore rows;
  const auto check = [&](Zxid changed) {
    rows.take_changes(driver_.state);
    EXPECT_EQ(driver_.state.changed, changed);
    EXPECT_EQ(rows.load().changed, changed);
  };
  driver_.put("/a/b", "1");
  const Zxid put = driver_.state.applied;
  driver_.revoke(driver_.grant());
  driver_.remove_range("/nothing");
  begin_list();
  EXPECT_EQ(driver_.txn(create_of("/a/b", "2")).responses_size(), 0);
  check(put);
  driver_.remove_range("/a/b");
  check(driver_.state.applied);
  EXPECT_TRUE(lists_deletions(rows.load()));
}

TEST_F(EtcdMissed, EveryWayInWhichAKeyCanGoIsListed) {
  begin_list();
  const int64_t lease = driver_.grant();
  const std::string place = "/d/locks/" + std::to_string(lease);
  for (const char* key : {"/d/a", "/d/a/below", "/d/b", "/d/c", "/d/\n\t"}) driver_.put(key, "1");
  driver_.put(place, "1", lease);
  driver_.write(create("/d/ephemeral", "1", {.flags = 1}));
  const Zxid from = next_revision();
  driver_.remove_range("/d/a");
  driver_.write(remove("/d/b"));
  driver_.write(set_data("/d/c", std::nullopt));
  driver_.remove_range("/d/\n\t");
  driver_.revoke(lease);
  driver_.put("/d/b", "2");
  driver_.close_session(driver_.session, ConnectionId(1));
  EXPECT_THAT(missed_since(from, "/d/"),
              ElementsAre("DELETE /d/a", "DELETE /d/b", "DELETE /d/c", "DELETE /d/\n\t",
                          "DELETE " + place, "PUT /d/b", "DELETE /d/ephemeral"));
  EXPECT_EQ(recompute_digest(driver_.state), driver_.state.digest);
}

TEST_F(EtcdMissed, ADeletionIsKeptWithWhoMayKnowOfIt) {
  begin_list();
  driver_.write(create("/secret", "1", {.acl = {{kPermRead, "ip", "10.0.0.1"}}}));
  driver_.write(remove("/secret"));
  const Deletions listed =
      find_deletions(driver_.state, KeyRange("/secret", ""), Zxid(1), driver_.state.changed);
  ASSERT_EQ(listed.found.size(), 1U);
  EXPECT_THAT(listed.found[0].acl, ElementsAre(StoredAclEntry{kPermRead, "ip", "10.0.0.1"}));
  const NodeSlot block = driver_.state.tree.find("/zookeeper/deleted/0");
  EXPECT_FALSE(may_read(driver_.state, {.ids = driver_.ids}, block));
  EXPECT_EQ(driver_.write(remove(kDeletedPath)), ErrorCode::kNotEmpty);
}

TEST_F(EtcdMissed, ThereIsNoListBelowLevel4OrBeforeAClientNeedsIt) {
  driver_.put("/a", "1");
  driver_.remove_range("/a");
  driver_.state.feature_level = kEtcdLevel;
  begin_list();
  EXPECT_THAT(driver_.children("/zookeeper"), ElementsAre("config", "quota"));
}

TEST_F(EtcdMissed, WhatAClientHasMadeOrChangedIsNoListAndIsReplaced) {
  driver_.write(create(kDeletedPath));
  driver_.write(create("/zookeeper/deleted/0", "2 /made-up\n", {.flags = 1}));
  driver_.skip_acl = true;
  for (const Request& meddling :
       {remove("/zookeeper/deleted/0"), create("/zookeeper/deleted/1"), set_data(kDeletedPath, ""),
        set_acl(kDeletedPath, kOpenAclRequest)}) {
    EXPECT_FALSE(lists_deletions(driver_.state));
    begin_list();
    EXPECT_TRUE(lists_deletions(driver_.state));
    EXPECT_EQ(driver_.data("/zookeeper/deleted/0"), "");
    EXPECT_EQ(driver_.write(meddling), ErrorCode::kOk);
  }
}

TEST_F(EtcdMissed, BeforeTheListOnlyARangeThatMayHaveLostKeysIsCompacted) {
  begin_list();
  const int64_t lease = driver_.grant();
  for (const char* key : {"/calm/a", "/busy/a", "/busy/b"}) driver_.put(key, "1");
  driver_.put("/busy/lock", "1", lease);
  const Zxid from = next_revision();
  driver_.put("/calm/a", "2");
  driver_.remove_range("/busy/a");
  driver_.remove_range("/busy/lock");
  driver_.put("/busy/lock", "2", lease);
  for (int i = 0; i < 35; ++i) delete_much();
  const Tree& tree = driver_.state.tree;
  EXPECT_LE(tree.subtree(tree.find(kDeletedPath)).data_bytes, kDeletionsBytesMax);
  EXPECT_THAT(missed_since(from, "/calm/"), ElementsAre("PUT /calm/a"));
  EXPECT_THAT(missed_since(from, "/calm/never"), IsEmpty());
  EXPECT_THAT(missed_since(from, "/busy/"), ElementsAre("compacted"));
  EXPECT_THAT(missed_since(from, "/busy/a"), ElementsAre("DELETE /busy/a"));
  EXPECT_THAT(missed_since(from, "/busy/b"), IsEmpty());
  EXPECT_THAT(missed_since(from, "/busy/lock"), ElementsAre("DELETE /busy/lock", "PUT /busy/lock"));
  EXPECT_THAT(missed_since(kFirstRevision, "/busy/"), ElementsAre("PUT /busy/b", "PUT /busy/lock"));
}

TEST_F(EtcdMissed, AmongEscapedKeysWhatLiesBesideARangeIsNotLookedAt) {
  for (const char* key : {"calm/a", "calm-too/a", "busy/deep/a", "busy/deep/b", "/path"}) {
    driver_.put(key, "1");
  }
  const Zxid from = next_revision();
  driver_.put("calm/a", "2");
  driver_.remove_range("busy/deep/a");
  begin_list();
  const auto is_compacted = [&](const std::string& prefix) {
    MissedChanges missed(driver_.state, KeyRange(prefix, end_of_prefix(prefix)), from,
                         [this] { return driver_.state.changed; });
    static_cast<void>(missed.search(SIZE_MAX));
    return missed.compacted().has_value();
  };
  EXPECT_FALSE(is_compacted("calm"));
  EXPECT_FALSE(is_compacted("/"));
  EXPECT_TRUE(is_compacted("bus"));
  EXPECT_THAT(driver_.keys_below("calm"), ElementsAre("calm-too/a", "calm/a"));
}

TEST_F(EtcdMissed, AnEntryThatDeletesMoreThanTheListHoldsBeginsItAnew) {
  begin_list();
  for (int i = 0; i < 200; ++i)
    driver_.put("/d/" + std::to_string(i) + std::string(50'000, 'x'), "");
  driver_.put("/d/short", "");
  const Zxid from = next_revision();
  driver_.remove_range("/d/0", "/d/a");
  const Zxid later = next_revision();
  driver_.remove_range("/d/short");
  EXPECT_THAT(missed_since(from, "/d/"), ElementsAre("compacted"));
  EXPECT_THAT(missed_since(later, "/d/"), ElementsAre("DELETE /d/short"));
}

// Watchers come back after any time, and the tree changes while it is searched for them.
TEST_F(EtcdMissed, WithAShortListWatchersAreToldTheTruthOrThatItIsCompacted) {
  using Contents = std::map<std::string, int64_t>;  // the revision of each key
  begin_list();
  std::mt19937 random(30);
  const std::vector<std::string> keys = {"/a/x", "/a/x/y", "/a/x/y/z", "/a/v",  "/a//", "/ab",
                                         "/b/x", "/b/y/z", "c/x",      "c/y/z", "d"};
  const auto contents = [&](const std::string& key, const std::string& end) {
    Contents found;
    const etcd::RangeResponse response = driver_.range(range_of(key, end));
    for (const etcd::KeyValue& one : response.kvs()) found[one.key()] = one.mod_revision();
    return found;
  };
  int64_t lease = driver_.grant();
  const auto change = [&] {
    const std::string& key = keys[random() % keys.size()];
    switch (random() % 12) {
      case 0: return delete_much();
      case 1: driver_.revoke(std::exchange(lease, driver_.grant())); return;
      case 2:
      case 3:
      case 4: driver_.remove_range(key); return;
      default: driver_.put(key, "", random() % 3 == 0 ? lease : 0);
    }
  };
  struct Watcher {
    std::string key, end;
    Zxid from = kFirstRevision;
    Contents knows = {};
  };
  std::vector<Watcher> watchers = {{"/a/", "/a0"}, {"/a", "/b"}, {"/b/y/", "/b/y0"}, {"c/", "c0"},
                                   {"/a/x", ""},   {"d", ""},    {"/a/x/y", "/b/y"}, {"c", "e"}};
  int told = 0;
  int compacted = 0;
  for (int round = 0; round < 125; ++round) {
    for (auto left = random() % (round % 25 == 24 ? 900 : 10); left > 0; --left) change();
    Watcher& watcher = watchers[random() % watchers.size()];
    bool is_compacted = false;
    for (bool pauses : {true, false}) {
      MissedChanges missed(driver_.state, KeyRange(watcher.key, watcher.end), watcher.from,
                           [this] { return driver_.state.changed; });
      while (static_cast<void>(missed.search(1)), missed.is_searching()) {
        if (pauses && !watcher.end.empty()) change();  // one key takes no more than a turn
      }
      is_compacted = missed.compacted().has_value();
      if (is_compacted) break;
      for (; !missed.empty(); missed.pop(), ++told) {
        const MissedChanges::Change& one = missed.front();
        ASSERT_GE(one.zxid.value(), std::max(watcher.from.value(), watcher.knows[one.key] + 1));
        watcher.knows[one.key] = one.zxid.value();
        if (one.is_deletion) watcher.knows.erase(one.key);
      }
      watcher.from = Zxid(missed.until().value() + 1);
    }
    if (is_compacted) {
      ASSERT_FALSE(watcher.end.empty()) << "a single key never is";
      watcher.knows = contents(watcher.key, watcher.end);
      watcher.from = next_revision();
      ++compacted;
    }
    ASSERT_EQ(watcher.knows, contents(watcher.key, watcher.end)) << round;
  }
  EXPECT_GT(told, 100);
  EXPECT_GT(compacted, 3);
  EXPECT_LT(compacted, 50);
}

}  // namespace
}  // namespace topod::state
