#include "server/http/tokens.h"

#include <gmock/gmock.h>

#include <filesystem>
#include <fstream>

#include "tests/unit/storage/temporary_folder.h"

namespace topod::http {
namespace {

using testing::HasSubstr;

class HttpTokensTest : public testing::Test {
 protected:
  HttpTokensTest() { write("first\n\n second \r\n"); }

  void write(const std::string& text) {
    // Under another name first, so that it is another file even if nothing but bytes differ.
    std::ofstream(path_ + ".new", std::ios::binary) << text;
    std::filesystem::permissions(path_ + ".new", std::filesystem::perms::owner_read);
    std::filesystem::rename(path_ + ".new", path_);
  }

  storage::TemporaryFolder directory_;
  std::string path_ = directory_ / "tokens";
};

TEST_F(HttpTokensTest, ATokenIsTakenAsBearerOrAsAnybodysPassword) {
  const auto tokens = Tokens::load(path_);
  ASSERT_TRUE(tokens) << tokens.error().text();
  for (const char* right : {"Bearer first", "bearer  second", "Basic YW55Om5vYm9keTpmaXJzdA==",
                            "Basic cHJvbTpmaXJzdA==", "basic OnNlY29uZA=="}) {
    const bool is_password_with_colon = std::string(right).starts_with("Basic YW55");
    EXPECT_EQ((*tokens)->accept(right), !is_password_with_colon) << right;
  }
  for (const char* wrong :
       {"", "Bearer", "Bearer ", "Bearer firs", "Bearer first second", "first", "Digest first",
        "Basic", "Basic first", "Basic Zmlyc3Q=", "Basic ====", "Basic cHJvbTo="}) {
    EXPECT_FALSE((*tokens)->accept(wrong)) << wrong;
  }
}

TEST_F(HttpTokensTest, AnotherFileHasOtherTokens) {
  const auto tokens = Tokens::load(path_);
  ASSERT_TRUE(tokens) << tokens.error().text();
  write("third");
  EXPECT_TRUE((*tokens)->read());
  EXPECT_TRUE((*tokens)->accept("Bearer third"));
  EXPECT_FALSE((*tokens)->accept("Bearer first"));
}

TEST_F(HttpTokensTest, AFileThatOthersCanReadIsRefusedAndTheOldTokensStay) {
  const auto tokens = Tokens::load(path_);
  ASSERT_TRUE(tokens) << tokens.error().text();
  write("third");
  std::filesystem::permissions(path_, std::filesystem::perms::others_read,
                               std::filesystem::perm_options::add);
  const auto refreshed = (*tokens)->read();
  ASSERT_FALSE(refreshed);
  EXPECT_THAT(refreshed.error().text(), HasSubstr("that others can read"));
  EXPECT_TRUE((*tokens)->accept("Bearer first"));
  EXPECT_FALSE((*tokens)->accept("Bearer third"));
  EXPECT_FALSE(Tokens::load(path_));
  EXPECT_THAT(Tokens::load(directory_ / "none").error().text(), HasSubstr("cannot be read"));
}

}  // namespace
}  // namespace topod::http
