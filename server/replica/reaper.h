// Finds containers and TTL nodes that are due for deletion. It only proposes entries; their
// evaluation checks again whether that still holds. Pure; one thread.
#pragma once

#include <cstdint>
#include <vector>

#include "proto/base/moment.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "server/replica/config.h"
#include "server/replica/write_times.h"
#include "server/state/state.h"

namespace topod::replica {

class Reaper {
 public:
  explicit Reaper(const ReplicaConfig& config) : config_(config) {}

  // This server leads now.
  void start(Moment now) { next_ms_ = now.monotonic_ms() + config_.container_check_interval_ms; }
  // Called about every tick/4 while this server leads. Appends the entries that are due.
  void tick(const state::State& state, const WriteTimes& times, Moment now,
            std::vector<entry::Entry>& due);

 private:
  [[nodiscard]] bool is_due(const state::Tree& tree, state::NodeSlot slot, const WriteTimes& times,
                            Moment now) const;

  const ReplicaConfig& config_;
  int64_t next_ms_ = 0;
  NodeId visited_up_to_;  // where the next round continues
};

}  // namespace topod::replica
