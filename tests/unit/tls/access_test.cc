#include "server/tls/access.h"

#include <gmock/gmock.h>
#include <openssl/x509v3.h>

#include <string>
#include <utility>

#include "server/tls/authority.h"
#include "server/tls/context.h"
#include "server/tls/session.h"
#include "server/tls/subject.h"

namespace topod::tls {
namespace {

class AccessTest : public testing::Test {
 protected:
  [[nodiscard]] KeyStore issue(Access access, const std::string& prefix = "") const {
    return authority_.sign_client("app", 1, std::time(nullptr), {access, prefix}).value();
  }

  // Why the server refuses the client, at the handshake or at a later check; empty: it does not.
  [[nodiscard]] std::string server_error(const KeyStore& keys, bool enforces_access) const {
    const KeyStore own = authority_.sign_server({"topo1"}, 1);
    const TrustStore trusted = authority_.trusted();
    const auto at_server =
        make_context({.keys = &own, .trusted = &trusted, .enforces_access = enforces_access});
    const auto at_client = make_context({.keys = &keys, .trusted = &trusted});
    Session server(**at_server);
    Session client(**at_client, "topo1");
    std::string unused;
    client.receive({}, unused);
    while (!client.output().empty() || !server.output().empty()) {
      server.receive(std::exchange(client.output(), {}), unused);
      client.receive(std::exchange(server.output(), {}), unused);
    }
    return server.is_established() ? server.distrust(**at_server) : server.error();
  }

  // Signs a changed certificate, and parses it again as a peer would.
  void sign_again(KeyStore& keys) const {
    const KeyStore signer = parse_key_store(authority_.pem(), "").value();
    ASSERT_GT(X509_sign(keys.certificate.get(), signer.key.get(), nullptr), 0);
    keys = parse_key_store(to_pem(keys), "").value();
  }

  Authority authority_ = Authority::make();
};

TEST_F(AccessTest, SurvivesTheFileAndLeavesTheIdentity) {
  for (const Access access : {Access::kReadWrite, Access::kReadOnly, Access::kBackup}) {
    const KeyStore keys = parse_key_store(to_pem(issue(access)), "").value();
    EXPECT_EQ(rights_of(*keys.certificate).access, access);
    EXPECT_EQ(parse_access(access_name(access)), access);
    EXPECT_EQ(subject_id(X509_get_subject_name(keys.certificate.get())), "CN=app");
    EXPECT_EQ(server_error(keys, true), "");
  }
}

TEST_F(AccessTest, APrefixOfAnyLengthSurvivesTheFile) {
  for (size_t length = 1; length <= 64; ++length) {
    const Rights rights{length % 4 < 2 ? Access::kReadOnly : Access::kReadWrite,
                        "/" + std::string(length, 'p')};
    const KeyStore keys = parse_key_store(to_pem(issue(rights.access, rights.prefix)), "").value();
    EXPECT_EQ(rights_of(*keys.certificate), rights);
    EXPECT_EQ(server_error(keys, true), "");
    EXPECT_EQ(server_error(keys, false), "unhandled critical extension");
  }
}

TEST_F(AccessTest, AnInvalidPrefixIsRefused) {
  for (const std::string& prefix :
       std::vector<std::string>{"/", "a", "/a/", "/a/b", "/..", "/a b", "/zookeeper", "/%%etcd",
                                "/" + std::string(65, 'p')}) {
    EXPECT_NE(trouble_with_prefix(prefix), "") << prefix;
    EXPECT_EQ(server_error(issue(Access::kReadWrite, prefix), true),
              "unhandled critical extension");
  }
  for (const Access access : {Access::kBackup, Access::kAdmin}) {
    EXPECT_EQ(server_error(issue(access, "/a"), true), "unhandled critical extension");
  }
}

TEST_F(AccessTest, APortThatDoesNotEnforceItRefusesTheCertificate) {
  EXPECT_EQ(server_error(issue(Access::kReadWrite), false), "");
  EXPECT_EQ(server_error(issue(Access::kReadOnly), false), "unhandled critical extension");
  EXPECT_EQ(server_error(issue(Access::kBackup), false), "unhandled critical extension");
}

TEST_F(AccessTest, ARestrictionOfALaterVersionIsRefused) {
  KeyStore keys = issue(Access::kBackup);
  X509* certificate = keys.certificate.get();
  X509_EXTENSION* extension =
      X509_get_ext(certificate, X509_get_ext_by_NID(certificate, NID_ext_key_usage, -1) + 1);
  ASSERT_EQ(ASN1_STRING_set(X509_EXTENSION_get_data(extension), "\x0c\x05later", -1), 1);
  sign_again(keys);
  EXPECT_EQ(rights_of(*keys.certificate).access, Access::kReadOnly);
  EXPECT_EQ(server_error(keys, true), "unhandled critical extension");
}

TEST_F(AccessTest, AnotherCriticalExtensionIsStillRefused) {
  KeyStore keys = issue(Access::kReadOnly);
  const std::unique_ptr<X509_EXTENSION, Free<X509_EXTENSION_free>> other(
      X509V3_EXT_conf(nullptr, nullptr, "2.999.1", "critical,ASN1:NULL"));
  ASSERT_EQ(X509_add_ext(keys.certificate.get(), other.get(), -1), 1);
  sign_again(keys);
  EXPECT_EQ(server_error(keys, true), "unhandled critical extension");
}

TEST_F(AccessTest, ARestrictedCertificateOfAnotherCaIsRefused) {
  const KeyStore keys =
      Authority::make().sign_client("app", 1, std::time(nullptr), {Access::kReadOnly}).value();
  EXPECT_EQ(server_error(keys, true), "unable to get local issuer certificate");
}

}  // namespace
}  // namespace topod::tls
