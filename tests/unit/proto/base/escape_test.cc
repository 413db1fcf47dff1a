#include "proto/base/escape.h"

#include <gtest/gtest.h>
#include <rapidcheck.h>

#include <string>

namespace topod {
namespace {

TEST(Escape, PrintableTextIsUnchanged) {
  for (const char* text : {"", "a b", "grüße € 😀", "שלום", "back\\slash", "\xc2\xa0"}) {
    EXPECT_EQ(escaped(text), text);
    EXPECT_EQ(escaped_lines(text), text);
    EXPECT_EQ(escaped_json(text), text);
  }
}

TEST(Escape, ControlCharactersAreEscaped) {
  EXPECT_EQ(escaped("a\x1b[31m\r\n\t\x7f"), R"(a\x1b[31m\x0d\n\t\x7f)");
  EXPECT_EQ(escaped(std::string(1, '\0')), R"(\x00)");
  EXPECT_EQ(escaped("\xc2\x80\xc2\x9b\xc2\x9f"), R"(\xc2\x80\xc2\x9b\xc2\x9f)");
  EXPECT_EQ(escaped_lines("a\tb\r\n\x1b"), "a\tb\\x0d\n\\x1b");
}

TEST(Escape, SeparatorsAndBidirectionalControlsAreEscaped) {
  for (const int last : {0x8e, 0x8f, 0xa8, 0xa9, 0xaa, 0xab, 0xac, 0xad, 0xae}) {
    EXPECT_TRUE(escaped(std::string("\xe2\x80") + static_cast<char>(last)).starts_with("\\xe2"));
  }
  for (const int last : {0xa6, 0xa7, 0xa8, 0xa9}) {
    EXPECT_TRUE(escaped(std::string("\xe2\x81") + static_cast<char>(last)).starts_with("\\xe2"));
  }
  EXPECT_EQ(escaped("\xd8\x9c"), R"(\xd8\x9c)");
}

TEST(Escape, InvalidUtf8IsEscapedByteByByte) {
  EXPECT_EQ(escaped("\x9b\xff€"), R"(\x9b\xff€)");
  EXPECT_EQ(escaped("\xe2\x82"), R"(\xe2\x82)");                  // truncated
  EXPECT_EQ(escaped("\xc0\x9b"), R"(\xc0\x9b)");                  // overlong
  EXPECT_EQ(escaped("\xe0\x9f\xbf"), R"(\xe0\x9f\xbf)");          // overlong
  EXPECT_EQ(escaped("\xf0\x8f\xbf\xbf"), R"(\xf0\x8f\xbf\xbf)");  // overlong
  EXPECT_EQ(escaped("\xed\xa0\x80"), R"(\xed\xa0\x80)");          // a surrogate
  EXPECT_EQ(escaped("\xf4\x90\x80\x80"), R"(\xf4\x90\x80\x80)");  // above U+10FFFF
}

TEST(Escape, AFieldKeepsEveryCharacterOfAValidPath) {
  EXPECT_EQ(escaped_field("/a\xe2\x80\x8f\xe2\x80\xa8"), "/a\xe2\x80\x8f\xe2\x80\xa8");
  EXPECT_EQ(escaped_field("\t\n\x1b\xc2\x9b\xff"), R"(\t\n\x1b\xc2\x9b\xff)");
}

TEST(Escape, JsonKeepsItsValue) {
  EXPECT_EQ(escaped_json("[\n  \"\x7f\xc2\x9b\xe2\x80\xa8€\\n\"\n]"),
            "[\n  \"\\u007f\\u009b\\u2028€\\n\"\n]");
}

TEST(Escape, EscapingAgainChangesNothing) {
  EXPECT_TRUE(rc::check([](const std::string& bytes) {
    RC_ASSERT(escaped(escaped(bytes)) == escaped(bytes));
    RC_ASSERT(escaped(shell_word(bytes)) == shell_word(bytes));
  }));
}

TEST(ShellWord, APlainWordIsNotQuoted) {
  for (const char* word : {"/vitess/zone1-01/Tablet", "a:2181,b:2181", "3=topo9:2888", "-80"}) {
    EXPECT_EQ(shell_word(word), word);
  }
}

TEST(ShellWord, PrintableTextIsInSingleQuotes) {
  EXPECT_EQ(shell_word(""), "''");
  EXPECT_EQ(shell_word("old $(touch x)"), "'old $(touch x)'");
  EXPECT_EQ(shell_word("[::1]:2888"), "'[::1]:2888'");
  EXPECT_EQ(shell_word("~root"), "'~root'");
  EXPECT_EQ(shell_word("=ls"), "'=ls'");
  EXPECT_EQ(shell_word("it's a\\b"), R"('it'\''s a'\\'b')");
}

TEST(ShellWord, UnprintableTextIsInDollarQuotes) {
  EXPECT_EQ(shell_word("a\nb'\\\x1b\xff€"), R"($'a\012b\047\134\033\377€')");
}

TEST(ShellWord, AnOperandIsNotTakenForAnOption) {
  EXPECT_EQ(shell_operand("a-b"), "a-b");
  EXPECT_EQ(shell_operand("--force"), "-- --force");
  EXPECT_EQ(shell_operand("-a b"), "-- '-a b'");
}

TEST(ShellWord, NulDoesNotCutTheWord) {
  EXPECT_EQ(shell_word(std::string("/a\0b", 4)), R"($'/a\134000b')");
}

}  // namespace
}  // namespace topod
