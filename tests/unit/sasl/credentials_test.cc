#include "server/sasl/credentials.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "server/sasl/login.h"

namespace topod::sasl {
namespace {

using ::testing::HasSubstr;
using ::testing::SizeIs;

constexpr const char* kHash = "Jq7wMyA/w2Vd5WIDAKdu4OIIFEQ=";

class CredentialsTest : public ::testing::Test {
 protected:
  CredentialsTest() {
    std::string name = (std::filesystem::temp_directory_path() / "credentials-XXXXXX").string();
    folder_ = mkdtemp(name.data());
  }
  ~CredentialsTest() override { std::filesystem::remove_all(folder_); }

  // The path of a file that nobody else can read.
  std::string write(const std::string& name, const std::string& text) {
    const std::filesystem::path path = folder_ / name;
    std::ofstream(path) << text;
    std::filesystem::permissions(path, std::filesystem::perms::owner_all);
    return path.string();
  }
  std::string why() {
    const auto read = read_credentials(config_);
    return read ? "nothing is wrong" : read.error().what;
  }

  std::filesystem::path folder_;
  config::Config config_;
};

TEST_F(CredentialsTest, WithoutFilesEverybodyIsBelievedAndNobodyLogsIn) {
  const auto read = read_credentials(config_);
  ASSERT_TRUE(read);
  EXPECT_FALSE(read->digest_users);
  EXPECT_THAT(read->passwords, SizeIs(0));
  EXPECT_EQ(read->kerberos, nullptr);
}

TEST_F(CredentialsTest, PasswordsComeFromBothFilesAndOursWin) {
  config_.sasl_password_file = write("passwords", "bob:ours\n");
  config_.jaas_file = write("jaas",
                            "Server { a.DigestLoginModule required user_bob=\"theirs\" "
                            "user_alice=\"theirs\"; };");
  const auto read = read_credentials(config_);
  ASSERT_TRUE(read) << read.error().what;
  EXPECT_EQ(read->passwords, (Passwords{{"bob", digest_of("bob", "ours")},
                                        {"alice", digest_of("alice", "theirs")}}));
}

TEST_F(CredentialsTest, AnErrorNamesTheKeyTheFileAndTheLine) {
  config_.digest_users_file = write("users", std::string("# u:p\nu:") + kHash + "\nv:secret\n");
  EXPECT_THAT(why(), HasSubstr("digestUsersFile: " + config_.digest_users_file + ": line 3: "));
  EXPECT_THAT(why(), Not(HasSubstr("secret")));
  config_.digest_users_file = "/nowhere";
  EXPECT_THAT(why(), HasSubstr("cannot be read: No such file"));
  config_ = {};
  config_.jaas_file = write("jaas", "Client { a.b required; };");
  EXPECT_THAT(why(), HasSubstr("the file has no section Server"));
  config_ = {};
  config_.sasl_keytab = write("keytab", "");
  EXPECT_THAT(why(), HasSubstr("saslKeytab: "));
}

TEST_F(CredentialsTest, AFileThatOthersCanReadIsRefused) {
  config_.sasl_password_file = write("passwords", "bob:ours\n");
  std::filesystem::permissions(config_.sasl_password_file, std::filesystem::perms::others_read,
                               std::filesystem::perm_options::add);
  EXPECT_THAT(why(), HasSubstr("chmod o="));
}

TEST(DigestUsers, AreLinesAsOfSuperDigest) {
  const std::string line = std::string("u:") + kHash;
  const auto users = parse_digest_users("# who\n\n  " + line + " \r\n", "SHA1");
  ASSERT_TRUE(users) << users.error();
  EXPECT_EQ(*users, DigestUsers{line});
  // Hashes of another algorithm would match nobody.
  EXPECT_FALSE(parse_digest_users(line, "SHA-256"));
  EXPECT_FALSE(parse_digest_users("u", "SHA1"));
}

TEST(KerberosNames, AreShortenedAsConfiguredAndNeverAmbiguous) {
  const auto user = [](std::string_view principal, bool drop_host, bool drop_realm) {
    return kerberos_user(principal, "R", {drop_host, drop_realm}).value_or("refused");
  };
  EXPECT_EQ(user("alice/host@R", false, false), "alice/host@R");
  EXPECT_EQ(user("alice/host@R", true, false), "alice@R");
  EXPECT_EQ(user("alice/host@R", false, true), "alice/host");
  EXPECT_EQ(user("alice/host@R", true, true), "alice");
  EXPECT_EQ(user("alice@R", true, true), "alice");
  for (const char* principal : {"alice@OTHER", "alice", "@R", "/host@R", "a/b/c@R", "a\\@b@R", "",
                                "alice@R@R", "alice\\/x@R"}) {
    EXPECT_EQ(user(principal, true, true), "refused") << principal;
  }
}

TEST(Login, ItsFirstTokenTellsTheMechanism) {
  const auto credentials = std::make_shared<Credentials>();
  const auto why = [&](std::string_view token) {
    const auto reply = Login(credentials, "nonce").take(token);
    return reply ? "accepted" : reply.error();
  };
  EXPECT_THAT(why(""), HasSubstr("no user has a password"));
  EXPECT_THAT(why("\x60"), HasSubstr("there is no keytab"));
  EXPECT_THAT(why("PLAIN"), HasSubstr("neither DIGEST-MD5 nor GSSAPI"));
  credentials->passwords = {{"bob", digest_of("bob", "secret")}};
  Login login(credentials, "nonce");
  const auto challenge = login.take("");
  ASSERT_TRUE(challenge);
  EXPECT_THAT(challenge->token.value(), HasSubstr("nonce=\"nonce\""));
  EXPECT_EQ(challenge->user, "");
  EXPECT_FALSE(login.take("nonsense"));
}

}  // namespace
}  // namespace topod::sasl
