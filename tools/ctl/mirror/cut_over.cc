#include "tools/ctl/mirror/cut_over.h"

#include <algorithm>

namespace topod::ctl {

namespace {
// Writers that pause for less than this time have not stopped.
constexpr int64_t kCutOverQuietMs = 1'000;
}  // namespace

CutOver::CutOver(Mirror& mirror, MirrorSide& from, MirrorSide& to, int64_t timeout_ms)
    : mirror_(mirror),
      from_(from),
      to_(to),
      timeout_ms_(timeout_ms),
      deadline_ms_(client::monotonic_ms() + timeout_ms) {}

Result<std::optional<Zxid>> CutOver::advance(const std::string& trouble) {
  const bool is_reachable = trouble.empty();
  const int64_t now_ms = client::monotonic_ms();
  if (is_reachable && !mirror_.behind_ms()) deadline_ms_ = now_ms + timeout_ms_;
  const bool is_interrupted = !is_reachable || mirror_.has_gap();
  if (is_interrupted && now_ms > deadline_ms_) {
    return failure(
        ExitCode::kUnreachable,
        is_reachable ? "the connection to " + from_.name() + " was interrupted" : trouble);
  }
  const MirrorLedger::ClientWrite& write = mirror_.ledger().last_client_write();
  if (write.noticed_ms > deadline_ms_) {
    return failure(ExitCode::kFindings,
                   write.side + " is still being written to, most recently " + write.path);
  }
  if (phase_ >= Phase::kScanning && (write.noticed_ms >= scan_began_ms_ || mirror_.has_gap() ||
                                     to_.sessions() != target_session_)) {
    phase_ = Phase::kStarting;
  }
  if (is_interrupted || !is_phase_over()) return std::nullopt;
  if (phase_ == Phase::kConfirming) return zxid_;
  const auto begun = begin(static_cast<Phase>(static_cast<int>(phase_) + 1));
  if (!begun && now_ms > deadline_ms_) return tl::unexpected(begun.error());
  return std::nullopt;
}

bool CutOver::is_phase_over() {
  if (phase_ == Phase::kStarting) return mirror_.behind_ms().has_value();
  if (phase_ == Phase::kRaisingCounters) {
    mirror_.counters().hurry();
    return mirror_.counters().finished_ms() > phase_began_ms_;
  }
  if (phase_ == Phase::kConfirming && mirror_.ledger().has_acls_to_set()) return false;
  const int64_t quiet_ms = mirror_.ledger().last_client_write().noticed_ms + kCutOverQuietMs;
  return mirror_.drained_ms() > std::max(phase_began_ms_, quiet_ms);
}

Result<void> CutOver::begin(Phase phase) {
  // The events of all earlier writes arrive before the reply to a sync.
  zxid_ = TRY(from_.sync());
  if (phase == Phase::kScanning) {
    TRY(to_.sync());
    target_session_ = to_.sessions();
    scan_began_ms_ = client::monotonic_ms();
    mirror_.scan_both();
  }
  phase_ = phase;
  phase_began_ms_ = client::monotonic_ms();
  return {};
}

}  // namespace topod::ctl
