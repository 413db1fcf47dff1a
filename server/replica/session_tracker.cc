#include "server/replica/session_tracker.h"

#include <algorithm>

#include "proto/base/mutants.h"
#include "proto/limits.h"
#include "server/state/rewind_mark.h"

namespace topod::replica {

namespace {

// The clock may be coarse, and no lease is to end early.
constexpr int64_t kLeaseMarginMs = 10;

int64_t deadline_of(const state::Session& lease, int64_t now_ms) {
  return now_ms + state::lifetime_ms(lease) + kLeaseMarginMs;
}

}  // namespace

SessionTracker::SessionTracker(const ReplicaConfig& config)
    : config_(config),
      buckets_(config.tick_ms),
      // Who is alone may be joined by others, if it knows how.
      report_ms_(config.members.size() < 2 && config.feature_level < zab::kConfigurationLevel
                     ? 0
                     : 2 * config.report_ms()) {}

void SessionTracker::start(const state::State& state, Moment now, int64_t not_before_ms) {
  is_active_ = true;
  not_before_ms_ = not_before_ms;
  for (const auto& [id, session] : state.sessions) {
    if (state::is_lease(session)) {
      // Its client may have to find another server first.
      buckets_.set_deadline(id, deadline_of(session, now.monotonic_ms() + report_ms_));
    } else {
      touch(id, MUTANT(NewLeaderExpiresAtOnce) ? 0 : session.timeout_ms, now);
    }
  }
  // Requests of etcd clients wait until this lease has expired.
  if (const SessionId lease = state::pending_rewind(state); lease != SessionId{}) {
    buckets_.set_deadline(lease, now.monotonic_ms());
  }
  last_tick_ms_ = now.monotonic_ms();
}

void SessionTracker::stop() {
  is_active_ = false;
  buckets_ = state::ExpiryBuckets(config_.tick_ms);
}

int64_t SessionTracker::counts_from_ms(Moment now) const {
  return std::max(now.monotonic_ms(), not_before_ms_) + report_ms_;
}

void SessionTracker::touch(SessionId session, int32_t timeout_ms, Moment now) {
  if (is_active_) buckets_.touch(session, counts_from_ms(now), timeout_ms);
}

void SessionTracker::touch(const state::Session& session, Moment now) {
  if (!state::is_lease(session)) return touch(session.id, session.timeout_ms, now);
  if (is_active_) buckets_.set_deadline(session.id, deadline_of(session, now.monotonic_ms()));
}

int64_t SessionTracker::left_ms(SessionId lease, Moment now) const {
  return std::max<int64_t>(buckets_.left_ms(lease, now.monotonic_ms()) - kLeaseMarginMs, 0);
}

void SessionTracker::forget(SessionId session) { buckets_.remove(session); }

void SessionTracker::tick(const state::State& state, Moment now, std::vector<entry::Entry>& due) {
  const int64_t now_ms = now.monotonic_ms();
  // While this process was stopped or starved it could not hear its clients either, and without log
  // space they could not connect again, so deadlines move by the gap. But a server that is always
  // late must still expire dead sessions: late ticks in a row move them by a limited time only.
  const int64_t gap_ms = last_tick_ms_ >= 0 ? now_ms - last_tick_ms_ : 0;
  if (gap_ms <= limits::kStallMs) {
    shifted_in_a_row_ms_ = 0;
  } else if (shifted_in_a_row_ms_ < config_.max_session_timeout_ms) {
    buckets_.shift(gap_ms);
    shifted_in_a_row_ms_ += gap_ms;
    // A session that was active in the gap, or since then, gets its timeout and no more.
    for (const auto& [id, session] : state.sessions) {
      if (!state::is_lease(session)) {
        buckets_.limit(id, counts_from_ms(now), session.timeout_ms);
      } else if (left_ms(id, now) > state::lifetime_ms(session)) {
        touch(session, now);
      }
    }
  }
  last_tick_ms_ = now_ms;
  expire(state, now, due);
}

void SessionTracker::expire(const state::State& state, Moment now, std::vector<entry::Entry>& due) {
  for (const SessionId id : buckets_.take_expired(now.monotonic_ms())) {
    const state::Session* session = state.sessions.find(id);
    if (session == nullptr) continue;  // closed already
    entry::ExpireSession* expire = due.emplace_back().mutable_expire_session();
    expire->set_session(id.value());
    expire->set_server(session->attachment.server.value());
    expire->set_incarnation(session->attachment.incarnation.value());
    expire->set_connection(session->attachment.connection.value());
  }
}

}  // namespace topod::replica
