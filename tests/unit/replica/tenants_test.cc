// The shares of confined clients in the memory, and what a revocation frees.
#include "server/replica/tenants.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cstddef>
#include <string>
#include <utility>
#include <vector>

#include "tests/unit/replica/etcd/fixture.h"

namespace topod::replica {
namespace {

using zab::MemoryNeed;

class TenantShares : public ::testing::Test {
 protected:
  static constexpr size_t kLimitBytes = 100'000'000;

  // Adds leases to the tenants in turn until each of them is refused.
  void leak(const std::vector<std::string>& prefixes, MemoryNeed need) {
    for (bool has_grown = true; has_grown;) {
      has_grown = false;
      for (const std::string& prefix : prefixes) {
        count_free_memory();
        if (!tenants_.of(prefix).admits(need)) continue;
        const int64_t id = (int64_t{Confinement(prefix).lease_mark()} << 32) + ++leases_;
        state::Session lease;
        lease.id = SessionId(id);
        lease.attachment = state::kNoConnection;
        state_.sessions.insert(std::move(lease));
        has_grown = true;
      }
    }
  }
  void count_free_memory() {
    size_t used = others_bytes_;
    for (const char* prefix : {"/a", "/b", "/c"}) used += tenants_.of(prefix).held_bytes();
    config_.memory.for_all = {kLimitBytes, kLimitBytes - std::min(used, kLimitBytes)};
  }
  [[nodiscard]] size_t percent_of(const std::string& prefix) {
    return (tenants_.of(prefix).held_bytes() + kLimitBytes / 200) / (kLimitBytes / 100);
  }

  ReplicaConfig config_;
  state::State state_ = state::State::initial();
  Tenants tenants_{config_, state_};
  size_t others_bytes_ = 0;
  int64_t leases_ = 0;
};

TEST_F(TenantShares, TheLargestTenantIsRefusedFirstAndAllBeforeTheLimit) {
  leak({"/a"}, MemoryNeed::kRoom);
  EXPECT_EQ(percent_of("/a"), 76U);
  EXPECT_TRUE(tenants_.of("/a").admits(MemoryNeed::kReserve)) << "its locks go on for a while";
  EXPECT_TRUE(tenants_.of("/b").admits(MemoryNeed::kRoom));
  leak({"/a", "/b", "/c"}, MemoryNeed::kReserve);
  EXPECT_LT(percent_of("/a"), 80U);
  EXPECT_EQ(percent_of("/b"), percent_of("/c"));
  EXPECT_GT(config_.memory.for_all.free_bytes, kLimitBytes / 25);
  EXPECT_TRUE(tenants_.of("/a").admits(MemoryNeed::kUpdate));
  EXPECT_EQ(tenants_.exceeding().size(), 3U);
}

TEST_F(TenantShares, ASmallTenantKeepsItsLocksWhenOthersFillTheMemory) {
  others_bytes_ = kLimitBytes;
  count_free_memory();
  EXPECT_FALSE(tenants_.of("/a").admits(MemoryNeed::kRoom));
  EXPECT_TRUE(tenants_.of("/a").admits(MemoryNeed::kReserve));
  EXPECT_TRUE(tenants_.exceeding().empty());
}

TEST_F(TenantShares, AFullTenantMayConnectUnlessItsConnectionsAreALargePart) {
  leak({"/a"}, MemoryNeed::kReserve);
  Tenant& tenant = tenants_.of("/a");
  uint64_t connections = 0;
  while (tenant.admits_connection()) tenant.connection_opened(ConnectionId(++connections));
  EXPECT_EQ(connections, 25U);
  tenant.connection_closed(ConnectionId(1));
  EXPECT_TRUE(tenant.admits_connection());
}

TEST_F(TenantShares, MoreConnectionsBuyNoMoreWatches) {
  constexpr size_t kShareBytes = 20'000'000;
  constexpr size_t kConnectionBytes = 100'000;
  Tenant& tenant = tenants_.of("/a");
  size_t watch_bytes = 0;
  for (uint64_t id = 1; tenant.admits_watch(); ++id) {
    tenant.connection_opened(ConnectionId(id));
    tenant.set_watch_bytes(ConnectionId(id), kConnectionBytes);
    watch_bytes += kConnectionBytes;
    ASSERT_LT(watch_bytes, kShareBytes);
    config_.memory.for_watches = {kShareBytes, kShareBytes - watch_bytes};
  }
  EXPECT_TRUE(tenants_.of("/b").admits_watch());
  tenant.recount_watches([](ConnectionId) { return size_t{0}; });
  EXPECT_TRUE(tenant.admits_watch());
}

class Revocation : public EtcdFixture {
 protected:
  Client& open_as(int member, const std::string& name, const std::string& prefix = "") {
    Client& client = ensemble_.open_etcd(member);
    std::vector<state::AuthId> ids = {{"x509", "CN=" + name}};
    if (!prefix.empty()) ids.push_back({"confined", prefix});
    ensemble_.replica(member).etcd(ensemble_.now(member)).proved(client.connection, ids);
    return client;
  }
  void revoke(const std::string& name, const std::string& abandoned_prefix = "") {
    for (const int member : {1, 2, 3}) {
      ensemble_.replica(member).client_revoked({{client_of("x509", "CN=" + name)},
                                                ensemble_.now(member).wall_ms / 1'000,
                                                abandoned_prefix});
    }
    ensemble_.advance(1'000);
  }
  [[nodiscard]] bool exists(int64_t lease) {
    return ensemble_.replica(leader_).state().sessions.find(SessionId(lease)) != nullptr;
  }
};

TEST_F(Revocation, EndsAllLeasesOfAnAbandonedPrefixEvenAfterARestart) {
  Client& tenant = open_as(follower_, "billing", "/billing");
  const int64_t kept = grant(open_as(leader_, "shop", "/shop"), 3'600);
  for (int i = 0; i < 1'200; ++i) ASSERT_NE(grant(tenant, 3'600), 0);
  crash_and_replay(follower_);
  revoke("billing", "/billing");
  EXPECT_EQ(ensemble_.replica(leader_).state().sessions.lease_count(), 1U);
  EXPECT_TRUE(exists(kept));
}

TEST_F(Revocation, SparesALeaseThatAnotherClientHasRenewedAtAnotherMember) {
  std::vector<int64_t> leaked;
  std::vector<int64_t> taken_over;
  for (const int member : {leader_, follower_}) {
    leaked.push_back(grant(open_as(member, "old"), 3'600));
    taken_over.push_back(grant(open_as(member, "old"), 3'600));
  }
  ensemble_.advance(100);
  Client& successor = open_as(6 - leader_ - follower_, "new");
  for (const int64_t lease : taken_over) {
    etcd::LeaseKeepAliveRequest renewal;
    renewal.set_id(lease);
    ensemble_.call(successor, EtcdMethod::kLeaseKeepAlive, renewal.SerializeAsString());
  }
  ensemble_.advance(100);
  revoke("old");
  for (const int64_t lease : leaked) EXPECT_FALSE(exists(lease));
  for (const int64_t lease : taken_over) EXPECT_TRUE(exists(lease));
}

}  // namespace
}  // namespace topod::replica
