// One attempt to prove that a mirror's target equals its source, and that the writers have stopped.
//
// The mirror has already compared everything that it wrote. The attempt therefore waits for a
// second without writes, scans the Stats of both sides, raises the remaining sequence counters,
// sets the ACLs that were held back, and takes the last events. A client's write makes it start
// again, until the timeout. Expiring ephemerals and reaped containers do not. The class is not
// thread-safe.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "tools/ctl/base/result.h"
#include "tools/ctl/mirror/mirror.h"

namespace topod::ctl {

class CutOver {
 public:
  // The timeout does not run while the first copy makes progress.
  CutOver(Mirror& mirror, MirrorSide& from, MirrorSide& to, int64_t timeout_ms);

  // Must be called after each step of the mirror. `trouble` says why that step did not reach a
  // side, or is empty. Returns the source's zxid once the ledger lists all differences, and fails
  // after the timeout.
  [[nodiscard]] Result<std::optional<Zxid>> advance(const std::string& trouble);

 private:
  enum class Phase { kStarting, kAwaitingQuiet, kScanning, kRaisingCounters, kConfirming };

  [[nodiscard]] bool is_phase_over();
  [[nodiscard]] Result<void> begin(Phase phase);

  Mirror& mirror_;
  MirrorSide& from_;
  MirrorSide& to_;
  const int64_t timeout_ms_;
  int64_t deadline_ms_;
  Phase phase_ = Phase::kStarting;
  int64_t phase_began_ms_ = 0;
  int64_t scan_began_ms_ = 0;
  int target_session_ = 0;  // at the start of the scan
  Zxid zxid_;
};

}  // namespace topod::ctl
