#include "tools/ctl/locks/queues.h"

#include <gtest/gtest.h>

#include <string>

namespace topod::ctl {
namespace {

Znode contender(const std::string& path, const std::string& data, int64_t session) {
  Znode znode;
  znode.path = path;
  znode.data = data;
  znode.stat.ephemeral_owner = session;
  znode.stat.czxid = session;
  return znode;
}

TEST(Queues, OfVitessAreKnownByTheDirectoryThatIsLocked) {
  const std::string lock = R"({"Action": "Reparent", "HostName": "h", "UserName": "u"})";
  const auto queues = find_queues({contender("/g/keyspaces/k/locks/0000000007", lock, 7),
                                   contender("/g/keyspaces/k/locks/0000000005", lock, 5)});
  ASSERT_EQ(queues.size(), 1U);
  EXPECT_EQ(queues[0].kind, Queue::Kind::kLock);
  EXPECT_EQ(queues[0].named, "/g/keyspaces/k");
  ASSERT_EQ(queues[0].holders.size(), 1U);
  EXPECT_EQ(queues[0].holders[0].session, 5);
  EXPECT_EQ(queues[0].holders[0].who, "u@h");
  EXPECT_EQ(queues[0].holders[0].reason, "Reparent");
  ASSERT_EQ(queues[0].waiters.size(), 1U);
  EXPECT_EQ(queues[0].waiters[0].session, 7);
}

TEST(Queues, DoNotIncludeNamesThatEndInTheirStartTime) {
  const auto queues_of = [](const std::string& first, const std::string& second) {
    std::vector<Znode> znodes = {contender(first, "", 1), contender(second, "", 2)};
    for (Znode& znode : znodes) znode.stat.ctime_ms = 1'790'000'030'000;
    return find_queues(znodes).size();
  };
  EXPECT_EQ(queues_of("/hbase/rs/a,16020,1790000000001", "/hbase/rs/b,16020,1790000000002"), 0U);
  EXPECT_EQ(queues_of("/q/10.0.0.1230000000001", "/q/10.0.0.1240000000002"), 1U);
}

TEST(Queues, OfElectionsNameTheLeader) {
  const auto queues = find_queues({contender("/g/elections/vtctld/0000000001", "host:1", 1)});
  ASSERT_EQ(queues.size(), 1U);
  EXPECT_EQ(queues[0].kind, Queue::Kind::kElection);
  EXPECT_EQ(queues[0].holders[0].who, "host:1");
}

TEST(Queues, OfEtcdsOwnRecipesHaveTheOldestFirst) {
  auto first = contender("/lock/10000000b07", "", 0x10000000b07);
  first.stat.czxid = 0x10000000b20;
  auto second = contender("/lock/10000000005", "", 0x10000000005);
  second.stat.czxid = 0x10000000b21;
  const auto queues = find_queues({second, first});
  ASSERT_EQ(queues.size(), 1U);
  ASSERT_EQ(queues[0].holders.size(), 1U);
  EXPECT_EQ(queues[0].holders[0].path, first.path);
  EXPECT_EQ(queues[0].waiters[0].path, second.path);
}

TEST(Queues, MayBeSharedByReaders) {
  const auto queues = find_queues({contender("/q/_c_a-__READ__0000000001", "", 1),
                                   contender("/q/_c_b-__READ__0000000002", "", 2),
                                   contender("/q/_c_c-__WRIT__0000000003", "", 3)});
  ASSERT_EQ(queues.size(), 1U);
  EXPECT_EQ(queues[0].holders.size(), 2U);
  EXPECT_EQ(queues[0].waiters.size(), 1U);
  const auto of_zookeeper =
      find_queues({contender("/q/read-0000000001", "", 1), contender("/q/read-0000000002", "", 2)});
  EXPECT_EQ(of_zookeeper.at(0).holders.size(), 2U);
}

TEST(Queues, OfASemaphoreAreOneLockWhoseWaitersContendForTheMutex) {
  std::vector<Znode> znodes = {contender("/s/leases/_c_a-lease-0000000001", "", 1),
                               contender("/s/leases/_c_b-lease-0000000002", "", 2),
                               contender("/s/leases/_c_c-lease-0000000003", "", 4)};
  EXPECT_EQ(find_queues(znodes).at(0).holders.size(), 3U);

  // The same session has taken the mutex again, and has not created its next lease yet.
  znodes.push_back(contender("/s/locks/_c_c-lock-0000000003", "", 4));
  znodes.back().stat.czxid = 5;
  EXPECT_EQ(find_queues(znodes).at(0).holders.size(), 3U);

  znodes.back().stat.czxid = 3;
  znodes.push_back(contender("/s/locks/_c_d-lock-0000000004", "", 6));
  const auto queues = find_queues(znodes);
  ASSERT_EQ(queues.size(), 1U);
  EXPECT_EQ(queues[0].named, "/s");
  EXPECT_EQ(queues[0].holders.size(), 2U);
  ASSERT_EQ(queues[0].waiters.size(), 2U);
  EXPECT_EQ(queues[0].waiters[0].session, 4);

  znodes.erase(znodes.begin(), znodes.begin() + 2);
  const Queue emptied = find_queues(znodes).at(0);
  EXPECT_EQ(emptied.holders.at(0).session, 4);
  ASSERT_EQ(emptied.waiters.size(), 1U);
  EXPECT_EQ(emptied.waiters[0].session, 6);
}

TEST(Queues, OfServiceRegistrationsAreGroups) {
  const auto kind_of = [](const std::string& path) {
    return find_queues({contender(path, "", 1)}).at(0).kind;
  };
  for (const std::string group : {"/services/web/member_", "/clock/member_", "/blocklist/node-",
                                  "/selection/node-", "/api/admin_", "/lock-manager/instance-"}) {
    EXPECT_EQ(kind_of(group + "0000000001"), Queue::Kind::kGroup) << group;
  }
  for (const std::string queue :
       {"/jobs/nightly/_c_a-lock-", "/nightly/x-7205759403-", "/app/mutex/node-", "/myLock/node-",
        "/leader/member_", "/master/node-", "/app/candidate-", "/app/n_", "/t/LOCK-SHARED-"}) {
    EXPECT_EQ(kind_of(queue + "0000000001"), Queue::Kind::kQueue) << queue;
  }
  EXPECT_STREQ(name_of(Queue::Kind::kGroup), "queue");
}

TEST(Queues, AreOnlyOfEphemeralSequentialZnodes) {
  EXPECT_TRUE(
      find_queues({contender("/a/plain", "", 1), contender("/a/0000000001", "", 0)}).empty());
}

TEST(Queues, OfVitessIncludePermanentKeys) {
  for (const std::string locked : {"/g/keyspaces/k", "/g/keyspaces/k/shards/0", "/g/routing_rules",
                                   "/g/internal/named_locks/k/move"}) {
    Znode copied = contender(locked + "/locks/7587899999999999999", "", 0);
    Znode waiter = contender(locked + "/locks/0000000001", "", 1);
    copied.stat.czxid = 1;
    waiter.stat.czxid = 2;
    const auto queues = find_queues({waiter, copied});
    ASSERT_EQ(queues.size(), 1U) << locked;
    EXPECT_EQ(queues[0].holders.at(0).path, copied.path);
    EXPECT_EQ(queues[0].waiters.at(0).path, waiter.path);
  }
  EXPECT_TRUE(find_queues({contender("/locks/hello", "", 0),
                           contender("/g/keyspaces/locks/Keyspace", "", 0)})
                  .empty());
}

TEST(Owners, AreReadFromCons) {
  Owners owners;
  owners.add(connections_in(
                 " /10.0.0.1:5555[1](queued=0,recved=1,sent=1,sid=0x10000000002,lop=PING,est=1)\n"
                 " /10.0.0.2:6666[0](queued=0,recved=1,sent=0)\n\n"),
             "", "h1:2181");
  ASSERT_EQ(owners.by_session.size(), 1U);
  EXPECT_EQ(owners.of(0x10000000002).client, "10.0.0.1:5555");
  EXPECT_EQ(owners.of(0x10000000002).server, "h1:2181");
}

TEST(Owners, HaveTheLoginsOfTheirConnections) {
  Owners owners;
  owners.add(connections_in(" /10.0.0.1:5[1](queued=0,sid=0x2,login=x509:CN=a (b),sid=0x3)\n"
                            " /10.0.0.2:6[1](queued=0,login=x509:CN=vtctld)\n"),
             "lease=0x7 ttlMs=30000 client=10.0.0.2:6\n", "h1:2181");
  EXPECT_EQ(owners.of(2).login, "x509:CN=a (b),sid=0x3");
  EXPECT_EQ(owners.of(7).login, "x509:CN=vtctld");
}

TEST(Owners, HaveAbandonedALockOnlyIfAllMembersSaySo) {
  const auto state_with = [](const std::string& second_member, bool is_complete) {
    Owners owners;
    owners.is_complete = is_complete;
    owners.add({}, "lease=0x7 ttlMs=86400000 leftMs=5 idleMs=700000 abandoned=1 client=\n", "h1");
    owners.add({}, "lease=0x7 ttlMs=86400000 leftMs=-1 idleMs=9 " + second_member, "h2");
    EXPECT_EQ(owners.of(7).lease.value_or(Lease{}).left_ms, 5);
    EXPECT_EQ(owners.of(7).lease.value_or(Lease{}).idle_ms, 9);
    EXPECT_EQ(owners.trouble_of(7).empty(), second_member.starts_with("abandoned=0"));
    return owners.state_of(7);
  };
  EXPECT_EQ(state_with("abandoned=0 client=a:1", true), OwnerState::kConnected);
  EXPECT_EQ(state_with("abandoned=1 client=a:1", true), OwnerState::kUnrenewed);
  EXPECT_EQ(state_with("abandoned=0 client=", true), OwnerState::kDisconnected);
  EXPECT_EQ(state_with("abandoned=1 client=", true), OwnerState::kAbandoned);
  EXPECT_EQ(state_with("abandoned=1 client=", false), OwnerState::kUnknown);
}

}  // namespace
}  // namespace topod::ctl
