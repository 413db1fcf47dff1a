#include "server/tls/session.h"

#include <gmock/gmock.h>

#include <optional>
#include <string>
#include <vector>

#include "server/tls/context.h"
#include "server/tls/self_signed.h"
#include "server/tls/subject.h"
#include "tests/unit/tls/certificates.h"

namespace topod::tls {
namespace {

using ::testing::HasSubstr;
using Status = Session::Status;

constexpr size_t kRecordHeaderBytes = 5;

// The lengths of the records in what a session has sent.
std::vector<size_t> records_in(std::string_view wire) {
  std::vector<size_t> lengths;
  while (!wire.empty()) {
    const size_t length =
        static_cast<uint8_t>(wire[3]) * size_t{256} + static_cast<uint8_t>(wire[4]);
    lengths.push_back(length);
    wire.remove_prefix(kRecordHeaderBytes + length);
  }
  return lengths;
}

std::string frame(size_t length) {
  std::string bytes = {'\0', '\0', static_cast<char>(length >> 8), static_cast<char>(length)};
  return bytes + std::string(length, 'x');
}

class TlsSession : public ::testing::Test {
 protected:
  TlsSession()
      : authority_(make_certificate({.common_name = "authority"})),
        trusted_(trust(authority_)),
        server_keys_(make_certificate(
            {.common_name = "server", .alternative_names = "DNS:zk1.example.com,IP:127.0.0.1"},
            &authority_)),
        client_keys_(make_certificate({.common_name = "tablet 1"}, &authority_)) {
    server_options_ = {.keys = &server_keys_, .trusted = &trusted_};
    client_options_ = {.keys = &client_keys_, .trusted = &trusted_};
  }

  // Both ends until nothing is under way. The statuses are those of their last bytes.
  void connect(const std::string& host = "zk1.example.com") {
    auto server = make_context(server_options_);
    auto client = make_context(client_options_);
    ASSERT_TRUE(server) << server.error();
    ASSERT_TRUE(client) << client.error();
    server_context_ = std::move(*server);
    client_context_ = std::move(*client);
    server_.emplace(*server_context_);
    client_.emplace(*client_context_, host);
    std::string unused;
    client_status_ = client_->receive({}, unused);
    exchange();
  }
  void exchange() {
    while (!client_->output().empty() || !server_->output().empty()) {
      const std::string to_server = std::exchange(client_->output(), {});
      if (!to_server.empty()) server_status_ = server_->receive(to_server, at_server_);
      const std::string to_client = std::exchange(server_->output(), {});
      if (!to_client.empty()) client_status_ = client_->receive(to_client, at_client_);
    }
  }

  KeyStore authority_;
  TrustStore trusted_;
  KeyStore server_keys_;
  KeyStore client_keys_;
  ContextOptions server_options_;
  ContextOptions client_options_;
  ContextPtr server_context_;
  ContextPtr client_context_;
  std::optional<Session> server_;
  std::optional<Session> client_;
  Status server_status_ = Status::kOpen;
  Status client_status_ = Status::kOpen;
  std::string at_server_;
  std::string at_client_;
};

TEST_F(TlsSession, CarriesBytesBothWays) {
  connect();
  ASSERT_TRUE(server_->is_established() && client_->is_established());
  client_->send("question");
  server_->send("answer");
  exchange();
  EXPECT_EQ(at_server_, "question");
  EXPECT_EQ(at_client_, "answer");
  client_->close();
  exchange();
  EXPECT_EQ(server_status_, Status::kClosed);
}

TEST_F(TlsSession, SpeaksTheOldVersionToo) {
  client_options_.with_tls_1_3 = false;
  connect();
  client_->send("question");
  exchange();
  EXPECT_EQ(at_server_, "question");
}

TEST_F(TlsSession, TakesBytesOneByOne) {
  connect();
  client_->send("question");
  for (const char byte : std::exchange(client_->output(), {})) {
    EXPECT_EQ(server_->receive({&byte, 1}, at_server_), Status::kOpen);
  }
  EXPECT_EQ(at_server_, "question");
}

TEST_F(TlsSession, PutsOneFrameIntoARecord) {
  connect();
  const std::string frames = frame(10) + frame(0) + frame(300);
  server_->send_frames(frames);
  EXPECT_EQ(records_in(server_->output()).size(), 3u);
  server_->output().clear();

  // In pieces, too: a record may have less than a frame, never parts of two.
  connect();
  for (size_t i = 0; i < frames.size(); i += 7) server_->send_frames(frames.substr(i, 7));
  for (const size_t length : records_in(server_->output())) EXPECT_LE(length, 7u + 17);
  exchange();
  EXPECT_EQ(at_client_, frames);
}

TEST_F(TlsSession, KnowsWhoTheClientIs) {
  connect();
  const CertificatePtr certificate = server_->peer_certificate();
  ASSERT_NE(certificate, nullptr);
  EXPECT_EQ(subject_id(X509_get_subject_name(certificate.get())), "CN=tablet 1");
  EXPECT_EQ(server_->channel_binding(), client_->channel_binding());
}

TEST_F(TlsSession, ABindingBelongsToOneSession) {
  connect();
  const std::string first = server_->channel_binding();
  connect();
  EXPECT_NE(server_->channel_binding(), first);
}

TEST_F(TlsSession, RefusesAClientWithoutACertificate) {
  client_options_.keys = nullptr;
  connect();
  EXPECT_EQ(server_status_, Status::kFailed);
  EXPECT_THAT(server_->error(), HasSubstr("peer did not return a certificate"));
  EXPECT_EQ(client_status_, Status::kFailed);

  server_options_.peer = ContextOptions::PeerCertificate::kWanted;
  connect();
  EXPECT_TRUE(server_->is_established());
  EXPECT_EQ(server_->peer_certificate(), nullptr);
}

TEST_F(TlsSession, RefusesAClientOfAnotherAuthority) {
  const KeyStore other = make_certificate({.common_name = "other authority"});
  const KeyStore stranger = make_certificate({.common_name = "stranger"}, &other);
  client_options_.keys = &stranger;
  connect();
  EXPECT_EQ(server_status_, Status::kFailed);
  EXPECT_THAT(server_->error(), HasSubstr("unable to get local issuer certificate"));
}

TEST_F(TlsSession, RefusesACertificateThatHasEnded) {
  client_keys_ = make_certificate({.common_name = "late", .ends_in_s = -60}, &authority_);
  connect();
  EXPECT_THAT(server_->error(), HasSubstr("certificate has expired"));
}

TEST_F(TlsSession, TakesWeakCertificatesOnlyIfItIsTold) {
  client_keys_ = make_certificate({.common_name = "old", .is_weak = true}, &authority_);
  client_options_.with_weak_certificates = true;
  connect();
  EXPECT_TRUE(server_->has_refused_weakness()) << server_->error();
  server_options_.with_weak_certificates = true;
  connect();
  EXPECT_TRUE(server_->is_established()) << server_->error();
  EXPECT_FALSE(server_->has_refused_weakness());
}

TEST_F(TlsSession, AClientWantsTheRightServer) {
  connect("127.0.0.1");
  EXPECT_TRUE(client_->is_established());
  connect("zk2.example.com");
  EXPECT_EQ(client_status_, Status::kFailed);
  EXPECT_THAT(client_->error(), HasSubstr("hostname mismatch"));
}

TEST_F(TlsSession, WithoutAHostNamesAreLeftToTheCaller) {
  connect("");
  ASSERT_TRUE(client_->is_established());
  const CertificatePtr certificate = client_->peer_certificate();
  for (const char* host : {"zk1.example.com", "127.0.0.1"}) {
    EXPECT_TRUE(names_host(*certificate, host)) << host;
  }
  for (const char* host : {"zk2.example.com", "example.com", "127.0.0.2", "::1", "server"}) {
    EXPECT_FALSE(names_host(*certificate, host)) << host;
  }
}

TEST_F(TlsSession, TellsWhomAnotherContextWouldRefuse) {
  connect();
  EXPECT_EQ(server_->distrust(*server_context_), "");
  EXPECT_EQ(client_->distrust(*client_context_), "");
  const TrustStore others = trust(make_certificate({.common_name = "other authority"}));
  const ContextPtr later = *make_context({.keys = &server_keys_, .trusted = &others});
  EXPECT_THAT(server_->distrust(*later), HasSubstr("unable to get local issuer certificate"));
  EXPECT_THAT(client_->distrust(*later), HasSubstr("unable to get local issuer certificate"));
}

TEST_F(TlsSession, SendsNoRootFromTheTrustStore) {
  connect();
  // A server's list leaves out the client's own certificate.
  EXPECT_EQ(sk_X509_num(server_->peer_chain()), 0);
  EXPECT_EQ(sk_X509_num(client_->peer_chain()), 1);
}

TEST_F(TlsSession, SendsAnIntermediateFromTheTrustStore) {
  const KeyStore middle =
      make_certificate({.common_name = "middle", .is_authority = true}, &authority_);
  server_keys_ = make_certificate({.common_name = "zk1.example.com"}, &middle);
  TrustStore both = trust(authority_);
  both.certificates.push_back(std::move(trust(middle).certificates.front()));
  server_options_.trusted = &both;
  connect();
  EXPECT_TRUE(client_->is_established()) << client_->error();
}

// A client whose CA stands below the one that the server trusts.
class Revocation : public TlsSession {
 protected:
  Revocation()
      : below_(make_certificate({.common_name = "below", .is_authority = true}, &authority_)) {
    client_keys_ = make_certificate({.common_name = "tablet 1"}, &below_);
    X509_up_ref(below_.certificate.get());
    client_keys_.chain.emplace_back(below_.certificate.get());
    server_options_.revoked = &revoked_;
  }
  // Why the client is refused, now and when the server looks at its certificate again; empty: it
  // is not.
  std::string refusal(std::vector<RevocationListPtr> lists) {
    revoked_.lists = std::move(lists);
    connect();
    return server_->is_established() ? server_->distrust(*server_context_) : server_->error();
  }
  template <class... List>
  static std::vector<RevocationListPtr> lists(List... list) {
    std::vector<RevocationListPtr> all;
    (all.push_back(std::move(list)), ...);
    return all;
  }

  KeyStore below_;
  RevocationLists revoked_;
};

TEST_F(Revocation, NeedsTheListOfTheCaThatHasSignedTheCertificate) {
  EXPECT_EQ(refusal(lists(make_revocation_list(below_))), "");
  EXPECT_THAT(refusal(lists(make_revocation_list(authority_))), HasSubstr("unable to get"));
  EXPECT_THAT(refusal(lists(make_revocation_list(below_, {.revoked = {&client_keys_}}))),
              HasSubstr("certificate revoked"));
  EXPECT_THAT(refusal(lists(make_revocation_list(below_, {.ends_in_s = -60}))),
              HasSubstr("CRL has expired"));
}

TEST_F(Revocation, LooksAtTheListsAboveAsFarAsTheyAreThere) {
  EXPECT_EQ(refusal(lists(make_revocation_list(below_),
                          make_revocation_list(authority_, {.ends_in_s = -60}))),
            "");
  EXPECT_THAT(refusal(lists(make_revocation_list(below_),
                            make_revocation_list(authority_, {.revoked = {&below_}}))),
              HasSubstr("certificate revoked"));
}

TEST_F(Revocation, WorksWhereOnlyTheLowerCaIsTrusted) {
  const TrustStore lower = trust(below_);
  server_options_.trusted = &lower;
  EXPECT_EQ(refusal(lists(make_revocation_list(below_))), "");
  EXPECT_THAT(refusal(lists(make_revocation_list(below_, {.revoked = {&client_keys_}}))),
              HasSubstr("certificate revoked"));
}

TEST_F(Revocation, OfACertificateThatIsTrustedByItselfNeedsNoList) {
  const TrustStore itself = trust(client_keys_);
  server_options_.trusted = &itself;
  EXPECT_EQ(refusal(lists(make_revocation_list(authority_))), "");
}

TEST_F(TlsSession, AKeyThatNobodyVouchesForEncryptsAllTheSame) {
  const KeyStore own = make_self_signed("server 1");
  server_options_ =
      client_options_ = {.keys = &own, .peer = ContextOptions::PeerCertificate::kNone};
  connect("");
  ASSERT_TRUE(server_->is_established() && client_->is_established());
  EXPECT_EQ(server_->channel_binding(), client_->channel_binding());
  EXPECT_EQ(server_->distrust(*server_context_), "");
}

TEST_F(TlsSession, FailsOnWhatIsNoTls) {
  connect();
  Session fresh(*server_context_);
  std::string plaintext;
  EXPECT_EQ(fresh.receive(std::string(44, '\0'), plaintext), Status::kFailed);
  EXPECT_FALSE(fresh.error().empty());
  EXPECT_TRUE(plaintext.empty());
  EXPECT_EQ(fresh.receive("more", plaintext), Status::kFailed);
}

}  // namespace
}  // namespace topod::tls
