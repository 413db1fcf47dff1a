// Raises the sequence counters in a mirror's target to those in its source. The class is not
// thread-safe.
//
// The work is done in passes. A pass reads the queued counters in the source, waits until the
// target has every child that they include, and then raises them. A child that was created in the
// target afterwards would be counted twice.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "tools/ctl/base/result.h"
#include "tools/ctl/mirror/ledger.h"
#include "tools/ctl/mirror/side.h"
#include "tools/ctl/nodes/sequence.h"

namespace topod::ctl {

class MirrorCounters {
 public:
  MirrorCounters(const Target& target, MirrorSide& from, MirrorSide& to, MirrorLedger& ledger)
      : from_(from), to_(to), ledger_(ledger), raiser_(target) {}

  // Does the next part of a pass, and returns false if there is none now. The target has all
  // changes from before `complete_ms`. A mirror without events gives the start of its last scan.
  [[nodiscard]] Result<bool> step(int64_t complete_ms, std::optional<int64_t> polled_ms);
  // Lets the next pass begin without the usual pause.
  void hurry() { next_pass_ms_ = 0; }
  // All counters that were queued before this time are raised, or are marked as low.
  [[nodiscard]] int64_t finished_ms() const { return finished_ms_; }

 private:
  [[nodiscard]] Result<void> read_some(std::optional<int64_t> polled_ms);
  void end_pass();

  MirrorSide& from_;
  MirrorSide& to_;
  MirrorLedger& ledger_;
  CounterRaiser raiser_;
  std::vector<std::string> unread_;
  std::vector<CounterGoal> goals_;
  int64_t due_ms_ = 0;  // the goals wait until the target is complete up to this time
  int64_t began_ms_ = 0;
  int64_t finished_ms_ = 0;
  int64_t next_pass_ms_ = 0;
};

}  // namespace topod::ctl
