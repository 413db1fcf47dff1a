#include "tools/ctl/base/moments.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cmath>
#include <ctime>
#include <utility>

#include "tools/ctl/base/text.h"

namespace topod::ctl {

namespace {

constexpr int64_t kAroundMs = 5 * kMinuteMs;
constexpr int64_t kDaySeconds = kDayMs / 1'000;
constexpr size_t kAgeLengthMax = 32;  // so that the sum cannot overflow
constexpr size_t kFractionDigitsMax = 9;

// Each take_ function removes what it has read from the beginning of `text`.
bool take_word(std::string_view& text, std::string_view word) {
  if (!text.starts_with(word)) return false;
  text.remove_prefix(word.size());
  return true;
}

bool take_one_of(std::string_view& text, std::string_view characters) {
  return text.find_first_of(characters) == 0 && take_word(text, text.substr(0, 1));
}

template <class Number>
bool take_digits(std::string_view& text, size_t least, size_t most, Number& number) {
  const auto digits = text.substr(0, std::min(text.find_first_not_of("0123456789"), most));
  return digits.size() >= least && take_word(text, digits) &&
         std::from_chars(digits.begin(), digits.end(), number).ec == std::errc();
}

struct TypedTime {
  std::optional<int64_t> midnight_s;  // of its date, as if it were UTC
  int64_t clock_s = 0;                // since midnight
  int32_t nanoseconds = 0;
  std::optional<int64_t> offset_s;  // east of UTC; absent in a local time
};

bool take_date(std::string_view& text, TypedTime& typed) {
  std::tm date{};
  if (!take_digits(text, 1, 4, date.tm_year) || !take_word(text, "-") ||
      !take_digits(text, 1, 2, date.tm_mon) || !take_word(text, "-") ||
      !take_digits(text, 1, 2, date.tm_mday)) {
    return false;
  }
  date.tm_year -= 1900;
  const int month = --date.tm_mon;
  typed.midnight_s = timegm(&date);  // turns 30 February into a day of March
  return date.tm_mon == month && take_one_of(text, "Tt ");
}

bool take_fraction(std::string_view& text, TypedTime& typed) {
  if (!take_one_of(text, ".,")) return true;
  const size_t before = text.size();
  if (!take_digits(text, 1, kFractionDigitsMax, typed.nanoseconds)) return false;
  for (size_t i = before - text.size(); i < kFractionDigitsMax; ++i) typed.nanoseconds *= 10;
  return true;
}

bool take_clock(std::string_view& text, TypedTime& typed) {
  // A full timestamp may omit leading zeros. Elsewhere "03:1" is more likely to be cut short.
  const bool is_timestamp = typed.midnight_s && text.ends_with('Z');
  const size_t least = is_timestamp ? 1 : 2;
  int hour = 0;
  int minute = 0;
  int second = 0;
  if (!take_digits(text, 1, 2, hour) || !take_word(text, ":") ||
      !take_digits(text, least, 2, minute) ||
      (take_word(text, ":") && !take_digits(text, least, 2, second))) {
    return false;
  }
  typed.clock_s = (hour * 60 + minute) * 60 + second;
  // A day can end with a leap second, or with ISO 8601's 24:00:00.
  const bool ends_day = is_timestamp && typed.clock_s == kDaySeconds;
  return minute < 60 && ((hour < 24 && second < 60) || ends_day);
}

bool take_zone(std::string_view& text, TypedTime& typed) {
  if (text.empty()) return true;
  take_word(text, " ");  // as Git prints it
  typed.offset_s = 0;
  if (take_one_of(text, "Zz") || take_word(text, "UTC")) return true;
  const int sign = text.starts_with('-') ? -1 : 1;
  int hours = 0;
  int minutes = 0;
  if (!take_one_of(text, "+-") || !take_digits(text, 2, 2, hours)) return false;
  if ((take_word(text, ":") || !text.empty()) && !take_digits(text, 2, 2, minutes)) return false;
  typed.offset_s = sign * (hours * 60 + minutes) * 60;
  return hours < 24 && minutes < 60;
}

std::optional<TypedTime> scan_time(std::string_view text) {
  TypedTime typed;
  bool is_valid = false;
  if (take_word(text, "@")) {
    typed.midnight_s = typed.offset_s = 0;
    is_valid = take_digits(text, 1, 11, typed.clock_s) && take_fraction(text, typed);
  } else {
    const bool has_date = text.find('-') < text.find(':');
    is_valid = (!has_date || take_date(text, typed)) && take_clock(text, typed) &&
               take_fraction(text, typed) && take_zone(text, typed);
  }
  return is_valid && text.empty() ? std::optional(typed) : std::nullopt;
}

std::tm local_parts(std::time_t seconds) {
  std::tm parts{};
  localtime_r(&seconds, &parts);
  return parts;
}

int64_t local_offset_s(int64_t at_s) { return local_parts(at_s).tm_gmtoff; }

std::string offset_text(int64_t offset_s) {
  const int64_t minutes = std::abs(offset_s) / 60;
  return fmt::format("{}{:02}:{:02}", offset_s < 0 ? '-' : '+', minutes / 60, minutes % 60);
}

// The offsets at which the local clock has shown `wall_s`: one, or around a change none or two.
std::vector<int64_t> local_offsets_of(int64_t wall_s) {
  std::vector offsets{local_offset_s(wall_s - kDaySeconds), local_offset_s(wall_s + kDaySeconds)};
  if (offsets.front() == offsets.back()) offsets.pop_back();
  std::erase_if(offsets, [&](int64_t offset) { return local_offset_s(wall_s - offset) != offset; });
  return offsets;
}

// A time without a date is the last one up to the anchor, or the first one after it.
enum class Occurrence : uint8_t { kLast, kNext };

Result<int64_t> resolve_time(std::string_view text, const TypedTime& typed, int64_t anchor_ms,
                             Occurrence occurrence) {
  const int64_t anchor_offset_s = typed.offset_s.value_or(local_offset_s(anchor_ms / 1'000));
  const int64_t today_s = (anchor_ms / 1'000 + anchor_offset_s) / kDaySeconds * kDaySeconds;
  int64_t wall_s = typed.midnight_s.value_or(today_s) + typed.clock_s;
  const auto offsets = [&] {
    return typed.offset_s ? std::vector{*typed.offset_s} : local_offsets_of(wall_s);
  };
  const auto at_ms = [&](int64_t offset_s) {
    return (wall_s - offset_s) * 1'000 + typed.nanoseconds / 1'000'000;
  };
  if (!typed.midnight_s) {
    const auto today = offsets().empty() ? std::vector{anchor_offset_s} : offsets();
    if (occurrence == Occurrence::kLast && at_ms(today.front()) > anchor_ms) wall_s -= kDaySeconds;
    if (occurrence == Occurrence::kNext && at_ms(today.back()) <= anchor_ms) wall_s += kDaySeconds;
  }
  const auto found = offsets();
  if (found.size() == 1) return at_ms(found.front());
  if (found.empty()) {
    return failure(ExitCode::kUsage, fmt::format("{} was skipped when the local clocks went "
                                                 "forward: give another time, or add an offset",
                                                 text));
  }
  return failure(ExitCode::kUsage,
                 fmt::format("{} is ambiguous, because the local clocks went back: add {} for the "
                             "first time, or {} for the second",
                             text, offset_text(found.front()), offset_text(found.back())));
}

}  // namespace

std::optional<TimePoint> parse_time(std::string_view text) {
  const auto typed = scan_time(text);
  if (!typed || !typed->midnight_s || !typed->offset_s) return std::nullopt;
  return TimePoint{*typed->midnight_s + typed->clock_s - *typed->offset_s, typed->nanoseconds};
}

std::optional<double> parse_duration_ms(std::string_view text) {
  static constexpr std::pair<std::string_view, double> kUnits[] = {
      {"ms", 1},        {"s", 1'000},          {"min", kMinuteMs},
      {"m", kMinuteMs}, {"h", 60 * kMinuteMs}, {"d", kDayMs}};
  if (text.empty() || text.size() > kAgeLengthMax) return std::nullopt;
  double sum_ms = 0;
  while (!text.empty()) {
    const std::string_view digits = text.substr(0, text.find_first_not_of("0123456789."));
    double count = 0;
    const auto [end, error] = std::from_chars(digits.begin(), digits.end(), count);
    if (error != std::errc() || end != digits.end() || count > UINT32_MAX) return std::nullopt;
    text.remove_prefix(digits.size());
    const auto* unit =
        std::ranges::find_if(kUnits, [&](const auto& one) { return take_word(text, one.first); });
    if (unit == std::end(kUnits)) return std::nullopt;
    sum_ms += count * unit->second;
  }
  return sum_ms;
}

std::optional<int64_t> parse_age_ms(std::string_view text) {
  take_word(text, "-");
  const auto age_ms = parse_duration_ms(text);
  return age_ms ? std::optional<int64_t>(std::llround(*age_ms)) : std::nullopt;
}

Result<int64_t> parse_moment(std::string_view text, int64_t now_ms) {
  if (const auto age_ms = parse_age_ms(text)) return now_ms - *age_ms;
  const auto typed = scan_time(text);
  if (!typed) {
    return failure(ExitCode::kUsage,
                   fmt::format("'{}' is not a valid time: use 03:00, '2026-12-24 03:00', "
                               "2026-12-24T03:00:15Z, @1798081215, or an age such as 15m",
                               text));
  }
  const int64_t at_ms = TRY(resolve_time(text, *typed, now_ms, Occurrence::kLast));
  if (at_ms <= now_ms) return at_ms;
  return failure(ExitCode::kUsage, fmt::format("{} is in the future: the recorded data ends at {}",
                                               text, time_text_ms(now_ms)));
}

Result<int64_t> parse_end(std::string_view text, int64_t from_ms, int64_t now_ms) {
  const auto typed = scan_time(text);
  return typed ? resolve_time(text, *typed, from_ms, Occurrence::kNext)
               : parse_moment(text, now_ms);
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
  const std::tm at = local_parts(at_ms / 1'000);
  const std::tm beside = local_parts(beside_ms / 1'000);
  std::string clock = fmt::format("{:02}:{:02}:{:02}", at.tm_hour, at.tm_min, at.tm_sec);
  if (local_offsets_of(at_ms / 1'000 + at.tm_gmtoff).size() > 1) clock += offset_text(at.tm_gmtoff);
  if (at.tm_year == beside.tm_year && at.tm_yday == beside.tm_yday) return clock;
  return fmt::format("{}-{:02}-{:02} {}", at.tm_year + 1900, at.tm_mon + 1, at.tm_mday, clock);
}

}  // namespace topod::ctl
