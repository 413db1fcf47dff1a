// Why members believe each other.
#include "server/config/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tests/unit/config/config_text.h"

namespace topod::config {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

const Files kSecrets = {{"/d/myid", "1"}, {"/s", "the secret"}, {"/n", "the next one\n"}};
// That other machines can reach.
constexpr const char* kServers =
    "server.1=a:1:2\nserver.2=b:1:2\nserver.3=c:1:2\ninitLimit=5\nsyncLimit=2\n";
constexpr const char* kStores =
    "ssl.quorum.keyStore.location=/k\nssl.quorum.trustStore.location=/t\n";

std::vector<std::string> errors(const std::string& lines) {
  return errors_of(kServers + lines, kSecrets);
}
std::vector<std::string> remarks(const std::string& lines) {
  return remarks_of(kServers + lines, kSecrets);
}

TEST(PeerTrust, TheSecretIsEnoughForTls) {
  EXPECT_THAT(errors("peerSecretFile=/s\nsslQuorum=true"), IsEmpty());
  EXPECT_THAT(remarks("peerSecretFile=/s\nsslQuorum=true"), IsEmpty());
}

TEST(PeerTrust, WithoutASecretCertificatesAreRequired) {
  EXPECT_THAT(errors("peerAuth=none\nsslQuorum=true"),
              Contains(HasSubstr("ssl.quorum.keyStore.location: is required because sslQuorum")));
  EXPECT_THAT(errors(std::string("sslQuorum=true\n") + kStores), IsEmpty());
  EXPECT_THAT(errors("sslQuorum=true\nssl.quorum.keyStore.location=/k"),
              ElementsAre(HasSubstr("ssl.quorum.trustStore.location: is required")));
  // While plain links are taken, too, certificates keep nobody out.
  EXPECT_THAT(errors(std::string("sslQuorum=true\nportUnification=true\n") + kStores),
              ElementsAre(HasSubstr("peerSecretFile: is required")));
}

TEST(PeerTrust, AKeyThatHadNoEffectWithoutASecretStillHasNone) {
  const LoadResult result =
      read(std::string(kBase) + kServers + "peerAuth=none\nportUnification=true", kSecrets);
  ASSERT_TRUE(result);
  EXPECT_FALSE(result->config.peer_port_takes_both);
  EXPECT_THAT(to_string(result->remarks.back()), HasSubstr("portUnification: true is ignored"));
}

TEST(PeerTrust, ANextSecretIsReadAndNeedsOneThatIsShown) {
  const LoadResult result =
      read(std::string(kBase) + kServers + "peerSecretFile=/s\npeerSecretNextFile=/n", kSecrets);
  ASSERT_TRUE(result);
  EXPECT_EQ(result->config.peer_secret.reveal(), "the secret");
  EXPECT_EQ(result->config.peer_secret_next.reveal(), "the next one");
  EXPECT_THAT(errors("peerAuth=none\npeerSecretNextFile=/n"),
              Contains(HasSubstr("peerSecretNextFile: requires a peerSecretFile")));
}

// So the key can stay in the configuration, and the file comes when it is needed.
TEST(PeerTrust, ANextSecretMayBeMissing) {
  EXPECT_THAT(errors("peerSecretFile=/s\npeerSecretNextFile=/none"), IsEmpty());
  EXPECT_THAT(remarks("peerSecretFile=/s\npeerSecretNextFile=/none"),
              ElementsAre(HasSubstr("peerSecretNextFile: cannot read \"/none\"")));
}

TEST(PeerTrust, WhatCertificatesDoNotTellIsSaid) {
  const std::string lines = std::string("sslQuorum=true\n") + kStores;
  EXPECT_THAT(remarks(lines + "ssl.quorum.hostnameVerification=false"),
              ElementsAre(HasSubstr("ssl.quorum.hostnameVerification: anybody with a")));
  EXPECT_THAT(remarks(lines + "ssl.quorum.clientAuth=none"),
              ElementsAre(HasSubstr("ssl.quorum.clientAuth: is treated as need")));
}

}  // namespace
}  // namespace topod::config
