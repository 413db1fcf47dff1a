// etcd's Election service.
#include "server/state/etcd/names.h"
#include "tests/unit/replica/etcd/fixture.h"
#include "tests/unit/state/state_driver.h"

namespace topod::replica {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

class EtcdElecting : public EtcdFixture {
 protected:
  EtcdStream campaign(int member, int64_t lease, const std::string& value) {
    etcd::CampaignRequest request;
    request.set_name("name");
    request.set_lease(lease);
    request.set_value(value);
    return ensemble_.call(ensemble_.open_etcd(member), EtcdMethod::kCampaign,
                          request.SerializeAsString());
  }
  // The key is empty while the candidate waits.
  etcd::LeaderKey elected(const EtcdStream& stream) {
    ensemble_.advance(100);
    const auto answers = take<etcd::CampaignResponse>(stream);
    return answers.empty() ? etcd::LeaderKey() : answers[0].leader();
  }
  // These two return the text of the error.
  std::string proclaim(const etcd::LeaderKey& leader, const std::string& value) {
    etcd::ProclaimRequest request;
    *request.mutable_leader() = leader;
    request.set_value(value);
    ask<etcd::LeaseRevokeResponse>(client_, EtcdMethod::kProclaim, request);
    return ended_.value().text;
  }
  std::string resign(const etcd::LeaderKey& leader) {
    etcd::ResignRequest request;
    *request.mutable_leader() = leader;
    ask<etcd::LeaseRevokeResponse>(client_, EtcdMethod::kResign, request);
    return ended_.value().text;
  }
  static etcd::LeaderRequest leader_request() {
    etcd::LeaderRequest request;
    request.set_name("name");
    return request;
  }
  etcd::KeyValue leader() {
    return ask<etcd::LeaderResponse>(client_, EtcdMethod::kLeader, leader_request()).kv();
  }
  EtcdStream observe(Client& client) {
    return ensemble_.call(client, EtcdMethod::kObserve, leader_request().SerializeAsString());
  }
  std::vector<std::string> observed(const EtcdStream& stream) {
    ensemble_.advance(100);
    std::vector<std::string> values;
    for (const auto& one : take<etcd::LeaderResponse>(stream)) values.push_back(one.kv().value());
    return values;
  }

  Client& client_ = ensemble_.open_etcd(follower_);
};

TEST_F(EtcdElecting, CandidatesLeadInTheirOrderAndOnlyWhileTheirKeysExist) {
  leader();
  EXPECT_EQ(ended_, (EtcdStatus{etcd::kUnknown, "election: no leader"}));
  const int64_t lease = grant(client_, 60);
  const etcd::LeaderKey first = elected(campaign(1, lease, "one"));
  const EtcdStream second = campaign(2, 0, "two");
  EXPECT_EQ(elected(second).key(), "");
  EXPECT_EQ(first.name(), "name");
  EXPECT_EQ(first.lease(), lease);
  EXPECT_EQ(first.key(), leader().key());
  EXPECT_EQ(first.rev(), leader().create_revision());
  EXPECT_EQ(proclaim(first, "again"), "");
  EXPECT_EQ(leader().value(), "again");
  EXPECT_EQ(resign(first), "");
  const etcd::LeaderKey next = elected(second);
  EXPECT_NE(next.lease(), 0);
  EXPECT_EQ(proclaim(first, "late"), "election: not leader");
  EXPECT_EQ(resign(first), "");
  EXPECT_EQ(leader().key(), next.key());
  EXPECT_EQ(leader().value(), "two");
}

TEST_F(EtcdElecting, AProclaimWithoutALeaseKeepsThatOfTheKey) {
  etcd::LeaderKey first = elected(campaign(1, grant(client_, 60), "one"));
  const int64_t lease = first.lease();
  first.clear_lease();
  EXPECT_EQ(proclaim(first, "again"), "");
  EXPECT_EQ(leader().lease(), lease);
  ask<etcd::LeaseRevokeResponse>(client_, EtcdMethod::kProclaim, etcd::ProclaimRequest());
  EXPECT_EQ(ended_.value().text, "\"leader\" field must be provided");
}

TEST_F(EtcdElecting, ACancelledCandidateLeavesTheQueue) {
  const etcd::LeaderKey first = elected(campaign(1, grant(client_, 60), "one"));
  const EtcdStream second = campaign(2, grant(client_, 60), "two");
  EXPECT_EQ(elected(second).key(), "");
  const EtcdStream third = campaign(3, grant(client_, 60), "three");
  ensemble_.replica(2).etcd(ensemble_.now(2)).cancelled(second);
  resign(first);
  EXPECT_NE(elected(third).key(), "");
}

TEST_F(EtcdElecting, ACandidateWhoseKeyIsDeletedIsNotToldThatItsLeaseIsGone) {
  elected(campaign(1, 0, "one"));
  const EtcdStream second = campaign(2, grant(client_, 60), "two");
  EXPECT_EQ(elected(second).key(), "");
  auto all = with_key<etcd::DeleteRangeRequest>("name/");
  all.set_range_end("name0");
  ask<etcd::DeleteRangeResponse>(client_, EtcdMethod::kDeleteRange, all);
  EXPECT_EQ(elected(second).key(), "");
  EXPECT_THAT(ended_.value().text, ::testing::HasSubstr("was deleted while it waited"));
}

TEST_F(EtcdElecting, AnObserverGetsEachValueOfEachLeaderAndNoneOfAWaitingCandidate) {
  const EtcdStream early = observe(ensemble_.open_etcd(1));
  EXPECT_THAT(observed(early), IsEmpty());
  const etcd::LeaderKey first = elected(campaign(2, grant(client_, 60), "one"));
  const EtcdStream second = campaign(3, grant(client_, 5), "two");
  proclaim(first, "a");
  const EtcdStream late = observe(ensemble_.open_etcd(3));
  EXPECT_THAT(observed(late), ElementsAre("a"));
  proclaim(first, "b");
  resign(first);
  EXPECT_NE(elected(second).key(), "");
  ensemble_.advance(8'000);  // the second lease expires
  elected(campaign(1, grant(client_, 60), "three"));
  EXPECT_THAT(observed(early), ElementsAre("one", "a", "b", "two", "three"));
  EXPECT_THAT(observed(late), ElementsAre("b", "two", "three"));
}

TEST_F(EtcdElecting, AnObserverHoldsOneWatchUntilItsCallEnds) {
  const EtcdWatches& watches = ensemble_.replica(follower_).etcd().watches();
  const EtcdStream stream = observe(client_);
  resign(elected(campaign(1, 0, "one")));
  EXPECT_THAT(observed(stream), ElementsAre("one"));
  EXPECT_EQ(watches.count_of(client_.connection), 1U);
  ensemble_.send(client_, stream, EtcdMethod::kObserve, leader_request().SerializeAsString());
  observed(stream);
  EXPECT_EQ(ended_.value().code, etcd::kInvalidArgument);
  EXPECT_EQ(watches.count_of(client_.connection), 0U);
}

TEST_F(EtcdElecting, AnObserverThatMayNoLongerReadTheLeaderIsDenied) {
  const etcd::LeaderKey first = elected(campaign(1, 0, "one"));
  const EtcdStream stream = observe(client_);
  EXPECT_THAT(observed(stream), ElementsAre("one"));
  auto& admin = ensemble_.connect(1);
  ensemble_.run();
  ensemble_.request(
      admin, 1, OpCode::kSetAcl,
      state::set_acl(state::path_of_key(first.key()), {{kPermWrite, "world", "anyone"}}).body);
  ensemble_.run();
  put(client_, first.key(), "secret", first.lease());
  EXPECT_EQ(ended_, EtcdStatus{});
  EXPECT_THAT(observed(stream), IsEmpty());
  EXPECT_EQ(ended_, etcd::kDenied.status());
}

TEST_F(EtcdElecting, OnlyALeaseWithALockCountsAsALostSession) {
  const auto lost = [&] {
    ensemble_.advance(8'000);
    return ensemble_.replica(leader_).clients().request_stats().sessions_expired;
  };
  put(client_, "/cache/entry", "1", grant(client_, 5));
  resign(elected(campaign(1, grant(client_, 5), "released")));
  EXPECT_EQ(lost(), 0U);
  elected(campaign(1, grant(client_, 5), "held"));
  const int64_t lease = grant(client_, 5);
  put(client_, "/shard/locks/" + std::to_string(lease), "held", lease);
  EXPECT_EQ(lost(), 2U);
}

}  // namespace
}  // namespace topod::replica
