#include "tools/ctl/ui/member_poller.h"

#include <algorithm>
#include <chrono>
#include <string>
#include <utility>

#include "tools/ctl/base/text.h"
#include "tools/ctl/doctor/diagnosis.h"
#include "tools/ctl/doctor/sources.h"

namespace topod::ctl::ui {

namespace {

using std::chrono::milliseconds;

constexpr int64_t kAnswerMs = 3'000;
// A whole day is long to send and to read, so it is asked for seldom, and only its beginning kept.
constexpr int64_t kDayAgainMs = 10 * kMinuteMs;
// One that dies is to be seen within a second.
constexpr int kLooksBetween = 15;
constexpr auto kLookBetween = milliseconds(50);

// Asks each member once, and again after an outage, in which its machine may have been replaced.
void update_host_names(MemberPoller::Round& round) {
  constexpr std::string_view kKey = "host.name=";
  for (const MemberReport& report : round.reports) {
    if (!report.answers()) round.host_names.erase(report.address);
    if (!report.answers() || round.host_names.contains(report.address)) continue;
    const auto text = ask_listing(report, "envi", {kAnswerMs, round.tls.get()});
    if (!text && text.error().code == ExitCode::kUnreachable) continue;
    std::string& name = round.host_names[report.address];
    for (const std::string& line : split<std::string>(text.value_or(""), '\n')) {
      if (line.starts_with(kKey)) name = line.substr(kKey.size());
    }
  }
}

}  // namespace

MemberPoller::MemberPoller(std::vector<client::Address> servers, std::shared_ptr<client::Tls> tls,
                           std::function<void()> on_change)
    : servers_(std::move(servers)),
      tls_(std::move(tls)),
      on_change_(std::move(on_change)),
      thread_([this] { run(); }) {}

MemberPoller::~MemberPoller() {
  is_ended_ = true;
  thread_.join();
}

MemberPoller::Round MemberPoller::last() const {
  const std::scoped_lock guard(mutex_);
  return last_;
}

MemberPoller::Records MemberPoller::ask_records(const std::vector<MemberReport>& reports) {
  const auto ask = [&](int64_t since_ms) {
    return doctor::read_records(doctor::ask_past(reports, since_ms, {kAnswerMs, tls_.get()}));
  };
  const int64_t now_ms = wall_ms();
  const int64_t hour_ms = now_ms - Stats::kHourMs;
  if (now_ms - day_before_asked_ms_ >= kDayAgainMs) {
    day_before_asked_ms_ = now_ms;
    const int64_t since_ms = hour_ms - doctor::kComparedWithMs;
    day_before_ = ask(since_ms);
    for (doctor::Record& day : day_before_) {
      const int64_t until_ms = std::min(
          std::max(since_ms, day.since_ms) + Stats::kHourMs + kDayAgainMs, hour_ms - kMinuteMs);
      std::erase_if(day.minutes, [&](const doctor::Minute& one) { return one.to_ms > until_ms; });
      std::erase_if(day.events, [&](const doctor::Event& one) { return one.at_ms > until_ms; });
    }
  }
  Records records = ask(hour_ms);
  for (doctor::Record& record : records) {
    const auto day = std::ranges::find(day_before_, record.address, &doctor::Record::address);
    if (day == day_before_.end() || !record.is_told) continue;
    record.minutes.insert(record.minutes.begin(), day->minutes.begin(), day->minutes.end());
    // Any other might be of something whose end lies in the gap.
    const auto birth = std::ranges::find(day->events, "start", &doctor::Event::name);
    if (birth != day->events.end()) record.events.insert(record.events.begin(), *birth);
  }
  return records;
}

void MemberPoller::follow_records(Round& round) {
  if (asking_.valid() && asking_.wait_for(milliseconds(0)) == std::future_status::ready) {
    round.records = std::make_shared<Records>(asking_.get());
    ++round.records_number;
  }
  if (asking_.valid() || round.at_ms - asked_ms_ < Stats::kStepMs) return;
  asked_ms_ = round.at_ms;
  asking_ = std::async(std::launch::async,
                       [this, reports = round.reports] { return ask_records(reports); });
}

void MemberPoller::run() {
  Round round;
  round.tls = tls_;
  while (!is_ended_) {
    round.reports = ask_members(servers_, {kAnswerMs, tls_.get()});
    update_host_names(round);
    round.owners = wants_owners_ ? ask_owners(round.reports, {kAnswerMs, tls_.get()}) : Owners();
    round.at_ms = wall_ms();
    ++round.number;
    follow_records(round);
    {
      const std::scoped_lock guard(mutex_);
      last_ = round;
    }
    on_change_();
    for (int i = 0; i < kLooksBetween && !is_ended_; ++i) std::this_thread::sleep_for(kLookBetween);
  }
}

}  // namespace topod::ctl::ui
