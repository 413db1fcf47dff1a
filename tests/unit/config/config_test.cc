#include "server/config/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/config/config_text.h"

namespace topod::config {
namespace {

using ::testing::AllOf;
using ::testing::Contains;
using ::testing::Each;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::SizeIs;

system::LogLevel level_of(const ConfigRemark& remark) { return remark.level; }

TEST(Config, DirectoryAndPortSufficeAndTheRestHasDefaults) {
  const LoadResult result = read(kBase);
  ASSERT_TRUE(result);
  EXPECT_THAT(result->remarks, IsEmpty());
  const Config& config = result->config;
  EXPECT_EQ(config.data_dir, "/d");
  EXPECT_EQ(config.client_port, 2181);
  EXPECT_EQ(config.tick_time_ms, 3'000);
  EXPECT_EQ(config.min_session_timeout_ms, 6'000);
  EXPECT_EQ(config.max_session_timeout_ms, 60'000);
  EXPECT_EQ(config.max_frame_bytes, 1'048'575);
  EXPECT_EQ(config.max_connections_per_address, 0U);
  EXPECT_TRUE(config.extended_types);
  EXPECT_FALSE(config.skip_acl);
  EXPECT_THAT(config.four_letter_words,
              ElementsAre("srvr", "stat", "ruok", "isro", "envi", "mntr", "conf", "wchs", "dirs",
                          "cons", "hash", "past"));
}

TEST(Config, ZooKeepersSampleFileIsUnderstood) {
  const Config config = config_of(
      "tickTime=2000\ninitLimit=10\nsyncLimit=5\nmaxClientCnxns=60\n"
      "autopurge.snapRetainCount=3\nautopurge.purgeInterval=1\n"
      "metricsProvider.className=org.apache.zookeeper.metrics.prometheus."
      "PrometheusMetricsProvider\nmetricsProvider.httpHost=0.0.0.0\n"
      "metricsProvider.httpPort=7001\nmetricsProvider.exportJvmInfo=true\n");
  EXPECT_EQ(config.tick_time_ms, 2'000);
  EXPECT_EQ(config.min_session_timeout_ms, 4'000);
  EXPECT_EQ(config.max_session_timeout_ms, 40'000);
  EXPECT_EQ(config.max_connections_per_address, 60U);
  EXPECT_EQ(config.metrics_port, 7001);
}

TEST(Config, MetricsAndStatusAreServedOnlyIfAskedFor) {
  const Config silent = config_of("");
  EXPECT_EQ(silent.metrics_port, -1);
  EXPECT_EQ(silent.status_port, -1);
  // By name, at ZooKeeper's ports; the status to this machine alone.
  const Config named = config_of(
      "metricsProvider.className=org.apache.zookeeper.metrics.prometheus."
      "PrometheusMetricsProvider\nadmin.enableServer=true");
  EXPECT_EQ(named.metrics_port, 7000);
  EXPECT_EQ(named.metrics_address, "0.0.0.0");
  EXPECT_EQ(named.status_port, 8080);
  EXPECT_EQ(named.status_address, "127.0.0.1");
  // By a port.
  EXPECT_EQ(config_of("metricsProvider.httpPort=0").metrics_port, 0);
  EXPECT_EQ(config_of("zookeeper.admin.serverPort=81").status_port, 81);
  // Not when the opposite is said, wherever it stands.
  EXPECT_EQ(config_of("metricsProvider.httpPort=7001\nmetricsProvider.className="
                      "org.apache.zookeeper.metrics.impl.NullMetricsProvider")
                .metrics_port,
            -1);
  EXPECT_EQ(config_of("admin.enableServer=false\nadmin.serverPort=81").status_port, -1);
}

TEST(Config, ThePrefixZooKeeperIsOptional) {
  EXPECT_EQ(config_of("zookeeper.maxCnxns=7").max_connections, 7U);
  EXPECT_EQ(config_of("maxCnxns=7").max_connections, 7U);
  EXPECT_TRUE(config_of("zookeeper.skipACL=yes").skip_acl);
  EXPECT_THAT(config_of("zookeeper.4lw.commands.whitelist=ruok, srvr").four_letter_words,
              ElementsAre("ruok", "srvr"));
}

TEST(Config, WhatOpensSomethingUpIsOnOnlyWhereZooKeeperHasItOn) {
  struct Switch {
    const char* key;
    const char* on;
    const char* off;
    bool Config::* place;
  };
  for (const Switch& one :
       {Switch{"skipACL", "yes", "true", &Config::skip_acl},
        Switch{"skipACL", "yes", "YES", &Config::skip_acl},
        Switch{"readonlymode.enabled", "True", "yes", &Config::read_only_enabled},
        Switch{"DigestAuthenticationProvider.enabled", "true", "yes", &Config::digest_enabled}}) {
    const std::string key = one.key;
    EXPECT_TRUE(config_of(key + "=" + one.on).*one.place) << key;
    EXPECT_FALSE(config_of(key + "=" + one.off).*one.place) << key;
    EXPECT_THAT(
        remarks_of(key + "=" + one.off),
        ElementsAre(AllOf(HasSubstr("topod.cfg:3: " + key), HasSubstr("leaves this setting off"))));
    EXPECT_THAT(remarks_of(key + "=no"), IsEmpty()) << key;
  }
}

TEST(Config, OnlyTheProviderForPrometheusOpensThePortOfTheMetrics) {
  const std::string provider = "metricsProvider.className=org.apache.zookeeper.metrics.impl.";
  for (const char* name : {"DefaultMetricsProvider", "NullMetricsProvider"}) {
    EXPECT_EQ(config_of(provider + name + "\nmetricsProvider.httpPort=7000").metrics_port, -1);
    EXPECT_THAT(remarks_of(provider + name), IsEmpty());
  }
  EXPECT_EQ(config_of("metricsProvider.className=com.example.Ours").metrics_port, -1);
  EXPECT_THAT(remarks_of("metricsProvider.className=com.example.Ours"),
              ElementsAre(HasSubstr("\"com.example.Ours\" has no effect")));
}

TEST(Config, WhatZooKeepersOwnToolsAskIsAnsweredWhateverTheListSays) {
  const std::string list = "4lw.commands.whitelist=ruok\n";
  EXPECT_THAT(config_of(list).four_letter_words, ElementsAre("ruok", "srvr"));
  EXPECT_THAT(config_of(list + "readonlymode.enabled=true").four_letter_words,
              ElementsAre("ruok", "srvr", "isro"));
}

TEST(Config, AFileIsReadAsEditorsSaveIt) {
  const LoadResult marked = read(
      "\xEF\xBB\xBF"
      "dataDir=/d\r\nclientPort=2181 \r\ntickTime=5");
  ASSERT_TRUE(marked) << to_string(marked.error().front());
  EXPECT_EQ(marked->config.data_dir, "/d");
  EXPECT_EQ(marked->config.tick_time_ms, 5);
  std::string bytes;
  for (const char c : std::string("dataDir=/d\r\nclientPort=2181\r\n")) bytes += {c, '\0'};
  const LoadResult wide = read("\xFF\xFE" + bytes);
  ASSERT_TRUE(wide) << to_string(wide.error().front());
  EXPECT_EQ(wide->config.data_dir, "/d");
  const LoadResult unmarked = read(bytes);
  ASSERT_FALSE(unmarked);
  EXPECT_THAT(texts(unmarked.error()),
              ElementsAre("topod.cfg: it is saved as UTF-16: save it as UTF-8"));
}

TEST(Config, EveryMistakeIsReportedAtOnceInTheOrderOfTheLines) {
  EXPECT_THAT(errors_of("tickTime=x\nskipACL=maybe\nclientPortAddress=a b\n"),
              ElementsAre("topod.cfg:3: tickTime: expected a whole number from 1 to 3600000, "
                          "not \"x\"",
                          "topod.cfg:4: skipACL: expected yes or no, not \"maybe\"",
                          "topod.cfg:5: clientPortAddress: expected a host name or an address "
                          "without a port, not \"a b\""));
}

TEST(Config, WhatIsMissingIsNamed) {
  const LoadResult result = read("");
  ASSERT_FALSE(result);
  EXPECT_THAT(texts(result.error()),
              AllOf(Contains(HasSubstr("topod.cfg: dataDir: is required")),
                    Contains(HasSubstr("topod.cfg: clientPort: is required")), SizeIs(2)));
}

TEST(Config, WhatIsMissingMayBeMisspelt) {
  const LoadResult result = read("dataDir=/d\nclientport=2181\n");
  ASSERT_FALSE(result);
  EXPECT_THAT(texts(result.error()), ElementsAre(HasSubstr("topod.cfg: clientPort: is required"),
                                                 HasSubstr("did you mean clientPort?")));
}

TEST(Config, ABadValueIsNotCalledMissingToo) {
  const LoadResult result = read("dataDir=/d\nclientPort=2181 # of clients\n");
  ASSERT_FALSE(result);
  EXPECT_THAT(texts(result.error()), ElementsAre(HasSubstr("not \"2181 # of clients\"")));
}

TEST(Config, ToolsThatServeNobodyNeedNoPort) {
  ConfigOptions options;
  options.requires_client_port = false;
  EXPECT_TRUE(read("dataDir=/d", {}, {}, options));
}

TEST(Config, TheCommandLineWins) {
  Overrides overrides;
  overrides.data_dir = "/other";
  overrides.client_port = 0;
  overrides.client_address = "[::1]";
  overrides.log_level = system::LogLevel::kDebug;
  const LoadResult result =
      read(std::string(kBase) + "logLevel=error\nclientPortAddress=10.0.0.1", {}, overrides);
  ASSERT_TRUE(result);
  EXPECT_EQ(result->config.data_dir, "/other");
  EXPECT_EQ(result->config.client_port, 0);
  EXPECT_EQ(result->config.client_address, "::1");
  EXPECT_EQ(result->config.log_level, system::LogLevel::kDebug);
}

TEST(Config, TheCommandLineIsNamedWhenItIsWrong) {
  Overrides overrides;
  overrides.client_address = "no host";
  const LoadResult result = read(kBase, {}, overrides);
  ASSERT_FALSE(result);
  EXPECT_THAT(texts(result.error()),
              ElementsAre(HasSubstr("command line: --client-address: expected a host name")));
}

TEST(Config, SessionTimeoutsAreBoundedByTicksUnlessGiven) {
  const Config config = config_of("minSessionTimeout=1\nmaxSessionTimeout=-1\ntickTime=1000");
  EXPECT_EQ(config.min_session_timeout_ms, 1);
  EXPECT_EQ(config.max_session_timeout_ms, 20'000);
}

TEST(Config, TheLeastSessionTimeoutCannotExceedTheGreatest) {
  EXPECT_THAT(errors_of("minSessionTimeout=5000\nmaxSessionTimeout=4000"),
              ElementsAre("topod.cfg:3: minSessionTimeout: expected at most maxSessionTimeout "
                          "(4000 ms), not 5000 ms"));
  EXPECT_THAT(errors_of("minSessionTimeout=90000"), SizeIs(1));
  EXPECT_THAT(errors_of("maxSessionTimeout=0"), Contains(HasSubstr("maxSessionTimeout")));
}

TEST(Config, AnUnknownKeyIsAWarningWithAGuessAndAnErrorIfStrict) {
  EXPECT_THAT(remarks_of("tickTme=5"),
              ElementsAre("topod.cfg:3: \"tickTme\": is not a key that topod or ZooKeeper knows; "
                          "did you mean tickTime?"));
  EXPECT_THAT(remarks_of("CLIENTPORT=5"), ElementsAre(HasSubstr("did you mean clientPort?")));
  EXPECT_THAT(remarks_of("somethingElse=5"), ElementsAre(Not(HasSubstr("did you mean"))));
  ConfigOptions strict;
  strict.strict = true;
  EXPECT_THAT(errors_of("tickTme=5", {}, strict), SizeIs(1));
  EXPECT_THAT(errors_of("netty.advancedFlowControl.enabled=true", {}, strict), IsEmpty());
}

TEST(Config, APathThatAShellWouldReadOtherwiseIsAWarningAndAnErrorIfStrict) {
  for (const auto& [value, doubt] : std::vector<std::pair<std::string, std::string>>{
           {"/tmp/x # data", "a comment needs a line of its own"},
           {"\"/tmp/x\"", "quotes are part of the path"},
           {"~/x", "~ is not expanded"},
           {"${HOME}/x", "variables are not expanded"},
           {"x",
            "it is relative to the working directory; start it with ./ if that is intended"}}) {
    const std::string line = "dataLogDir=" + value;
    EXPECT_THAT(remarks_of(line), ElementsAre("topod.cfg:3: dataLogDir: \"" + value +
                                              "\" is used literally: " + doubt));
    ConfigOptions strict;
    strict.strict = true;
    EXPECT_THAT(errors_of(line, {}, strict), SizeIs(1)) << line;
  }
  EXPECT_THAT(read("dataDir=data\nclientPort=2181")->remarks, SizeIs(1));
  for (const char* path : {"/var/lib/x#1/~a b", "./x"}) {
    EXPECT_THAT(remarks_of("dataLogDir=" + std::string(path)), IsEmpty()) << path;
  }
}

TEST(Config, JavasKeysAreNamedAndIgnored) {
  const LoadResult result = read(std::string(kBase) + "commitProcessor.numWorkerThreads=4");
  ASSERT_TRUE(result);
  ASSERT_THAT(result->remarks, SizeIs(1));
  EXPECT_EQ(level_of(result->remarks[0]), system::LogLevel::kInfo);
  EXPECT_EQ(to_string(result->remarks[0]),
            "topod.cfg:3: commitProcessor.numWorkerThreads: ignored: applies only to a JVM");
}

TEST(Config, AskingForNoFlushIsNotObeyedAndSaid) {
  const LoadResult result = read(std::string(kBase) + "forceSync=no");
  ASSERT_TRUE(result);
  ASSERT_THAT(result->remarks, SizeIs(1));
  EXPECT_EQ(level_of(result->remarks[0]), system::LogLevel::kWarn);
  EXPECT_THAT(remarks_of("forceSync=yes"), ElementsAre(HasSubstr("ignored: every write")));
}

TEST(Config, ProtectionThatCannotBeGivenIsRefused) {
  EXPECT_THAT(errors_of("sessionRequireClientSASLAuth=true"), SizeIs(1));
  EXPECT_THAT(errors_of("sessionRequireClientSASLAuth=false"), IsEmpty());
}

TEST(Config, TheLastOfTwoLinesCounts) {
  EXPECT_EQ(config_of("tickTime=1\nzookeeper.tickTime=5").tick_time_ms, 5);
  EXPECT_THAT(remarks_of("tickTime=x\ntickTime=5"),
              ElementsAre("topod.cfg:3: tickTime: is set again in line 4, which takes precedence"));
}

TEST(Config, AMalformedFileIsAnErrorWithItsLine) {
  EXPECT_THAT(errors_of("a=\\uZZZZ"), Contains(HasSubstr("topod.cfg:3: ")));
}

TEST(Config, AValueInAMessageIsShortAndPrintable) {
  const auto errors = errors_of("tickTime=" + std::string(500, 'x') + "\nskipACL=a\\nb\\u001b");
  ASSERT_THAT(errors, SizeIs(2));
  EXPECT_LT(errors[0].size(), 200U);
  EXPECT_THAT(errors[1], HasSubstr("not \"a?b?\""));
}

TEST(Config, SecretsAreNotRepeated) {
  EXPECT_THAT(errors_of("DigestAuthenticationProvider.superDigest=hunter2"),
              ElementsAre("topod.cfg:3: DigestAuthenticationProvider.superDigest: expected "
                          "user:BASE64(HASH(user:password)), not ***"));
  for (const char* line :
       {"ssl.keyStore.password=hunter2", "ssl.quorum.trustStore.password=hunter2",
        "ensembleAuthName=hunter2", "my.secret.key=hunter2",
        "DigestAuthenticationProvider.superDigst=super:hunter2"}) {
    EXPECT_THAT(remarks_of(line), Each(Not(HasSubstr("hunter2")))) << line;
  }
}

TEST(Config, ASuperDigestIsKept) {
  const Config config =
      config_of("DigestAuthenticationProvider.superDigest=super:xQJmxLMiHGwaqBvst5y6rkB6HQs=");
  EXPECT_EQ(config.super_digest.reveal(), "super:xQJmxLMiHGwaqBvst5y6rkB6HQs=");
  EXPECT_THAT(
      remarks_of("DigestAuthenticationProvider.superDigest=super:hunter2"),
      ElementsAre(AllOf(HasSubstr("*** makes nobody the superuser"), Not(HasSubstr("hunter2")))));
}

TEST(Config, EnforcedSchemesMustBeNamedAndKnown) {
  EXPECT_THAT(
      config_of("enforce.auth.enabled=true\nenforce.auth.schemes=digest,ip").enforce_auth_schemes,
      ElementsAre("digest", "ip"));
  EXPECT_THAT(errors_of("enforce.auth.enabled=true"), SizeIs(1));
  EXPECT_THAT(errors_of("enforce.auth.schemes=digest,kerberos"), SizeIs(1));
}

TEST(Config, EnforcedSchemesMustLetSomebodyIn) {
  const std::string enforced = "enforce.auth.enabled=true\nenforce.auth.schemes=";
  const std::string no_digest = "\nDigestAuthenticationProvider.enabled=false";
  for (const std::string& lines :
       {enforced + "sasl", enforced + "x509,sasl", enforced + "digest" + no_digest}) {
    EXPECT_THAT(remarks_of(lines),
                ElementsAre(HasSubstr("topod.cfg:4: enforce.auth.schemes: locks out all clients")))
        << lines;
  }
  EXPECT_THAT(remarks_of(enforced + "x509,digest"), IsEmpty());
  EXPECT_THAT(remarks_of(enforced + "sasl\nsaslPasswordFile=/f"), IsEmpty());
}

TEST(Config, ARevocationListThatNobodyReadsIsAWarning) {
  EXPECT_THAT(remarks_of("ssl.crlFile=/f"),
              Contains(HasSubstr("ssl.crlFile: is ignored without ssl.crl=true")));
  EXPECT_THAT(remarks_of("ssl.crlFile=/f\nssl.crl=false"), IsEmpty());
}

TEST(Config, TwoPortsAreNotOne) {
  EXPECT_THAT(
      errors_of("etcdPort=2181"),
      ElementsAre("topod.cfg:3: etcdPort: expected a port other than 2181, which is used by "
                  "clientPort"));
  EXPECT_THAT(errors_of("metricsProvider.httpPort=2181"), SizeIs(1));
  EXPECT_THAT(remarks_of("admin.serverPort=2181"), ElementsAre(HasSubstr("admin.serverPort")));
  EXPECT_THAT(remarks_of("clientPortAddress=10.0.0.1\nadmin.serverPort=2181"), IsEmpty());
}

TEST(Config, AWordThatDoesNotExistIsAWarning) {
  EXPECT_THAT(remarks_of("4lw.commands.whitelist=*"), IsEmpty());
  EXPECT_THAT(remarks_of("4lw.commands.whitelist=ruok,lead"),
              ElementsAre(HasSubstr("topod.cfg:3: 4lw.commands.whitelist: \"lead\"")));
}

TEST(Config, AFrameMayNotOutgrowARecordOfTheLog) {
  EXPECT_EQ(config_of("jute.maxbuffer=0x200000").max_frame_bytes, 2 * 1024 * 1024);
  EXPECT_EQ(config_of("jute.maxbuffer=33554432").max_frame_bytes, 32 * 1024 * 1024);
  EXPECT_THAT(errors_of("jute.maxbuffer=33554433"), SizeIs(1));
  EXPECT_THAT(errors_of("jute.maxbuffer=-1"), SizeIs(1));
}

}  // namespace
}  // namespace topod::config
