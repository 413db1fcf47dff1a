// The time parser of topoctl. Times are milliseconds since 1970. A typed time is local unless it
// has a Z or an offset. The time zone is the only input besides the arguments.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/base/result.h"

namespace topod::ctl {

inline constexpr int64_t kMinuteMs = 60'000;
inline constexpr int64_t kDayMs = 24 * 60 * kMinuteMs;
// The length of the default span.
inline constexpr int64_t kRecentMs = 15 * kMinuteMs;

struct Span {
  int64_t from_ms = 0;
  int64_t to_ms = 0;
  bool operator==(const Span&) const = default;
};

struct TimePoint {
  int64_t seconds = 0;
  int32_t nanoseconds = 0;
};
// Parses a time in stored data, which needs its date and its zone, as in RFC 3339.
[[nodiscard]] std::optional<TimePoint> parse_time(std::string_view text);

// Parses "250ms", "1.5s", "5min", "1h30m" or "2d".
[[nodiscard]] std::optional<double> parse_duration_ms(std::string_view text);
// Parses a duration. A minus sign in front changes nothing.
[[nodiscard]] std::optional<int64_t> parse_age_ms(std::string_view text);

// Parses an age, "@1798160400", or "[2026-12-24{T| }]03:00[:15[.5]][Z|+05:30]". Without a date, the
// result is the last such time. Refuses a time after `now_ms`, and a local time that a change of
// the clocks has skipped or repeated.
[[nodiscard]] Result<int64_t> parse_moment(std::string_view text, int64_t now_ms);

// Parses the end of a range, which may be in the future. Without a date, the result is the first
// such time after `from_ms`.
[[nodiscard]] Result<int64_t> parse_end(std::string_view text, int64_t from_ms, int64_t now_ms);

// As the command line has them; one at most is given.
struct SpanOptions {
  std::string at;  // five minutes before and after
  std::string since;
  std::vector<std::string> between;  // the end is the next such time after the beginning

  [[nodiscard]] bool is_given() const { return !at.empty() || !since.empty() || !between.empty(); }
};
// It never ends after `now_ms`.
[[nodiscard]] Result<Span> parse_span(const SpanOptions& options, int64_t now_ms);

// "03:00:15", with the date before it unless that is the one of `beside_ms`. An ambiguous time
// gets its offset, so that it can be typed back in.
[[nodiscard]] std::string moment_text(int64_t at_ms, int64_t beside_ms);

}  // namespace topod::ctl
