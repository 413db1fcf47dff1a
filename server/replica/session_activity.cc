#include "server/replica/session_activity.h"

#include <algorithm>
#include <utility>

#include "proto/base/mutants.h"

namespace topod::replica {

void SessionActivity::began(Connection& connection, Moment now) {
  const bool was_reported = resuming_.erase(connection.id) > 0 || tracker_.is_active();
  connection.report = {contact_us_, contact_us_};
  if (was_reported || connection.is_local || MUTANT(LateSessionServed)) return;
  // A lagging server learns of a new session so late that the leader may have expired it already.
  if ((now.monotonic_us - connection.asked_us) / 1000 > connection.timeout_ms)
    overdue_.insert(connection.id);
}

void SessionActivity::touch(Connection& connection, Moment now) {
  const int64_t now_ms = now.monotonic_ms();
  if (connection.touched_ms == now_ms) return;
  const int64_t last_ms = std::exchange(connection.touched_ms, now_ms);
  if (connection.is_local) return;
  // A leader commits no expiry after its last contact with a quorum. A follower must count the
  // whole silence, because its last confirmed contact can be a second old on a narrow link.
  const int64_t until_ms = tracker_.is_active() ? contact_us_ / 1000 : now_ms;
  const bool is_overdue = last_ms >= 0 && until_ms - last_ms > connection.timeout_ms;
  if (is_overdue && !MUTANT(SilentClientStays)) overdue_.insert(connection.id);
  tracker_.touch(connection.session, connection.timeout_ms, now);
  if (!tracker_.is_active()) list(connection);
}

void SessionActivity::list(Connection& connection) {
  if (std::exchange(connection.touch_listed, true)) return;
  listed_.push_back(connection.id);
}

void SessionActivity::leader_lost(Connection& connection) {
  if (connection.phase != Connection::Phase::kLive || connection.is_local) return;
  ActivityReport& report = connection.report;
  if (report.sent_us > contact_us_) list(connection);
  const int64_t heard_us = tracker_.is_active() ? contact_us_ : report.heard_by(contact_us_);
  report = {heard_us, heard_us};
}

bool SessionActivity::may_have_expired(const Connection& connection, Moment now) const {
  if (overdue_.contains(connection.id)) return true;
  const int64_t now_us = now.monotonic_us;
  const int64_t timeout_us = int64_t{connection.timeout_ms} * 1000;
  const int64_t report_us = tracker_.report_ms() * 1000;
  // Before the session was asked for, there may have been no contact for long.
  const int64_t heard_us = std::max(connection.report.heard_by(contact_us_), connection.asked_us);
  if (now_us - std::max(contact_us_, heard_us) > timeout_us) return true;
  const bool is_in_touch = now_us - contact_us_ <= 2 * report_us;
  if (tracker_.is_active() || is_in_touch) return false;
  return now_us - heard_us > timeout_us + report_us && connection.touched_ms * 1000 > heard_us;
}

}  // namespace topod::replica
