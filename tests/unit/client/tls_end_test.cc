#include "tools/client/core/tls_end.h"

#include <gmock/gmock.h>

#include <optional>
#include <string>
#include <utility>

#include "server/tls/context.h"
#include "tests/unit/tls/certificates.h"

namespace topod::client {
namespace {

using ::testing::HasSubstr;
using tls::ContextOptions;
using tls::make_certificate;

// A server's end in memory, and ours.
class TlsEndTest : public ::testing::Test {
 protected:
  TlsEndTest()
      : authority_(make_certificate({.common_name = "authority"})),
        stranger_(make_certificate({.common_name = "stranger"})),
        trusted_(trust(authority_)),
        server_keys_(make_certificate(
            {.common_name = "server", .alternative_names = "DNS:topo1.example.com"}, &authority_)),
        own_keys_(make_certificate({.common_name = "operator"}, &authority_)) {
    server_options_ = {.keys = &server_keys_, .trusted = &trusted_};
    own_options_ = {.keys = &own_keys_, .trusted = &trusted_};
  }

  // Connects, sends "ping", and passes on all that the two say, as long as both want it.
  void connect(const std::string& host = "topo1.example.com") {
    server_context_ = tls::make_context(server_options_).value();
    own_context_ = tls::make_context(own_options_).value();
    server_.emplace(*server_context_);
    end_.emplace(*own_context_, TlsEnd::Facts{host, "ca.pem", own_options_.keys != nullptr});
    end_->send("ping");
    exchange();
  }
  void exchange() {
    while (!end_->output().empty() || !server_->output().empty()) {
      server_->receive(std::exchange(end_->output(), {}), at_server_);
      const std::string to_us = std::exchange(server_->output(), {});
      if (!to_us.empty()) goes_on_ = end_->receive(to_us, at_us_);
    }
  }
  void expect_refusal(const std::string& why) {
    EXPECT_FALSE(goes_on_);
    EXPECT_TRUE(end_->ending().is_refused);
    EXPECT_THAT(end_->ending().why, HasSubstr(why));
    EXPECT_EQ(at_server_, "");
  }

  tls::KeyStore authority_;
  tls::KeyStore stranger_;
  tls::TrustStore trusted_;
  tls::KeyStore server_keys_;
  tls::KeyStore own_keys_;
  ContextOptions server_options_;
  ContextOptions own_options_;
  tls::ContextPtr server_context_;
  tls::ContextPtr own_context_;
  std::optional<tls::Session> server_;
  std::optional<TlsEnd> end_;
  bool goes_on_ = true;
  std::string at_server_;
  std::string at_us_;
};

TEST_F(TlsEndTest, WhatIsSentBeforeTheHandshakeArrivesAfterIt) {
  connect();
  EXPECT_EQ(at_server_, "ping");
  EXPECT_FALSE(end_->has_answered());
  server_->send("pong");
  exchange();
  EXPECT_EQ(at_us_, "pong");
  EXPECT_TRUE(goes_on_ && end_->has_answered());
}

// It may wait for the same from us before it closes the connection.
TEST_F(TlsEndTest, NothingIsWaitedForWhenTheServerHasTakenLeave) {
  connect();
  server_->close();
  exchange();
  EXPECT_FALSE(goes_on_ || end_->has_failed());
  EXPECT_TRUE(end_->has_answered());
}

TEST_F(TlsEndTest, AServerOfAnotherCaIsRefused) {
  const tls::TrustStore others = trust(stranger_);
  own_options_.trusted = &others;
  connect();
  expect_refusal("is not signed by any CA in ca.pem");
}

TEST_F(TlsEndTest, AServerWithAnotherNameIsRefused) {
  connect("topo2.example.com");
  expect_refusal("is not valid for topo2.example.com");
}

TEST_F(TlsEndTest, AnAddressMustStandInTheCertificate) {
  connect("127.0.0.1");
  expect_refusal("is not valid for 127.0.0.1");
}

TEST_F(TlsEndTest, AnExpiredServerIsRefused) {
  server_keys_ = make_certificate({.common_name = "server",
                                   .alternative_names = "DNS:topo1.example.com",
                                   .begins_in_s = -100,
                                   .ends_in_s = -10},
                                  &authority_);
  connect();
  expect_refusal("has expired");
}

// Under TLS 1.3 we are through with the handshake when the server looks at our certificate.
TEST_F(TlsEndTest, SaysWhyTheServerDoesNotAcceptOurCertificate) {
  for (const bool with_tls_1_3 : {true, false}) {
    server_options_.with_tls_1_3 = with_tls_1_3;
    own_keys_ = make_certificate({.common_name = "operator"}, &stranger_);
    connect();
    expect_refusal("rejected the client certificate: it does not trust the CA that signed it");
    own_keys_ = make_certificate({.common_name = "operator", .begins_in_s = -100, .ends_in_s = -10},
                                 &authority_);
    connect();
    expect_refusal("rejected the client certificate: it has expired");
  }
}

TEST_F(TlsEndTest, SaysThatTheServerWantsACertificate) {
  own_options_.keys = nullptr;
  for (const bool with_tls_1_3 : {true, false}) {
    server_options_.with_tls_1_3 = with_tls_1_3;
    connect();
    expect_refusal("requires a client certificate");
  }
}

TEST_F(TlsEndTest, AServerWithoutTlsIsNoRefusal) {
  connect();
  end_.emplace(*own_context_, TlsEnd::Facts{"topo1.example.com", "ca.pem", true});
  EXPECT_THAT(end_->ending().why, HasSubstr("a plain-text port"));
  EXPECT_FALSE(end_->receive("Zookeeper version: 3.8", at_us_));
  EXPECT_THAT(end_->ending().why, HasSubstr("TLS handshake failed"));
  EXPECT_FALSE(end_->ending().is_refused);
}

TEST(WhyUnanswered, KnowsAServerThatSpeaksTls) {
  EXPECT_THAT(why_unanswered(std::string_view("\x15\x03\x03\x00\x02\x02\x28", 7)),
              HasSubstr("uses TLS"));
  EXPECT_THAT(why_unanswered(""), HasSubstr("a TLS port, give the CA"));
}

}  // namespace
}  // namespace topod::client
