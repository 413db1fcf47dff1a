// Times as operators type and read them. They are this machine's; with a Z, UTC.
// Pure, but for the time zone; milliseconds since 1970.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "tools/ctl/cli/result.h"

namespace topod::ctl::past {

inline constexpr int64_t kMinuteMs = 60'000;
inline constexpr int64_t kDayMs = 24 * 60 * kMinuteMs;
// What is judged where nobody names a time.
inline constexpr int64_t kRecentMs = 15 * kMinuteMs;

struct Span {
  int64_t from_ms = 0;
  int64_t to_ms = 0;
  bool operator==(const Span&) const = default;
};

// "03:00" and "03:00:15" are the last such time up to `now_ms`. A date may stand before them:
// "2026-12-24 03:00", "2026-12-24T03:00:15Z". "-90s", "-15m", "-2h", "-1d" are so long before now.
[[nodiscard]] Result<int64_t> parse_moment(std::string_view text, int64_t now_ms);

// As the command line has them; one at most is given.
struct SpanOptions {
  std::string at;  // five minutes before and after
  std::string since;
  std::vector<std::string> between;  // the end is the next such time after the beginning

  [[nodiscard]] bool is_given() const { return !at.empty() || !since.empty() || !between.empty(); }
};
// It never ends after `now_ms`.
[[nodiscard]] Result<Span> parse_span(const SpanOptions& options, int64_t now_ms);

// "03:00:15", with the date before it unless that is the one of `beside_ms`.
[[nodiscard]] std::string moment_text(int64_t at_ms, int64_t beside_ms);

}  // namespace topod::ctl::past
