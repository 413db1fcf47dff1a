// Reads of etcd's clients at old revisions.
#include "tests/unit/replica/etcd/fixture.h"

namespace topod::replica {
namespace {

class EtcdPast : public EtcdFixture {
 protected:
  static etcd::RangeRequest below(const std::string& directory, int64_t revision) {
    auto request = with_key<etcd::RangeRequest>(directory + "/");
    request.set_range_end(directory + "0");
    request.set_revision(revision);
    return request;
  }
  static std::string text_of(const etcd::RangeResponse& response) {
    std::string text;
    for (const etcd::KeyValue& one : response.kvs()) text += one.key() + "=" + one.value() + " ";
    return text;
  }
  // Or the error.
  std::string read(Client& client, const etcd::RangeRequest& request) {
    const auto response = ask<etcd::RangeResponse>(client, EtcdMethod::kRange, request);
    return ended_->code == 0 ? text_of(response) : ended_->text;
  }
};

TEST_F(EtcdPast, KeysAreShownAsTheyWere) {
  Client& client = ensemble_.open_etcd(follower_);
  for (const char* key : {"/d/a", "/d/c", "/d/e"}) put(client, key, "old");
  const int64_t then = put(client, "/d/z", "old");
  put(client, "/d/a", "new");
  put(client, "/d/a", "newer");
  put(client, "/d/b", "new");
  remove(client, "/d/c");
  remove(client, "/d/z");
  EXPECT_EQ(read(client, below("/d", then)), "/d/a=old /d/c=old /d/e=old /d/z=old ");
  etcd::TxnRequest txn;
  *txn.add_success()->mutable_request_range() = below("/d", then - 1);
  EXPECT_EQ(
      text_of(ask<etcd::TxnResponse>(client, EtcdMethod::kTxn, txn).responses(0).response_range()),
      "/d/a=old /d/c=old /d/e=old ");
  EXPECT_EQ(read(client, below("/d", then + 1'000)), etcd::kFutureRevision.status().text);
}

TEST_F(EtcdPast, BeforeTheHistoryOnlyWhatHasNotChangedUntilItBeganIsShown) {
  Client& before = ensemble_.open_etcd(1);
  for (const char* key : {"/calm/a", "/put/a", "/lost/a"}) put(before, key, "old");
  const int64_t then = put(before, "/lost/b", "old");
  put(before, "/put/a", "new");
  remove(before, "/lost/a");
  restart(1);
  Client& client = ensemble_.open_etcd(1);
  remove(client, "/calm/a");
  put(client, "/calm/b", "new");
  EXPECT_EQ(read(client, below("/calm", then)), "/calm/a=old ");
  EXPECT_EQ(read(client, below("/put", then)), etcd::kCompacted.status().text);
  EXPECT_EQ(read(client, below("/lost", then)), etcd::kCompacted.status().text);
}

// As etcd's STM asks any member.
TEST_F(EtcdPast, ASerializableReadWaitsForARevisionThatAnotherMemberHasTold) {
  Client& client = ensemble_.open_etcd(follower_);
  bool holds = true;
  ensemble_.set_filter([&](int, int to, peer::Message&) { return !holds || to != follower_; });
  etcd::RangeRequest request = below("/d", put(ensemble_.open_etcd(leader_), "/d/a", "1"));
  request.set_serializable(true);
  const EtcdStream stream = ensemble_.call(client, EtcdMethod::kRange, request.SerializeAsString());
  holds = false;
  ensemble_.advance(100);
  EXPECT_EQ(text_of(take<etcd::RangeResponse>(stream).at(0)), "/d/a=1 ");
}

TEST_F(EtcdPast, ALongAnswerKeepsItsRevisionWhileKeysChange) {
  Client& client = ensemble_.open_etcd(1);
  const std::string value(300'000, 'x');
  int64_t then = 0;
  for (int i = 10; i < 30; ++i) then = put(client, "/d/" + std::to_string(i), value);
  const Replica& replica = ensemble_.replica(1);
  EtcdRange range({}, replica.state(), below("/d", then));
  std::optional<EtcdRange::Answer> answer;
  int turns = 0;
  for (; !(answer = range.step({}, replica.etcd().watches().history(), limits::kTurnWorkBytes));
       ++turns) {
    remove(client, "/d/" + std::to_string(29 - turns));
    put(client, "/d/" + std::to_string(20 + turns), "changed");
    put(client, "/d/" + std::to_string(10 + turns), "changed");
    put(client, "/d/25-" + std::to_string(turns), "new");
  }
  EXPECT_GT(turns, 3);
  etcd::RangeResponse response;
  for (const std::string& piece : answer->value()) response.MergeFromString(piece);
  ASSERT_EQ(response.kvs_size(), 20);
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(response.kvs(i).key(), "/d/" + std::to_string(10 + i));
    EXPECT_EQ(response.kvs(i).value().size(), value.size());
  }
}

}  // namespace
}  // namespace topod::replica
