// RangeStream calls: their pages together equal one range at one revision.
#include "tests/unit/replica/etcd/fixture.h"

namespace topod::replica {
namespace {

class EtcdStreaming : public EtcdFixture {
 protected:
  static constexpr int kKeys = 40;

  EtcdStreaming() {
    for (int i = 0; i < kKeys; ++i) put(client_, key(i), std::string(100'000, 'x'));
    request_.set_key("/s/");
    request_.set_range_end("/s0");
  }
  static std::string key(int number) { return "/s/" + std::to_string(100 + number); }

  // Takes one page at a time, and runs `between` after each one that is not the last.
  etcd::RangeResponse streamed(const std::function<void()>& between = [] {}) {
    const EtcdStream stream =
        ensemble_.call(client_, EtcdMethod::kRangeStream, request_.SerializeAsString());
    etcd::RangeResponse all;
    for (pages_ = 1; pages_ <= kKeys; ++pages_) {
      ended_.reset();
      ensemble_.advance(100);
      const auto pages = take<etcd::RangeStreamResponse>(stream);
      if (ended_ && ended_->code != 0) break;
      EXPECT_EQ(pages.size(), 1U) << "a page waits until the one before it is taken";
      EXPECT_EQ(pages.at(0).range_response().has_header(), ended_.has_value());
      all.MergeFrom(pages.at(0).range_response());
      if (ended_) break;
      between();
      ensemble_.replica(follower_).etcd(ensemble_.now(follower_)).drained(stream);
    }
    return all;
  }
  void expect_the_range(const std::function<void()>& between = [] {}) {
    const auto range = ask<etcd::RangeResponse>(client_, EtcdMethod::kRange, request_);
    const etcd::RangeResponse merged = streamed(between);
    EXPECT_EQ(merged.kvs_size(), range.kvs_size());
    EXPECT_TRUE(merged.SerializeAsString() == range.SerializeAsString());
  }

  Client& client_ = ensemble_.open_etcd(follower_);
  etcd::RangeRequest request_;
  int pages_ = 0;
};

TEST_F(EtcdStreaming, ThePagesEqualTheRangeWithAnyLimit) {
  for (const int limit : {1, 6, 7, 12, kKeys - 1, kKeys, kKeys + 1, 0}) {
    request_.set_limit(limit);
    expect_the_range();
  }
  EXPECT_GT(pages_, 5);
  request_.set_count_only(true);
  expect_the_range();
}

TEST_F(EtcdStreaming, ChangesBetweenThePagesAreNotShown) {
  int last = kKeys;
  expect_the_range([&] {
    remove(client_, key(--last));
    put(client_, key(--last), "changed");
    put(client_, key(last) + "-new", "new");
  });
}

TEST_F(EtcdStreaming, ADeletionThatTheHistoryHasLostEndsTheCall) {
  streamed([&] {
    remove(client_, key(8));
    put(client_, "/other", "");
    ensemble_.replica(follower_).etcd(ensemble_.now(follower_)).state_replaced();
  });
  EXPECT_EQ(pages_, 2);
  EXPECT_EQ(ended_, etcd::kCompacted.status());
}

TEST_F(EtcdStreaming, SortingAndFiltersAreRefusedAsInEtcd) {
  request_.set_sort_order(etcd::RangeRequest::DESCEND);
  streamed();
  EXPECT_EQ(ended_->text, "RangeStream does not support custom sort orders");
  request_.clear_sort_order();
  request_.set_min_mod_revision(1);
  streamed();
  EXPECT_EQ(ended_->text, "RangeStream does not support revision filters");
}

}  // namespace
}  // namespace topod::replica
