#include "tools/ctl/ui/stats.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "tools/ctl/base/moments.h"

namespace topod::ctl::ui {

namespace {

// Returns nothing if the server has started anew.
std::optional<double> growth(int64_t before, int64_t now) {
  return now < before ? std::nullopt
                      : std::optional(static_cast<double>(now) - static_cast<double>(before));
}

std::optional<double> per_second(std::optional<double> growth, int64_t passed_ms) {
  if (!growth || passed_ms <= 0) return std::nullopt;
  return *growth * 1'000 / static_cast<double>(passed_ms);
}

// Of what happened meanwhile; nothing if nothing did.
std::optional<double> mean(std::optional<double> sum, std::optional<double> count) {
  if (!sum || !count || *count == 0) return std::nullopt;
  return *sum / *count;
}

// Three digits are enough for a line, and an hour of them is short.
Json number(const std::optional<double>& value) {
  if (!value) return Json();
  constexpr double kDigits = 100;
  return *value >= kDigits ? std::round(*value) : std::round(*value * kDigits) / kDigits;
}

}  // namespace

Stats::Point Stats::point_of(const MemberReport& before, const MemberReport& now,
                             int64_t passed_ms) {
  if (!before.status.has_metrics() || !now.status.has_metrics()) return {};
  const auto grown = [&](int64_t (status::Metrics::*counter)() const) {
    return growth((before.metrics().*counter)(), (now.metrics().*counter)());
  };
  using status::Metrics;
  return {per_second(grown(&Metrics::packets_received), passed_ms),
          mean(grown(&Metrics::sum_readlatency), grown(&Metrics::cnt_readlatency)),
          mean(grown(&Metrics::sum_updatelatency), grown(&Metrics::cnt_updatelatency)),
          mean(grown(&Metrics::sum_fsynctime), grown(&Metrics::cnt_fsynctime)),
          static_cast<double>(now.metrics().watch_count()),
          now.metrics().has_watch_events_sent()
              ? per_second(grown(&Metrics::watch_events_sent), passed_ms)
              : std::nullopt};
}

Stats::Point Stats::point_of(const doctor::Minute& time) {
  const auto p99 = [](const doctor::Durations& durations) {
    return durations.count > 0 ? Value(static_cast<double>(durations.p99_ms)) : std::nullopt;
  };
  const auto events = time.json.find("watchEvents");
  const bool has_events = events != time.json.end() && events->is_number();
  return {static_cast<double>(time.requests) / time.seconds(),
          p99(time.reads),
          p99(time.writes),
          p99(time.flushes),
          static_cast<double>(time.watches),
          has_events ? events->get<double>() / time.seconds() : 0};
}

// Each point is the minute in which the middle of its step lies.
Stats::Member Stats::member_of(const doctor::Record& record, int64_t from_ms, int64_t step_ms,
                               size_t points) {
  Member member{std::deque<Point>(points), true};
  for (const doctor::Minute& minute : record.minutes) {
    const int64_t first = std::max<int64_t>((minute.from_ms - from_ms + step_ms / 2) / step_ms, 0);
    for (auto at = static_cast<size_t>(first); at < points; ++at) {
      if (from_ms + static_cast<int64_t>(at) * step_ms + step_ms / 2 > minute.to_ms) break;
      member.points[at] = point_of(minute);
    }
  }
  return member;
}

bool Stats::take(const std::vector<MemberReport>& reports,
                 const std::vector<doctor::Record>& records, int64_t now_ms) {
  bool is_other = false;
  std::map<int64_t, MemberReport> now;
  std::map<int64_t, Point> points;
  for (const MemberReport& report : reports) {
    const auto record = std::ranges::find(records, report.address, &doctor::Record::address);
    const bool has_record = record != records.end() && record->is_told;
    if (!report.id && !has_record) continue;
    const int64_t id = has_record ? record->server : *report.id;
    const auto [member, is_new] = members_.try_emplace(id);
    is_other = is_other || is_new;
    if (has_record && !member->second.has_record) {
      // Means and quantiles do not belong in one line.
      member->second = member_of(*record, now_ms - kHourMs - 2 * kStepMs, kStepMs, kPoints);
      is_other = true;
    }
    if (has_record && record->look) points[id] = point_of(*record->look);
    if (member->second.has_record || !report.answers()) continue;
    now[id] = report;
    if (before_.contains(id)) points[id] = point_of(before_[id], report, now_ms - at_ms_);
  }
  for (auto& [id, member] : members_) {
    member.points.push_back(points[id]);
    member.points.pop_front();
  }
  before_ = std::move(now);
  at_ms_ = now_ms;
  return is_other;
}

Json Stats::json_of(const Members& members, int64_t from_ms, int64_t step_ms) {
  Json series = Json::object();
  for (size_t i = 0; i < kNames.size(); ++i) {
    Json lists = Json::array();
    for (const auto& [id, member] : members) {
      Json list = Json::array();
      for (const Point& point : member.points) list.push_back(number(point[i]));
      lists.push_back(std::move(list));
    }
    series[kNames[i]] = std::move(lists);
  }
  Json ids = Json::array();
  Json quantiles = Json::array();
  for (const auto& [id, member] : members) {
    ids.push_back(id);
    quantiles.push_back(member.has_record);
  }
  return {{"from", from_ms},
          {"step", step_ms},
          {"members", std::move(ids)},
          {"quantiles", std::move(quantiles)},  // whether latencies are p99; else they are means
          {"series", std::move(series)}};
}

Json Stats::history(const std::string& ensemble) const {
  Json message = {{"type", "figures"}, {"ensemble", ensemble}};
  message.update(json_of(members_, at_ms_ - kHourMs, kStepMs));
  return message;
}

Json Stats::of_day(const std::vector<doctor::Record>& records, int64_t from_ms) {
  Members members;
  for (const doctor::Record& record : records) {
    if (!record.is_told) continue;
    members[record.server] = member_of(record, from_ms, kMinuteMs, kDayMs / kMinuteMs);
  }
  return json_of(members, from_ms, kMinuteMs);
}

Json Stats::last(const std::string& ensemble) const {
  Json values = Json::object();
  for (size_t i = 0; i < kNames.size(); ++i) {
    Json list = Json::array();
    for (const auto& [id, member] : members_) list.push_back(number(member.points.back()[i]));
    values[kNames[i]] = std::move(list);
  }
  return {
      {"type", "figure"}, {"ensemble", ensemble}, {"at", at_ms_}, {"values", std::move(values)}};
}

}  // namespace topod::ctl::ui
