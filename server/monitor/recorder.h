// Writes down once a minute how the server was and who used it, and answers the word `past`. A
// minute is the sum of its looks; after each of them the unfinished one is written, for the minute
// before a crash matters most. Looks and minutes end with those of the wall clock, so the lines of
// all members are of the same times.
//
// Loop thread only.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <string>

#include "server/config/config.h"
#include "server/monitor/meters.h"
#include "server/monitor/period.h"
#include "server/record/log_copy.h"
#include "server/record/recorder_store.h"

namespace topod::monitor {

class Recorder {
 public:
  struct Parts {
    const config::Config& config;
    record::RecorderStore& record;
    record::LogCopy& log_copy;
    Meters& meters;
    std::function<Reading()> read;
  };
  explicit Recorder(Parts parts);

  void turn_took(int64_t us) {
    look_.busy_us += us;
    look_.longest_turn_us = std::max(look_.longest_turn_us, us);
  }
  // `cpu_us` is the processor time of the loop's thread so far. This tick was due `period_ms` after
  // the previous one.
  void tick(Moment now, bool has_leader, int64_t cpu_us, int64_t period_ms);
  // Ends the minute early. Clients that the server sends away from now on have not left.
  void stop();

  // A line about the server, the lines that end at this time or later, the unfinished minute, and
  // the last look. A negative time is so long before now.
  [[nodiscard]] std::string past(int64_t since_ms, Moment now) const;

  // How it was one to two minutes ago, or at the start.
  [[nodiscard]] const admin::EarlierMetrics& a_minute_ago() const { return minute_before_; }
  // Returns the failures of the last ten minutes, up to the end of the last look.
  [[nodiscard]] Failures recent_failures() const;
  // Returns the heaviest writers of the last minute that has ended.
  [[nodiscard]] const admin::WriterRates& writers() const { return writers_; }
  // Returns the length of all stalls since the start.
  [[nodiscard]] int64_t stalled_ms() const { return stalled_ms_; }
  // Returns the number of stalls that lasted a second or more.
  [[nodiscard]] uint64_t pauses() const { return pauses_; }

 private:
  void end_look(bool ends_minute);
  void plan_look();

  Parts parts_;
  Reading look_began_;
  Period look_;
  Reading minute_began_;
  Period minute_;
  LoadMeter::Traffic minute_traffic_;  // at its beginning
  admin::EarlierMetrics minute_before_;
  std::deque<Failures> earlier_failures_;  // Each is of one minute, and the oldest comes first.
  admin::WriterRates writers_;
  std::string last_look_;
  Moment ticked_;
  std::optional<int64_t> ticked_cpu_us_;
  int64_t look_ends_ms_ = 0;  // monotonic
  int64_t stalled_ms_ = 0;
  uint64_t pauses_ = 0;
  bool has_stopped_ = false;
};

}  // namespace topod::monitor
