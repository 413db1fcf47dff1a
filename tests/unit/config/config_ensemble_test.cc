// What a configuration says of an ensemble.
#include "server/config/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/config/config_text.h"

namespace topod::config {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

TEST(Config, AnEnsembleIsReadWithItsId) {
  const Files files = {{"/d/myid", " 2\n"}};
  const LoadResult result = read(
      "dataDir=/d\ninitLimit=5\nsyncLimit=2\n"
      "peerAuth=none\n"
      "server.1=a:1:2;2181\nserver.2=b:1:2;10.0.0.2:2182\nserver.3=c:1:2;2181\n",
      files);
  ASSERT_TRUE(result) << to_string(result.error().front());
  EXPECT_THAT(result->config.members, SizeIs(3));
  EXPECT_EQ(result->config.server_id, ServerId(2));
  EXPECT_EQ(result->config.client_port, 2182);
  EXPECT_EQ(result->config.client_address, "10.0.0.2");
}

constexpr const char* kThree =
    "server.1=127.0.0.1:1:2\nserver.2=localhost:3:4\nserver.3=[::1]:5:6\n"
    "initLimit=5\nsyncLimit=2\n";
// Three that other machines can reach.
constexpr const char* kThreeMachines =
    "server.1=127.0.0.1:1:2\nserver.2=b:1:2\nserver.3=c:1:2\ninitLimit=5\nsyncLimit=2\n";
const Files kFirst = {{"/d/myid", "1"}};

TEST(Config, AnEnsembleNeedsAnIdOfTheList) {
  EXPECT_THAT(errors_of(kThree),
              ElementsAre(HasSubstr("/d/myid: expected this server's id, one of 1, 2, 3,")));
  EXPECT_THAT(errors_of(kThree, {{"/d/myid", "4"}}),
              ElementsAre(AllOf(HasSubstr("/d/myid:1: "), HasSubstr("a line server.4"))));
  EXPECT_THAT(errors_of(kThree, {{"/d/myid", "0"}}), ElementsAre(HasSubstr("a line server.0")));
  for (const char* wrong : {"", "-1", "one", "4294967296"}) {
    EXPECT_THAT(errors_of(kThree, {{"/d/myid", wrong}}),
                ElementsAre(HasSubstr("from 0 to 4294967295, not \"" + std::string(wrong) + "\"")));
  }
  EXPECT_THAT(errors_of(kThree, {{"/d/myid", "3"}}), IsEmpty());
}

TEST(Config, ALostIdIsFoundInTheData) {
  const std::string identity = "topod data directory\nformat_version 1\nserver_id 2\ninstance 00\n";
  for (const char* name : {"/d/identity", "/d/wal/identity"}) {
    for (const char* lost : {"", "\xb2\n"}) {
      const Files files = {{name, identity}, {"/d/myid", lost}};
      const LoadResult result = read(std::string(kBase) + kThree, files);
      ASSERT_TRUE(result) << to_string(result.error().front());
      EXPECT_EQ(result->config.server_id, ServerId(2));
    }
    EXPECT_THAT(
        remarks_of(kThree, {{name, identity}}),
        Contains(HasSubstr("/d/myid: has no server id; the data directory belongs to server 2")));
    EXPECT_THAT(errors_of(kThree, {{name, identity}, {"/d/myid", "4"}}), SizeIs(1));
  }
}

TEST(Config, ServersMayCountFromZeroOrFromAThousand) {
  for (const int first : {0, 1001}) {
    std::string lines = "initLimit=5\nsyncLimit=2\n";
    for (int id = first; id < first + 3; ++id) {
      lines += "server." + std::to_string(id) + "=[::1]:" + std::to_string(id + 1) + ":" +
               std::to_string(id + 9'000) + "\n";
    }
    const LoadResult result = read(kBase + lines, {{"/d/myid", std::to_string(first)}});
    ASSERT_TRUE(result) << to_string(result.error().front());
    EXPECT_EQ(result->config.server_id, ServerId(static_cast<uint32_t>(first)));
    ASSERT_NE(find_self(result->config), nullptr);
  }
}

TEST(Config, AKeyWithoutAServersNumberIsNamedAndNotItsValue) {
  EXPECT_THAT(errors_of("server.x=zookeeper-0:2888:3888"),
              ElementsAre("topod.cfg:3: server.x: expected a key that ends in a whole number "
                          "from 0 to 4294967295"));
}

TEST(Config, TheIdIsReadAsEditorsSaveIt) {
  EXPECT_THAT(errors_of(kThree, {{"/d/myid",
                                  "\xEF\xBB\xBF"
                                  "2\r\n"}}),
              IsEmpty());
  EXPECT_THAT(errors_of(kThree, {{"/d/myid", std::string("\xFF\xFE"
                                                         "2\0\r\0\n\0",
                                                         8)}}),
              IsEmpty());
  EXPECT_THAT(errors_of(kThree, {{"/d/myid", std::string("2\0", 2)}}),
              ElementsAre(HasSubstr("it is saved as UTF-16")));
}

TEST(Config, AServersIdMayStandInItsFile) {
  const LoadResult result =
      read(std::string(kBase) + "server.1=[::1]:1:2\nserver.2=[::1]:3:4\nserverId=2\n");
  ASSERT_TRUE(result);
  EXPECT_EQ(result->config.server_id, ServerId(2));
}

TEST(Config, AnEnsembleThatSaysNoLimitsHasThoseOfZooKeepersSample) {
  const LoadResult result = read(
      std::string(kBase) + "server.1=[::1]:1:2\nserver.2=[::1]:3:4\nserver.3=[::1]:5:6\n", kFirst);
  ASSERT_TRUE(result);
  EXPECT_EQ(result->config.init_limit_ticks, 10);
  EXPECT_EQ(result->config.sync_limit_ticks, 5);
}

TEST(Config, ALoneServerLineNeedsNeitherIdNorLimits) {
  EXPECT_EQ(config_of("server.7=a:1:2").server_id, ServerId(7));
}

TEST(Config, MembersOnOneMachineNeedNoSecret) {
  EXPECT_THAT(errors_of(kThree, kFirst), IsEmpty());
  EXPECT_THAT(remarks_of(kThree, kFirst), IsEmpty());
}

TEST(Config, MembersOnSeveralMachinesNeedASecretOrAWordThatTheyDoNot) {
  EXPECT_THAT(errors_of(kThreeMachines, kFirst),
              ElementsAre(AllOf(HasSubstr("peerSecretFile: is required because server.2 at b"),
                                HasSubstr("peerAuth=none"))));
  const std::string lines = kThreeMachines;
  EXPECT_THAT(remarks_of(lines + "peerAuth=none", kFirst), ElementsAre(HasSubstr("peerAuth: ")));
  EXPECT_THAT(errors_of(lines + "peerAuth=secret", kFirst), SizeIs(1));
  EXPECT_THAT(errors_of(lines + "peerAuth=nobody", kFirst),
              Contains(HasSubstr("peerAuth: expected secret or none")));
}

TEST(Config, ListeningOnAllAddressesIsBeingReachable) {
  EXPECT_THAT(errors_of(std::string(kThree) + "quorumListenOnAllIPs=true", kFirst),
              ElementsAre(HasSubstr("quorumListenOnAllIPs, can be reached")));
}

TEST(Config, ASingleServerLineNeedsNoSecret) {
  EXPECT_THAT(errors_of("server.1=10.0.0.1:1:2"), IsEmpty());
}

TEST(Config, ThePeersSecretIsWhatItsFileHoldsWithoutTheWhiteSpaceAroundIt) {
  Files files = kFirst;
  files["/s"] = " the secret\n";
  const std::string lines = std::string(kBase) + kThreeMachines + "peerSecretFile=/s\n";
  const LoadResult result = read(lines, files);
  ASSERT_TRUE(result) << to_string(result.error().front());
  EXPECT_EQ(result->config.peer_secret.reveal(), "the secret");
  EXPECT_FALSE(read(lines + "peerAuth=none\n", files));
}

// Members of versions that knew no encodings compare these bytes.
TEST(Config, ThePeersSecretIsBytesWhateverTheyAre) {
  const std::string lines = kThreeMachines + std::string("peerSecretFile=/s\n");
  const std::string marked =
      "\xEF\xBB\xBF"
      "the secret";
  const std::string wide(
      "\xFF\xFE"
      "s\0e\0",
      6);
  for (const std::string& secret : {marked, wide}) {
    const LoadResult result = read(kBase + lines, {{"/d/myid", "1"}, {"/s", secret + "\r\n"}});
    ASSERT_TRUE(result) << to_string(result.error().front());
    EXPECT_EQ(result->config.peer_secret.reveal(), secret);
  }
  EXPECT_THAT(remarks_of(lines, {{"/d/myid", "1"}, {"/s", wide}}),
              ElementsAre(HasSubstr("peerSecretFile: \"/s\" is saved as UTF-16")));
}

TEST(Config, ASecretFileThatIsMissingOrEmptyIsNamed) {
  const std::string lines = kThreeMachines + std::string("peerSecretFile=/s\n");
  EXPECT_THAT(errors_of(lines, kFirst), ElementsAre(HasSubstr("cannot read \"/s\"")));
  EXPECT_THAT(errors_of(lines, {{"/d/myid", "1"}, {"/s", " \n"}}),
              ElementsAre(HasSubstr("\"/s\", which is empty")));
  EXPECT_THAT(errors_of(lines, {{"/d/myid", "1"}, {"/s", "\xEF\xBB\xBF\r\n"}}),
              ElementsAre(HasSubstr("\"/s\", which is empty")));
}

TEST(Config, TheEnsemblesOwnKeysAreRead) {
  const Config config = config_of(
      "failoverHoldMs=500\nreadonlymode.enabled=true\nquorumListenOnAllIPs=true\n"
      "advertisedClientAddress=zk1.example.com:3181\n");
  EXPECT_EQ(config.failover_hold_ms, 500);
  EXPECT_TRUE(config.read_only_enabled);
  EXPECT_TRUE(config.listen_for_peers_on_all);
  EXPECT_EQ(config.advertised_client, (HostPort{"zk1.example.com", 3181}));
  EXPECT_TRUE(config_of("advertisedClientAddress=none").hides_client_addresses);
  EXPECT_TRUE(config_of("advertisedClientAddress=None").hides_client_addresses);
  EXPECT_THAT(errors_of("advertisedClientAddress=false"), SizeIs(1));
  EXPECT_THAT(errors_of("advertisedClientAddress=Off"), SizeIs(1));
  for (const char* wrong : {"0.0.0.0", "[::]:1", "a:", "a:0", "a:1:2", ":1", "a b"}) {
    EXPECT_THAT(errors_of("advertisedClientAddress=" + std::string(wrong)), SizeIs(1)) << wrong;
  }
}

TEST(Config, AnEvenNumberOfVotersIsAWarning) {
  EXPECT_THAT(
      remarks_of("server.1=[::1]:1:2\nserver.2=[::1]:3:4\ninitLimit=5\nsyncLimit=2\n", kFirst),
      ElementsAre(HasSubstr("2 voters tolerate the loss of 0, no more than 1 would")));
}

TEST(Config, ClientPortAndServerLineMustAgree) {
  EXPECT_THAT(errors_of("server.1=a:1:2;2182"),
              ElementsAre(HasSubstr("clientPort: expected 2182")));
  EXPECT_THAT(errors_of("server.1=a:1:2;2181"), IsEmpty());
}

TEST(Config, AMistakeInAServerLineHasItsLine) {
  EXPECT_THAT(errors_of("server.1=a:1"),
              Contains(HasSubstr("topod.cfg:3: server.1: expected host:quorumPort:electionPort")));
}

TEST(Config, ServerLinesMayLiveInADynamicFile) {
  const Files files = {{"zoo.cfg.dynamic", "server.1=a:1:2;2181\nversion=100000000"},
                       {"/d/myid", "1"}};
  const LoadResult result = read("dataDir=/d\ndynamicConfigFile=zoo.cfg.dynamic\n", files);
  ASSERT_TRUE(result) << to_string(result.error().front());
  EXPECT_THAT(result->config.members, SizeIs(1));
  EXPECT_EQ(result->config.client_port, 2181);
}

TEST(Config, KeysThatWereOnceIgnoredAreOffForAnyWordButTrue) {
  const Config config = config_of("localSessionsEnabled=on\nreconfigEnabled=1\n");
  EXPECT_FALSE(config.local_sessions);
  EXPECT_EQ(config.reconfig_enabled, false);
  EXPECT_TRUE(config_of("localSessionsEnabled=true\n").local_sessions);
}

TEST(Config, ADynamicFileThatIsMissingOrHoldsMoreIsAnError) {
  EXPECT_THAT(errors_of("dynamicConfigFile=none"), ElementsAre(HasSubstr("cannot read \"none\"")));
  EXPECT_THAT(errors_of("dynamicConfigFile=f", {{"f", "\ntickTime=5"}}),
              ElementsAre(HasSubstr("f:2: \"tickTime\": expected server.N")));
}

}  // namespace
}  // namespace topod::config
