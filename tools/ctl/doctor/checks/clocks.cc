// Compares the clocks of the members with each other and with this machine's.
#include <fmt/format.h>

#include <cmath>

#include "tools/ctl/doctor/checks/examination.h"

namespace topod::ctl::doctor {

namespace {

constexpr double kClockWarningMs = 500;
constexpr double kClockProblemMs = 10'000;

// Returns the median. This machine's clock decides between an even number of members.
double median_ahead_ms(std::vector<double> ahead) {
  if (ahead.size() % 2 == 0) ahead.push_back(0);
  std::ranges::sort(ahead);
  return ahead[ahead.size() / 2];
}

// The finding names the members whose clocks differ from the median.
void add_clocks_apart(Examination& exam, double apart_ms, double median_ms, double error_ms) {
  std::string who;
  std::vector<int64_t> servers;
  for (const MemberReport& report : exam.reports) {
    const double off_ms = report.clock_ahead_ms.value_or(median_ms) - median_ms;
    if (std::abs(off_ms) - 2 * error_ms <= kClockWarningMs) continue;
    who += fmt::format(", {} is {:.1f} s {}", ctl::name_of(report), std::abs(off_ms) / 1000,
                       off_ms > 0 ? "ahead" : "behind");
    if (report.id) servers.push_back(*report.id);
  }
  exam.add(apart_ms - 2 * error_ms > kClockProblemMs ? Cause::kClocksApartFar : Cause::kClocksApart,
           "clocks", {{"apartMs", std::llround(apart_ms)}, {"who", who}})
      .servers = servers;
}

}  // namespace

void check_clocks(Examination& exam) {
  for (const Record& record : exam.records) {
    for (const Event& event : events_named(record, "clock.jumped")) {
      const int64_t ms = event.number("ms");
      exam.add_at(
          Cause::kClockJumped, record, event,
          {{"jumpMs", std::abs(ms)}, {"direction", ms > 0 ? "ahead" : "back"}, {"times", 1}});
    }
  }
  std::vector<double> ahead;
  double error_ms = 0;
  for (const MemberReport& report : exam.reports) {
    if (!report.clock_ahead_ms) continue;
    ahead.push_back(*report.clock_ahead_ms);
    error_ms = std::max(error_ms, report.clock_error_ms);
  }
  if (ahead.empty()) return;
  const auto [least, most] = std::ranges::minmax(ahead);
  const double own_ms = std::max(std::abs(most), std::abs(least)) - error_ms;
  if (most - least - 2 * error_ms > kClockWarningMs) {
    add_clocks_apart(exam, most - least, median_ahead_ms(ahead), error_ms);
  } else if (own_ms > kClockWarningMs) {
    exam.add(Cause::kClocksHere, "clocks", {{"apartMs", std::llround(own_ms)}});
  } else {
    exam.add(Cause::kGoodClocks, "clocks");
  }
}

}  // namespace topod::ctl::doctor
