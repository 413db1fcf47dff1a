#include "server/tls/port_keys.h"

#include <filesystem>
#include <fstream>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/tls/context.h"
#include "server/tls/session.h"
#include "tests/unit/storage/temporary_folder.h"
#include "tests/unit/tls/certificates.h"

namespace topod::tls {
namespace {

using testing::HasSubstr;

class PortKeysTest : public testing::Test {
 protected:
  PortKeysTest() {
    options_.keys.path = write("keys.pem", pem_of(server_));
    options_.trusted.path = write("ca.pem", pem_of(*authority_.certificate));
  }

  std::string write(const std::string& name, const std::string& bytes) {
    const std::filesystem::path path = std::filesystem::path(directory_.path()) / name;
    // Under another name first, so that it is another file even if nothing but bytes differ.
    const std::string made = path.string() + ".new";
    std::ofstream(made, std::ios::binary) << bytes;
    std::filesystem::permissions(made, std::filesystem::perms::owner_read);
    std::filesystem::rename(made, path);
    return path.string();
  }
  [[nodiscard]] std::string error_of_load() const {
    const auto keys = PortKeys::load(options_, "ssl.");
    return keys ? "" : keys.error().text();
  }

  storage::TemporaryFolder directory_;
  KeyStore authority_ = make_certificate({.common_name = "CA"});
  KeyStore server_ = make_certificate({.common_name = "server"}, &authority_);
  config::TlsOptions options_;
};

TEST_F(PortKeysTest, AnotherFileGivesOtherKeys) {
  const auto keys = PortKeys::load(options_, "ssl.");
  ASSERT_TRUE(keys) << keys.error().text();
  const ContextPtr before = (*keys)->context();
  EXPECT_EQ((*keys)->context().get(), before.get());

  write("keys.pem", pem_of(make_certificate({.common_name = "new"}, &authority_)));
  EXPECT_TRUE((*keys)->read());
  EXPECT_NE((*keys)->context().get(), before.get());
}

TEST_F(PortKeysTest, ABrokenFileLeavesTheOldKeysInUse) {
  const auto keys = PortKeys::load(options_, "ssl.");
  ASSERT_TRUE(keys) << keys.error().text();
  const ContextPtr before = (*keys)->context();
  write("keys.pem", "half a fi");
  const auto refreshed = (*keys)->read();
  ASSERT_FALSE(refreshed);
  EXPECT_THAT(refreshed.error().text(), HasSubstr("ssl.keyStore.location: "));
  EXPECT_EQ((*keys)->context().get(), before.get());
}

TEST_F(PortKeysTest, AFileThatOthersCouldReadIsTakenOnceTheyCannot) {
  const auto keys = PortKeys::load(options_, "ssl.");
  ASSERT_TRUE(keys) << keys.error().text();
  using std::filesystem::perms;
  const auto mode = [&](perms wanted) { std::filesystem::permissions(options_.keys.path, wanted); };
  mode(perms::owner_read | perms::others_read);
  EXPECT_FALSE((*keys)->read());
  mode(perms::owner_read);
  EXPECT_TRUE((*keys)->read());
}

TEST_F(PortKeysTest, ThePasswordOfAFileWins) {
  options_.keys.path = write("keys.p12", pkcs12_of(server_, "right"));
  options_.keys.password = config::Secret("wrong");
  EXPECT_THAT(error_of_load(), HasSubstr("cannot be decrypted with this password"));
  options_.keys.password_path = write("password", "right\n");
  EXPECT_EQ(error_of_load(), "");
}

TEST_F(PortKeysTest, AKeyThatOthersCanReadIsRefused) {
  std::filesystem::permissions(options_.keys.path, std::filesystem::perms::others_read,
                               std::filesystem::perm_options::add);
  EXPECT_THAT(error_of_load(), HasSubstr("that others can read"));
  EXPECT_THAT(error_of_load(), HasSubstr("defaultMode: 0440"));
  // A password that the key does not need protects nothing.
  options_.keys.password = config::Secret("s3cret");
  EXPECT_THAT(error_of_load(), HasSubstr("that others can read"));
}

TEST_F(PortKeysTest, AKeyWithAPasswordMayBeRead) {
  using std::filesystem::perm_options;
  using std::filesystem::perms;
  for (const std::string& bytes : {pem_of(server_, "s3cret"), pkcs12_of(server_, "s3cret")}) {
    options_.keys.path = write("locked", bytes);
    std::filesystem::permissions(options_.keys.path, perms::others_read, perm_options::add);
    options_.keys.password = config::Secret("s3cret");
    options_.keys.password_path.clear();
    EXPECT_EQ(error_of_load(), "");
    options_.keys.password_path = write("password", "s3cret");
    EXPECT_EQ(error_of_load(), "");
    std::filesystem::permissions(options_.keys.password_path, perms::others_read,
                                 perm_options::add);
    EXPECT_THAT(error_of_load(), HasSubstr("that others can read"));
  }
}

TEST_F(PortKeysTest, WhatIsMissingIsNamed) {
  options_.trusted.path.clear();
  EXPECT_THAT(error_of_load(), HasSubstr("ssl.clientAuth=none"));
  options_.peer_certificate = config::PeerCertificate::kNone;
  EXPECT_EQ(error_of_load(), "");
  options_.checks_revocation = true;
  EXPECT_THAT(error_of_load(), HasSubstr("ssl.crlFile: is required"));
  options_.keys.path.clear();
  EXPECT_THAT(error_of_load(), HasSubstr("ssl.keyStore.location: is required"));
}

TEST_F(PortKeysTest, AWeakCertificateIsTakenForTheTimeOfMoving) {
  const KeyStore old = make_certificate({.common_name = "old", .is_weak = true}, &authority_);
  options_.keys.path = write("keys.pem", pem_of(old));
  EXPECT_THAT(error_of_load(), HasSubstr("ssl.weakCertificates=true accepts it"));
  options_.takes_weak_certificates = true;
  EXPECT_EQ(error_of_load(), "");
}

TEST_F(PortKeysTest, TheEndOfTheFirstCertificateIsKnown) {
  const KeyStore brief = make_certificate({.common_name = "brief", .ends_in_s = 60}, &authority_);
  options_.keys.path = write("keys.pem", pem_of(brief));
  const auto keys = PortKeys::load(options_, "ssl.");
  ASSERT_TRUE(keys) << keys.error().text();
  EXPECT_NEAR(static_cast<double>((*keys)->expiry().certificate_s),
              static_cast<double>(time(nullptr) + 60), 5);
  EXPECT_EQ((*keys)->expiry().list_s, 0);
}

TEST_F(PortKeysTest, TheEndOfTheFirstRevocationListIsKnown) {
  const KeyStore other = make_certificate({.common_name = "other CA"});
  const auto list_of = [](const KeyStore& authority, int64_t ends_in_s) {
    return pem_of(*make_revocation_list(authority, {.ends_in_s = ends_in_s}));
  };
  options_.checks_revocation = true;
  // The CA has replaced its first list.
  options_.revocation_file = write(
      "revoked.pem", list_of(authority_, 60) + list_of(authority_, 3'000) + list_of(other, 7'200));
  const auto keys = PortKeys::load(options_, "ssl.");
  ASSERT_TRUE(keys) << keys.error().text();
  const Expiry expiry = (*keys)->expiry();
  EXPECT_NEAR(static_cast<double>(expiry.list_s), static_cast<double>(time(nullptr) + 3'000), 5);
  EXPECT_NEAR(static_cast<double>(expiry.list_lifetime_s), 6'600, 5);
}

TEST_F(PortKeysTest, TheOwnCertificateFollowsStepsOfTheClock) {
  options_ = {};
  options_.authority_file = write("authority.pem", Authority::make().pem());
  const auto keys = PortKeys::load(options_, "ssl.").value();
  const std::time_t now_s = std::time(nullptr);
  const std::time_t ahead_s = now_s + int64_t{400} * 86'400;
  EXPECT_FALSE(keys->needs_renewal(now_s));
  EXPECT_TRUE(keys->needs_renewal(ahead_s));
  ASSERT_TRUE(keys->read(ahead_s));
  EXPECT_GT(keys->expiry().certificate_s, ahead_s);
  EXPECT_GT(keys->expiry().valid_from_s, now_s);
  EXPECT_TRUE(keys->needs_renewal(now_s));
  ASSERT_TRUE(keys->read(now_s));
  EXPECT_LT(keys->expiry().valid_from_s, now_s);
  EXPECT_FALSE(keys->needs_renewal(now_s - 1));
}

TEST_F(PortKeysTest, RevocationsAndReloadsApplyToTheNextHandshake) {
  const Authority first = Authority::make();
  options_ = {};
  options_.authority_file = write("authority.pem", first.pem());
  const auto keys = PortKeys::load(options_, "ssl.").value();
  const std::time_t made_s = std::time(nullptr);
  const KeyStore tablet = *first.sign_client("tablet", 1, made_s);
  const ContextPtr context =
      *make_context({.keys = &tablet, .peer = config::PeerCertificate::kNone});
  const auto verdict = [&] {
    Session server(*keys->context());
    Session client(*context, "localhost");
    std::string unused;
    client.receive({}, unused);
    while (!client.output().empty()) {
      server.receive(std::exchange(client.output(), {}), unused);
      client.receive(std::exchange(server.output(), {}), unused);
    }
    return server.is_established() ? "accepted" : server.error();
  };
  EXPECT_EQ(verdict(), "accepted");
  keys->withdraw({.made_until_s = {{"tablet", made_s}}});
  EXPECT_EQ(verdict(), "certificate revoked");
  keys->withdraw({});
  EXPECT_EQ(verdict(), "accepted");
  write("authority.pem", Authority::make().pem());
  ASSERT_TRUE(keys->read());
  EXPECT_EQ(verdict(), "unable to get local issuer certificate");
}

TEST_F(PortKeysTest, AFileWithoutARevocationListIsRefused) {
  options_.checks_revocation = true;
  options_.revocation_file = options_.trusted.path;
  EXPECT_THAT(error_of_load(), HasSubstr("ssl.crlFile: "));
  EXPECT_THAT(error_of_load(), HasSubstr("holds no revocation list"));
}

}  // namespace
}  // namespace topod::tls
