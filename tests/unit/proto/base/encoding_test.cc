#include "proto/base/encoding.h"

#include <string>

#include <gmock/gmock.h>

namespace topod {
namespace {

using namespace std::string_literals;

TEST(Encoding, WhatEditorsPutAroundATextIsNoPartOfIt) {
  EXPECT_EQ(decoded_text("\xEF\xBB\xBF"
                         "a\r\nb\rc\n\n"),
            "a\nb\nc\n\n");
  EXPECT_EQ(decoded_text("caf\xC3\xA9"), "caf\xC3\xA9");
  EXPECT_EQ(decoded_text("\r"), "\n");
  EXPECT_EQ(decoded_text(""), "");
}

// As PowerShell writes what is sent into a file.
TEST(Encoding, Utf16IsReadWhereItsMarkStands) {
  const std::string text = "a\n\xC3\xA9\xE2\x82\xAC\xF0\x9F\x98\x80";  // up to four bytes
  EXPECT_EQ(decoded_text("\xFF\xFE"
                         "a\0\r\0\n\0\xE9\0\xAC\x20\x3D\xD8\x00\xDE"s),
            text);
  EXPECT_EQ(decoded_text("\xFE\xFF\0a\0\r\0\n\0\xE9\x20\xAC\xD8\x3D\xDE\x00"s), text);
  EXPECT_EQ(decoded_text("\xFF\xFE"), "");
  for (const std::string& damaged : {"\xFF\xFE"
                                     "a"s,
                                     "\xFF\xFE\x3D\xD8"s,
                                     "\xFF\xFE\x00\xDE"
                                     "a\0"s}) {
    const auto read = decoded_text(damaged);
    ASSERT_FALSE(read);
    EXPECT_THAT(read.error(), testing::HasSubstr("UTF-16, and damaged"));
  }
}

TEST(Encoding, AnotherEncodingIsNamed) {
  for (const std::string& bytes : {"1\0"s, "\0001"s, "a\0b\0c\0d\0\xAC\x20"s}) {
    const auto text = decoded_text(bytes);
    ASSERT_FALSE(text);
    EXPECT_EQ(text.error(), "it is saved as UTF-16: save it as UTF-8");
  }
  EXPECT_EQ(decoded_text("\xFF\xFE\0\0a\0\0\0"s).error(),
            "it is saved as UTF-32: save it as UTF-8");
}

// A secret of random bytes may have a zero near its beginning.
TEST(Encoding, AZeroAloneIsNoEncoding) {
  for (const std::string& bytes : {"\0"s, "\0\0"s, "a\0bcdefg"s, "\0abcdefg"s}) {
    EXPECT_EQ(other_encoding(bytes), "") << bytes.size();
  }
}

TEST(Encoding, WhatHasNoMarkMayBeNoText) {
  EXPECT_EQ(decoded_if_marked("0\0\r\n"s), "0\0\r\n"s);
  EXPECT_EQ(decoded_if_marked("\xEF\xBB\xBF-\r\n"), "-\n");
  EXPECT_EQ(decoded_if_marked("\xFF\xFE-\0"s), "-");
}

}  // namespace
}  // namespace topod
