// Measures how long this server looks for a leader, and how long it can get nothing committed.
// The class is pure, and its times are monotonic.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

#include "proto/base/moment.h"
#include "server/zab/broadcast_stats.h"

namespace topod::zab {

class OutageClock {
 public:
  // The clock adds the finished elections and outages to `stats`.
  explicit OutageClock(ElectionStats& stats) : stats_(stats) {}

  // Records a time at which a leader with a quorum heard from this server.
  void note_contact(int64_t at_us) { contact_us_ = std::max(contact_us_, at_us); }
  [[nodiscard]] int64_t contact_us() const { return contact_us_; }

  // An election lasts from the loss of a role until a leader takes this server's requests.
  void begin_election(Moment now) { election_began_us_ = now.monotonic_us; }
  void end_election(Moment now);
  [[nodiscard]] int64_t election_began_ms() const { return election_began_us_ / 1000; }

  // An outage that follows a silence is dated from the last contact, not from its detection.
  void begin_outage(Moment now);
  void end_outage(Moment now);
  // Reports whether this server is cut off while it keeps its role. The end of such a silence ends
  // the outage only if the server `is_ready` to commit.
  void set_silent(bool is_silent, bool is_ready, Moment now);
  [[nodiscard]] bool is_silent() const { return is_silent_; }
  [[nodiscard]] std::optional<int64_t> outage_since_ms() const { return outage_since_ms_; }

 private:
  ElectionStats& stats_;
  int64_t contact_us_ = 0;
  int64_t election_began_us_ = 0;
  std::optional<int64_t> outage_since_ms_;
  bool is_silent_ = false;
};

}  // namespace topod::zab
