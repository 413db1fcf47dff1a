#include "server/config/tls_port.h"

#include <gmock/gmock.h>

#include "tests/unit/config/config_text.h"

namespace topod::config {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

// "1.2", "1.3", "both": what clients are spoken with.
std::string spoken(const std::string& lines) {
  const TlsOptions tls = config_of(lines).client_tls;
  EXPECT_TRUE(tls.with_tls_1_2 || tls.with_tls_1_3) << lines;
  return tls.with_tls_1_2 && tls.with_tls_1_3 ? "both" : tls.with_tls_1_2 ? "1.2" : "1.3";
}

TEST(TlsPort, SpeaksTheProtocolsThatAreNamed) {
  EXPECT_EQ(spoken(""), "both");
  EXPECT_EQ(spoken("ssl.protocol=TLS"), "both");
  EXPECT_EQ(spoken("ssl.protocol=TLSv1.2"), "1.2");
  EXPECT_EQ(spoken("ssl.protocol=TLSv1.2,TLSv1.3"), "both");
  // As ZooKeeper's guide has it: alone it stands for both, and beside a list for nothing.
  EXPECT_EQ(spoken("ssl.protocol=TLSv1.3"), "both");
  EXPECT_EQ(spoken("ssl.protocol=TLSv1.3\nssl.enabledProtocols=TLSv1.2"), "1.2");
  EXPECT_EQ(spoken("ssl.enabledProtocols=TLSv1.3\nssl.protocol=TLSv1.2"), "1.3");
  EXPECT_EQ(spoken("ssl.enabledProtocols=tlsV1.3, TLSV1.2"), "both");
}

TEST(TlsPort, LeavesOutOldProtocolsWithAWarning) {
  EXPECT_EQ(spoken("ssl.enabledProtocols=TLSv1.2,TLSv1.1,TLSv1"), "1.2");
  EXPECT_THAT(remarks_of("ssl.enabledProtocols=TLSv1.3,TLSv1.2,TLSv1.1,SSLv3"),
              ElementsAre(HasSubstr("ssl.enabledProtocols: \"TLSv1.1,SSLv3\" is ignored")));
  EXPECT_EQ(spoken("ssl.enabledProtocols=TLSv1.1"), "both");
  EXPECT_EQ(spoken("ssl.protocol=SSL"), "both");
  // What does not count is not complained of.
  EXPECT_THAT(remarks_of("ssl.protocol=TLSv1.1\nssl.enabledProtocols=TLSv1.2,TLSv1.3"), IsEmpty());
}

TEST(TlsPort, TellsWhomOneProtocolKeepsOut) {
  EXPECT_THAT(remarks_of("ssl.enabledProtocols=TLSv1.2"),
              ElementsAre(HasSubstr("ssl.enabledProtocols: locks out some clients")));
  EXPECT_THAT(remarks_of("ssl.quorum.enabledProtocols=TLSv1.2"), IsEmpty());
  EXPECT_THAT(remarks_of("metricsProvider.ssl.enabledProtocols=TLSv1.2"), IsEmpty());
}

TEST(TlsPort, TakesTheCiphersThatItKnows) {
  const std::string lines =
      "ssl.ciphersuites=TLS_AES_128_GCM_SHA256,tls_ecdhe_rsa_with_aes_128_gcm_sha256,"
      "ECDHE-ECDSA-AES256-GCM-SHA384,TLS_OF_TOMORROW,TLS_RSA_WITH_NULL_SHA256";
  EXPECT_THAT(config_of(lines).client_tls.ciphers,
              ElementsAre("ECDHE-RSA-AES128-GCM-SHA256", "ECDHE-ECDSA-AES256-GCM-SHA384",
                          "TLS_AES_128_GCM_SHA256"));
  EXPECT_THAT(remarks_of(lines),
              ElementsAre(HasSubstr("\"TLS_OF_TOMORROW,TLS_RSA_WITH_NULL_SHA256\" is ignored")));
}

TEST(TlsPort, SpeaksNoProtocolWithoutACipherForIt) {
  const std::string earlier = "ssl.ciphersuites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256";
  EXPECT_EQ(spoken(earlier), "1.2");
  EXPECT_EQ(spoken("ssl.ciphersuites=TLS_AES_128_GCM_SHA256"), "1.3");
  EXPECT_THAT(remarks_of(earlier),
              ElementsAre(HasSubstr("ssl.ciphersuites: locks out some clients")));
  // Where that would leave nothing, the ciphers are today's safe ones.
  for (const std::string& lines :
       {earlier + "\nssl.enabledProtocols=TLSv1.3", std::string("ssl.ciphersuites=ROT13")}) {
    EXPECT_THAT(config_of(lines).client_tls.ciphers, IsEmpty());
    EXPECT_THAT(remarks_of(lines), testing::Contains(HasSubstr("the secure defaults are used")));
  }
  // Members of earlier versions speak the newer one in any case.
  const TlsOptions members =
      config_of("ssl.quorum.ciphersuites=TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256").peer_tls;
  EXPECT_TRUE(members.with_tls_1_3);
}

TEST(TlsPort, ChecksNoAddressOfClientsIfNamesAreNotChecked) {
  const std::string wanted = "ssl.clientHostnameVerification=true\n";
  EXPECT_TRUE(config_of(wanted).client_tls.checks_client_address);
  EXPECT_FALSE(
      config_of(wanted + "ssl.hostnameVerification=false").client_tls.checks_client_address);
  EXPECT_THAT(remarks_of(wanted + "ssl.hostnameVerification=false"),
              ElementsAre(HasSubstr("ssl.clientHostnameVerification: is off")));
}

}  // namespace
}  // namespace topod::config
