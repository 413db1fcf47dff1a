#include "server/tls/chain_cache.h"

#include <gmock/gmock.h>

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "server/tls/context.h"
#include "server/tls/session.h"
#include "tests/unit/tls/certificates.h"

namespace topod::tls {
namespace {

// The parameter says whether TLS 1.3 is used.
class CachedChains : public ::testing::TestWithParam<bool> {
 protected:
  CachedChains() { load(); }

  // Makes the server's context, with the test's clock and a count of full verifications.
  void load(const RevocationLists* revoked = nullptr,
            config::PeerCertificate peer = config::PeerCertificate::kNeeded) {
    context_ = *make_context(
        {.keys = &server_keys_, .trusted = &trusted_, .peer = peer, .revoked = revoked});
    const auto verify = [](X509_STORE_CTX* check, void* self) {
      auto& test = *static_cast<CachedChains*>(self);
      const int result = verify_chain(check, test.now_s_);
      if (X509_STORE_CTX_get0_chain(check) != nullptr) ++test.verifications_;
      return result;
    };
    SSL_CTX_set_cert_verify_callback(context_.get(), verify, this);
  }

  [[nodiscard]] ContextPtr client_context(const KeyStore* keys) const {
    return *make_context({.keys = keys, .trusted = &trusted_, .with_tls_1_3 = GetParam()});
  }

  // Returns the server's error, or nothing if it has accepted the client.
  std::string connect(SSL_CTX& context) {
    SSL_CTX_set1_groups_list(&context, "X25519:P-256");  // the host may prefer a slow group
    Session client(context, "server");
    server_.emplace(*context_);
    std::string unused;
    client.receive({}, unused);
    while (!client.output().empty()) {
      server_->receive(std::exchange(client.output(), {}), unused);
      client.receive(std::exchange(server_->output(), {}), unused);
    }
    EXPECT_EQ(server_->is_established(), server_->error().empty());
    EXPECT_FALSE(resume_public_keys()) << "the thread was left without algorithms";
    return server_->error();
  }
  std::string connect(const KeyStore& keys) { return connect(*client_context(&keys)); }

  [[nodiscard]] KeyStore client(Wanted wanted = {.common_name = "tablet"}) const {
    return make_certificate(wanted, &authority_);
  }

  KeyStore authority_ = make_certificate({.common_name = "authority"});
  TrustStore trusted_ = trust(authority_);
  KeyStore server_keys_ = make_certificate({.common_name = "server"}, &authority_);
  ContextPtr context_;
  std::optional<Session> server_;
  std::time_t now_s_ = std::time(nullptr);
  size_t verifications_ = 0;
};

INSTANTIATE_TEST_SUITE_P(Tls12And13, CachedChains, ::testing::Bool());

TEST_P(CachedChains, AChainIsVerifiedOnceInEachSecond) {
  const KeyStore keys = client();
  for (int i = 0; i < 3; ++i) EXPECT_EQ(connect(keys), "");
  EXPECT_EQ(verifications_, 1);
  ++now_s_;
  for (int i = 0; i < 3; ++i) EXPECT_EQ(connect(keys), "");
  EXPECT_EQ(verifications_, 2);
}

TEST_P(CachedChains, EachSessionGetsItsOwnCompleteChain) {
  const KeyStore middle = client({.common_name = "middle", .is_authority = true});
  std::vector<KeyStore> fleet;
  for (const char* type : {"P-256", "P-256", "RSA", "ED25519"}) {
    fleet.push_back(make_certificate({.common_name = "tablet", .key_type = type}, &middle));
    fleet.back().chain = trust(middle).certificates;
  }
  for (int round = 0; round < 2; ++round) {
    for (const KeyStore& keys : fleet) {
      ASSERT_EQ(connect(keys), "");
      EXPECT_EQ(X509_cmp(server_->peer_certificate().get(), keys.certificate.get()), 0);
      EXPECT_EQ(server_->distrust(*context_), "") << "this needs the intermediate's public key";
    }
  }
  EXPECT_EQ(verifications_, fleet.size());

  fleet.front().chain.clear();
  EXPECT_EQ(connect(fleet.front()), "unable to get local issuer certificate");
}

TEST_P(CachedChains, ACachedCertificateExpiresOnTime) {
  const KeyStore keys = client({.common_name = "tablet", .begins_in_s = -60, .ends_in_s = 600});
  std::tm end{};
  ASSERT_EQ(ASN1_TIME_to_tm(X509_get0_notAfter(keys.certificate.get()), &end), 1);
  now_s_ = timegm(&end) - 1;
  EXPECT_EQ(connect(keys), "");
  now_s_ += 2;
  EXPECT_EQ(connect(keys), "certificate has expired");
  EXPECT_EQ(connect(keys), "certificate has expired");
  EXPECT_EQ(X509_cmp(server_->peer_certificate().get(), keys.certificate.get()), 0);
  now_s_ -= 1'200;
  EXPECT_EQ(connect(keys), "certificate is not yet valid");
}

TEST_P(CachedChains, RevocationListsApplyToCachedChains) {
  const KeyStore keys = client();
  RevocationLists revoked;
  revoked.lists.push_back(make_revocation_list(authority_, {.ends_in_s = 600}));
  load(&revoked);
  EXPECT_EQ(connect(keys), "");
  now_s_ += 1'200;
  EXPECT_EQ(connect(keys), "CRL has expired");

  now_s_ -= 1'200;
  revoked.lists.front() = make_revocation_list(authority_, {.revoked = {&keys}});
  load(&revoked);
  EXPECT_EQ(connect(keys), "certificate revoked");
}

TEST_P(CachedChains, ACachedCertificateIsUselessWithoutItsPrivateKey) {
  KeyStore keys = client();
  ASSERT_EQ(connect(keys), "");
  // The client's own check passes, because its copy of the certificate has the other key in
  // memory. The copy keeps the encoding that it was parsed from, and sends that.
  const KeyStore other = client();
  keys.certificate.reset(X509_dup(keys.certificate.get()));
  ASSERT_EQ(EVP_PKEY_up_ref(other.key.get()), 1);
  keys.key.reset(other.key.get());
  EVP_PKEY* in_copy = X509_get0_pubkey(keys.certificate.get());
  unsigned char* point = nullptr;
  const size_t length = EVP_PKEY_get1_encoded_public_key(other.key.get(), &point);
  ASSERT_EQ(EVP_PKEY_set1_encoded_public_key(in_copy, point, length), 1);
  OPENSSL_free(point);

  EXPECT_EQ(connect(keys), "bad signature");
  EXPECT_EQ(verifications_, 1) << "the chain was the cached one";
}

TEST_P(CachedChains, AnotherSignatureOnTheSameContentIsRefused) {
  const KeyStore keys = client();
  ASSERT_EQ(connect(keys), "");
  const KeyStore impostor = make_certificate({.common_name = "authority"});
  ASSERT_GT(X509_sign(keys.certificate.get(), impostor.key.get(), nullptr), 0);
  EXPECT_EQ(connect(keys), "certificate signature failure");
  EXPECT_EQ(connect(keys), "certificate signature failure");
}

TEST_P(CachedChains, AWeakKeyIsStillNoticed) {
  const KeyStore keys = client({.common_name = "old", .is_weak = true});
  SSL_CTX_set_security_level(context_.get(), 2);
  const ContextPtr lenient = *make_context({.keys = &keys,
                                            .trusted = &trusted_,
                                            .with_tls_1_3 = GetParam(),
                                            .with_weak_certificates = true});
  EXPECT_NE(connect(*lenient), "");
  EXPECT_TRUE(server_->has_refused_weakness());
}

TEST_P(CachedChains, AClientMayStillSendNoCertificate) {
  load(nullptr, config::PeerCertificate::kWanted);
  EXPECT_EQ(connect(client()), "");
  EXPECT_EQ(connect(*client_context(nullptr)), "");
  EXPECT_EQ(server_->peer_certificate(), nullptr);
}

TEST_P(CachedChains, TheLeastRecentlyUsedChainMakesRoom) {
  const KeyStore oldest = client();
  const KeyStore recent = client();
  ASSERT_EQ(connect(oldest), "");
  ++now_s_;
  ASSERT_EQ(connect(recent), "");
  for (size_t i = 1; i < kCachedChainsMax; ++i) ASSERT_EQ(connect(client()), "");
  verifications_ = 0;
  EXPECT_EQ(connect(recent), "");
  EXPECT_EQ(verifications_, 0);
  --now_s_;
  EXPECT_EQ(connect(oldest), "");
  EXPECT_EQ(verifications_, 1);
}

TEST_P(CachedChains, ALongChainIsAcceptedButNotCached) {
  const KeyStore keys =
      client({.common_name = "tablet",
              .alternative_names = "DNS:" + std::string(kCachedChainBytesMax, 'x')});
  EXPECT_EQ(connect(keys), "");
  EXPECT_EQ(connect(keys), "");
  EXPECT_EQ(verifications_, 2);
}

TEST_P(CachedChains, AClientVerifiesEachServerName) {
  const KeyStore keys = client();
  const ContextPtr context = client_context(&keys);
  ASSERT_EQ(connect(*context), "");
  Session server(*context_);
  Session misled(*context, "other");
  std::string unused;
  misled.receive({}, unused);
  server.receive(misled.output(), unused);
  misled.receive(server.output(), unused);
  EXPECT_EQ(misled.verify_error(), X509_V_ERR_HOSTNAME_MISMATCH);
}

// TLS 1.2 sends the Certificate message in plain text, first in the client's second flight.
TEST_F(CachedChains, ADamagedCertificateMessageEndsOnlyItsHandshake) {
  const KeyStore keys = client();
  const ContextPtr context =
      *make_context({.keys = &keys, .trusted = &trusted_, .with_tls_1_3 = false});
  ASSERT_EQ(connect(*context), "");
  const auto certificate_bytes = static_cast<size_t>(i2d_X509(keys.certificate.get(), nullptr));
  constexpr size_t kHeaderBytes = 5 + 4;  // of the record and the message
  for (size_t place = kHeaderBytes; place < kHeaderBytes + certificate_bytes; ++place) {
    Session server(*context_);
    Session sender(*context, "server");
    std::string unused;
    sender.receive({}, unused);
    server.receive(std::exchange(sender.output(), {}), unused);
    sender.receive(server.output(), unused);
    sender.output().at(place) ^= 0x10;
    ASSERT_EQ(server.receive(sender.output(), unused), Session::Status::kFailed) << place;
    ASSERT_FALSE(resume_public_keys()) << place;
  }
  EXPECT_EQ(connect(*context), "");
}

}  // namespace
}  // namespace topod::tls
