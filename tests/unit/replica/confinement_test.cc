// Clients whose certificate is confined to a prefix. The client suite `joining` sends random
// requests of this kind to a real server.
#include "server/replica/confinement.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "server/state/etcd/keys.h"
#include "tests/unit/proto/encode.h"
#include "tests/unit/replica/etcd/fixture.h"
#include "tests/unit/replica/replica_driver.h"

namespace topod::replica {
namespace {

using testing::ElementsAre;

std::vector<state::AuthId> confined_superuser() {
  return {{"x509", "CN=billing"}, {"super", ""}, {"confined", "/billing"}};
}

std::string open_create(std::string_view path, CreateMode mode = CreateMode::kPersistent,
                        std::string_view scheme = "world") {
  return encode(CreateRequest{.path = path,
                              .data = "",
                              .acl = {{kPermAll, scheme, "anyone"}},
                              .flags = static_cast<int32_t>(mode)},
                false);
}

TEST(Confinement, ContainsThePrefixAndWhatLiesBelowIt) {
  const Confinement billing("/billing");
  for (const char* path : {"/billing", "/billing/", "/billing/a", "/billing/../a"}) {
    EXPECT_TRUE(billing.contains(path)) << path;
  }
  for (const char* path : {"", "/", "/bill", "/billing2", "/billing0", "billing", "//billing"}) {
    EXPECT_FALSE(billing.contains(path)) << path;
  }
  EXPECT_FALSE(Confinement("").contains("/a"));
}

TEST(Confinement, AcceptsNoRangeThatHasAKeyOutside) {
  const Confinement billing("/billing");
  const std::vector<std::string> keys{
      std::string(1, '\0'), "/",         "/billinf",   "/billing",      "/billing!",
      "/billing.",          "/billing/", "/billing/a", "/billing/\xff", "/billing0",
      "/billing00",         "/billing1", "/billinh"};
  for (const std::string& first : keys) {
    for (const std::string& end : keys) {
      if (!billing.contains(first, end)) continue;
      for (const std::string& key : keys) {
        EXPECT_TRUE(billing.contains(key) || !state::KeyRange(first, end).contains(key))
            << first << " " << end << " " << key;
      }
    }
  }
  EXPECT_TRUE(billing.contains("/billing/", "/billing0"));
  EXPECT_TRUE(billing.contains("/billing/a", "/billing/b"));
  EXPECT_TRUE(billing.contains("/billing", ""));
}

TEST(Confinement, AllowsOnlyListedOperationsOutside) {
  const Confinement billing("/billing");
  const auto allowed = [&](std::string_view path, char watch) {
    const std::string body = encode(PathRequest{path}) + watch + std::string(64, '\0');
    std::vector<std::string_view> names;
    for (int32_t number = -20; number < 200; ++number) {
      const auto op = static_cast<OpCode>(number);
      if (billing.allows(op, body)) names.push_back(name_of(op));
    }
    return names;
  };
  const auto outside = allowed("/other", '\0');
  // As a multi or a multiRead, this body has no parts.
  EXPECT_THAT(outside,
              ElementsAre("closeSession", "sync", "ping", "multi", "checkWatches", "removeWatches",
                          "multiRead", "sasl", "getEphemerals", "whoAmI"));
  EXPECT_THAT(allowed("/", '\0'), testing::IsSupersetOf({"exists", "getACL"}));
  EXPECT_THAT(allowed("/", '\1'), testing::Not(testing::Contains("exists")));
  EXPECT_THAT(allowed("/", '\0'), testing::Not(testing::Contains("getChildren")));
  EXPECT_FALSE(billing.allows(OpCode::kReconfig, encode(ReconfigRequest{})));
  EXPECT_TRUE(billing.allows(OpCode::kCreate, open_create("/billing")));
  EXPECT_FALSE(
      billing.allows(OpCode::kCreate, open_create("/billing", CreateMode::kEphemeralSequential)));
}

// Leases outlive upgrades, so every version must compute the same ids.
TEST(Confinement, NamesThePrefixInTheIdOfALease) {
  const Confinement billing("/billing");
  const SessionId lease = billing.new_lease("seed");
  EXPECT_EQ(lease.value() >> 32, 0x3e1e0d0c);
  EXPECT_NE(billing.new_lease("other seed"), lease);
  EXPECT_TRUE(billing.owns(lease));
  EXPECT_FALSE(Confinement("/billing2").owns(lease));
  EXPECT_FALSE(billing.owns(SessionId(lease.value() | (int64_t{1} << 62))));
}

// ---- ZooKeeper ----------------------------------------------------------------------------------

ConnectionId open_confined(ReplicaDriver& driver) {
  const ConnectionId client = driver.open();
  driver.replica().client_proved(client, confined_superuser());
  return client;
}

TEST(ConfinedSession, IsDeniedInTheOrderOfItsRequestsEvenBeforeItIsConnected) {
  for (const bool has_local_sessions : {false, true}) {
    ReplicaConfig config = ReplicaDriver::default_config();
    config.local_sessions = config.local_sessions_upgrade = has_local_sessions;
    config.skip_acl = true;
    ReplicaDriver driver(config);
    const ConnectionId client = open_confined(driver);
    driver.send_connect(client, 0, {});
    for (const std::string round : {"/early", "/late"}) {
      driver.create(client, 1, round);
      driver.create(client, 2, round == "/early" ? "/billing" : "/billing/late");
      driver.get_data(client, 3, "/zookeeper/quota");
      driver.create(client, 4, round);
      driver.create(client, 5, "/billing" + round + "2");
      for (int step = 0; step < 5; ++step) driver.flush();
      if (round == "/early") {
        ASSERT_TRUE(driver.next_connect_response(client));
      }
      for (int32_t xid = 1; xid <= 5; ++xid) {
        const auto reply = driver.next_reply(client);
        ASSERT_TRUE(reply);
        EXPECT_EQ(reply->xid, xid);
        EXPECT_EQ(reply->error, xid == 2 || xid == 5 ? ErrorCode::kOk : ErrorCode::kNoAuth) << xid;
      }
      EXPECT_EQ(driver.replica().state().tree.find(round), state::kNoNode);
    }
  }
}

TEST(ConfinedSession, KeepsItsPrefixOutOfTheLogAndOutOfAcls) {
  ReplicaDriver driver;
  const ConnectionId client = open_confined(driver);
  driver.send_connect(client, 0, {});
  driver.flush();
  driver.request(client, 1, OpCode::kCreate,
                 open_create("/billing", CreateMode::kPersistent, "auth"));
  driver.flush();
  const state::State& state = driver.replica().state();
  const state::NodeSlot slot = state.tree.find("/billing");
  ASSERT_NE(slot, state::kNoNode);
  EXPECT_EQ(state.acls.get(state.tree.acl(slot)), (state::Acl{{kPermAll, "x509", "CN=billing"}}));
}

TEST(ConfinedSession, ResumesNoSessionThatOwnsAZnodeOutside) {
  for (const bool is_applied : {true, false}) {
    for (const std::string path : {"/billing", "/other"}) {
      ReplicaDriver driver;
      const ConnectionId owner = driver.connect();
      driver.create(owner, 1, path, CreateMode::kEphemeral);
      if (is_applied) driver.flush();
      const ConnectionId client = open_confined(driver);
      driver.send_connect(client, driver.session(owner).value(), driver.password(owner));
      driver.flush();
      EXPECT_EQ(driver.closed(client),
                path == "/other" ? CloseReason::kSessionRefused : CloseReason::kNone);
    }
  }
}

// ---- etcd ---------------------------------------------------------------------------------------

class ConfinedCalls : public EtcdFixture {
 protected:
  Client& open_with(std::vector<state::AuthId> ids) {
    Client& client = ensemble_.open_etcd(follower_);
    ensemble_.replica(follower_)
        .etcd(ensemble_.now(follower_))
        .proved(client.connection, std::move(ids));
    return client;
  }
  etcd::LeaseTimeToLiveResponse show(Client& client, int64_t lease) {
    etcd::LeaseTimeToLiveRequest request;
    request.set_id(lease);
    request.set_keys(true);
    return ask<etcd::LeaseTimeToLiveResponse>(client, EtcdMethod::kLeaseTimeToLive, request);
  }

  Client& confined_ = open_with(confined_superuser());
  Client& other_ = open_with({});
};

TEST_F(ConfinedCalls, AForeignLeaseIsMissingAndIsNotRenewed) {
  const int64_t own = grant(confined_, 3);
  const int64_t foreign = grant(other_, 3);
  put(confined_, "/billing/a", "1", foreign);
  EXPECT_EQ(ended_, etcd::kLeaseNotFound.status());
  EXPECT_EQ(show(confined_, foreign).ttl(), -1);
  const auto listed = ask<etcd::LeaseLeasesResponse>(confined_, EtcdMethod::kLeaseLeases,
                                                     etcd::LeaseLeasesRequest());
  ASSERT_EQ(listed.leases_size(), 1);
  EXPECT_EQ(listed.leases(0).id(), own);
  for (int round = 0; round < 8; ++round) {
    for (const int64_t lease : {foreign, own}) {
      etcd::LeaseKeepAliveRequest request;
      request.set_id(lease);
      const EtcdStream stream =
          ensemble_.call(confined_, EtcdMethod::kLeaseKeepAlive, request.SerializeAsString());
      ended_.reset();
      ensemble_.advance(500);
      const auto renewals = take<etcd::LeaseKeepAliveResponse>(stream);
      ASSERT_EQ(renewals.size(), 1U);
      EXPECT_EQ(renewals[0].id(), lease);
      EXPECT_EQ(renewals[0].ttl(), lease == own ? 3 : 0);
      EXPECT_EQ(ended_, std::nullopt);
    }
  }
  EXPECT_EQ(show(other_, foreign).ttl(), -1);
  EXPECT_GT(show(other_, own).ttl(), 0);
}

TEST_F(ConfinedCalls, ALeaseWhoseIdIsTakenGetsAnother) {
  ensemble_.advance(2'000);
  // The server derives an id from its number, the time, and a count of its attempts.
  const std::string seed =
      std::to_string(follower_) + ' ' + std::to_string(ensemble_.now(follower_).wall_ms);
  etcd::LeaseGrantRequest taken;
  taken.set_ttl(600);
  taken.set_id(Confinement("/billing").new_lease(seed + " 1").value());
  ensemble_.call(other_, EtcdMethod::kLeaseGrant, taken.SerializeAsString());
  const int64_t lease = grant(confined_, 60);
  EXPECT_EQ(SessionId(lease), Confinement("/billing").new_lease(seed + " 2"));
  EXPECT_EQ(show(confined_, lease).granted_ttl(), 60);
  EXPECT_EQ(show(other_, taken.id()).granted_ttl(), 600);
}

TEST_F(ConfinedCalls, ALeaseShowsOnlyTheKeysInside) {
  const int64_t lease = grant(confined_, 600);
  put(confined_, "/billing/a", "1", lease);
  put(other_, "/other", "1", lease);
  EXPECT_THAT(show(confined_, lease).keys(), ElementsAre("/billing/a"));
  EXPECT_THAT(show(other_, lease).keys(), ElementsAre("/billing/a", "/other"));
}

TEST(ConfinedLevel, AnEnsembleThatCannotChooseTheIdOfALeaseGrantsNone) {
  EnsembleDriver ensemble({.feature_level = state::kEtcdLevel});
  ensemble.start_all();
  ASSERT_TRUE(ensemble.await_agreement());
  auto& client = ensemble.open_etcd(1);
  ensemble.replica(1).etcd(ensemble.now(1)).proved(client.connection, confined_superuser());
  ensemble.call(client, EtcdMethod::kLeaseGrant, "");
  ASSERT_TRUE(ensemble.await([&] { return !ensemble.etcd_answers.empty(); }));
  EXPECT_EQ(ensemble.etcd_answers[0].end, etcd::kNeedsLevel4.status());
}

}  // namespace
}  // namespace topod::replica
