// The options of topoctl that take a duration.
#include <fmt/format.h>

#include <cmath>

#include "proto/base/text.h"
#include "tools/ctl/base/moments.h"
#include "tools/ctl/cli/command.h"

namespace topod::ctl {

namespace {

const char* symbol_of_unit(int64_t unit_ms) {
  if (unit_ms < kMinuteMs) return unit_ms == 1 ? "ms" : "s";
  return unit_ms == kMinuteMs ? "m" : "d";
}

CLI::Validator duration_option(int64_t unit_ms, double least, double most, bool is_whole) {
  const auto convert = [=](std::string& text) -> std::string {
    std::string plain = lower_case(trimmed(text));
    // A space may precede the unit.
    const size_t space = plain.find(' ');
    if (space < plain.size() && plain[space + 1] >= 'a') plain.erase(space, 1);
    double count = 0;
    if (const auto ms = parse_duration_ms(plain)) {
      count = *ms / static_cast<double>(unit_ms);
    } else if (!CLI::detail::lexical_cast(plain, count) || std::isnan(count)) {
      return fmt::format("'{}' is not a duration, such as 500ms, 90s, 10m or 1h30m", text);
    }
    const char* const unit = symbol_of_unit(unit_ms);
    if (count < least) return fmt::format("{} is too short: give at least {}{}", text, least, unit);
    if (count > most) return fmt::format("{} is too long: give at most {}{}", text, most, unit);
    if (is_whole && std::abs(count - std::round(count)) > 1e-6) {
      return fmt::format("{} is not a multiple of 1{}", text, unit);
    }
    text = is_whole ? std::to_string(std::llround(count)) : fmt::to_string(count);
    return "";
  };
  return {convert, ""};
}

}  // namespace

CLI::Validator duration_in_seconds(double least, double most) {
  return duration_option(1'000, least, most, false);
}

CLI::Validator duration_in_units(int64_t unit_ms, int64_t least, int64_t most) {
  return duration_option(unit_ms, static_cast<double>(least), static_cast<double>(most), true);
}

}  // namespace topod::ctl
