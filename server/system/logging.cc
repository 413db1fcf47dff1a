#include "server/system/logging.h"

#include <fmt/format.h>
#include <poll.h>
#include <spdlog/logger.h>
#include <spdlog/sinks/base_sink.h>
#include <spdlog/sinks/ostream_sink.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <climits>
#include <cmath>
#include <memory>
#include <mutex>
#include <ranges>
#include <shared_mutex>
#include <utility>
#include <vector>

#include <nlohmann/json.hpp>

#include "proto/base/escape.h"

namespace topod::system {
namespace {

constexpr int64_t kSecondMs = 1'000;
// A pipe takes PIPE_BUF bytes at once. They include the time, and the line about dropped lines.
constexpr size_t kJsonLineBytesMax = PIPE_BUF - 256;
constexpr std::array<std::string_view, 4> kJsonKeys = {"time", "level", "component", "message"};
// A field with one of those keys gets this prefix.
constexpr std::string_view kJsonFieldPrefix = "fields.";

// What a value may consist of to stand unquoted.
bool is_plain(char c) { return c > ' ' && c < 0x7f && c != '"' && c != '=' && c != '\\'; }

void append_value(std::string& line, std::string_view value) {
  bool plain = !value.empty();
  for (const char c : value) plain = plain && is_plain(c);
  if (plain) {
    line += value;
    return;
  }
  line += '"';
  for (const char c : value) {
    if (c == '"' || c == '\\') {
      line += '\\';
      line += c;
    } else if (static_cast<unsigned char>(c) < ' ' || c == 0x7f) {
      fmt::format_to(std::back_inserter(line), "\\x{:02x}", static_cast<unsigned char>(c));
    } else {
      line += c;
    }
  }
  line += '"';
}

// Invalid UTF-8 is replaced, and a longer text ends in "...".
std::string json_string(std::string_view text, size_t bytes_max) {
  const nlohmann::json value =
      text.size() > bytes_max ? std::string(text.substr(0, bytes_max)) + "..." : std::string(text);
  return escaped_json(value.dump(-1, ' ', false, nlohmann::json::error_handler_t::replace));
}

// The members of a JSON line after its time. The longest values are cut until the line fits.
std::string json_members(LogLevel level, std::string_view part, std::string_view sentence,
                         LogFields fields) {
  for (size_t value_max = kJsonLineBytesMax;; value_max = value_max * 3 / 4) {
    std::string members = fmt::format(R"("level":"{}","component":"{}","message":{})",
                                      name_of(level), part, json_string(sentence, value_max));
    for (const LogField& field : fields) {
      members += fmt::format(
          R"(,"{}{}":{})", std::ranges::contains(kJsonKeys, field.key) ? kJsonFieldPrefix : "",
          field.key, field.is_text ? json_string(field.value, value_max) : field.value);
    }
    if (members.size() <= kJsonLineBytesMax || value_max == 0) return members;
  }
}

// What follows the time in a line of the current format.
std::string line_body(LogLevel level, std::string_view part, std::string_view sentence,
                      LogFields fields) {
  return current_log_format() == LogFormat::kJson ? json_members(level, part, sentence, fields)
                                                  : log_line(level, part, sentence, fields);
}

std::string line_as_text(std::string_view line) {
  const auto json = nlohmann::ordered_json::parse(line, nullptr, false);
  if (!std::ranges::all_of(kJsonKeys, [&](auto key) { return json.contains(key); })) {
    return std::string(line);
  }
  const auto plain = [](const nlohmann::ordered_json& value) {
    return value.is_string() ? value.get<std::string>() : value.dump();
  };
  const std::string part = plain(json["component"]);
  std::string text = part + ": " + plain(json["message"]);
  // These lines come from `print_error`.
  if (part == "topod" || part == "topoctl") return text;
  text = fmt::format("{} {:<5} {}", plain(json["time"]), plain(json["level"]), text);
  for (const auto& [key, value] : json.items()) {
    if (std::ranges::contains(kJsonKeys, key)) continue;
    text += ' ' + key.substr(key.starts_with(kJsonFieldPrefix) ? kJsonFieldPrefix.size() : 0) + '=';
    append_value(text, plain(value));
  }
  return text;
}

spdlog::level::level_enum to_spdlog(LogLevel level) {
  switch (level) {
    case LogLevel::kTrace: return spdlog::level::trace;
    case LogLevel::kDebug: return spdlog::level::debug;
    case LogLevel::kInfo: return spdlog::level::info;
    case LogLevel::kWarn: return spdlog::level::warn;
    case LogLevel::kError: return spdlog::level::err;
  }
  return spdlog::level::info;
}

// Standard error may be a pipe, a terminal or the journal's socket. Who reads it may stand still
// (^S suffices), and a server that waited for room there would do the same. So lines are left out,
// after a moment of patience with a reader that is only slow, and counted when there is room again.
class StandardError final : public spdlog::sinks::base_sink<std::mutex> {
 protected:
  void sink_it_(const spdlog::details::log_msg& message) override {
    constexpr int kPatienceMs = 100;
    pollfd room{STDERR_FILENO, POLLOUT, 0};
    if (poll(&room, 1, left_out_ > 0 ? 0 : kPatienceMs) < 1) {  // -1: a signal came first
      ++left_out_;
      return;
    }
    spdlog::memory_buf_t lines;
    if (left_out_ > 0) {
      const std::string summary =
          line_body(LogLevel::kWarn, "log", "dropped log lines because the log buffer was full",
                    {{"lines", std::exchange(left_out_, 0)}});
      spdlog::details::log_msg told = message;
      told.payload = summary;
      formatter_->format(told, lines);
    }
    formatter_->format(message, lines);
    cut(lines);
    [[maybe_unused]] const auto written = write(STDERR_FILENO, lines.data(), lines.size());
  }
  void flush_() override {}

 private:
  // A pipe that has room at all has it for so many bytes.
  static void cut(spdlog::memory_buf_t& lines) {
    constexpr std::string_view kCut = "...\n";
    if (lines.size() <= PIPE_BUF) return;
    size_t end = PIPE_BUF - kCut.size();
    while ((static_cast<unsigned char>(lines[end]) & 0xc0U) == 0x80) --end;  // inside a character
    lines.resize(end);
    lines.append(kCut.data(), kCut.data() + kCut.size());
  }

  uint64_t left_out_ = 0;
};

// Loggers are replaced but never destroyed before the process ends, so that a line that another
// thread is writing meanwhile keeps its logger. There are as many as calls of start_logging.
std::atomic<spdlog::logger*> current_logger{nullptr};

std::shared_mutex reader_mutex;
LogReader* current_reader = nullptr;

}  // namespace

LogField::LogField(std::string_view name, double number)
    : key(name), value(fmt::format("{:.3f}", number)), is_text(!std::isfinite(number)) {}

LogField LogField::znode(std::string_view name, std::string_view path) {
  LogField field(name, path);
  field.is_znode = true;
  return field;
}

std::string_view name_of(LogLevel level) {
  switch (level) {
    case LogLevel::kTrace: return "trace";
    case LogLevel::kDebug: return "debug";
    case LogLevel::kInfo: return "info";
    case LogLevel::kWarn: return "warn";
    case LogLevel::kError: return "error";
  }
  return "unknown";
}

std::optional<LogLevel> parse_log_level(std::string_view name) {
  for (const LogLevel level :
       {LogLevel::kTrace, LogLevel::kDebug, LogLevel::kInfo, LogLevel::kWarn, LogLevel::kError}) {
    if (name == name_of(level)) return level;
  }
  return std::nullopt;
}

std::string hex(int64_t number) { return fmt::format("0x{:x}", static_cast<uint64_t>(number)); }

void start_logging(LogLevel level, std::ostream* out) {
  std::shared_ptr<spdlog::sinks::sink> sink;
  if (out == nullptr)
    sink = std::make_shared<StandardError>();
  else
    sink = std::make_shared<spdlog::sinks::ostream_sink_mt>(*out, true);
  auto logger = std::make_unique<spdlog::logger>("topod", std::move(sink));
  const bool is_json = current_log_format() == LogFormat::kJson;
  logger->set_pattern(
      is_json ? R"({"time":"%Y-%m-%dT%H:%M:%S.%eZ",%v})" : "%Y-%m-%dT%H:%M:%S.%eZ %v",
      spdlog::pattern_time_type::utc);
  logger->set_level(to_spdlog(level));
  static auto& all = *new std::vector<std::unique_ptr<spdlog::logger>>;
  current_logger.store(logger.get(), std::memory_order_release);
  all.push_back(std::move(logger));
}

void set_log_level(LogLevel level) {
  spdlog::logger* logger = current_logger.load(std::memory_order_acquire);
  if (logger != nullptr) logger->set_level(to_spdlog(level));
}

bool is_logged(LogLevel level) {
  const spdlog::logger* logger = current_logger.load(std::memory_order_acquire);
  return logger != nullptr && logger->should_log(to_spdlog(level));
}

std::string log_line(LogLevel level, std::string_view part, std::string_view sentence,
                     LogFields fields) {
  std::string line = fmt::format("{:<5} {}: {}", name_of(level), part, sentence);
  for (const LogField& field : fields) {
    line += ' ';
    line += field.key;
    line += '=';
    append_value(line, field.value);
  }
  // Tabs are kept, because they separate the fields of an audit record.
  for (size_t at = 0; (at = line.find('\n', at)) != std::string::npos;)
    line.replace(at, 1, "\\x0a");
  return escaped_lines(line);
}

std::string log_as_text(std::string_view log) {
  std::string text;
  for (const auto line : std::views::split(log, '\n')) {
    text += line_as_text(std::string_view(line)) + '\n';
  }
  if (!text.empty()) text.pop_back();
  return text;
}

void set_log_reader(LogReader* reader) {
  const std::lock_guard lock(reader_mutex);
  current_reader = reader;
}

void log(LogLevel level, std::string_view part, std::string_view sentence, LogFields fields) {
  log(Event::kNone, level, part, sentence, fields);
}

void log(Event event, LogLevel level, std::string_view part, std::string_view sentence,
         LogFields fields, LogFields codes) {
  log_of_client(level, part, sentence, fields);
  if (level < LogLevel::kInfo) return;
  const std::shared_lock lock(reader_mutex);
  if (current_reader != nullptr) {
    current_reader->logged({event, level, part, sentence, fields, codes});
  }
}

void log_of_client(LogLevel level, std::string_view part, std::string_view sentence,
                   LogFields fields) {
  if (!is_logged(level)) return;
  spdlog::logger* logger = current_logger.load(std::memory_order_acquire);
  logger->log(to_spdlog(level), spdlog::string_view_t(line_body(level, part, sentence, fields)));
}

void RateLimitedLog::log(int64_t now_ms, LogLevel level, std::string_view sentence,
                         LogFields fields) {
  if (is_logged(level) && has_room(now_ms)) log_of_client(level, part_, sentence, fields);
}

void RateLimitedLog::log(int64_t now_ms, Event event, LogLevel level, std::string_view sentence,
                         LogFields fields, LogFields codes) {
  if (has_room(now_ms)) system::log(event, level, part_, sentence, fields, codes);
}

bool RateLimitedLog::has_room(int64_t now_ms) {
  tick(now_ms);
  if (!second_began_ms_) second_began_ms_ = now_ms;
  if (lines_ >= lines_per_second_) {
    ++left_out_;
    return false;
  }
  ++lines_;
  return true;
}

void RateLimitedLog::tick(int64_t now_ms) {
  if (!second_began_ms_ || now_ms - *second_began_ms_ < kSecondMs) return;
  if (left_out_ > 0) write_summary();
  second_began_ms_.reset();
  lines_ = 0;
}

void RateLimitedLog::write_summary() {
  log_of_client(LogLevel::kWarn, part_, "suppressed log lines in the last second",
                {{"lines", left_out_}});
  left_out_ = 0;
}

}  // namespace topod::system
