#include "server/monitor/recorder.h"

#include <cstdlib>
#include <utility>

#include <nlohmann/json.hpp>

#include "server/config/version.h"
#include "server/monitor/slow_turns.h"
#include "server/system/logging.h"

namespace topod::monitor {

namespace {

using system::Event;
using system::LogLevel;

constexpr int64_t kMinuteMs = 60'000;
constexpr size_t kRecentMinutes = 10;
// Rates over less would be chance.
constexpr int64_t kLookMinMs = 1'000;
// Of each measure. A look is not kept, so it can tell more.
constexpr size_t kClientsOfMinute = 5;
constexpr size_t kClientsOfLook = 20;
// Less is no news: clocks are adjusted, and a busy machine is late.
constexpr int64_t kJumpMs = 1'000;
constexpr int64_t kPauseMs = 1'000;
// An ordinary scheduler delays a thread by less.
constexpr int64_t kStallMs = 20;

}  // namespace

Recorder::Recorder(Parts parts)
    : parts_(std::move(parts)),
      look_began_(parts_.read()),
      minute_began_(look_began_),
      minute_before_{look_began_.stats, {}},
      ticked_(look_began_.stats.now) {
  plan_look();
}

void Recorder::plan_look() {
  const Moment now = look_began_.stats.now;
  const int64_t past_ms = (now.wall_ms + kLookMinMs) % Meters::kLookMs;
  // One more, as the two clocks round differently.
  look_ends_ms_ = now.monotonic_ms() + kLookMinMs + Meters::kLookMs - past_ms + 1;
}

void Recorder::tick(Moment now, bool has_leader, int64_t cpu_us, int64_t period_ms) {
  if (has_stopped_) return;
  const Moment before = std::exchange(ticked_, now);
  if (!has_leader) look_.leaderless_us += now.monotonic_us - before.monotonic_us;
  const int64_t passed_ms = now.monotonic_ms() - before.monotonic_ms();
  if (const int64_t jump_ms = now.wall_ms - before.wall_ms - passed_ms;
      std::abs(jump_ms) >= kJumpMs) {
    end_look(true);
    parts_.record.shift(jump_ms);
    system::log(Event::kClockJumped, LogLevel::kInfo, "machine", "the clock has jumped",
                {{"ms", jump_ms}});
  }
  const int64_t cpu_ms = (cpu_us - std::exchange(ticked_cpu_us_, cpu_us).value_or(cpu_us)) / 1'000;
  if (const int64_t late_ms = passed_ms - period_ms - cpu_ms;
      late_ms >= kStallMs && !was_busy(passed_ms, cpu_ms)) {
    ++look_.stalls;
    look_.stalled_ms += late_ms;
    stalled_ms_ += late_ms;
  }
  if (passed_ms >= kPauseMs && !was_busy(passed_ms, cpu_ms)) {
    ++pauses_;
    system::log(Event::kPaused, LogLevel::kInfo, "machine",
                "the server stood still: the process was paused or its event loop was blocked",
                {{"ms", passed_ms}});
  }
  const int64_t left_ms = look_ends_ms_ - now.monotonic_ms();
  if (left_ms > 0) return parts_.meters.resume_sampling(left_ms);
  end_look(now.wall_ms / kMinuteMs != minute_began_.stats.now.wall_ms / kMinuteMs);
}

void Recorder::end_look(bool ends_minute) {
  Reading now = parts_.read();
  look_.client_usage = parts_.meters.end_look(now.stats.now.monotonic_us);
  record::Json look = json_of(look_began_, look_, now, kClientsOfLook);
  look["look"] = true;
  last_look_ = record::line_of(look);
  look_.client_usage.failures.set_last_ms(now.stats.now.wall_ms - minute_began_.stats.now.wall_ms);
  minute_.add(std::exchange(look_, {}));
  record::Json minute = json_of(minute_began_, minute_, now, kClientsOfMinute);
  if (ends_minute) {
    parts_.log_copy.end_minute();
    writers_ = minute_.client_usage.writers.rates(minute["s"].get<double>());
    minute_before_ = {std::exchange(minute_began_, now).stats,
                      std::exchange(minute_traffic_, parts_.meters.load().traffic())};
    earlier_failures_.push_back(std::move(minute_.client_usage.failures));
    if (earlier_failures_.size() >= kRecentMinutes) earlier_failures_.pop_front();
    minute_ = {};
  } else {
    minute["open"] = true;
  }
  parts_.record.set_minute(record::line_of(minute), ends_minute);
  look_began_ = std::move(now);
  plan_look();
}

Failures Recorder::recent_failures() const {
  Failures all;
  for (const Failures& minute : earlier_failures_) all.add(minute);
  all.add(minute_.client_usage.failures);
  return all;
}

void Recorder::stop() {
  if (!std::exchange(has_stopped_, true)) end_look(true);
}

std::string Recorder::past(int64_t since_ms, Moment now) const {
  const config::Config& config = parts_.config;
  record::Json head = {{"now", now.wall_ms},
                       {"server", config.server_id.value()},
                       {"version", config::topod_version()}};
  if (const state::ConfiguredMember* self = config::find_self(config);
      self && !self->cell.empty()) {
    head["cell"] = self->cell;
  }
  head["since"] = parts_.record.begin_ms().value_or(minute_began_.stats.now.wall_ms);
  head["file"] = record::files_in(config.data_dir).back();
  std::string text = record::line_of(head);
  parts_.record.append_since(since_ms < 0 ? now.wall_ms + since_ms : since_ms, text);
  return text += last_look_;
}

}  // namespace topod::monitor
