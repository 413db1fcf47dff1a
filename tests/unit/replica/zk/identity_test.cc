// Who a client is: what it has proved before its first request, and by requests.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "proto/leader_move.h"
#include "tests/unit/proto/encode.h"
#include "tests/unit/replica/replica_driver.h"

namespace topod::replica {
namespace {

using testing::ElementsAre;

ReplicaConfig requiring(const std::string& scheme) {
  ReplicaConfig config = ReplicaDriver::default_config();
  config.required_schemes = {scheme};
  return config;
}

// A client with a certificate, connected.
ConnectionId connect_proved(ReplicaDriver& driver, std::vector<state::AuthId> ids) {
  const ConnectionId client = driver.open();
  driver.replica().client_proved(client, std::move(ids));
  driver.send_connect(client, 0, {});
  driver.flush();
  EXPECT_TRUE(driver.next_connect_response(client));
  return client;
}

TEST(Identity, OfACertificateCountsForTheSchemesThatAreEnforced) {
  ReplicaDriver driver(requiring("x509"));
  const ConnectionId client = connect_proved(driver, {{"x509", "CN=alice"}});
  driver.exists(client, 1, "/");
  EXPECT_THAT(driver.xids(client), ElementsAre(1));
  const ConnectionId nobody = driver.connect();
  driver.exists(nobody, 1, "/");
  EXPECT_EQ(driver.next_reply(nobody)->error, ErrorCode::kSessionClosedRequireAuth);
}

TEST(Identity, OfACertificateCanBeSuper) {
  ReplicaDriver driver;
  const ConnectionId client = connect_proved(driver, {{"x509", "CN=root"}, {"super", ""}});
  EXPECT_TRUE(driver.replica().clients().find(client)->is_super);
}

TEST(Identity, ThatIsTooLongIsNotServed) {
  ReplicaDriver driver;
  const ConnectionId client = driver.open();
  driver.replica().client_proved(client, {{"x509", std::string(100'000, 'x')}});
  driver.send_connect(client, 0, {});
  driver.flush();
  EXPECT_FALSE(driver.next_connect_response(client));
  EXPECT_EQ(driver.closed(client), CloseReason::kAuthenticationFailed);
}

TEST(Identity, OfARestrictedCertificateLogsNoWriteEvenIfItIsSuper) {
  for (const bool has_local_sessions : {false, true}) {
    ReplicaConfig config = ReplicaDriver::default_config();
    config.local_sessions = config.local_sessions_upgrade = has_local_sessions;
    ReplicaDriver driver(config);
    const ConnectionId client =
        connect_proved(driver, {{"super", ""}, {"restricted", "read-only"}});
    const Zxid before = driver.replica().state().applied;
    const auto error_of = [&](OpCode op, const std::string& body) {
      driver.request(client, 1, op, body);
      driver.flush();
      return driver.next_reply(client).value().error;
    };
    for (int32_t number = -20; number < 200; ++number) {
      const auto op = static_cast<OpCode>(number);
      if (!is_write(op) || op == OpCode::kCloseSession) continue;
      EXPECT_EQ(error_of(op, {}), ErrorCode::kNoAuth) << number;
    }
    EXPECT_EQ(error_of(OpCode::kReconfig, encode(LeaderMoveRequest{})), ErrorCode::kNoAuth);
    EXPECT_EQ(error_of(OpCode::kReconfig, encode(LeaderMoveRequest{.is_query = true})),
              ErrorCode::kOk);
    driver.exists(client, 2, "/", true);
    EXPECT_EQ(driver.next_reply(client).value().error, ErrorCode::kOk);
    EXPECT_EQ(driver.replica().state().applied, before);
    EXPECT_EQ(error_of(OpCode::kCloseSession, {}), ErrorCode::kOk);
  }
}

TEST(Identity, OfARestrictedCertificateResumesNoSessionThatOwnsAZnode) {
  for (const bool owns : {false, true}) {
    ReplicaDriver driver;
    const ConnectionId owner = driver.connect();
    if (owns) driver.create(owner, 1, "/lock", CreateMode::kEphemeral);
    driver.flush();
    const std::string password = driver.password(owner);
    const ConnectionId reader = driver.open();
    driver.replica().client_proved(reader, {{"restricted", "backup"}});
    driver.send_connect(reader, driver.session(owner).value(), password);
    driver.flush();
    EXPECT_EQ(driver.closed(reader), owns ? CloseReason::kSessionRefused : CloseReason::kNone);
    EXPECT_EQ(driver.closed(owner), owns ? CloseReason::kNone : CloseReason::kSessionMoved);
  }
}

// ---- logins by SASL ---------------------------------------------------------------------------

class Login : public testing::Test {
 protected:
  explicit Login(const ReplicaConfig& config = with_sasl()) : driver(config) {}

  static ReplicaConfig with_sasl() {
    ReplicaConfig config = ReplicaDriver::default_config();
    config.serves_sasl = true;
    return config;
  }
  void send_token(int32_t xid, const std::string& token) {
    std::string body;
    JuteWriter(body).write_buffer(token);
    driver.request(client, xid, OpCode::kSasl, body);
  }
  void answer(LoginAnswer answer) {
    answer.connection = client;
    driver.replica().login_answered(std::move(answer), driver.now());
    driver.jump(0);
  }
  // What a client gets that is refused: without the null token Java's never gives up.
  static std::string refusal(ErrorCode error) {
    std::string bytes;
    JuteWriter out(bytes);
    ReplyHeader{1, 0, error}.write(out);
    out.write_null();
    return bytes;
  }

  ReplicaDriver driver;
  ConnectionId client = driver.connect();
};

TEST_F(Login, IsCheckedElsewhereAndAnsweredInTheOrderOfTheRequests) {
  driver.create(client, 1, "/a");
  send_token(2, "who I am");
  driver.exists(client, 3, "/a");
  driver.create(client, 4, "/b");
  EXPECT_THAT(driver.logins, testing::IsEmpty());  // the request before it is not answered yet
  driver.flush();
  EXPECT_THAT(driver.xids(client), ElementsAre(1));
  ASSERT_EQ(driver.logins.size(), 1U);
  EXPECT_EQ(driver.logins[0].connection, client);
  EXPECT_EQ(driver.logins[0].token, "who I am");
  answer({.token = "prove it"});
  driver.flush();
  EXPECT_THAT(driver.xids(client), ElementsAre(2, 3, 4));
}

TEST_F(Login, GivesItsIdentityToTheRequestsBehindIt) {
  send_token(1, "token");
  driver.request(client, 2, OpCode::kWhoAmI);
  answer({.ids = {{"sasl", "bob"}}});
  EXPECT_THAT(driver.xids(client), ElementsAre(1, 2));
  EXPECT_EQ(driver.replica().clients().find(client)->ids.back(), (state::AuthId{"sasl", "bob"}));
}

TEST_F(Login, ThatFailsIsAnsweredWithANullTokenThenClosed) {
  send_token(1, "token");
  driver.exists(client, 2, "/");
  answer({.token = "never sent", .refusal = "the password is wrong"});
  EXPECT_EQ(driver.next_frame(client), refusal(ErrorCode::kAuthFailed));
  EXPECT_EQ(driver.next_frame(client), std::nullopt);
  EXPECT_EQ(driver.closed(client), CloseReason::kAuthenticationFailed);
}

TEST_F(Login, MayBeAnsweredAfterItsClientHasGone) {
  send_token(1, "token");
  driver.drop(client);
  driver.replica().login_answered({.connection = client}, driver.now());
  EXPECT_EQ(driver.replica().clients().find(client), nullptr);
}

TEST_F(Login, WithoutATokenIsAnsweredHere) {
  driver.request(client, 1, OpCode::kSasl, "xy");
  EXPECT_EQ(driver.next_reply(client)->error, ErrorCode::kMarshallingError);
  EXPECT_THAT(driver.logins, testing::IsEmpty());
}

class ToleratedLogin : public Login {
 protected:
  static ReplicaConfig config() {
    ReplicaConfig config = with_sasl();
    config.keeps_failed_sasl_clients = true;
    return config;
  }
  ToleratedLogin() : Login(config()) {}
};

TEST_F(ToleratedLogin, ThatFailsLeavesTheClientWithoutIdentity) {
  send_token(1, "token");
  driver.exists(client, 2, "/");
  answer({.refusal = "the password is wrong"});
  EXPECT_EQ(driver.next_frame(client), refusal(ErrorCode::kOk));
  EXPECT_THAT(driver.xids(client), ElementsAre(2));
  EXPECT_EQ(driver.replica().clients().find(client)->ids.size(), 1U);
}

TEST_F(ToleratedLogin, ThatFailsAgainEndsTheConnection) {
  for (int32_t xid = 1; xid <= 2; ++xid) {
    EXPECT_EQ(driver.closed(client), CloseReason::kNone);
    send_token(xid, "token");
    answer({.refusal = "the password is wrong"});
  }
  EXPECT_EQ(driver.closed(client), CloseReason::kAuthenticationFailed);
}

class RequiredLogin : public Login {
 protected:
  static ReplicaConfig config() {
    ReplicaConfig config = with_sasl();
    config.keeps_failed_sasl_clients = true;
    config.required_schemes = {"sasl"};
    return config;
  }
  RequiredLogin() : Login(config()) {}
};

TEST_F(RequiredLogin, ThatFailsEndsTheConnectionWhateverIsTolerated) {
  send_token(1, "token");
  answer({.refusal = "the password is wrong"});
  EXPECT_EQ(driver.next_frame(client), refusal(ErrorCode::kSessionClosedRequireAuth));
  EXPECT_EQ(driver.closed(client), CloseReason::kAuthenticationFailed);
}

TEST_F(RequiredLogin, LetsItsClientDoWhatItAsks) {
  send_token(1, "token");
  driver.create(client, 2, "/a");
  answer({.ids = {{"sasl", "bob"}}});
  driver.flush();
  EXPECT_THAT(driver.xids(client), ElementsAre(1, 2));
}

}  // namespace
}  // namespace topod::replica
