#include "server/monitor/metrics_source.h"

namespace topod::monitor {

namespace {

// Each of these locks is a time series, so only a few unusual waits are shown.
constexpr size_t kLongLockWaitsMax = 10;
constexpr size_t kLastingLocksMax = 10;
constexpr int64_t kLongLockWaitMinUs = 60'000'000;
// Each reason has a time series for this many clients.
constexpr size_t kFailingClientsMax = 3;

std::vector<admin::LoadMetrics> load_of(const BoundedLabels<LoadMeter::Load>& labels) {
  std::vector<admin::LoadMetrics> loads;
  for (const auto& [name, load, used_ms, users] : labels.slots()) {
    loads.push_back({name, load.requests, load.bytes, users});
  }
  return loads;
}

// Only the leader reports current values, so that the sum over all members is right.
std::vector<admin::LockMetrics> locks_of(const LockTracker& watch, bool is_leader, int64_t now_us) {
  std::vector<admin::LockMetrics> locks;
  const std::vector<LockTracker::Present> present = watch.present(now_us);
  const auto& slots = watch.labels().slots();
  locks.reserve(slots.size());
  for (size_t i = 0; i < slots.size(); ++i) {
    const LockTracker::Stats& stats = slots[i].stats;
    const LockTracker::Present now = is_leader ? present[i] : LockTracker::Present{};
    locks.push_back({.path = slots[i].name,
                     .wait_us = stats.wait_us,
                     .hold_us = stats.hold_us,
                     .released = stats.released,
                     .lost = stats.lost,
                     .given_up = stats.given_up,
                     .holders = now.holders,
                     .waiters = now.waiters,
                     .longest_wait_us = now.longest_wait_us,
                     .longest_hold_us = now.longest_hold_us});
  }
  return locks;
}

}  // namespace

admin::MetricsView MetricsSource::view() const {
  admin::MetricsView view;
  view.stats = administration.stats();
  view.quotas = administration.quotas();
  view.machine = administration.machine_stats();
  const admin::DirectorySizes directories = administration.directory_sizes();
  view.backup_times = directories.backups;
  view.has_backup_failed = !directories.backup_error.empty();
  view.stalled_ms = recorder.stalled_ms();
  view.pauses = recorder.pauses();
  view.rejections = loop.rejections();
  const Moment now = view.stats.now;
  view.tree = {.checkpoint_pending_changes = tree.gathered_entries(),
               .checkpoint_pending_bytes = tree.pending_bytes()};
  const bool is_leader = view.stats.role == admin::Role::kStandalone || view.stats.leading;
  view.by_address = load_of(meters.load().addresses());
  view.leases_by_address = meters.kept_leases();
  view.by_path = load_of(meters.load().prefixes());
  view.by_namespace = meters.load().traffic();
  view.a_minute_ago = recorder.a_minute_ago();
  view.locks = locks_of(meters.locks(), is_leader, now.monotonic_us);
  if (is_leader) {
    view.long_lock_waits =
        meters.longest_lock_waits(kLongLockWaitsMax, kLongLockWaitMinUs, now.monotonic_us);
  }
  if (view.stats.is_serving) view.lasting_locks = meters.lasting_locks(kLastingLocksMax, now);
  view.failures = meters.failure_counts();
  view.recent_failures = recorder.recent_failures().most_frequent(kFailingClientsMax);
  view.writers = recorder.writers();
  view.locks_not_followed = meters.locks().not_followed();
  return view;
}

}  // namespace topod::monitor
