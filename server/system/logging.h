// The server's log: one line per event on standard error,
//
//   2026-08-01T12:00:00.123Z info  client: refused connect reason=limit peer=10.0.0.7:40312
//
// with a time in UTC, a level, the component, a fixed sentence, and fields. Values that could break
// the line or look like another field are quoted and escaped, because clients choose them. After
// `set_log_format(LogFormat::kJson)`, each line is a JSON object with the keys time, level,
// component and message, followed by the fields.
//
// Safe from any thread once `start_logging` has returned; before, lines are dropped. Never fails
// for the caller, nor waits for whoever reads the log. Secrets have a type that prints as ***
// (server/config/secret.h).
#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <iosfwd>
#include <optional>
#include <string>
#include <string_view>

#include "proto/base/log_format.h"
#include "proto/limits.h"

namespace topod::system {

enum class LogLevel { kTrace, kDebug, kInfo, kWarn, kError };

// "trace", "debug", "info", "warn", "error".
[[nodiscard]] std::string_view name_of(LogLevel level);
[[nodiscard]] std::optional<LogLevel> parse_log_level(std::string_view name);

struct LogField {
  std::string_view key;
  std::string value;
  bool is_text = true;  // else a number or a truth
  bool is_znode = false;

  LogField(std::string_view name, std::string_view text) : key(name), value(text) {}
  LogField(std::string_view name, const char* text) : key(name), value(text) {}
  LogField(std::string_view name, const std::string& text) : key(name), value(text) {}
  LogField(std::string_view name, bool truth)
      : key(name), value(truth ? "true" : "false"), is_text(false) {}
  LogField(std::string_view name, std::integral auto number)
      : key(name), value(std::to_string(number)), is_text(false) {}
  LogField(std::string_view name, double number);

  // A field with the path of a znode, which the flight recorder cuts to `metricsPathDepth`.
  [[nodiscard]] static LogField znode(std::string_view name, std::string_view path);
};
using LogFields = std::initializer_list<LogField>;

// What a line means, where `topoctl doctor` judges by it: nobody has to recognise a sentence.
enum class Event : uint8_t {
  kNone,
  kStart,
  kStartFailed,
  kStop,
  kFatal,
  kLeading,
  kFollowing,
  kLooking,
  kLeaderSuspected,
  kOutageBegan,
  kOutageEnded,
  kLinkMade,
  kLinkLost,
  kMemberRefused,
  kFlushSlow,
  kDiskFull,
  kDiskSpace,
  kMemoryFull,
  kMemoryFree,
  kDamage,
  kDiverged,
  kCertificateExpires,
  kKeysRenewed,
  kConfigRead,
  kMembersChanged,
  kClockJumped,
  kPaused,
  kLoopBusy,
};

struct LogLine {
  Event event;
  LogLevel level;
  std::string_view part;
  std::string_view sentence;
  LogFields fields;
  LogFields codes;  // for programs, what the fields tell people; the log does not show them
};

// Is given each line from `info` on, whatever the level of the log, on the thread that logs it. But
// none about single clients, who cause those at will.
class LogReader {
 public:
  virtual ~LogReader() = default;
  virtual void logged(const LogLine& line) = 0;
};
// Null: none. The one before is not in use any more when this returns.
void set_log_reader(LogReader* reader);

// "0x1f", the form in which ZooKeeper's people read zxids and session ids.
[[nodiscard]] std::string hex(int64_t number);

// From now on lines of this level and above are written to `out`, or to standard error if it is
// null. `out` must outlive all logging. May be called again, and must be if the format changes.
void start_logging(LogLevel level, std::ostream* out = nullptr);
// Of the logging that has started.
void set_log_level(LogLevel level);
[[nodiscard]] bool is_logged(LogLevel level);

void log(LogLevel level, std::string_view part, std::string_view sentence, LogFields fields = {});
void log(Event event, LogLevel level, std::string_view part, std::string_view sentence,
         LogFields fields = {}, LogFields codes = {});
// No reader is given it.
void log_of_client(LogLevel level, std::string_view part, std::string_view sentence,
                   LogFields fields = {});

inline void log_info(std::string_view part, std::string_view sentence, LogFields fields = {}) {
  log(LogLevel::kInfo, part, sentence, fields);
}
inline void log_warn(std::string_view part, std::string_view sentence, LogFields fields = {}) {
  log(LogLevel::kWarn, part, sentence, fields);
}
inline void log_error(std::string_view part, std::string_view sentence, LogFields fields = {}) {
  log(LogLevel::kError, part, sentence, fields);
}

// The line without time: "info  client: refused connect peer=10.0.0.7:40312".
[[nodiscard]] std::string log_line(LogLevel level, std::string_view part, std::string_view sentence,
                                   LogFields fields);

// Rewrites the JSON lines of a log in the text format, so that its readers need only one parser.
// Other lines stay as they are.
[[nodiscard]] std::string log_as_text(std::string_view log);

// For events that clients can cause at will: writes a limited number of lines per second, then one
// line with the number of those left out. Used by one thread; times are monotonic milliseconds.
class RateLimitedLog {
 public:
  explicit RateLimitedLog(std::string_view part,
                          int lines_per_second = limits::kClientLogLinesPerSecond)
      : part_(part), lines_per_second_(lines_per_second) {}

  void log(int64_t now_ms, LogLevel level, std::string_view sentence, LogFields fields = {});
  // Of these few a reader is given a copy.
  void log(int64_t now_ms, Event event, LogLevel level, std::string_view sentence, LogFields fields,
           LogFields codes);
  // Writes the summary once its second is over; to be called now and then.
  void tick(int64_t now_ms);

 private:
  [[nodiscard]] bool has_room(int64_t now_ms);
  void write_summary();

  std::string part_;
  int lines_per_second_;
  std::optional<int64_t> second_began_ms_;
  int lines_ = 0;  // written in this second
  uint64_t left_out_ = 0;
};

}  // namespace topod::system
