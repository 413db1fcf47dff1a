// Measures who uses this server, and where. Connections count for themselves; a *look* visits each
// of them once, some with every tick, and each once more when it closes: who connects and leaves 60
// times a second would else hardly ever be seen.
//
// Loop thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "server/loop/interfaces.h"
#include "server/monitor/client_usage.h"
#include "server/monitor/load_meter.h"
#include "server/monitor/lock_tracker.h"
#include "server/replica/replica.h"
#include "server/system/logging.h"

namespace topod::monitor {

class Meters final : public loop::Observer {
 public:
  static constexpr int64_t kLookMs = 5'000;

  // `path_depth`: leading components by which paths are grouped; 0: load is not grouped by path.
  Meters(const replica::Replica& replica, int path_depth, int32_t max_frame_bytes, int64_t now_us);

  void client_opened(ConnectionId id, std::string_view address, int64_t now_ms) override {
    load_.opened(id, address, now_ms);
  }
  void client_refused(std::string_view address, std::string_view limit) override;
  void session_expired(const replica::ExpiredSession& expired) override;
  void note_failure(const loop::Failure& failure) override;
  uint32_t client_frame(std::string_view frame, int64_t answer_bytes, int64_t now_ms) override {
    load_.request(frame, now_ms, answer_bytes);
    return load_.next_gap();
  }
  void client_closes(ConnectionId id) override;
  void state_changed(const state::State& state, const state::Changes& changes, bool leads,
                     int64_t now_us) override {
    // Every member sees every lock: only the leader counts.
    locks_.changed(state, changes, leads, now_us);
  }
  void state_replaced(const state::State& state, int64_t now_us) override {
    locks_.restart(state, now_us);
  }

  // Visits as few connections as lets the look end in so long a time: what it tells is fresh then,
  // and no turn is long.
  void resume_sampling(int64_t left_ms);
  // Visits the rest, and begins the next look.
  [[nodiscard]] ClientUsage end_look(int64_t now_us);

  [[nodiscard]] const LoadMeter& load() const { return load_; }
  // Returns how many etcd leases each address keeps alive.
  [[nodiscard]] std::map<std::string, uint64_t> kept_leases() const {
    return load_.by_address(replica_.etcd().kept_leases());
  }
  [[nodiscard]] const LockTracker& locks() const { return locks_; }
  // The paths of the oldest `count` Vitess locks that will not expire soon, and whether each seems
  // abandoned to this server.
  [[nodiscard]] std::map<std::string, bool> lasting_locks(size_t count, Moment now) const;
  // As `LockTracker::longest_waits`.
  [[nodiscard]] std::vector<admin::LockWait> longest_lock_waits(size_t count, int64_t min_us,
                                                                int64_t now_us,
                                                                bool with_unsure = false) const;
  [[nodiscard]] const admin::FailureCounts& failure_counts() const { return failure_counts_; }

 private:
  // False: all have been visited.
  bool visit_next();
  // `is_dropped` means that the client has disconnected without closing its session.
  void take_usage(replica::Connection& connection, bool is_dropped = false);
  void note_failed(const replica::Usage::Failed& failed, bool is_dropped);
  // Null if it has closed.
  [[nodiscard]] replica::Connection* find(ConnectionId id) const;
  // As much of a path as the flight recorder may show.
  [[nodiscard]] std::string recorded(std::string_view path) const;

  const replica::Replica& replica_;
  int path_depth_;
  int32_t max_frame_bytes_;
  LoadMeter load_;
  LockTracker locks_;
  ClientUsage client_usage_;
  admin::FailureCounts failure_counts_;
  system::RateLimitedLog log_{"client"};
  ConnectionId visited_;  // the last one; those of both protocols are numbered together
  size_t visits_ = 0;
  std::string who_;  // of the connection at hand
};

}  // namespace topod::monitor
