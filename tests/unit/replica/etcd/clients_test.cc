// Calls of etcd's clients to an ensemble.
#include "tests/unit/replica/etcd/fixture.h"

namespace topod::replica {
namespace {

class EtcdCalls : public EtcdFixture {};

TEST_F(EtcdCalls, WhatOneMemberHasAnsweredEveryOtherShows) {
  for (int writer = 1; writer <= 3; ++writer) {
    Client& client = ensemble_.open_etcd(writer);
    const std::string value = std::to_string(writer);
    const int64_t revision = put(client, "/a", value);
    EXPECT_GT(revision, 0);
    for (int reader = 1; reader <= 3; ++reader) {
      EXPECT_EQ(get(ensemble_.open_etcd(reader), "/a"), value) << writer << " to " << reader;
    }
  }
}

TEST_F(EtcdCalls, OneRoundOfTheLeaderConfirmsAllReadsOfATurn) {
  Client& client = ensemble_.open_etcd(follower_);
  int rounds = 0;
  ensemble_.set_filter([&](int, int, peer::Message& message) {
    rounds += message.has_sync_request() ? 1 : 0;
    return true;
  });
  const std::string request = with_key<etcd::RangeRequest>("/a").SerializeAsString();
  const Moment now = ensemble_.now(follower_);
  for (int32_t stream = 101; stream < 111; stream += 2) {
    ensemble_.replica(follower_).etcd(now).message({client.connection, stream}, EtcdMethod::kRange,
                                                   request, now);
  }
  ensemble_.advance(100);
  EXPECT_EQ(ensemble_.etcd_answers.size(), 5u);
  EXPECT_EQ(rounds, 1);
}

TEST_F(EtcdCalls, ASerializableReadIsAnsweredWithoutALeader) {
  Client& client = ensemble_.open_etcd(follower_);
  put(client, "/a", "1");
  ensemble_.isolate(follower_);
  auto request = with_key<etcd::RangeRequest>("/a");
  request.set_serializable(true);
  const EtcdStream stream = ensemble_.call(client, EtcdMethod::kRange, request.SerializeAsString());
  EXPECT_EQ(take<etcd::RangeResponse>(stream).at(0).kvs(0).value(), "1");
}

// Or a thousand calls would fill the memory with their answers.
TEST_F(EtcdCalls, ReadsWaitForAClientThatTakesNoAnswersAndForNobodyElse) {
  Client& slow = ensemble_.open_etcd(follower_);
  Client& quick = ensemble_.open_etcd(follower_);
  const auto set_full = [&](bool is_full) {
    ensemble_.replica(follower_).etcd(ensemble_.now(follower_)).set_full(slow.connection, is_full);
  };
  set_full(true);
  const EtcdStream waiting = ensemble_.call(slow, EtcdMethod::kRange,
                                            with_key<etcd::RangeRequest>("/a").SerializeAsString());
  EXPECT_EQ(get(quick, "/a"), "(none)");
  EXPECT_EQ(take<etcd::RangeResponse>(waiting).size(), 0u);
  set_full(false);
  ensemble_.advance(100);
  EXPECT_EQ(take<etcd::RangeResponse>(waiting).size(), 1u);
}

TEST_F(EtcdCalls, ALongRangeTakesSeveralTurnsInWhichOthersAreServed) {
  constexpr int kKeys = 1'500;
  Client& client = ensemble_.open_etcd(follower_);
  const std::string value(1'000, 'x');
  for (int first = 0; first < kKeys; first += 100) {
    etcd::TxnRequest puts;
    for (int i = first; i < first + 100; ++i) {
      *puts.add_success()->mutable_request_put() = put_of("/long/" + std::to_string(i), value);
    }
    ask<etcd::TxnResponse>(client, EtcdMethod::kTxn, puts);
  }
  auto range = with_key<etcd::RangeRequest>("/long/");
  range.set_range_end("/long0");
  range.set_serializable(true);
  auto short_one = with_key<etcd::RangeRequest>("/long/7");
  short_one.set_serializable(true);
  const Moment now = ensemble_.now(follower_);
  EtcdClients& clients = ensemble_.replica(follower_).etcd(now);
  const EtcdStream listing{client.connection, 1'001};
  const EtcdStream reading{client.connection, 1'003};
  clients.message(listing, EtcdMethod::kRange, range.SerializeAsString(), now);
  clients.message(reading, EtcdMethod::kRange, short_one.SerializeAsString(), now);
  ensemble_.advance(100);
  ASSERT_EQ(ensemble_.etcd_answers.size(), 2u);
  EXPECT_EQ(ensemble_.etcd_answers[0].stream, reading);
  EXPECT_EQ(take<etcd::RangeResponse>(listing).at(0).kvs_size(), kKeys);
}

TEST_F(EtcdCalls, AWriteIsHeldOverAChangeOfTheLeaderAndHappensOnce) {
  Client& client = ensemble_.open_etcd(follower_);
  put(client, "/a", "1");
  ensemble_.crash(leader_);
  const EtcdStream stream =
      ensemble_.call(client, EtcdMethod::kPut, put_of("/a", "2").SerializeAsString());
  std::vector<etcd::PutResponse> answers;
  EXPECT_TRUE(ensemble_.await([&] {
    for (auto& one : take<etcd::PutResponse>(stream)) answers.push_back(one);
    return !answers.empty();
  }));
  EXPECT_EQ(ended_->code, 0) << ended_->text;
  const auto shown =
      ask<etcd::RangeResponse>(client, EtcdMethod::kRange, with_key<etcd::RangeRequest>("/a"));
  EXPECT_EQ(shown.kvs(0).version(), 2);
  EXPECT_EQ(shown.kvs(0).mod_revision(), answers.at(0).header().revision());
}

TEST_F(EtcdCalls, HeartbeatsTellAProxyOfOutagesAndOfNewCells) {
  ensemble_.advance(5'000);  // a new ensemble stores its members
  Client& proxy = ensemble_.open_etcd(follower_);
  const EtcdStream stream = ensemble_.call(proxy, EtcdMethod::kHeartbeats, "");
  const auto after = [&](int64_t ms) {
    ensemble_.advance(ms);
    return take<etcd::ProxyHeartbeat>(stream);
  };
  ask<etcd::ProxyHeartbeat>(proxy, EtcdMethod::kHeartbeats, etcd::StatusRequest());
  EXPECT_EQ(ended_.value().code, etcd::kInvalidArgument) << "a connection gets only one stream";
  const auto idle = after(2'000);
  ASSERT_GE(idle.size(), 4U);
  ASSERT_LE(idle.size(), 5U);
  EXPECT_LT(idle.back().contact_age_ms(), 400U);
  EXPECT_EQ(idle.back().status(), etcd::ProxyHeartbeat::SERVING);
  EXPECT_FALSE(ensemble_.replica(follower_).etcd().keeps_history());

  Client& writer = ensemble_.open_etcd(leader_);
  put(writer, "/vitess/keyspaces/a/Keyspace", "1");
  EXPECT_EQ(after(1'000).at(1).view(), idle.back().view());
  put(writer, "/vitess/cells/a/CellInfo", "1");
  EXPECT_NE(after(1'000).at(1).view(), idle.back().view());

  ensemble_.isolate(follower_);
  const etcd::ProxyHeartbeat cut_off = after(1'000).back();
  EXPECT_EQ(cut_off.status(), etcd::ProxyHeartbeat::NOT_SERVING);
  EXPECT_GT(cut_off.contact_age_ms(), 400U);
  after(5'000);
  EXPECT_EQ(ended_, etcd::kNoLeader.status());
}

TEST_F(EtcdCalls, HeartbeatsDoNotStayInStepAfterAnOutage) {
  constexpr size_t kProxies = 20;
  std::vector<EtcdStream> streams;
  streams.reserve(kProxies);
  for (size_t i = 0; i < kProxies; ++i) {
    streams.push_back(ensemble_.call(ensemble_.open_etcd(follower_), EtcdMethod::kHeartbeats, ""));
  }
  const auto heartbeats_within = [&](int64_t ms) {
    ensemble_.advance(ms);
    size_t count = 0;
    for (const EtcdStream& stream : streams) count += take<etcd::ProxyHeartbeat>(stream).size();
    return count;
  };
  ensemble_.isolate(follower_);
  ensemble_.advance(1'000);
  ensemble_.rejoin(follower_);
  heartbeats_within(3'000);
  size_t all = 0;
  for (int step = 0; step < 10; ++step) {
    const size_t count = heartbeats_within(100);
    EXPECT_LT(count, kProxies / 2);
    all += count;
  }
  EXPECT_GE(all, 2 * kProxies);
}

TEST_F(EtcdCalls, OnlyAMemberThatIsFullerThanOthersSendsItsClientsAway) {
  Client& proxy = ensemble_.open_etcd(follower_);
  const EtcdStream stream = ensemble_.call(proxy, EtcdMethod::kHeartbeats, "");
  const auto is_left = [&](zab::DiskSpace own, zab::DiskSpace others) {
    for (const int server : {1, 2, 3}) {
      ensemble_.replica(server).set_disk_space(server == follower_ ? own : others);
    }
    ensemble_.advance(5'000);
    return take<etcd::ProxyHeartbeat>(stream).back().impairment() == etcd::ProxyHeartbeat::IS_FULL;
  };
  using enum zab::DiskSpace;
  EXPECT_FALSE(is_left(kReserve, kEnough)) << "it still forwards writes";
  EXPECT_TRUE(is_left(kNone, kEnough));
  EXPECT_FALSE(is_left(kReserve, kReserve));
  EXPECT_TRUE(is_left(kNone, kReserve)) << "the others still accept deletes";
  EXPECT_FALSE(is_left(kNone, kNone));
  EXPECT_FALSE(is_left(kEnough, kEnough));
}

TEST_F(EtcdCalls, AProbeIsToldWhetherTheMemberServes) {
  Client& client = ensemble_.open_etcd(follower_);
  const auto answer = [&](EtcdMethod method = EtcdMethod::kHealth) {
    const EtcdStream stream = ensemble_.call(client, method, "");
    for (const EtcdAnswer& one : std::exchange(ensemble_.etcd_answers, {})) {
      if (one.stream == stream && one.message) return one.message->text();
    }
    return std::string("no answer");
  };
  EXPECT_EQ(answer(), "\x08\x01");
  EXPECT_EQ(answer(EtcdMethod::kHealthWatch), "\x08\x01");
  const EtcdStream watching{client.connection, client.last_stream};
  ensemble_.isolate(follower_);
  ensemble_.advance(1'000);
  EXPECT_EQ(answer(), "\x08\x02");
  ensemble_.advance(5'000);
  take<etcd::LeaseRevokeResponse>(watching);
  EXPECT_EQ(ended_.value(), etcd::kNoLeader.status());
}

TEST_F(EtcdCalls, WithoutALeaderCallsEndAfterTheHoldAndNeverAsCancelled) {
  Client& client = ensemble_.open_etcd(follower_);
  ensemble_.isolate(follower_);
  const EtcdStream read = ensemble_.call(client, EtcdMethod::kRange,
                                         with_key<etcd::RangeRequest>("/a").SerializeAsString());
  const EtcdStream write =
      ensemble_.call(client, EtcdMethod::kPut, put_of("/a", "1").SerializeAsString());
  ensemble_.advance(1'000);
  EXPECT_TRUE(ensemble_.etcd_answers.empty());
  ensemble_.advance(5'000);
  take<etcd::RangeResponse>(read);
  EXPECT_EQ(ended_.value(), etcd::kNoLeader.status());
  take<etcd::PutResponse>(write);
  EXPECT_EQ(ended_.value(), etcd::kTimedOut.status());
  // Nobody waits for it any more, so it is not repeated to the next leader.
  ensemble_.rejoin(follower_);
  ASSERT_TRUE(ensemble_.await_agreement());
  EXPECT_EQ(get(client, "/a"), "(none)");
}

TEST_F(EtcdCalls, AnErrorEndsTheCallWithEtcdsText) {
  Client& client = ensemble_.open_etcd(1);
  put(client, "", "1");
  EXPECT_EQ(ended_.value(), etcd::kNoKey.status());
  put(client, "/a", "1", 77);
  EXPECT_EQ(ended_.value(), etcd::kLeaseNotFound.status());
}

TEST(EtcdAlone, AReadBeforeTheServerIsReadyIsAnsweredOnceItIs) {
  EnsembleDriver ensemble({.voters = 1, .feature_level = state::kFirstFeatureLevel});
  ensemble.hold_flushes(1, true);
  ensemble.start(1);
  auto& client = ensemble.open_etcd(1);
  ensemble.call(client, EtcdMethod::kRange, with_key<etcd::RangeRequest>("/a").SerializeAsString());
  EXPECT_TRUE(ensemble.etcd_answers.empty());
  ensemble.hold_flushes(1, false);
  EXPECT_TRUE(ensemble.await([&] { return !ensemble.etcd_answers.empty(); }));
  EXPECT_EQ(ensemble.etcd_answers.at(0).end.value(), EtcdStatus{});
}

TEST(EtcdLevel, WritesWaitForTheLastMemberThatDoesNotKnowThem) {
  EnsembleDriver ensemble({.feature_level = state::kEtcdLevel});
  ensemble.config(3).feature_level = state::kEtcdLevel - 1;
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  auto& client = ensemble.open_etcd(1);
  const EtcdStream stream =
      ensemble.call(client, EtcdMethod::kPut, put_of("/a", "1").SerializeAsString());
  ASSERT_EQ(ensemble.etcd_answers.size(), 1u);
  EXPECT_EQ(ensemble.etcd_answers[0].stream, stream);
  EXPECT_EQ(ensemble.etcd_answers[0].end.value(), etcd::kTooOldMembers.status());
}

// Only the client's own member applies its limit, and every member evaluates what it has accepted.
TEST(EtcdLevel, LongTransactionsAndCampaignsWaitForLevel5) {
  etcd::TxnRequest txn;
  for (int i = 0; i < 200; ++i) {
    *txn.add_success()->mutable_request_put() = put_of("/" + std::to_string(i), "1");
  }
  etcd::CampaignRequest campaign;
  campaign.set_name("name");
  for (const uint32_t level : {4U, 5U}) {
    EnsembleDriver ensemble;
    ensemble.config(1).max_txn_ops = 200;
    ensemble.config(3).feature_level = level;
    ensemble.start_all();
    ASSERT_TRUE(ensemble.await_agreement());
    const auto error_of = [&](int member, EtcdMethod method, const auto& request) {
      ensemble.etcd_answers.clear();
      ensemble.call(ensemble.open_etcd(member), method, request.SerializeAsString());
      EXPECT_TRUE(ensemble.await([&] { return !ensemble.etcd_answers.empty(); }));
      return ensemble.etcd_answers.at(0).end.value().text;
    };
    EXPECT_EQ(error_of(2, EtcdMethod::kTxn, txn), etcd::kTooManyOperations.status().text);
    for (const std::string& error :
         {error_of(1, EtcdMethod::kTxn, txn), error_of(1, EtcdMethod::kCampaign, campaign)}) {
      EXPECT_THAT(error, ::testing::MatchesRegex(level == 4 ? ".*featureLevelMax=5.*" : "^$"));
    }
    ASSERT_TRUE(ensemble.await_agreement());
    EXPECT_EQ(ensemble.replica(3).state().tree.find("/199") != state::kNoNode, level == 5);
  }
}

TEST_F(EtcdCalls, ACompactionIsRefusedOnlyBeyondTheLeadersRevision) {
  Client& client = ensemble_.open_etcd(follower_);
  put(client, "/a", "0");
  ensemble_.set_filter([&](int /*from*/, int to, peer::Message&) { return to != follower_; });
  etcd::CompactionRequest request;
  request.set_revision(put(ensemble_.open_etcd(leader_), "/a", "1"));
  ended_.reset();
  const EtcdStream early =
      ensemble_.call(client, EtcdMethod::kCompact, request.SerializeAsString());
  take<etcd::LeaseRevokeResponse>(early);
  EXPECT_FALSE(ended_) << "this member lags, and must ask the leader";
  ensemble_.set_filter([](int, int, peer::Message&) { return true; });
  request.set_revision(request.revision() + 1);
  ask<etcd::LeaseRevokeResponse>(ensemble_.open_etcd(leader_), EtcdMethod::kCompact, request);
  EXPECT_EQ(ended_.value(), etcd::kFutureRevision.status());
  request.set_revision(request.revision() - 1);
  ask<etcd::LeaseRevokeResponse>(ensemble_.open_etcd(leader_), EtcdMethod::kCompact, request);
  EXPECT_EQ(ended_.value(), EtcdStatus{});
}

// ---- leases ----------------------------------------------------------------------------------

class EtcdLeases : public EtcdFixture {
 protected:
  int64_t keep_alive(Client& client, int64_t lease) {
    etcd::LeaseKeepAliveRequest request;
    request.set_id(lease);
    const EtcdStream stream =
        ensemble_.call(client, EtcdMethod::kLeaseKeepAlive, request.SerializeAsString());
    std::vector<etcd::LeaseKeepAliveResponse> answers;
    EXPECT_TRUE(ensemble_.await([&] {
      for (auto& one : take<etcd::LeaseKeepAliveResponse>(stream)) answers.push_back(one);
      return !answers.empty();
    }));
    return answers.empty() ? -1 : answers[0].ttl();
  }
};

TEST_F(EtcdLeases, ALeaseLivesAsLongAsAnyMemberRenewsItAndEndsWithItsKeys) {
  Client& granter = ensemble_.open_etcd(1);
  // Longer than any session of ZooKeeper's clients may be.
  EXPECT_GT(grant(granter, 86'400), 0);
  const int64_t lease = grant(granter, 3);
  put(ensemble_.open_etcd(2), "/leased", "1", lease);
  for (int round = 0; round < 6; ++round) {
    ensemble_.advance(2'000);
    EXPECT_EQ(keep_alive(ensemble_.open_etcd(round % 3 + 1), lease), 3) << round;
  }
  EXPECT_EQ(get(granter, "/leased"), "1");
  ensemble_.advance(5'000);
  EXPECT_EQ(get(granter, "/leased"), "(none)");
  EXPECT_EQ(keep_alive(granter, lease), 0);
}

TEST_F(EtcdLeases, ALeaseEndsWhenItsTimeIsOverAndNotWithTheTicksOfSessions) {
  Client& client = ensemble_.open_etcd(follower_);
  const int64_t lease = grant(client, 2);
  put(client, "/leased", "1", lease);
  ensemble_.advance(1'000);
  const int64_t asked_ms = ensemble_.now(leader_).monotonic_ms();
  EXPECT_EQ(keep_alive(client, lease), 2);
  ASSERT_TRUE(ensemble_.await([&] { return !ensemble_.has(follower_, "/leased"); }));
  const int64_t lived_ms = ensemble_.now(leader_).monotonic_ms() - asked_ms;
  EXPECT_GE(lived_ms, 2'000);
  EXPECT_LE(lived_ms, 2'050);
}

TEST_F(EtcdLeases, ALeaseOfYearsIsRenewedAndShownLikeAnyOther) {
  constexpr int64_t kYears = 300'000'000;
  Client& client = ensemble_.open_etcd(follower_);
  etcd::LeaseTimeToLiveRequest request;
  request.set_id(grant(client, kYears));
  EXPECT_EQ(keep_alive(client, request.id()), kYears);
  ensemble_.advance(4'500);
  const auto shown =
      ask<etcd::LeaseTimeToLiveResponse>(client, EtcdMethod::kLeaseTimeToLive, request);
  EXPECT_EQ(shown.granted_ttl(), kYears);
  EXPECT_EQ(shown.ttl(), kYears - 5);
}

TEST_F(EtcdLeases, EveryMemberTellsWhatTheLeaderKnowsOfALeasesEnd) {
  const int64_t lease = grant(ensemble_.open_etcd(leader_), 10);
  put(ensemble_.open_etcd(leader_), "/leased", "1", lease);
  ensemble_.advance(6'000);
  etcd::LeaseTimeToLiveRequest request;
  request.set_id(lease);
  request.set_keys(true);
  for (int member = 1; member <= 3; ++member) {
    const auto shown = ask<etcd::LeaseTimeToLiveResponse>(ensemble_.open_etcd(member),
                                                          EtcdMethod::kLeaseTimeToLive, request);
    EXPECT_GE(shown.ttl(), 3) << member;
    EXPECT_LE(shown.ttl(), 4) << member;
    EXPECT_EQ(shown.granted_ttl(), 10);
    EXPECT_THAT(shown.keys(), ::testing::ElementsAre("/leased"));
  }
  request.set_id(lease + 1);
  EXPECT_EQ(ask<etcd::LeaseTimeToLiveResponse>(ensemble_.open_etcd(1), EtcdMethod::kLeaseTimeToLive,
                                               request)
                .ttl(),
            -1);
}

TEST_F(EtcdLeases, ANewLeaderGivesEachLeaseItsFullTime) {
  const int64_t lease = grant(ensemble_.open_etcd(follower_), 4);
  ensemble_.advance(3'000);
  ensemble_.crash(leader_);
  ASSERT_TRUE(ensemble_.await_leader());
  ensemble_.advance(2'000);
  EXPECT_EQ(keep_alive(ensemble_.open_etcd(follower_), lease), 4);
}

TEST_F(EtcdLeases, TheSessionOfAnotherClientIsNeitherShownNorRenewed) {
  auto& other = ensemble_.connect(1, 2'000);
  ensemble_.run();
  ensemble_.drop(other);
  Client& client = ensemble_.open_etcd(1);
  EXPECT_EQ(keep_alive(client, other.session.value()), 0);
  EXPECT_EQ(
      ask<etcd::LeaseLeasesResponse>(client, EtcdMethod::kLeaseLeases, etcd::LeaseLeasesRequest())
          .leases_size(),
      0);
  for (int i = 0; i < 5; ++i) {
    ensemble_.advance(1'000);
    EXPECT_EQ(keep_alive(client, other.session.value()), 0);
  }
  EXPECT_EQ(ensemble_.replica(1).state().sessions.size(), 0u);
}

// ---- members -----------------------------------------------------------------------------------

TEST_F(EtcdCalls, AllMembersAreListedAndEachTellsWhoLeads) {
  Client& client = ensemble_.open_etcd(follower_);
  const auto list =
      ask<etcd::MemberListResponse>(client, EtcdMethod::kMemberList, etcd::MemberListRequest());
  ASSERT_EQ(list.members_size(), 3);
  EXPECT_EQ(list.members(1).name(), "server.2");
  const auto status = ask<etcd::StatusResponse>(client, EtcdMethod::kStatus, etcd::StatusRequest());
  EXPECT_EQ(status.leader(), static_cast<uint64_t>(leader_));
  EXPECT_GT(status.db_size(), 0) << "clients divide by it";
}

TEST_F(EtcdCalls, AFollowerThatHearsNoLeaderIsNotHealthy) {
  Client& client = ensemble_.open_etcd(follower_);
  const auto is_healthy = [&] {
    ensemble_.etcd_answers.clear();
    ensemble_.call(client, EtcdMethod::kHealth, "");
    return ensemble_.etcd_answers.at(0).message.value().text() == "\x08\x01";
  };
  EXPECT_TRUE(ensemble_.await(is_healthy));
  ensemble_.set_filter([&](int, int to, peer::Message&) { return to != follower_; });
  EXPECT_TRUE(ensemble_.await([&] { return !is_healthy(); }, 1'000));
}

// ---- restricted certificates -------------------------------------------------------------------

TEST_F(EtcdCalls, ARestrictedClientReadsAndChangesNothing) {
  Client& writer = ensemble_.open_etcd(leader_);
  const int64_t lease = grant(writer, 600);
  put(writer, "/a", "1", lease);
  Client& reader = ensemble_.open_etcd(leader_);
  ensemble_.replica(leader_)
      .etcd(ensemble_.now(leader_))
      .proved(reader.connection, {{"super", ""}, {"restricted", "read-only"}});
  const Zxid before = ensemble_.replica(leader_).state().applied;
  const auto code_of = [&](EtcdMethod method, const auto& request) {
    ask<etcd::LeaseRevokeResponse>(reader, method, request);
    return ended_.value_or(EtcdStatus{-1, ""}).code;
  };
  const auto expect_denied = [&](EtcdMethod method, const auto& request) {
    EXPECT_EQ(code_of(method, request), etcd::kPermissionDenied) << static_cast<int>(method);
  };
  expect_denied(EtcdMethod::kPut, put_of("/a", "2"));
  expect_denied(EtcdMethod::kDeleteRange, with_key<etcd::DeleteRangeRequest>("/a"));
  etcd::LeaseRevokeRequest of_lease;
  of_lease.set_id(lease);
  for (const EtcdMethod method :
       {EtcdMethod::kLeaseGrant, EtcdMethod::kLeaseRevoke, EtcdMethod::kLeaseKeepAlive,
        EtcdMethod::kLock, EtcdMethod::kNothing, EtcdMethod::kMoveLeader, EtcdMethod::kSnapshot,
        EtcdMethod::kCompact, EtcdMethod::kCampaign, EtcdMethod::kProclaim, EtcdMethod::kResign}) {
    expect_denied(method, of_lease);
  }
  etcd::AlarmRequest alarm;
  EXPECT_EQ(code_of(EtcdMethod::kAlarm, alarm), 0);
  alarm.set_action(etcd::AlarmRequest::DEACTIVATE);
  expect_denied(EtcdMethod::kAlarm, alarm);
  etcd::TxnRequest txn;
  txn.add_success()->mutable_request_range()->set_key("/a");
  EXPECT_EQ(code_of(EtcdMethod::kTxn, txn), 0);
  *txn.add_failure()->mutable_request_txn()->add_failure()->mutable_request_put() =
      put_of("/b", "in a branch that is not taken");
  expect_denied(EtcdMethod::kTxn, txn);
  EXPECT_EQ(code_of(EtcdMethod::kLeaseTimeToLive, of_lease), 0);
  EXPECT_EQ(get(reader, "/a"), "1");
  EXPECT_EQ(ensemble_.replica(leader_).state().applied, before);
}

class BackupSync : public EtcdFixture {
 protected:
  void begin(int member) {
    ended_.reset();
    ensemble_.replica(member).etcd(ensemble_.now(member)).sync_for_backup(stream_);
  }
  bool has_ended() {
    take<etcd::SnapshotResponse>(stream_);
    return ended_.has_value();
  }
  const EtcdStream stream_{ConnectionId(1'000), 1};
};

TEST_F(BackupSync, WaitsForWritesThatTheMemberHasMissed) {
  ensemble_.set_filter([&](int /*from*/, int to, peer::Message&) { return to != follower_; });
  const Zxid written(put(ensemble_.open_etcd(leader_), "/a", "new"));
  begin(follower_);
  ensemble_.advance(200);
  EXPECT_FALSE(has_ended());
  ensemble_.set_filter([](int, int, peer::Message&) { return true; });
  ASSERT_TRUE(ensemble_.await([&] { return has_ended(); }));
  EXPECT_EQ(ended_, EtcdStatus{});
  EXPECT_GE(ensemble_.replica(follower_).state().applied, written);
}

TEST_F(BackupSync, StartsNoHistory) {
  begin(follower_);
  ASSERT_TRUE(ensemble_.await([&] { return has_ended(); }));
  EXPECT_FALSE(ensemble_.replica(follower_).etcd().keeps_history());
}

TEST_F(BackupSync, FailsAtALeaderThatWasJustCutOff) {
  ensemble_.set_filter(
      [&](int from, int to, peer::Message&) { return from != leader_ && to != leader_; });
  begin(leader_);
  ASSERT_TRUE(ensemble_.await([&] { return has_ended(); }));
  EXPECT_EQ(ended_, etcd::kNoLeader.status());
}

}  // namespace
}  // namespace topod::replica
