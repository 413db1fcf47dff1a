#include "tools/ctl/ui/past_questions.h"

#include <algorithm>

#include "tools/ctl/cli/text.h"
#include "tools/ctl/doctor/judgement.h"
#include "tools/ctl/doctor/sources.h"
#include "tools/ctl/top/view.h"
#include "tools/ctl/ui/questions.h"

namespace topod::ctl::ui {

namespace {

// Days of a record take their time over a slow line.
constexpr int64_t kLongAnswerMs = 10'000;

Result<int64_t> moment_in(const std::string& text) {
  const auto ms = parse_number(text);
  if (ms && *ms >= 0 && *ms <= wall_ms() + kDayMs) return *ms;
  return failure(ExitCode::kUsage, "expected a past time, in milliseconds since 1970");
}

Json causes_json(const std::vector<past::Record>& records, Span span, bool is_global) {
  Json causes = Json::array();
  for (const Finding& finding : past::judge(records, {}, span, is_global)) {
    // The page tells where the record begins in its own way.
    if (finding.from_ms == 0 || finding.id() == "record.short") continue;
    Json& cause = causes.emplace_back(to_json(finding));
    if (!finding.is_over) cause["to"] = span.to_ms;
  }
  std::stable_sort(causes.begin(), causes.end(),
                   [](const Json& one, const Json& other) { return one["from"] < other["from"]; });
  Json since;
  for (const past::Record& record : records) {
    if (record.is_told && (since.is_null() || record.since_ms < since)) since = record.since_ms;
  }
  return {{"causes", std::move(causes)}, {"since", std::move(since)}};
}

}  // namespace

bool is_about_past(std::string_view question) {
  return question == "past" || question == "top" || question == "record";
}

Result<std::string> answer_of_past(std::string_view question, std::string_view query,
                                   const ToposphereMonitor& watch) {
  const auto value = [&](const char* name) { return value_in_query(query, name).value_or(""); };
  const std::string ensemble = value("ensemble");
  const auto round = watch.members(ensemble);
  if (!round) return failure(ExitCode::kNotFound, "there is no ensemble " + ensemble);
  const auto ask = [&](int64_t since_ms) {
    return past::ask_past(round->reports, since_ms, {kLongAnswerMs, round->tls.get()});
  };
  if (question == "record") return ask(0);
  if (question == "top") {
    const int64_t at_ms = TRY(moment_in(value("at")));
    const auto records = past::read_records(ask(at_ms - kMinuteMs));
    return json_text(
        to_json(top::View{.servers = top::servers_at("", records, at_ms),
                          .sorted_by = top::measure_named(value("sort")).value_or(0)}));
  }
  const bool is_global = ensemble == "global";
  if (value("day").empty()) {
    const Span hour{round->at_ms - Stats::kHourMs, round->at_ms};
    return json_text(causes_json(*round->records, hour, is_global));
  }
  const int64_t from_ms = TRY(moment_in(value("day")));
  const auto records = past::read_records(ask(from_ms - past::kComparedWithMs));
  Json day = causes_json(records, {from_ms, std::min(from_ms + kDayMs, wall_ms())}, is_global);
  day["figures"] = Stats::of_day(records, from_ms);
  return json_text(day);
}

}  // namespace topod::ctl::ui
