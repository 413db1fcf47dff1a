#include "server/system/logging.h"

#include <fcntl.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cmath>
#include <sstream>
#include <stdexcept>
#include <thread>

#include <nlohmann/json.hpp>

#include "proto/base/check.h"
#include "proto/base/escape.h"
#include "server/config/secret.h"
#include "server/system/crash_trace.h"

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

class JsonLog : public PipedLog {
 protected:
  static constexpr std::string_view kTime =
      "[0-9]{4}-[0-9]{2}-[0-9]{2}T[0-9]{2}:[0-9]{2}:[0-9]{2}\\.[0-9]{3}Z";

  JsonLog() { use(LogFormat::kJson); }
  ~JsonLog() override { set_log_format(LogFormat::kText); }

  static void use(LogFormat format) {
    set_log_format(format);
    start_logging(LogLevel::kInfo);
  }
  [[nodiscard]] std::vector<nlohmann::ordered_json> read_lines() const {
    std::vector<nlohmann::ordered_json> lines;
    std::istringstream in(read_all());
    for (std::string line; std::getline(in, line);) {
      EXPECT_EQ(escaped(line), line);
      lines.push_back(nlohmann::ordered_json::parse(line));
      EXPECT_THAT(lines.back()["time"].get<std::string>(), MatchesRegex(std::string(kTime)));
      lines.back().erase("time");
    }
    return lines;
  }
};

TEST_F(JsonLog, FieldsKeepTheirTypesAndHideNoKeyOfTheLine) {
  log_warn("log", "slow flush",
           {{"ms", 12}, {"tls", true}, {"id", "7"}, {"part", 0.5}, {"rate", NAN}, {"level", 3}});
  EXPECT_EQ(read_lines().at(0).dump(),
            R"({"level":"warn","component":"log","message":"slow flush","ms":12,"tls":true,)"
            R"("id":"7","part":0.5,"rate":"nan","fields.level":3})");
}

TEST_F(JsonLog, AnyBytesGiveOneValidLine) {
  std::string bytes = "ü\xe2\x80\xa8";
  for (int byte = 0; byte < 256; ++byte) bytes += static_cast<char>(byte);
  log_info("client", bytes, {{"path", bytes}});
  const auto lines = read_lines();
  ASSERT_EQ(lines.size(), 1U);
  constexpr size_t kValidBytes = 5 + 128;
  EXPECT_THAT(lines[0]["path"].get<std::string>(),
              testing::StartsWith(bytes.substr(0, kValidBytes) + "\xef\xbf\xbd"));
  EXPECT_EQ(lines[0]["message"], lines[0]["path"]);
}

TEST_F(JsonLog, ALongLineLosesOnlyTheEndsOfItsLongValues) {
  log_info("client", "long",
           {{"path", std::string(100'000, '\x01')}, {"user", std::string(9'000, 'x')}, {"n", 1}});
  const auto line = read_lines().at(0);
  EXPECT_THAT(line["user"].get<std::string>(), testing::EndsWith("xxx..."));
  EXPECT_EQ(line["message"], "long");
  EXPECT_EQ(line["n"], 1);
}

TEST_F(JsonLog, DroppedLinesAreCountedAheadOfALineOfAnyLength) {
  constexpr size_t kLines = 2'000;
  for (size_t i = 0; i < kLines; ++i) log_info("loop", "one of many");
  const size_t written = read_lines().size();
  // The line is as long as it may be.
  log_info("loop", std::string(PIPE_BUF - 256 - 46, 'x'));
  const auto lines = read_lines();
  ASSERT_EQ(lines.size(), 2U);
  EXPECT_EQ(lines[0]["lines"], kLines - written);
  EXPECT_THAT(lines[1]["message"].get<std::string>(), testing::EndsWith("xxx"));
}

TEST_F(JsonLog, AnErrorThatBypassesTheLoggerHasTheSameKeys) {
  print_error("topod", "a \"b\"\\\n\t");
  EXPECT_EQ(read_lines().at(0).dump(),
            R"({"level":"error","component":"topod","message":"a \"b\"\\\n\t"})");
  std::string long_text;
  while (long_text.size() < 20'000) long_text += "€";
  print_error("topod", long_text);
  EXPECT_THAT(read_lines().at(0)["message"].get<std::string>(), testing::EndsWith("€€"));
}

TEST_F(JsonLog, ItConvertsToWhatTheTextLogWouldHave) {
  const auto logged = [&](LogFormat format) {
    use(format);
    log_info("start", "failed", {{"why", "a \"b\"\n"}, {"level", 3}, {"tls", false}});
    print_error("topoctl", "cannot listen");
    return read_all();
  };
  const std::string text = logged(LogFormat::kText);
  const size_t time_bytes = text.find(' ');
  EXPECT_EQ(log_as_text(logged(LogFormat::kJson)).substr(time_bytes), text.substr(time_bytes));
  for (const std::string other : {text.c_str(), "", "\n", "7\n{}\n{\"time\":", "[\"time\"]"}) {
    EXPECT_EQ(log_as_text(other), other);
  }
}

TEST(JsonLogDeathTest, FailedChecksAndUncaughtExceptionsAreJsonLines) {
  const auto lines = [](const std::string& message) {
    const std::string head = R"(\{"time":"[^"]+","level":"error","component":"topod","message":")";
    return "^" + head + message + "\"\\}\n" + head + "crashed[^\n]+\\[0x[^\n]+\"\\}\n$";
  };
  const auto begin = [] {
    set_log_format(LogFormat::kJson);
    trace_crashes();
  };
  EXPECT_DEATH((begin(), check_failed("a < b", "f.cc", 7, "why")),
               lines("broken invariant: a < b at f.cc:7 why"));
  EXPECT_DEATH((begin(), std::thread([] { throw std::runtime_error("no luck"); }).join()),
               lines("uncaught exception: no luck"));
}

TEST(Secret, PrintsAsStars) {
  std::ostringstream out;
  out << config::Secret("hunter2");
  EXPECT_EQ(out.str(), "***");
  EXPECT_EQ(config::Secret("hunter2").reveal(), "hunter2");
}

}  // namespace
}  // namespace topod::system
