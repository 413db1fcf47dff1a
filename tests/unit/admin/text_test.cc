#include "server/admin/text.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <limits>
#include <regex>

#include "server/config/config_node.h"
#include "server/config/version.h"
#include "tests/unit/admin/sample_source.h"

namespace topod::admin {
namespace {

using ::testing::HasSubstr;

const std::string kVersion(config::protocol_version());

TEST(AdminText, SrvrIsWhatZooKeeperPrints) {
  EXPECT_EQ(srvr_text("3.9.4-x, built on 08/01/2026 00:00 GMT", sample_stats()),
            "Zookeeper version: 3.9.4-x, built on 08/01/2026 00:00 GMT\n"
            "Latency min/avg/max: 1/13.1667/53\n"
            "Received: 14\n"
            "Sent: 13\n"
            "Connections: 3\n"
            "Outstanding: 0\n"
            "Zxid: 0x4\n"
            "Mode: standalone\n"
            "Node count: 7\n");
}

TEST(AdminText, ALeaderShowsItsProposalSizes) {
  Stats stats = sample_stats();
  stats.role = Role::kLeader;
  stats.leading.emplace();
  EXPECT_THAT(srvr_text(kVersion, stats),
              HasSubstr("Mode: leader\nNode count: 7\nProposal sizes last/min/max: -1/-1/-1\n"));
}

TEST(AdminText, AReadOnlyServerSaysSoAfterItsVersion) {
  Stats stats = sample_stats();
  stats.role = Role::kLooking;
  stats.is_read_only = true;
  EXPECT_THAT(srvr_text("V", stats),
              HasSubstr("Zookeeper version: V\n"
                        "READ-ONLY mode; serving only read-only clients\nLatency"));
}

TEST(AdminText, AveragesAreRoundedToFourDecimals) {
  EXPECT_EQ(average_text(0), "0.0");
  EXPECT_EQ(average_text(-0.00001), "0.0");
  EXPECT_EQ(average_text(5), "5.0");
  EXPECT_EQ(average_text(10), "10.0");
  EXPECT_EQ(average_text(2.5), "2.5");
  EXPECT_EQ(average_text(79.0 / 6), "13.1667");
  EXPECT_EQ(average_text(1.0 / 0.0), "0.0");
}

TEST(AdminText, StatListsConnectionsBeforeTheStatistics) {
  const SampleSource source;
  EXPECT_EQ(whole(stat_text("V", source)),
            "Zookeeper version: V\n"
            "Clients:\n"
            " /127.0.0.1:53164[0](queued=0,recved=1,sent=0)\n"
            " /127.0.0.1:53070[1](queued=0,recved=3,sent=3)\n"
            "\n"
            "Latency min/avg/max: 1/13.1667/53\n"
            "Received: 14\n"
            "Sent: 13\n"
            "Connections: 3\n"
            "Outstanding: 0\n"
            "Zxid: 0x4\n"
            "Mode: standalone\n"
            "Node count: 7\n");
}

std::string cons_of(std::vector<ConnectionInfo> connections) {
  SampleSource source;
  source.connections = std::move(connections);
  return whole(cons_text(source, false));
}

TEST(AdminText, ConsShowsEverythingAboutASession) {
  EXPECT_EQ(cons_of(sample_connections()),
            " /127.0.0.1:53164[0](queued=0,recved=1,sent=0)\n"
            " /127.0.0.1:53070[1](queued=0,recved=3,sent=3,sid=0x10000340c0b0001,lop=GETC,"
            "est=1795415309029,to=10000,lcxid=0x2,lzxid=0x4,lresp=3412486,llat=1,minlat=0,"
            "avglat=3,maxlat=7)\n"
            "\n");
}

TEST(AdminText, ConsLeavesOutWhatASessionHasNotHadYet) {
  ConnectionInfo connection = sample_connections()[1];
  connection.stats = {};
  connection.stats.established_wall_ms = 1795415309029;
  EXPECT_THAT(cons_of({connection}),
              HasSubstr("lop=NA,est=1795415309029,to=10000,lzxid=0xffffffffffffffff,lresp="));
}

TEST(AdminText, NobodyConnectedIsAnEmptyLine) { EXPECT_EQ(cons_of({}), "\n"); }

TEST(AdminText, ConfOfALoneServer) {
  const SampleSource source;
  EXPECT_EQ(conf_text(source.settings(), source.directory_sizes()),
            "clientPort=2181\n"
            "secureClientPort=-1\n"
            "dataDir=/var/lib/topod\n"
            "dataDirSize=67109337\n"
            "dataLogDir=/var/lib/topod\n"
            "dataLogSize=67109338\n"
            "tickTime=2000\n"
            "maxClientCnxns=60\n"
            "minSessionTimeout=4000\n"
            "maxSessionTimeout=40000\n"
            "clientPortListenBacklog=-1\n"
            "serverId=1\n");
}

TEST(AdminText, ConfNamesThePortsOfTheMetrics) {
  const SampleSource source;
  Settings settings = source.settings();
  settings.metrics_port = 7000;
  settings.metrics_https_port = 7443;
  EXPECT_TRUE(conf_text(settings, source.directory_sizes())
                  .ends_with("serverId=1\n"
                             "metricsProvider.httpPort=7000\n"
                             "metricsProvider.httpsPort=7443\n"));
}

TEST(AdminText, ConfShowsTheMembersThatWereAgreedOnAndWhereTheFileDiffers) {
  SampleSource source;
  source.config.members = {sample_member(1, "a"), sample_member(2, "b"), sample_member(3, "c")};
  Settings settings = source.settings();
  settings.agreed = {Zxid(0x1f), {sample_member(1, "a"), sample_member(2, "x")}, {}};
  settings.guests = {{ServerId(4), "d:2888:3888:observer"}, {ServerId(5), ""}};
  EXPECT_TRUE(conf_text(settings, source.directory_sizes())
                  .ends_with("guest.4=d:2888:3888:observer\n"
                             "guest.5=\n"
                             "differsInFile=2,3\n"
                             "addedInFile=3\n"
                             "movedInFile=2\n"
                             "membership: \n"
                             "server.1=a:2888:3888:participant;a:2181\n"
                             "server.2=x:2888:3888:participant;x:2181\n"
                             "version=1f"));
}

TEST(AdminText, ConfOfAMemberEndsWithTheMembershipWithoutNewline) {
  SampleSource source;
  config::Config& config = source.config;
  config.init_limit_ticks = 10;
  config.sync_limit_ticks = 5;
  config.members = {sample_member(1, "a"), sample_member(2, "b")};
  config.members[0].role = state::MemberRole::kObserver;
  config.members[0].cell = "z";
  EXPECT_TRUE(conf_text(source.settings(), source.directory_sizes())
                  .ends_with("serverId=1\n"
                             "initLimit=10\n"
                             "syncLimit=5\n"
                             "electionAlg=3\n"
                             "electionPort=3888\n"
                             "quorumPort=2888\n"
                             "peerType=1\n"
                             "cell.1=z\n"
                             "membership: \n" +
                             config::config_node_text(config)));
}

TEST(AdminText, DirsHasTwoLines) {
  EXPECT_EQ(dirs_text({1, 2}), "datadir_size: 1\nlogdir_size: 2\n");
}

TEST(AdminText, EnviBeginsAsKazooExpects) {
  EXPECT_EQ(envi_text("V", SampleSource().environment()),
            "Environment:\n"
            "zookeeper.version=V\n"
            "host.name=localhost\n"
            "os.name=Linux\n"
            "os.arch=amd64\n"
            "os.version=6.1.0\n"
            "user.name=topod\n"
            "user.home=/home/topod\n"
            "user.dir=/\n"
            "os.memory.free=198MB\n"
            "os.memory.max=247MB\n"
            "os.memory.total=247MB\n");
}

TEST(AdminText, TheRealEnvironmentIsKnown) {
  const Environment environment = read_environment();
  EXPECT_EQ(environment.os_name, "Linux");
  EXPECT_FALSE(environment.host_name.empty());
  EXPECT_FALSE(environment.user_name.empty());
  EXPECT_FALSE(environment.user_dir.empty());
  EXPECT_GT(environment.memory.total, 0U);
  EXPECT_LE(environment.memory.free, environment.memory.total);
}

TEST(AdminText, DumpShowsExpiryEphemeralsAndConnections) {
  const SampleSource source;
  EXPECT_EQ(whole(dump_text(source)),
            "SessionTracker dump:\n"
            "Session Sets (1)/(2):\n"
            "2 expire at Mon Nov 23 06:28:39 UTC 2026:\n"
            "\t0x10000340c0b0000\n"
            "\t0x10000340c0b0001\n"
            "ephemeral nodes dump:\n"
            "Sessions with Ephemerals (1):\n"
            "0x10000340c0b0000:\n"
            "\t/e1\n"
            "Connections dump:\n"
            "Connections Sets (1)/(2):\n"
            "2 expire at Mon Nov 23 06:28:46 UTC 2026:\n"
            "\tip: /127.0.0.1:53164 sessionId: 0x0\n"
            "\tip: /127.0.0.1:53070 sessionId: 0x10000340c0b0001\n");
}

TEST(AdminText, DumpOfAServerThatExpiresNothingShowsTimeouts) {
  SampleSource source;
  source.connections.clear();
  source.tables.expires_here = false;
  source.sessions = {{SessionId(0x1f), 10'000}};
  EXPECT_EQ(whole(dump_text(source)),
            "SessionTracker dump:\n"
            "Global Sessions(1):\n"
            "0x1f\t10000ms\n"
            "ephemeral nodes dump:\n"
            "Sessions with Ephemerals (0):\n"
            "Connections dump:\n"
            "Connections Sets (0)/(0):\n");
}

TEST(AdminText, DumpTellsLocalSessionsFromThoseOfTheEnsemble) {
  SampleSource source;
  source.sessions.clear();
  source.tables.has_local = true;
  source.local_sessions = {{SessionId(0x4a), 10'000, 0}};
  const std::string local =
      "SessionTracker dump:\n"
      "Local Session Sets (1)/(1):\n"
      "1 expire at Thu Jan 01 00:00:00 UTC 1970:\n"
      "\t0x4a\n";
  EXPECT_THAT(whole(dump_text(source)),
              testing::StartsWith(local + "Global Session Sets (0)/(0):\n"));
  source.tables.expires_here = false;
  EXPECT_THAT(whole(dump_text(source)), testing::StartsWith(local + "Global Sessions(0):\n"));
}

TEST(AdminText, ATimeThatNoCalendarHoldsIsANumber) {
  EXPECT_EQ(date_text(0), "Thu Jan 01 00:00:00 UTC 1970");
  EXPECT_FALSE(date_text(std::numeric_limits<int64_t>::min()).empty());
  EXPECT_FALSE(date_text(std::numeric_limits<int64_t>::max()).empty());
}

TEST(AdminText, WatchesBySummarySessionAndPath) {
  SampleSource source;
  source.connections[0] = source.connections[1];
  source.connections[0].id = ConnectionId(1);
  source.connections[0].session = SessionId(0x10000340c0b0000);
  source.watches.add(ConnectionId(2), "/b", state::Watches::kData);
  source.watches.add(ConnectionId(1), "/a", state::Watches::kData);
  EXPECT_EQ(wchs_text(source.watch_summary()), "2 connections watching 2 paths\nTotal watches:3\n");
  EXPECT_EQ(whole(wchc_text(source)), "0x10000340c0b0000\n\t/a\n0x10000340c0b0001\n\t/a\n\t/b\n\n");
  EXPECT_EQ(whole(wchp_text(source)),
            "/a\n\t0x10000340c0b0000\n\t0x10000340c0b0001\n/b\n\t0x10000340c0b0001\n\n");
}

TEST(AdminText, NoPieceOfAListingGrowsWithItsTable) {
  const auto stat = [](const AdminSource& source) { return stat_text("V", source); };
  const auto cons = [](const AdminSource& source) { return cons_text(source, true); };
  const std::vector<LongText (*)(const AdminSource&)> listings = {
      stat,      cons,         dump_text,           wchc_text, wchp_text, connections_json,
      dump_json, watches_json, watches_by_path_json};
  for (const int64_t count : {1'500, 15'000}) {
    SampleSource source;
    source.connections.resize(static_cast<size_t>(count), source.connections[0]);
    for (int64_t i = 0; i < count; ++i) {
      source.sessions.push_back({SessionId(i + 1), 10'000, i, true});
      source.watches.add(ConnectionId(2), "/" + std::to_string(i), state::Watches::kData);
      source.watches.add(ConnectionId(2), "/child/" + std::to_string(i), state::Watches::kChild);
    }
    for (const auto listing : listings) {
      std::string piece;
      source.rows_read = 0;
      const MoreText more = listing(source).start(piece);
      int64_t lines = 0;
      for (bool has_more = more != nullptr;; has_more = more(piece)) {
        ASSERT_LE(std::exchange(source.rows_read, 0), 2 * state::kPieceRows);
        ASSERT_LE(piece.size(), state::kPieceBytes + 1'000);
        lines += std::ranges::count(std::exchange(piece, {}), '\n');
        if (!has_more) break;
      }
      EXPECT_GE(lines, count);
    }
  }
}

// kazoo reads it with a single recv.
TEST(AdminText, AShortListingOfALargeTableIsSentInOnePiece) {
  SampleSource source;
  for (int i = 0; i < 5'000; ++i) {
    source.watches.add(ConnectionId(2), "/child/" + std::to_string(i), state::Watches::kChild);
  }
  std::string text;
  const MoreText more = wchp_text(source).start(text);
  ASSERT_TRUE(more);
  do {
    ASSERT_EQ(text, "");
  } while (more(text));
  EXPECT_EQ(text, "/a\n\t0x10000340c0b0001\n\n");
}

TEST(AdminText, HashListsDigestsAndIsEmptyAtTheStart) {
  EXPECT_EQ(hash_text({}), "");
  EXPECT_EQ(hash_text({{Zxid(0x80), 55156810721}, {Zxid(0x100), ~uint64_t{0}}}),
            "80: 55156810721\n100: 18446744073709551615\n");
}

std::string mntr_of(const SampleSource& source) {
  return mntr_text(mntr_stats("V", source.stats(), source.machine_stats(), source.quotas()));
}

TEST(AdminText, MntrIsWhatMonitoringReads) {
  SampleSource source;
  for (const int64_t us : {500, 1'000, 1'500, 3'000}) source.now.flushes.duration_us.add(us);
  for (const int64_t us : {100, 100, 100, 1'100}) {
    source.now.requests.add(OpCode::kGetData, us, ErrorCode::kOk);
  }
  const std::string text = mntr_of(source);
  EXPECT_TRUE(
      text.starts_with("zk_version\tV\n"
                       "zk_server_state\tstandalone\n"
                       "zk_avg_latency\t13.1667\n"
                       "zk_min_latency\t1\n"
                       "zk_max_latency\t53\n"
                       "zk_packets_received\t14\n"
                       "zk_packets_sent\t13\n"
                       "zk_num_alive_connections\t3\n"
                       "zk_outstanding_requests\t0\n"
                       "zk_znode_count\t7\n"
                       "zk_watch_count\t0\n"
                       "zk_ephemerals_count\t1\n"))
      << text;
  EXPECT_THAT(text, HasSubstr("zk_connection_drop_probability\t0.0\n"));
  EXPECT_THAT(text, HasSubstr("zk_open_file_descriptor_count\t5\n"
                              "zk_vitess_quota_count_limit_per_namespace\t100\n"
                              "zk_vitess_quota_bytes_limit_per_namespace\t-1\n"
                              "zk_vitess_quota_count_usage_per_namespace\t7\n"
                              "zk_vitess_quota_bytes_usage_per_namespace\t93\n"
                              "zk_avg_readlatency\t0.35\n"
                              "zk_min_readlatency\t0\n"
                              "zk_max_readlatency\t1\n"
                              "zk_cnt_readlatency\t4\n"
                              "zk_sum_readlatency\t1\n"
                              "zk_p50_readlatency\t0\n"
                              "zk_p95_readlatency\t1\n"
                              "zk_p99_readlatency\t1\n"
                              "zk_p999_readlatency\t1\n"));
  EXPECT_THAT(text, HasSubstr("zk_avg_fsynctime\t1.5\n"
                              "zk_min_fsynctime\t0\n"
                              "zk_max_fsynctime\t3\n"
                              "zk_cnt_fsynctime\t4\n"
                              "zk_sum_fsynctime\t6\n"
                              "zk_avg_snapshottime"));
}

TEST(AdminText, MntrOfALeaderHasItsPeerStateSecondAndCountsWhoFollows) {
  SampleSource source;
  source.now.role = Role::kLeader;
  source.now.phase = "broadcast";
  source.now.leading =
      LeaderStats{.proposal_bytes = {.last = 3, .min = 1, .max = 9},
                  .learners = {{.server = ServerId(2), .votes = true, .is_synchronised = true},
                               {.server = ServerId(3), .lag_transactions = 5, .votes = true},
                               {.server = ServerId(4), .observes = true, .is_synchronised = true}}};
  const std::string text = mntr_of(source);
  EXPECT_TRUE(text.starts_with(
      "zk_version\tV\nzk_server_state\tleader\nzk_peer_state\tleading - broadcast\n"));
  EXPECT_THAT(text, HasSubstr("zk_last_proposal_size\t3\nzk_min_proposal_size\t1\n"
                              "zk_max_proposal_size\t9\n"));
  EXPECT_THAT(text, HasSubstr("zk_learners\t3\nzk_followers\t2\nzk_synced_followers\t1\n"
                              "zk_synced_non_voting_followers\t0\nzk_synced_observers\t1\n"));
  EXPECT_THAT(text, HasSubstr("zk_learner_lag_3\t5\n"));
}

TEST(AdminText, EveryOperationHasAShortName) {
  const std::map<OpCode, std::string_view> expected = {{OpCode::kPing, "PING"},
                                                       {OpCode::kCreateSession, "SESS"},
                                                       {OpCode::kMulti, "MULT"},
                                                       {OpCode::kMultiRead, "MLTR"},
                                                       {OpCode::kCreate, "CREA"},
                                                       {OpCode::kCreate2, "CREA"},
                                                       {OpCode::kCreateTtl, "CREA"},
                                                       {OpCode::kCreateContainer, "CREA"},
                                                       {OpCode::kDelete, "DELE"},
                                                       {OpCode::kDeleteContainer, "DELE"},
                                                       {OpCode::kSetData, "SETD"},
                                                       {OpCode::kReconfig, "RECO"},
                                                       {OpCode::kSetAcl, "SETA"},
                                                       {OpCode::kCloseSession, "CLOS"},
                                                       {OpCode::kSync, "SYNC"},
                                                       {OpCode::kCheck, "CHEC"},
                                                       {OpCode::kExists, "EXIS"},
                                                       {OpCode::kGetData, "GETD"},
                                                       {OpCode::kSetWatches, "SETW"},
                                                       {OpCode::kSetWatches2, "STW2"},
                                                       {OpCode::kAddWatch, "ADDW"},
                                                       {OpCode::kGetAcl, "GETA"},
                                                       {OpCode::kGetChildren, "GETC"},
                                                       {OpCode::kGetChildren2, "GETC"},
                                                       {OpCode::kCheckWatches, "CHKW"},
                                                       {OpCode::kRemoveWatches, "REMW"},
                                                       {OpCode::kWhoAmI, "HOMI"},
                                                       {OpCode::kGetEphemerals, "GETE"},
                                                       {OpCode::kGetAllChildrenNumber, "GETACN"},
                                                       {OpCode::kAuth, "NA"},
                                                       {static_cast<OpCode>(999), "NA"}};
  for (const auto& [op, name] : expected) EXPECT_EQ(short_name_of(op), name);
}

// What go-zookeeper's FLWSrvr asks of the answer, as its documentation of 3.4's format has it:
// the version of letters, digits, dots and hyphens, the date with slashes, then line by line.
TEST(AdminText, GoZooKeeperUnderstandsSrvr) {
  const std::regex pattern(
      "^Zookeeper version: ([A-Za-z0-9.-]+), built on ([0-9]{2}/[0-9]{2}/[0-9]{4} "
      "[0-9]{2}:[0-9]{2} [A-Za-z0-9:+-]+)[^\n]*\n"
      "Latency min/avg/max: ([0-9]+)/([0-9.]+)/([0-9]+)[^\n]*\n"
      "Received: ([0-9]+)[^\n]*\nSent: ([0-9]+)[^\n]*\nConnections: ([0-9]+)[^\n]*\n"
      "Outstanding: ([0-9]+)[^\n]*\n"
      "Zxid: (0x[A-Za-z0-9]+)[^\n]*\nMode: ([A-Za-z0-9_]+)[^\n]*\nNode count: ([0-9]+)\n");
  const std::string text = srvr_text(kVersion, sample_stats());
  std::smatch found;
  ASSERT_TRUE(std::regex_search(text, found, pattern)) << text;
  EXPECT_EQ(found[4], "13.1667");
  EXPECT_EQ(found[10], "0x4");
  EXPECT_EQ(found[11], "standalone");
}

TEST(AdminText, GoZooKeeperUnderstandsCons) {
  const std::regex pattern(
      " /(([0-9]{1,3}\\.){3}[0-9]{1,3}:[0-9]+)\\[[0-9]\\]\\(queued=([0-9]+),recved=([0-9]+),"
      "sent=([0-9]+),sid=(0x[A-Za-z0-9]+),lop=([A-Za-z0-9_]+),est=([0-9]+),to=([0-9]+),"
      "lcxid=(0x[A-Za-z0-9]+),lzxid=(0x[A-Za-z0-9]+),lresp=([0-9]+),llat=([0-9]+),"
      "minlat=([0-9]+),avglat=([0-9]+),maxlat=([0-9]+)\\)");
  const std::string text = cons_of({sample_connections()[1]});
  const std::string line = text.substr(0, text.find('\n'));
  EXPECT_TRUE(std::regex_match(line, pattern)) << line;
}

// kazoo takes the digits and dots after "zookeeper.version=" and wants at least two numbers.
TEST(AdminText, KazooFindsTheVersion) {
  const std::string text = envi_text(kVersion, SampleSource().environment());
  std::smatch found;
  const std::regex pattern("\nzookeeper\\.version=([0-9]+\\.[0-9]+\\.[0-9]+)-");
  ASSERT_TRUE(std::regex_search(text, found, pattern)) << text;
  EXPECT_EQ(found[1], "3.9.4");
}

}  // namespace
}  // namespace topod::admin
