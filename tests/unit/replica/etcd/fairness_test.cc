// A quiet etcd client beside the long requests of another one.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>
#include <string>

#include "server/fairness/log_window.h"
#include "server/replica/etcd/long_jobs.h"
#include "tests/unit/replica/etcd/fixture.h"

namespace topod::replica {
namespace {

class EtcdNeighbors : public EtcdFixture {
 protected:
  static constexpr int kKeys = 20'000;

  EtcdNeighbors() {
    etcd::TxnRequest txn;
    for (int i = 0; i < kKeys; ++i) {
      *txn.add_success()->mutable_request_put() = put_of("/d/" + std::to_string(100'000 + i), "v");
      if (txn.success_size() < 100) continue;
      ask<etcd::TxnResponse>(flooder_, EtcdMethod::kTxn, txn);
      txn.Clear();
    }
  }

  static etcd::RangeRequest page_from(int key) {
    auto range = with_key<etcd::RangeRequest>("/d/" + std::to_string(100'000 + key));
    range.set_range_end("/d0");
    range.set_limit(10);
    return range;
  }
  static etcd::TxnRequest heavy_txn(bool writes) {
    etcd::TxnRequest txn;
    if (writes) *txn.add_success()->mutable_request_put() = put_of("/d/100000", "w");
    *txn.add_success()->mutable_request_range() = page_from(0);
    return txn;
  }
  // The calls arrive in one turn.
  template <class Request>
  void flood(EtcdMethod method, const Request& request, int calls) {
    const Moment now = ensemble_.now(follower_);
    for (int i = 0; i < calls; ++i) {
      ensemble_.replica(follower_).etcd(now).message(
          {flooder_.connection, flooder_.last_stream += 2}, method, request.SerializeAsString(),
          now);
    }
  }
  // Returns how many calls of the flood are answered before this one of the quiet client.
  template <class Request>
  int answers_before(EtcdMethod method, const Request& request) {
    ensemble_.etcd_answers.clear();
    const EtcdStream own = ensemble_.call(quiet_, method, request.SerializeAsString());
    const auto position = [&] {
      return std::ranges::find(ensemble_.etcd_answers, own, &EtcdAnswer::stream);
    };
    EXPECT_TRUE(ensemble_.await([&] { return position() != ensemble_.etcd_answers.end(); }));
    return static_cast<int>(position() - ensemble_.etcd_answers.begin());
  }

  Client& flooder_ = ensemble_.open_etcd(follower_);
  Client& quiet_ = ensemble_.open_etcd(follower_);
};

TEST_F(EtcdNeighbors, AListingTakesTurnsWithThePagesOfAnotherConnection) {
  flood(EtcdMethod::kRange, page_from(0), 100);
  EXPECT_LE(answers_before(EtcdMethod::kRange, page_from(kKeys / 2)), 2);
}

TEST_F(EtcdNeighbors, ATurnBeginsOnlyTwoOfManyLongRanges) {
  etcd::RangeRequest range = page_from(0);
  range.set_serializable(true);
  Replica& replica = ensemble_.replica(follower_);
  const auto work_of_turn_with = [&](int ranges) {
    const uint64_t before = replica.state().work.total();
    flood(EtcdMethod::kRange, range, ranges);
    (void)replica.output();
    replica.finish_turn();
    return replica.state().work.total() - before;
  };
  work_of_turn_with(1);  // This range takes the one step that a running range gets.
  const uint64_t of_one = work_of_turn_with(1);
  EXPECT_GT(of_one, 0U);
  EXPECT_EQ(work_of_turn_with(100), 2 * of_one);
}

TEST_F(EtcdNeighbors, ARenewalWaitsForNoRange) {
  etcd::LeaseKeepAliveRequest renewal;
  renewal.set_id(grant(quiet_, 60));
  flood(EtcdMethod::kRange, page_from(0), 1'000);
  EXPECT_EQ(answers_before(EtcdMethod::kLeaseKeepAlive, renewal), 0);
}

TEST_F(EtcdNeighbors, APutWaitsForAtMostTwoHeavyTransactions) {
  for (const bool writes : {true, false}) {
    flood(EtcdMethod::kTxn, heavy_txn(writes), 20);
    EXPECT_LE(answers_before(EtcdMethod::kPut, put_of("/quiet", "v")), 2) << writes;
    EXPECT_TRUE(ensemble_.await([&] { return ensemble_.replica(follower_).etcd().calls() == 0; }));
  }
}

TEST_F(EtcdNeighbors, ALargeWriteDelaysTheNextOneOfItsConnectionOnlyBriefly) {
  flood(EtcdMethod::kPut, put_of("/flooded", "v"), 2'000);
  const EtcdStream large{quiet_.connection, quiet_.last_stream += 2};
  const Moment now = ensemble_.now(follower_);
  ensemble_.replica(follower_).etcd(now).message(
      large, EtcdMethod::kPut, put_of("/quiet", std::string(500'000, 'x')).SerializeAsString(),
      now);
  const int before_small = answers_before(EtcdMethod::kPut, put_of("/quiet", "v"));
  const auto& answers = ensemble_.etcd_answers;
  const auto before_large =
      std::ranges::find(answers, large, &EtcdAnswer::stream) - answers.begin();
  EXPECT_NEAR(static_cast<double>(before_small - before_large), fairness::LogWindow::kLightWork, 3);
}

TEST_F(EtcdNeighbors, ACancelledWriteThatWaitsForItsAdmissionIsDropped) {
  flood(EtcdMethod::kTxn, heavy_txn(true), 20);
  Replica& replica = ensemble_.replica(follower_);
  const size_t submitted = replica.in_flight();
  replica.etcd(ensemble_.now(follower_)).cancelled({flooder_.connection, flooder_.last_stream});
  EXPECT_EQ(replica.in_flight(), submitted - 1);
  replica.etcd(ensemble_.now(follower_)).closed(flooder_.connection);
  EXPECT_LE(replica.in_flight(), 2U);
  EXPECT_NE(put(quiet_, "/quiet", "v"), 0);
}

TEST(LongJobs, OneClientLeavesAPlaceToTheOthers) {
  const auto numbered_requester = [](uint64_t connection) {
    return fairness::Requester{ClientId(connection / 100), ConnectionId(connection)};
  };
  LongJobs<int> jobs;
  const auto connections_in_turns = [&] {
    std::map<uint64_t, int> turns;
    for (int turn = 0; turn < 60; ++turn) {
      auto next = jobs.take([](ConnectionId) { return true; });
      if (!next) break;
      ++turns[next->requester.connection.value()];
      jobs.put_back(*next);
    }
    return turns;
  };
  for (uint64_t connection = 100; connection < 110; ++connection) {
    jobs.add(numbered_requester(connection), 0);
  }
  EXPECT_EQ(connections_in_turns().size(), kRunningJobsMax - 1);
  jobs.add(numbered_requester(200), 0);
  jobs.add(numbered_requester(300), 0);
  const auto turns = connections_in_turns();
  EXPECT_EQ(turns.size(), kRunningJobsMax);
  EXPECT_EQ(turns.at(200), 30);
  jobs.remove(ConnectionId(200));
  EXPECT_TRUE(connections_in_turns().contains(300));
}

}  // namespace
}  // namespace topod::replica
