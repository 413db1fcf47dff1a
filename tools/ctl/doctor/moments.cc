#include "tools/ctl/doctor/moments.h"

#include <fmt/format.h>

#include <algorithm>
#include <ctime>
#include <optional>

namespace topod::ctl::past {

namespace {

constexpr int64_t kAroundMs = 5 * kMinuteMs;
constexpr size_t kAgoDigitsMax = 7;

// Takes so many digits from the beginning of `text`.
std::optional<int> take_number(std::string_view& text, size_t least, size_t most) {
  const size_t digits = std::min({text.find_first_not_of("0123456789"), text.size(), most});
  if (digits < least) return std::nullopt;
  int number = 0;
  for (const char digit : text.substr(0, digits)) number = number * 10 + (digit - '0');
  text.remove_prefix(digits);
  return number;
}

bool take(std::string_view& text, char expected) {
  if (!text.starts_with(expected)) return false;
  text.remove_prefix(1);
  return true;
}

std::optional<int64_t> ago_ms_of(std::string_view text) {
  take(text, '-');
  const auto count = take_number(text, 1, kAgoDigitsMax);
  if (!count) return std::nullopt;
  if (text == "s") return *count * int64_t{1'000};
  if (text == "m") return *count * kMinuteMs;
  if (text == "h") return *count * (60 * kMinuteMs);
  if (text == "d") return *count * kDayMs;
  return std::nullopt;
}

struct Typed {
  std::tm parts{};
  bool has_date = false;
  bool is_utc = false;
};

bool take_date(std::string_view& text, std::tm& parts) {
  const int year = take_number(text, 4, 4).value_or(0);
  const int month = take(text, '-') ? take_number(text, 2, 2).value_or(0) : 0;
  const int day = take(text, '-') ? take_number(text, 2, 2).value_or(0) : 0;
  if (year == 0 || month == 0 || day == 0) return false;
  parts.tm_year = year - 1900;
  parts.tm_mon = month - 1;
  parts.tm_mday = day;
  std::tm normal = parts;
  timegm(&normal);  // makes March of the 30th of February
  return normal.tm_mon == parts.tm_mon && (take(text, 'T') || take(text, ' '));
}

std::optional<Typed> typed_of(std::string_view text) {
  Typed typed;
  typed.has_date = text.find('-') != std::string_view::npos;
  if (typed.has_date && !take_date(text, typed.parts)) return std::nullopt;
  constexpr int kNone = 99;
  std::tm& parts = typed.parts;
  parts.tm_hour = take_number(text, 1, 2).value_or(kNone);
  parts.tm_min = take(text, ':') ? take_number(text, 2, 2).value_or(kNone) : kNone;
  parts.tm_sec = take(text, ':') ? take_number(text, 2, 2).value_or(kNone) : 0;
  // As a line of the log has it.
  if (take(text, '.') && !take_number(text, 1, 9)) return std::nullopt;
  typed.is_utc = take(text, 'Z');
  if (!text.empty() || parts.tm_hour > 23 || parts.tm_min > 59 || parts.tm_sec > 59) {
    return std::nullopt;
  }
  return typed;
}

std::tm parts_of(int64_t at_ms, bool is_utc) {
  const std::time_t seconds = at_ms / 1'000;
  std::tm parts{};
  (is_utc ? gmtime_r : localtime_r)(&seconds, &parts);
  return parts;
}

// Without a date of its own it takes that of `day_ms`, and so many days more.
int64_t moment_of(Typed typed, int64_t day_ms, int days) {
  if (!typed.has_date) {
    const std::tm day = parts_of(day_ms, typed.is_utc);
    typed.parts.tm_year = day.tm_year;
    typed.parts.tm_mon = day.tm_mon;
    typed.parts.tm_mday = day.tm_mday + days;
  }
  typed.parts.tm_isdst = -1;
  return int64_t{1'000} * (typed.is_utc ? timegm(&typed.parts) : std::mktime(&typed.parts));
}

Result<int64_t> parse_end(std::string_view text, int64_t from_ms, int64_t now_ms) {
  const auto typed = typed_of(text);
  if (!typed) return parse_moment(text, now_ms);
  const int64_t that_day_ms = moment_of(*typed, from_ms, 0);
  return that_day_ms > from_ms ? that_day_ms : moment_of(*typed, from_ms, 1);
}

}  // namespace

Result<int64_t> parse_moment(std::string_view text, int64_t now_ms) {
  if (const auto ago_ms = ago_ms_of(text)) return now_ms - *ago_ms;
  const auto typed = typed_of(text);
  if (!typed) {
    return failure(
        ExitCode::kUsage,
        fmt::format("'{}' is not a valid time: use 03:00, 03:00:15Z, '2026-12-24 03:00' or -15m",
                    text));
  }
  const int64_t today_ms = moment_of(*typed, now_ms, 0);
  if (today_ms <= now_ms) return today_ms;
  if (!typed->has_date) return moment_of(*typed, now_ms, -1);
  return failure(ExitCode::kUsage, fmt::format("{} is after {}, where the recorded data ends", text,
                                               moment_text(now_ms, 0)));
}

Result<Span> parse_span(const SpanOptions& options, int64_t now_ms) {
  if (!options.at.empty()) {
    const int64_t at_ms = TRY(parse_moment(options.at, now_ms));
    return Span{at_ms - kAroundMs, std::min(at_ms + kAroundMs, now_ms)};
  }
  if (!options.since.empty()) {
    const int64_t from_ms = TRY(parse_moment(options.since, now_ms));
    return Span{from_ms, now_ms};
  }
  if (options.between.empty()) return Span{now_ms - kRecentMs, now_ms};
  const int64_t from_ms = TRY(parse_moment(options.between.front(), now_ms));
  const int64_t to_ms = TRY(parse_end(options.between.back(), from_ms, now_ms));
  if (to_ms < from_ms) return failure(ExitCode::kUsage, "--between ends before it starts");
  return Span{from_ms, std::min(to_ms, now_ms)};
}

std::string moment_text(int64_t at_ms, int64_t beside_ms) {
  const std::tm at = parts_of(at_ms, false);
  const std::tm beside = parts_of(beside_ms, false);
  std::string clock = fmt::format("{:02}:{:02}:{:02}", at.tm_hour, at.tm_min, at.tm_sec);
  if (at.tm_year == beside.tm_year && at.tm_yday == beside.tm_yday) return clock;
  return fmt::format("{}-{:02}-{:02} {}", at.tm_year + 1900, at.tm_mon + 1, at.tm_mday, clock);
}

}  // namespace topod::ctl::past
