#include "server/config/http_keys.h"

#include <gmock/gmock.h>

#include "tests/unit/config/config_text.h"

namespace topod::config {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

constexpr const char* kMetricsKey = "metricsProvider.ssl.keyStore.location=/k.pem\n";
constexpr const char* kProvider =
    "metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider\n";

TEST(HttpKeys, APortForHttpsOpensNoPlainOne) {
  const std::string https = std::string(kMetricsKey) + "metricsProvider.httpsPort=7001\n";
  for (const std::string& lines : {https, https + kProvider}) {
    const Config config = config_of(lines);
    EXPECT_EQ(config.metrics_https_port, 7001) << lines;
    EXPECT_EQ(config.metrics_port, -1) << lines;
  }
  EXPECT_EQ(config_of(https + "metricsProvider.httpPort=7000").metrics_port, 7000);
}

TEST(HttpKeys, ACertificateIsDemandedUnlessZooKeepersKeysOrOursSayOtherwise) {
  const auto demanded = [](const std::string& keys) {
    return config_of(keys).metrics_tls.peer_certificate;
  };
  const std::string need = "metricsProvider.ssl.need.client.auth=";
  const std::string want = "metricsProvider.ssl.want.client.auth=";
  EXPECT_EQ(demanded(""), PeerCertificate::kNeeded);
  EXPECT_EQ(demanded(want + "false"), PeerCertificate::kNeeded);
  EXPECT_EQ(demanded(need + "false"), PeerCertificate::kWanted);
  EXPECT_EQ(demanded(want + "false\n" + need + "false"), PeerCertificate::kNone);
  EXPECT_EQ(demanded("metricsProvider.ssl.clientAuth=none"), PeerCertificate::kNone);
}

TEST(HttpKeys, WithoutAKeyStoreHttpsIsNotServedAndAnErrorWhereItIsDemanded) {
  for (const char* line : {"metricsProvider.httpsPort=7001", "admin.portUnification=true"}) {
    EXPECT_THAT(errors_of(line), IsEmpty()) << line;
    EXPECT_THAT(remarks_of(line), ElementsAre(HasSubstr("is ignored"))) << line;
  }
  EXPECT_THAT(errors_of("admin.forceHttps=true"),
              ElementsAre(HasSubstr("ssl.quorum.keyStore.location: is required")));
}

TEST(HttpKeys, ACertificateThatNobodyCouldShowIsNotDemanded) {
  EXPECT_THAT(errors_of("admin.needClientAuth=true"),
              ElementsAre(HasSubstr("topod.cfg:3: admin.needClientAuth: expected false")));
  EXPECT_THAT(errors_of("admin.needClientAuth=true\nadmin.forceHttps=true\n"
                        "ssl.quorum.keyStore.location=/k.pem"),
              ElementsAre(HasSubstr("ssl.quorum.trustStore.location: is required")));
}

}  // namespace
}  // namespace topod::config
