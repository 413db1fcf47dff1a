#include "server/sasl/digest_md5.h"

#include <gmock/gmock.h>

#include <fstream>
#include <string>

#include "server/sasl/login.h"
#include "server/sasl/passwords.h"

namespace topod::sasl {
namespace {

using ::testing::HasSubstr;

std::string from_hex(const std::string& digits) {
  std::string bytes;
  for (size_t i = 0; i < digits.size(); i += 2) {
    bytes += static_cast<char>(std::stoi(digits.substr(i, 2), nullptr, 16));
  }
  return bytes;
}

std::string why_refused(const DigestMd5& login, std::string_view response,
                        const Passwords& passwords) {
  const auto accepted = login.check(response, passwords);
  return accepted ? "accepted" : accepted.error();
}

// The example of RFC 2831, chapter 4.
constexpr std::string_view kRealmOfRfc = "elwood.innosoft.com";
constexpr std::string_view kResponseOfRfc =
    "charset=utf-8,username=\"chris\",realm=\"elwood.innosoft.com\",nonce=\"OA6MG9tEQGm2hh\","
    "nc=00000001,cnonce=\"OA6MHXh6VqTrRk\",digest-uri=\"imap/elwood.innosoft.com\","
    "response=d388dad90d4bbd760a152321f2143af7,qop=auth";

TEST(DigestMd5, ComputesTheExampleOfTheStandard) {
  const Passwords passwords = {{"chris", digest_of("chris", "secret", kRealmOfRfc)}};
  const DigestMd5 login("OA6MG9tEQGm2hh", std::string(kRealmOfRfc));
  const auto accepted = login.check(kResponseOfRfc, passwords);
  ASSERT_TRUE(accepted) << accepted.error();
  EXPECT_EQ(accepted->user, "chris");
  EXPECT_EQ(accepted->token, "rspauth=ea40f60335c427b5527b84dbabcdfffd");
}

TEST(DigestMd5, KnowsJavasClients) {
  const DigestMd5 login("c2FtcGxl");
  std::ifstream lines(JAVA_LOGINS);
  std::string user;
  std::string password;
  std::string response;
  int count = 0;
  for (; lines >> user >> password >> response; ++count) {
    const std::string name = from_hex(user);
    const auto accepted =
        login.check(from_hex(response), {{name, digest_of(name, from_hex(password))}});
    ASSERT_TRUE(accepted) << accepted.error() << ": " << from_hex(response);
    EXPECT_EQ(accepted->user, name);
    EXPECT_EQ(why_refused(login, from_hex(response), {{name, digest_of(name, "another")}}),
              "the password is wrong");
  }
  EXPECT_EQ(count, 60);
}

TEST(DigestMd5, RefusesWhatIsNotForThisLogin) {
  const Passwords passwords = {{"chris", digest_of("chris", "secret", kRealmOfRfc)}};
  const DigestMd5 login("OA6MG9tEQGm2hh", std::string(kRealmOfRfc));
  const auto why = [&](std::string_view from, std::string_view to) {
    std::string response(kResponseOfRfc);
    response.replace(response.find(from), from.size(), to);
    return why_refused(login, response, passwords);
  };
  EXPECT_THAT(why("OA6MG9tEQGm2hh", "replayed"), HasSubstr("another challenge"));
  EXPECT_THAT(why("realm=\"elwood", "realm=\"other"), HasSubstr("another realm"));
  EXPECT_THAT(why("nc=00000001", "nc=00000002"), HasSubstr("used before"));
  EXPECT_THAT(why("qop=auth", "qop=auth-conf"), HasSubstr("a protection other than auth"));
  EXPECT_THAT(why("qop=auth", "authzid=\"super\""), HasSubstr("as another user"));
  EXPECT_THAT(why("chris", "nobody"), HasSubstr("no such user"));
  EXPECT_THAT(why("nonce=", "once="), HasSubstr("has no nonce"));
  EXPECT_THAT(why("\"chris\"", "\"chris"), HasSubstr("cannot be read"));
  EXPECT_THAT(why_refused(login, std::string(10'000, 'x'), passwords), HasSubstr("too long"));
}

// As libsasl2 does: RFC 2831, 2.2.
TEST(Login, WhoAnswersTheChallengeOfAnEarlierLoginGetsAnotherOne) {
  const auto credentials = std::make_shared<Credentials>();
  credentials->passwords = {{"chris", digest_of("chris", "secret")}};
  Login login(credentials, "fresh");
  const auto reply = login.take(kResponseOfRfc);
  ASSERT_TRUE(reply) << reply.error();
  EXPECT_THAT(*reply->token, HasSubstr("nonce=\"fresh\""));
  EXPECT_EQ(reply->user, "");
  EXPECT_FALSE(login.take(kResponseOfRfc));
  EXPECT_FALSE(Login(credentials, "fresh").take("neither"));
}

TEST(Passwords, AreReadFromLines) {
  const auto passwords =
      parse_passwords("# who may log in\r\nbob:s3:cret \n\n \t\n # and\nalice:{md5}" +
                      std::string(32, '0') + " \t\n");
  ASSERT_TRUE(passwords) << passwords.error();
  // A password in clear may end with a blank.
  EXPECT_EQ(passwords->at("bob"), digest_of("bob", "s3:cret "));
  EXPECT_EQ(passwords->at("alice"), Md5{});
}

TEST(Passwords, AWrongLineIsNamedAndNotShown) {
  const auto why = [](std::string_view text) {
    const auto passwords = parse_passwords(text);
    return passwords ? std::string("nothing") : passwords.error();
  };
  EXPECT_EQ(why("a:b\ns3cret"), "line 2: expected user:password");
  EXPECT_EQ(why("a:"), "line 1: the password is empty");
  EXPECT_EQ(why("a:{md5}12"), "line 1: {md5} is not followed by 32 hexadecimal digits");
  EXPECT_EQ(why("a:b\na:c"), "line 2: this user is listed twice");
}

}  // namespace
}  // namespace topod::sasl
