// Three voters restore one backup while the clients of the lost history keep running.
#include "proto/base/check.h"
#include "server/recovery/rewind.h"
#include "server/state/rewind_mark.h"
#include "tests/unit/replica/etcd/fixture.h"

namespace topod::replica {
namespace {

class Rewound : public EtcdFixture {
 protected:
  Rewound() {
    EtcdFixture::Client& client = ensemble_.open_etcd(leader_);
    put(client, "/key", "good");
    lease_ = grant(client, 600);
    put(client, "/leased", "x", lease_);
    ensemble_.write(leader_, "/locks");
    holder_ = &ensemble_.connect(follower_, 60'000);
    ensemble_.run();
    ensemble_.create(*holder_, 1, "/locks/held", CreateMode::kEphemeral);
    EXPECT_TRUE(ensemble_.await_agreement());
    backup_ = ensemble_.log(leader_);
    seen_ = put(client, "/key", "bad");
  }

  // As topoctl restore does it on each voter. Nothing is started.
  void restore(uint32_t skipped_epochs = 0) {
    ensemble_.first_state = [this] {
      state::State state = state::State::initial();
      state::Effects effects;
      for (const LogRecord& record : backup_) {
        entry::Entry entry;
        if (record.kind != LogRecordKind::kTransaction) continue;
        CHECK(entry.ParseFromString(record.payload));
        if (entry.has_admit() || entry.has_configuration()) continue;
        state::evaluate(state, record.zxid, entry, effects);
      }
      recovery::rewind(state);
      return state;
    };
    const Zxid zxid = ensemble_.first_state().applied;
    for (int member = 1; member <= 3; ++member) ensemble_.crash(member);
    for (int member = 1; member <= 3; ++member) {
      ensemble_.adopt_first_state(member, zxid, skipped_epochs);
    }
  }

  EtcdStream watch(int member, int64_t start, const std::string& range_end = {}) {
    etcd::WatchRequest request;
    request.mutable_create_request()->set_key("/key");
    request.mutable_create_request()->set_range_end(range_end);
    request.mutable_create_request()->set_start_revision(start);
    return ensemble_.call(ensemble_.open_etcd(member), EtcdMethod::kWatch,
                          request.SerializeAsString());
  }
  // The compact revision with which the watch was cancelled; 0 if it runs.
  int64_t compacted(const EtcdStream& stream) {
    ensemble_.advance(100);
    const auto responses = take<etcd::WatchResponse>(stream);
    EXPECT_FALSE(responses.empty());
    return responses.empty() ? -1 : responses.back().compact_revision();
  }
  etcd::RangeResponse read_at(int member, int64_t revision) {
    auto request = with_key<etcd::RangeRequest>("/key");
    request.set_revision(revision);
    return ask<etcd::RangeResponse>(ensemble_.open_etcd(member), EtcdMethod::kRange, request);
  }

  std::vector<LogRecord> backup_;
  EnsembleDriver::Client* holder_ = nullptr;
  int64_t lease_ = 0;
  int64_t seen_ = 0;  // a revision of the lost history
};

TEST_F(Rewound, TheOldHolderOfALockIsToldThatItsSessionHasExpired) {
  restore();
  ensemble_.start_all();
  ASSERT_TRUE(ensemble_.await_agreement());
  const auto& old_holder = ensemble_.reconnect(1, *holder_);
  auto& new_holder = ensemble_.connect(2);
  ensemble_.run();
  ensemble_.create(new_holder, 1, "/locks/held", CreateMode::kEphemeral);
  ensemble_.run();
  EXPECT_TRUE(old_holder.refused);
  ASSERT_EQ(new_holder.answers.size(), 1U);
  EXPECT_EQ(new_holder.answers[0].error, ErrorCode::kOk);
  EXPECT_GT(new_holder.answers[0].zxid, seen_);
}

TEST_F(Rewound, LeasesAreGoneWithTheirKeys) {
  restore();
  ensemble_.start_all();
  ASSERT_TRUE(ensemble_.await_agreement());
  EtcdFixture::Client& client = ensemble_.open_etcd(1);
  EXPECT_EQ(get(client, "/leased"), "(none)");
  put(client, "/again", "x", lease_);
  EXPECT_EQ(ended_->text, etcd::kLeaseNotFound.status().text);
}

TEST_F(Rewound, OldWatchesAndReadsAreCompactedAndNewOnesRun) {
  restore();
  ensemble_.start_all();
  ASSERT_TRUE(ensemble_.await_agreement());
  for (int member = 1; member <= 3; ++member) {
    const etcd::RangeResponse now = read_at(member, 0);
    EXPECT_EQ(now.kvs(0).value(), "good");
    const int64_t revision = now.header().revision();
    EXPECT_GT(revision, seen_);
    const int64_t floor = state::rewind_floor(ensemble_.replica(member).state()).value();
    EXPECT_EQ(compacted(watch(member, seen_ + 1)), floor);
    EXPECT_EQ(compacted(watch(member, seen_ + 1, "/kez")), floor);
    // Vitess starts its watches at the revision of its read, other clients at the next one.
    for (const int64_t start : {int64_t{0}, int64_t{1}, floor, revision, revision + 1}) {
      EXPECT_EQ(compacted(watch(member, start)), 0) << start;
    }
    read_at(member, seen_);
    EXPECT_EQ(ended_->text, etcd::kCompacted.status().text);
    EXPECT_EQ(read_at(member, floor).kvs_size(), 1);
  }
}

TEST_F(Rewound, RequestsWaitForTheFirstLeaderSoASecondRestoreCancelsWatchesToo) {
  restore();
  ensemble_.start_all();
  ASSERT_TRUE(ensemble_.await_agreement());
  const int64_t seen = put(ensemble_.open_etcd(1), "/key", "bad again");
  restore(5);
  ensemble_.start(1);
  const EtcdStream early = watch(1, seen + 1);
  auto request = with_key<etcd::RangeRequest>("/key");
  request.set_serializable(true);
  const EtcdStream read =
      ensemble_.call(ensemble_.open_etcd(1), EtcdMethod::kRange, request.SerializeAsString());
  ensemble_.advance(100);
  EXPECT_TRUE(take<etcd::WatchResponse>(early).empty());
  EXPECT_TRUE(take<etcd::RangeResponse>(read).empty());
  ensemble_.start(2);
  ensemble_.start(3);
  ASSERT_TRUE(ensemble_.await_agreement());
  EXPECT_GT(compacted(early), seen);
  EXPECT_GT(take<etcd::RangeResponse>(read).at(0).header().revision(), seen);
}

}  // namespace
}  // namespace topod::replica
