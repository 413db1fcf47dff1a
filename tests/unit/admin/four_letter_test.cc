#include "server/admin/four_letter.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "server/config/config.h"
#include "tests/unit/admin/sample_source.h"

namespace topod::admin {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

Whitelist everything() { return Whitelist(std::vector<std::string>{"*"}); }

std::vector<Word> all_words() {
  std::vector<Word> words;
  words.reserve(config::kFourLetterWords.size());
  for (const std::string_view name : config::kFourLetterWords) words.push_back(*parse_word(name));
  return words;
}

Answer ask(Word word, const AdminSource& source, std::string_view argument = {}) {
  return answer(word, argument, everything(), source);
}

TEST(FourLetter, EveryWordIsReadBackByItsName) {
  for (const std::string_view name : config::kFourLetterWords) {
    const std::optional<Word> word = parse_word(name);
    ASSERT_TRUE(word) << name;
    EXPECT_EQ(name_of(*word), name);
  }
}

TEST(FourLetter, OtherBytesAreNoWord) {
  for (const std::string_view bytes : {"", "ruo", "ruok\n", "RUOK", "lead", "\0\0\0\x2d"}) {
    EXPECT_FALSE(parse_word(bytes)) << bytes;
  }
}

TEST(FourLetter, TheDefaultWhitelistAllowsWhatIsCheapAndChangesNothing) {
  const Whitelist whitelist(config::Config{}.four_letter_words);
  for (const Word word : all_words()) {
    const bool is_kept_off = word == Word::kCrst || word == Word::kSrst || word == Word::kStmk ||
                             word == Word::kGtmk || word == Word::kDump || word == Word::kWchc ||
                             word == Word::kWche || word == Word::kWchp;
    EXPECT_EQ(whitelist.allows(word), !is_kept_off) << name_of(word);
  }
}

TEST(FourLetter, AnEmptyWhitelistAllowsNothingAndAStarAllowsAll) {
  const Whitelist nothing(std::vector<std::string>{});
  for (const Word word : all_words()) {
    EXPECT_FALSE(nothing.allows(word));
    EXPECT_TRUE(everything().allows(word));
  }
}

TEST(FourLetter, NamesThatAreNoWordsAllowNothing) {
  const Whitelist whitelist(std::vector<std::string>{"lead", "ruok"});
  EXPECT_TRUE(whitelist.allows(Word::kRuok));
  EXPECT_FALSE(whitelist.allows(Word::kSrvr));
}

TEST(FourLetter, ARefusedWordIsNamedAndAsksForNothing) {
  const SampleSource source;
  const Whitelist whitelist(std::vector<std::string>{"ruok"});
  for (const Word word : all_words()) {
    if (word == Word::kRuok) continue;
    const Answer refused = answer(word, "12345678", whitelist, source);
    EXPECT_EQ(refused.text, std::string(name_of(word)) +
                                " is not executed because it is not in the whitelist.\n");
    EXPECT_EQ(refused.request, Request::kNothing);
  }
}

TEST(FourLetter, AServerThatDoesNotServeSaysSo) {
  SampleSource source;
  source.now.is_serving = false;
  for (const Word word : all_words()) {
    if (word == Word::kPast) continue;  // it is answered, and has a test of its own
    const Answer told = ask(word, source, std::string_view("\0\0\0\0\0\0\0\1", 8));
    switch (word) {
      case Word::kRuok: EXPECT_EQ(told.text, "imok"); break;
      case Word::kIsro: EXPECT_EQ(told.text, "null"); break;
      case Word::kGtmk: EXPECT_EQ(told.text, "306"); break;
      case Word::kStmk: EXPECT_EQ(told.text, "1"); break;
      case Word::kEnvi: EXPECT_THAT(told.text, HasSubstr("zookeeper.version=")); break;
      default:
        EXPECT_THAT(told.text, StartsWith("This ZooKeeper instance is not currently serving "
                                          "requests\n"));
        EXPECT_EQ(told.request, Request::kNothing);
    }
  }
}

TEST(FourLetter, AMemberThatDoesNotServeSaysWhy) {
  SampleSource source;
  source.now.is_serving = false;
  source.now.role = Role::kFollower;
  source.now.last_change = "server 2 has been silent for syncLimit";
  source.now.refused_peers.last = "server 2 at b: wrong secret";
  source.now.is_given_up = true;
  source.now.peers.resize(2);
  source.now.peers[0].server = ServerId(2);
  source.now.peers[0].last_error = "wrong secret";
  source.now.peers[1].server = ServerId(3);
  source.now.peers[1].state = loop::PeerState::kLinked;
  const std::string status =
      "Peer 2: waiting (wrong secret)\n"
      "Peer 3: linked\n"
      "Given up: another ensemble has gone on in the place of this server's\n"
      "Last change: server 2 has been silent for syncLimit\n"
      "Last refused: server 2 at b: wrong secret\n";
  EXPECT_EQ(ask(Word::kSrvr, source).text,
            "This ZooKeeper instance is not currently serving requests\nZxid: 0x4\n" + status);
  EXPECT_EQ(ask(Word::kMntr, source).text,
            "This ZooKeeper instance is not currently serving requests\n");
  source.now.is_serving = true;
  EXPECT_TRUE(ask(Word::kSrvr, source).text.ends_with("Node count: 7\n" + status));
  EXPECT_TRUE(ask(Word::kStat, source).text.ends_with("Node count: 7\n" + status));
}

TEST(FourLetter, OnlyOfALinkThatWasLostItIsSaidSinceWhen) {
  SampleSource source;
  source.now.role = Role::kFollower;
  source.now.now.monotonic_us = 9'000'000;
  source.now.peers.resize(3);
  for (loop::PeerStats& peer : source.now.peers) peer.since_ms = 2'000;
  source.now.peers[0].server = ServerId(2);
  source.now.peers[0].links = 1;
  source.now.peers[1].server = ServerId(3);
  source.now.peers[2].server = ServerId(4);
  source.now.peers[2].state = loop::PeerState::kLinked;
  source.now.peers[2].links = 1;
  EXPECT_TRUE(ask(Word::kSrvr, source)
                  .text.ends_with("Peer 2: waiting\nPeer 3: waiting\nPeer 4: linked\n"
                                  "Lost 2: 7000 ms ago\n"));
}

TEST(FourLetter, ShortAnswersHaveNoNewline) {
  SampleSource source;
  EXPECT_EQ(ask(Word::kRuok, source).text, "imok");
  EXPECT_EQ(ask(Word::kIsro, source).text, "rw");
  EXPECT_EQ(ask(Word::kGtmk, source).text, "306");
  source.now.is_read_only = true;
  EXPECT_EQ(ask(Word::kIsro, source).text, "ro");
}

TEST(FourLetter, ResettingIsLeftToTheCaller) {
  const SampleSource source;
  EXPECT_EQ(ask(Word::kCrst, source).text, "Connection stats reset.\n");
  EXPECT_EQ(ask(Word::kCrst, source).request, Request::kResetConnectionStats);
  EXPECT_EQ(ask(Word::kSrst, source).text, "Server stats reset.\n");
  EXPECT_EQ(ask(Word::kSrst, source).request, Request::kResetServerStats);
  EXPECT_EQ(ask(Word::kStat, source).request, Request::kNothing);
}

TEST(FourLetter, TheTraceMaskFollowsItsWordInEightBytes) {
  const SampleSource source;
  EXPECT_EQ(argument_bytes(Word::kStmk), 8U);
  EXPECT_EQ(argument_bytes(Word::kRuok), 0U);
  const Answer set = ask(Word::kStmk, source, std::string_view("\0\0\0\0\0\0\1\2", 8));
  EXPECT_EQ(set.text, "258");
  EXPECT_EQ(set.request, Request::kSetTraceMask);
  EXPECT_EQ(set.trace_mask, 258);
  const Answer cut_short = ask(Word::kStmk, source, "1234567");
  EXPECT_EQ(cut_short.text, "");
  EXPECT_EQ(cut_short.request, Request::kNothing);
}

TEST(FourLetter, EveryWordTellsWhatItsSourceKnows) {
  const SampleSource source;
  EXPECT_THAT(ask(Word::kSrvr, source).text, HasSubstr("Node count: 7\n"));
  EXPECT_THAT(ask(Word::kStat, source).text, HasSubstr("Clients:\n /127.0.0.1:53164[0]"));
  EXPECT_THAT(ask(Word::kCons, source).text, HasSubstr("sid=0x10000340c0b0001"));
  EXPECT_THAT(ask(Word::kConf, source).text, HasSubstr("clientPort=2181\n"));
  EXPECT_THAT(ask(Word::kDirs, source).text, HasSubstr("datadir_size: 67109337\n"));
  EXPECT_THAT(ask(Word::kDump, source).text, HasSubstr("\t/e1\n"));
  EXPECT_THAT(ask(Word::kHash, source).text, HasSubstr("80: 55156810721\n"));
  EXPECT_THAT(ask(Word::kMntr, source).text, HasSubstr("zk_znode_count\t7\n"));
  EXPECT_THAT(ask(Word::kWchc, source).text, HasSubstr("0x10000340c0b0001\n\t/a\n"));
  EXPECT_THAT(ask(Word::kWchp, source).text, HasSubstr("/a\n\t0x10000340c0b0001\n"));
  EXPECT_THAT(ask(Word::kWchs, source).text, HasSubstr("Total watches:1\n"));
}

TEST(FourLetter, PastTakesTheRestOfItsLineAndIsAnsweredWithoutALeader) {
  SampleSource source;
  source.now.is_serving = false;
  const Whitelist whitelist(std::vector<std::string>{"past"});
  const auto told = [&](const char* rest) {
    return answer(Word::kPast, rest, whitelist, source).text;
  };
  EXPECT_EQ(told(""), "since -900000\n");
  EXPECT_EQ(told("\r\n5"), "since -900000\n");
  EXPECT_EQ(told(" -60000"), "since -60000\n");
  EXPECT_EQ(told(" 1797900480000\r\n"), "since 1797900480000\n");
  for (const char* wrong : {" 03:00\n", " 99999999999999999999\n", " -"}) {
    EXPECT_TRUE(told(wrong).starts_with("past takes a time")) << wrong;
  }
}

}  // namespace
}  // namespace topod::admin
