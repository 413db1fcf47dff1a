// Chooses the successor of a leader, and decides when the leader may step down in its favour.
//
// The successor must have answered a heartbeat, have caught up, and have been sent the whole log.
// The notification that names it does not overtake entries, so the two histories are equal when it
// arrives. Each `Leader` has its own object. The class is pure, and its times are monotonic.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "server/zab/flush_stall_detector.h"
#include "server/zab/learner.h"
#include "server/zab/parts.h"

namespace topod::zab {

class Leader;

class LeaderTransfer {
 public:
  struct Result {
    std::optional<ServerId> successor;  // It is empty if no follower was ready in time.
    std::string why;
  };

  LeaderTransfer(const Parts& parts, Leader& leader) : parts_(parts), leader_(leader) {}

  // Begins a transfer to `successor`, or else to the best one. The call has no effect while the
  // leader is not ready for requests, or while another transfer is in progress.
  void begin(std::optional<ServerId> successor, std::string why, int64_t now_ms);
  // Begins the transfer of a stopping leader, which waits less and prefers a central successor,
  // because every member needs several round trips to join it. Returns false if none can take over.
  [[nodiscard]] bool begin_for_stop(std::string why, int64_t now_ms);
  [[nodiscard]] bool is_in_progress() const { return attempt_.has_value(); }
  // Ends the transfer if the successor is ready or the time is up. The proposals of the turn must
  // have been sent.
  [[nodiscard]] std::optional<Result> take_result(int64_t now_ms);

  // Returns the follower that is best suited to take over now, if any can.
  [[nodiscard]] std::optional<ServerId> best_successor(int64_t now_ms) const;
  // Returns true if a follower with disk space would win an election against this server.
  [[nodiscard]] bool has_successor_with_space() const;
  // Returns true once the leader's disk has delayed its clients for too long, while a quorum of
  // followers had faster disks. `delayed_ms` is that delay since the last call.
  [[nodiscard]] bool is_due_for_slow_disk(const FlushStallDetector& flushes, int64_t delayed_ms,
                                          int64_t now_ms);

 private:
  struct Attempt {
    std::optional<ServerId> successor;
    std::string why;
    int64_t deadline_ms = 0;
    int64_t token = 0;  // The successor must have answered this heartbeat.
    Zxid zxid;          // The successor must have acknowledged this entry.
  };

  [[nodiscard]] bool can_succeed(const Learner& learner, int64_t now_ms) const;
  [[nodiscard]] bool followers_have_fast_disks(bool is_stalled, int64_t now_ms) const;

  Parts parts_;
  Leader& leader_;
  std::optional<Attempt> attempt_;
  bool is_stopping_ = false;
  int64_t delayed_ms_ = 0;
};

}  // namespace topod::zab
