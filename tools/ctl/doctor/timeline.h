// Reconstructs from the flight recorders when each server ran, served and was linked. A gap in a
// record proves nothing, so a time that cannot be told is not guessed. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/doctor/records.h"

namespace topod::ctl::doctor {

// Two servers record the same event within this time.
inline constexpr int64_t kSameMomentMs = 1'000;

// One process of a server.
struct Run {
  const Event* start = nullptr;  // This is null if the process started before the record begins.
  const Event* stop = nullptr;
  const Event* fatal = nullptr;
  int64_t from_ms = 0;
  int64_t to_ms = 0;  // This is its last sign of life.
};

struct Interval {
  int64_t from_ms = 0;
  int64_t to_ms = 0;
  std::string why = {};
  int64_t replaced = 0;  // The leader that ended the interval has replaced this one.

  [[nodiscard]] bool has(int64_t at_ms) const { return from_ms <= at_ms && at_ms <= to_ms; }
  [[nodiscard]] int64_t length_ms() const { return to_ms - from_ms; }
  [[nodiscard]] int64_t middle_ms() const { return from_ms + length_ms() / 2; }
};
// The intervals must be in order, and must not overlap.
[[nodiscard]] bool any_has(const std::vector<Interval>& intervals, int64_t at_ms);

struct Timeline {
  const Record* record = nullptr;
  std::vector<Run> runs;
  std::vector<Interval> served = {};
  std::vector<Interval> waited = {};                       // The server ran without a leader.
  std::map<int64_t, std::vector<Interval>> unlinked = {};  // The key is the other member's id.
};
// Returns a timeline for each server that has a record. It points into `records`.
[[nodiscard]] std::vector<Timeline> timelines_of(const std::vector<Record>& records);

[[nodiscard]] bool tells_role(const Event& event);
// A server notices a silent leader late. This returns when the silence began.
[[nodiscard]] int64_t true_start_of(const Event& event);
// Returns how long a link had been silent, if it was closed or replaced for that reason.
[[nodiscard]] std::optional<int64_t> silence_before_ms(const Event& loss);
// Returns the event with which the last other member lost this server, or null if one has a link.
[[nodiscard]] const Event* last_loss_of(const std::vector<Record>& records, int64_t server);

}  // namespace topod::ctl::doctor
