#include "server/system/logging.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <sstream>

#include "server/config/secret.h"

namespace topod::system {
namespace {

using ::testing::HasSubstr;
using ::testing::MatchesRegex;
using ::testing::Not;

// Logs into a string while it lives.
class Logging : public ::testing::Test {
 protected:
  Logging() { start_logging(LogLevel::kInfo, &out_); }
  ~Logging() override { start_logging(LogLevel::kError); }

  [[nodiscard]] std::string text() const { return out_.str(); }
  [[nodiscard]] size_t lines() const {
    const std::string all = out_.str();
    return static_cast<size_t>(std::count(all.begin(), all.end(), '\n'));
  }

  std::ostringstream out_;
};

TEST_F(Logging, ALineHasTimeLevelPartSentenceAndFields) {
  log_info("client", "refused connect", {{"reason", "limit"}, {"peer", "10.0.0.7:40312"}});
  EXPECT_THAT(text(), MatchesRegex("[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}"
                                   "\\.[0-9]{3}Z info  client: refused connect reason=limit "
                                   "peer=10\\.0\\.0\\.7:40312\n"));
}

TEST_F(Logging, LevelsBelowTheChosenOneAreNotWritten) {
  log(LogLevel::kDebug, "loop", "turn");
  EXPECT_EQ(text(), "");
  EXPECT_FALSE(is_logged(LogLevel::kDebug));
  start_logging(LogLevel::kDebug, &out_);
  log(LogLevel::kDebug, "loop", "turn");
  EXPECT_THAT(text(), HasSubstr("debug loop: turn\n"));
}

TEST_F(Logging, NumbersAndTruthsAreFields) {
  EXPECT_EQ(log_line(LogLevel::kWarn, "log", "slow flush",
                     {{"took_ms", 1500}, {"is_idle", false}, {"share", 0.25}, {"bytes", 7UL}}),
            "warn  log: slow flush took_ms=1500 is_idle=false share=0.250 bytes=7");
}

TEST_F(Logging, UnprintableTextIsEscapedInSentencesAndValues) {
  EXPECT_EQ(log_line(LogLevel::kInfo, "a", "b\x1b\n\t", {{"user", "\xc2\x9b\xe2\x80\xa8\xffü"}}),
            "info  a: b\\x1b\\x0a\t"
            R"( user="\xc2\x9b\xe2\x80\xa8\xffü")");
}

TEST_F(Logging, AValueCannotBreakTheLineOrForgeAField) {
  EXPECT_EQ(log_line(LogLevel::kError, "client", "bad path",
                     {{"path", "/a\nerror client: forged"}, {"name", "x level=error"}}),
            "error client: bad path path=\"/a\\x0aerror client: forged\" "
            "name=\"x level=error\"");
  EXPECT_EQ(log_line(LogLevel::kInfo, "a", "b", {{"quote", "say \"hi\""}, {"empty", ""}}),
            "info  a: b quote=\"say \\\"hi\\\"\" empty=\"\"");
}

TEST_F(Logging, BracesInASentenceAreText) {
  log_info("a", "{} %s {0}");
  EXPECT_THAT(text(), HasSubstr("a: {} %s {0}\n"));
}

TEST_F(Logging, HexIsWrittenAsZooKeeperPeopleReadIt) {
  EXPECT_EQ(hex(0x10000340c0b0001), "0x10000340c0b0001");
  EXPECT_EQ(hex(-1), "0xffffffffffffffff");
}

TEST_F(Logging, EveryLevelHasANameThatIsReadBack) {
  for (const LogLevel level :
       {LogLevel::kTrace, LogLevel::kDebug, LogLevel::kInfo, LogLevel::kWarn, LogLevel::kError}) {
    EXPECT_EQ(parse_log_level(name_of(level)), level);
  }
  EXPECT_FALSE(parse_log_level("verbose"));
}

TEST_F(Logging, RateLimitWritesSoManyLinesASecondAndSumsUpTheRest) {
  RateLimitedLog limited("client", 2);
  for (int i = 0; i < 5; ++i) limited.log(1'000, LogLevel::kWarn, "bad frame");
  EXPECT_EQ(lines(), 2U);
  limited.log(2'000, LogLevel::kWarn, "bad frame");
  EXPECT_EQ(lines(), 4U);
  EXPECT_THAT(text(), HasSubstr("suppressed log lines in the last second lines=3\n"));
}

TEST_F(Logging, RateLimitSumsUpWithoutAnotherEvent) {
  RateLimitedLog limited("client", 1);
  limited.log(0, LogLevel::kWarn, "bad frame");
  limited.log(10, LogLevel::kWarn, "bad frame");
  limited.tick(999);
  EXPECT_THAT(text(), Not(HasSubstr("suppressed")));
  limited.tick(1'000);
  EXPECT_THAT(text(), HasSubstr("lines=1\n"));
  limited.tick(5'000);
  EXPECT_EQ(lines(), 2U);
}

TEST_F(Logging, RateLimitIsSilentAboutLinesBelowTheLevel) {
  RateLimitedLog limited("client", 1);
  for (int i = 0; i < 9; ++i) limited.log(0, LogLevel::kDebug, "frame");
  limited.tick(1'000);
  EXPECT_EQ(text(), "");
}

// Standard error is a pipe while it lives.
class PipedLog : public ::testing::Test {
 protected:
  PipedLog() {
    EXPECT_EQ(pipe2(ends_.data(), O_CLOEXEC), 0);
    fcntl(ends_[0], F_SETFL, O_NONBLOCK);
    dup2(ends_[1], STDERR_FILENO);
    start_logging(LogLevel::kInfo);
  }
  ~PipedLog() override {
    start_logging(LogLevel::kError);
    dup2(before_, STDERR_FILENO);
    for (const int file : {before_, ends_[0], ends_[1]}) close(file);
  }

  [[nodiscard]] std::string read_all() const {
    std::string all;
    std::array<char, 4096> piece{};
    for (ssize_t bytes = 0; (bytes = ::read(ends_[0], piece.data(), piece.size())) > 0;) {
      all.append(piece.data(), static_cast<size_t>(bytes));
    }
    return all;
  }

 private:
  int before_ = dup(STDERR_FILENO);
  std::array<int, 2> ends_{};
};

TEST_F(PipedLog, AReaderThatStandsStillHoldsUpNobody) {
  constexpr int kLines = 5'000;  // several times what a pipe takes
  for (int i = 0; i < kLines; ++i) log_info("loop", "one of many", {{"line", i}});
  const std::string before = read_all();
  const auto written = std::count(before.begin(), before.end(), '\n');
  EXPECT_GT(written, 0);
  EXPECT_TRUE(before.ends_with("\n"));
  log_info("loop", "read again");
  const std::string after = read_all();
  EXPECT_THAT(after, HasSubstr("was full lines=" + std::to_string(kLines - written) + "\n"));
  EXPECT_THAT(after, HasSubstr("loop: read again\n"));
}

TEST_F(PipedLog, ALineOfAnyLengthIsOneLine) {
  log_info("client", "long", {{"path", std::string(100'000, 'x')}});
  const std::string line = read_all();
  EXPECT_THAT(line, HasSubstr("client: long path=xxx"));
  EXPECT_TRUE(line.ends_with("xxx...\n"));
}

TEST(Secret, PrintsAsStars) {
  std::ostringstream out;
  out << config::Secret("hunter2");
  EXPECT_EQ(out.str(), "***");
  EXPECT_EQ(config::Secret("hunter2").reveal(), "hunter2");
}

}  // namespace
}  // namespace topod::system
