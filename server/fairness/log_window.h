// Decides how much work this server may have in the log at a time. Pure; one thread.
//
// The log is first come, first served, so every write waits for all that was admitted before it.
// The window admits only enough to keep the disks and links busy. The queue then forms before the
// log, where its order can be chosen.
//
// The *delay* of an entry lasts from its admission until it is applied here, and the *base delay*
// is that of an empty log. As in FAST TCP, the window grows while the delay is below twice the base
// delay plus a margin, and shrinks above that. All members thus converge to equal windows. A client
// that writes alone gets a wide margin, because larger batches give it more throughput.
//
// The base delay may rise, for example with a slower disk, and only an empty log can show that.
// Busy members therefore drain their windows every ten seconds. They do so together, because they
// all use the timestamps of the entries.
#pragma once

#include <algorithm>
#include <cstdint>
#include <limits>
#include <optional>

#include "proto/ids.h"

namespace topod::fairness {

class LogWindow {
 public:
  // Work is counted in small writes. An entry of up to so many is *light*.
  static constexpr uint64_t kLightWork = 32;
  // No delay shrinks the window below this.
  static constexpr uint64_t kSizeMin = 24;

  struct Entry {
    uint64_t number = 0;  // ascends with each admission
    uint64_t work = 0;
    int64_t admitted_us = 0;
  };

  explicit LogWindow(uint64_t size_max)
      : size_max_(size_max), size_(std::min(kFirstSize, size_max)) {}

  // An entry of any size is admitted while this is true.
  [[nodiscard]] bool has_room() const { return work_ < (probes_ ? 1 : size_); }
  // Reports that an entry must wait for room. A wait for a probe says nothing about the window.
  void note_full() {
    if (!probes_) is_round_full_ = is_period_full_ = true;
  }
  void admitted(const Entry& entry);
  // Frees the room of an admitted entry, whether or not it has reached the log.
  void released(const Entry& entry) { work_ -= entry.work; }
  // Reports that a released entry has been applied.
  void applied(const Entry& entry, int64_t now_us);
  // Takes the leader's timestamp of every applied entry, also of those from other members.
  void note_log_time(int64_t time_ms);
  // Returns true if the window has been too small lately, and `note_writer` is needed.
  [[nodiscard]] bool is_in_use() const { return is_period_full_; }
  // Takes the client of an applied entry, also of those from other members.
  void note_writer(ClientId client, int64_t now_us);
  // Forgets all measurements. Entries up to `last_number` may have waited for an election.
  void leader_changed(uint64_t last_number);

 private:
  static constexpr int64_t kUnknownUs = std::numeric_limits<int64_t>::max();
  static constexpr uint64_t kFirstSize = 256;

  // Probes are entries that pass the log alone, to measure the base delay.
  struct Probes {
    uint64_t after = 0;  // the number of the last entry before the probes
    int count = 0;
    int64_t began_us = 0;
    int64_t shortest_us = kUnknownUs;  // the shortest delay of a light probe
  };

  void end_round(int64_t delay_us, int64_t now_us);

  const uint64_t size_max_;
  uint64_t size_;
  uint64_t work_ = 0;  // of the admitted entries
  int64_t base_us_ = kUnknownUs;
  uint64_t last_number_ = 0;
  // The window is adjusted once in each round, which ends when an entry after this one is applied.
  uint64_t round_after_ = 0;
  uint64_t measures_after_ = 0;
  bool is_round_full_ = false;
  bool follows_probes_ = false;

  std::optional<ClientId> last_writer_;
  int64_t wrote_us_ = 0;
  int64_t shared_until_us_ = 0;  // Until then, more than one client counts as writing.

  int64_t period_ = 0;  // of the log's time
  bool is_period_full_ = false;
  std::optional<Probes> probes_;
};

}  // namespace topod::fairness
