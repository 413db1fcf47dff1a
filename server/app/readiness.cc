#include "server/app/readiness.h"

#include <algorithm>

#include "proto/limits.h"
#include "server/system/logging.h"

namespace topod::server {

namespace {
// A leader is awaited for initLimit, but no longer than this.
constexpr int64_t kLeaderWaitMaxMs = 60'000;
constexpr int64_t kExtendStartEveryMs = 5'000;
constexpr std::string_view kExtendStartTimeout = "EXTEND_TIMEOUT_USEC=120000000";

int64_t leader_wait_ms_of(const config::Config& config) {
  // A file that lists no other member needs no initLimit.
  const int64_t ticks =
      config.init_limit_ticks > 0 ? config.init_limit_ticks : limits::kInitLimitTicks;
  return std::min(ticks * config.tick_time_ms, kLeaderWaitMaxMs);
}
}  // namespace

Readiness::Readiness(const config::Config& config, const replica::Replica& replica,
                     const system::ServiceManager& service_manager, int64_t now_ms)
    : replica_(replica),
      service_manager_(service_manager),
      self_(config.server_id),
      leader_wait_ms_(leader_wait_ms_of(config)),
      leaderless_since_ms_(now_ms),
      next_extension_ms_(now_ms) {
  const bool is_blank =
      replica.state().applied == Zxid() && replica.zab().history().last_zxid() == Zxid();
  if (is_blank || replica.zab().membership().is_alone()) report_ready();
  tick(now_ms);
}

void Readiness::tick(int64_t now_ms) {
  if (is_reported_) return;
  if (is_ready_ || has_rejoined()) return report_ready();
  // Synchronization may take any time, because a snapshot may have any size.
  if (replica_.zab().role() != zab::Role::kLooking) leaderless_since_ms_ = now_ms;
  if (now_ms - leaderless_since_ms_ >= leader_wait_ms_) {
    if (service_manager_.is_present()) {
      system::log_warn("start",
                       "no leader was found: reporting the start as complete, so that the other "
                       "members can be started. Do not stop a member until this one has rejoined",
                       {{"waitedMs", leader_wait_ms_}});
    }
    return report_ready();
  }
  if (now_ms < next_extension_ms_) return;
  next_extension_ms_ = now_ms + kExtendStartEveryMs;
  service_manager_.tell(kExtendStartTimeout);
}

bool Readiness::has_rejoined() const {
  const zab::Membership& membership = replica_.zab().membership();
  return replica_.serving() && (membership.votes() || !membership.is_voter(self_));
}

void Readiness::report_ready() {
  is_ready_ = true;
  is_reported_ = service_manager_.tell("READY=1");
}

}  // namespace topod::server
