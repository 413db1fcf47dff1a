// Many watches, and requests over many keys, through an ensemble.
#include "server/replica/etcd/range.h"
#include "server/state/etcd/size_check.h"
#include "tests/unit/replica/etcd/fixture.h"
#include "tests/unit/state/state_driver.h"

namespace topod::replica {
namespace {

class EtcdAtScale : public EtcdFixture {
 protected:
  template <class Request>
  static Request with_prefix(std::string prefix) {
    auto request = with_key<Request>(prefix);
    ++prefix.back();
    request.set_range_end(prefix);
    return request;
  }
  EtcdStream watch_with(const etcd::WatchCreateRequest& create) {
    etcd::WatchRequest request;
    *request.mutable_create_request() = create;
    return ensemble_.call(client_, EtcdMethod::kWatch, request.SerializeAsString());
  }
  std::vector<etcd::Event> events_of(const EtcdStream& stream) {
    ensemble_.advance(100);
    std::vector<etcd::Event> events;
    for (const auto& response : take<etcd::WatchResponse>(stream)) {
      events.insert(events.end(), response.events().begin(), response.events().end());
    }
    return events;
  }
  void fill(int keys, const std::string& value = "v") {
    etcd::TxnRequest txn;
    for (int i = 0; i < keys; ++i) {
      *txn.add_success()->mutable_request_put() =
          put_of("/d/" + std::to_string(100'000 + i), value);
      if (txn.success_size() < 100 && i + 1 < keys && value.size() < 1'000) continue;
      ask<etcd::TxnResponse>(client_, EtcdMethod::kTxn, txn);
      txn.Clear();
    }
  }
  const state::State& served() { return ensemble_.replica(follower_).state(); }

  Client& client_ = ensemble_.open_etcd(follower_);
};

TEST_F(EtcdAtScale, AWriteDoesNotVisitTheWatchesOfOtherPrefixes) {
  const EtcdStream own = watch_with(with_prefix<etcd::WatchCreateRequest>("/w/1000/"));
  auto between = with_key<etcd::WatchCreateRequest>("/a");
  between.set_range_end("/w/1000/l");
  const EtcdStream wide = watch_with(between);
  ensemble_.advance(5'000);  // a new ensemble logs entries of its own
  // Each measured put follows one that has replaced a value, and frees that value.
  put(client_, "/w/1000/k", "v");
  put(client_, "/w/1000/k", "v");
  std::vector<uint64_t> work;
  int watches = 0;
  for (const int total : {20, 200}) {
    while (++watches < total) {
      watch_with(
          with_prefix<etcd::WatchCreateRequest>("/w/" + std::to_string(1'000 + watches) + "/"));
      watch_with(with_key<etcd::WatchCreateRequest>("/w/1000"));
    }
    ensemble_.advance(100);
    const uint64_t before = served().work.total();
    put(client_, "/w/1000/k", "v");
    work.push_back(served().work.total() - before);
  }
  EXPECT_EQ(work[1], work[0]);
  put(client_, "/w/1000/m", "v");
  EXPECT_EQ(events_of(own).size(), 5U);
  EXPECT_EQ(events_of(wide).size(), 4U);
}

TEST_F(EtcdAtScale, ATxnOverTooManyKeysIsNotProposed) {
  fill(8'000);
  etcd::TxnRequest txn;
  *txn.add_success()->mutable_request_put() = put_of("/q", "v");
  auto count = with_prefix<etcd::RangeRequest>("/d/");
  count.set_count_only(true);
  for (int i = 0; i < 127; ++i) *txn.add_success()->mutable_request_range() = count;
  ensemble_.advance(5'000);  // a new ensemble logs entries of its own
  const Zxid before = served().applied;
  ask<etcd::TxnResponse>(client_, EtcdMethod::kTxn, txn);
  EXPECT_EQ(ended_, state::kTooManyTxnKeys.status());
  EXPECT_EQ(served().applied, before);

  // The subtree is as large, so these are counted too, which takes more than one turn.
  count.set_key("/d/107500");
  count.set_range_end("/d/2");
  for (int i = 1; i <= 127; ++i) *txn.mutable_success(i)->mutable_request_range() = count;
  EXPECT_EQ(ask<etcd::TxnResponse>(client_, EtcdMethod::kTxn, txn).responses_size(), 128);
  EXPECT_EQ(get(client_, "/q"), "v");
  EXPECT_EQ(ensemble_.replica(follower_).etcd().outstanding_bytes(), 0U);
}

TEST_F(EtcdAtScale, ADeletionBeyondTheHistoryStillTellsOldValuesToWatches) {
  const std::string value(900'000, 'v');
  fill(20, value);
  auto create = with_key<etcd::WatchCreateRequest>("/d/100000");
  create.set_prev_kv(true);
  const EtcdStream first = watch_with(create);
  const EtcdStream all = watch_with(with_prefix<etcd::WatchCreateRequest>("/d/"));
  ensemble_.advance(100);
  ask<etcd::DeleteRangeResponse>(client_, EtcdMethod::kDeleteRange,
                                 with_prefix<etcd::DeleteRangeRequest>("/d/"));
  EXPECT_TRUE(events_of(first).at(0).prev_kv().value() == value);
  EXPECT_EQ(events_of(all).size(), 20U);
  EXPECT_EQ(ensemble_.replica(follower_).etcd().watches().history().after(), served().changed);
}

TEST_F(EtcdAtScale, ASortedRangeShowsTheRevisionOfItsBeginning) {
  fill(15'000);
  const Zxid begun = served().changed;
  auto request = with_prefix<etcd::RangeRequest>("/d/");
  request.set_sort_order(etcd::RangeRequest::DESCEND);
  request.set_limit(1);
  EtcdRange range({}, served(), request);
  std::optional<EtcdRange::Answer> answer;
  int turns = 0;
  for (; !(answer = range.step({}, ensemble_.replica(follower_).etcd().watches().history(),
                               limits::kTurnWorkBytes));
       ++turns) {
    remove(client_, "/d/" + std::to_string(114'999 - turns));
    put(client_, "/d/100000", "changed");
    put(client_, "/d/2" + std::to_string(turns), "new");
  }
  EXPECT_GT(turns, 2);
  etcd::RangeResponse response;
  for (const std::string& piece : answer->value()) response.MergeFromString(piece);
  EXPECT_EQ(range.revision(), begun);
  EXPECT_EQ(response.count(), 15'000);
  ASSERT_EQ(response.kvs_size(), 1);
  EXPECT_EQ(response.kvs(0).key(), "/d/114999");
}

TEST_F(EtcdAtScale, ALongRangeIsSharedUntilTheNextEntryAndOnlyWithItsReaders) {
  fill(200, std::string(500, 'v'));
  auto& owner = ensemble_.connect(leader_);
  ensemble_.run();
  Client& insider = ensemble_.open_etcd(follower_, "10.0.0.1");
  const auto list = [&](Client& client) {
    return ask<etcd::RangeResponse>(client, EtcdMethod::kRange,
                                    with_prefix<etcd::RangeRequest>("/d/"));
  };
  const std::string first = list(insider).SerializeAsString();
  const uint64_t work = served().work.total();
  EXPECT_TRUE(list(client_).SerializeAsString() == first);
  EXPECT_EQ(served().work.total(), work);

  put(client_, "/d/100000", "new");
  EXPECT_EQ(list(client_).kvs(0).value(), "new");

  ensemble_.request(owner, 1, OpCode::kSetAcl,
                    state::set_acl("/d/100100", {{kPermAll, "ip", "10.0.0.1"}}).body);
  ensemble_.run();
  EXPECT_EQ(list(insider).kvs_size(), 200);
  list(client_);
  EXPECT_EQ(ended_, etcd::kDenied.status());
}

}  // namespace
}  // namespace topod::replica
