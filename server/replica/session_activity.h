// Which sessions of this server's clients were active, for the leader, who expires them; and what
// the leader certainly knows of it. Pure; one thread. Times are of this server's monotonic clock.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "proto/base/moment.h"
#include "proto/ids.h"
#include "server/replica/connection_table.h"
#include "server/replica/session_tracker.h"

namespace topod::replica {

class SessionActivity {
 public:
  explicit SessionActivity(SessionTracker& tracker) : tracker_(tracker) {}

  // The leader has heard what this server sent until then.
  void set_contact(int64_t contact_us) { contact_us_ = contact_us; }
  // The connection has its session. The leader evaluated the entry that gave it after what it is
  // known to have heard.
  void began(Connection& connection, Moment now);
  // The client has shown the password of its session, and waits until its attachment is applied.
  // That can take longer than the timeout on a slow link, so the session is active meanwhile.
  void resuming(const Connection& connection, SessionId session) {
    resuming_[connection.id] = session;
  }
  void touch(Connection& connection, Moment now);
  void closed(const Connection& connection) {
    overdue_.erase(connection.id);
    resuming_.erase(connection.id);
    // Still report its last activity: the client may be about to reconnect to another server.
    if (connection.touch_listed) departed_[connection.session] = connection.timeout_ms;
  }
  // What was reported and not confirmed may never have arrived: the next leader, or the same one
  // again, is to hear of it. If this server led, it has kept count itself until now.
  void leader_lost(Connection& connection);
  // None can have expired here whose timeout is not shorter than this.
  [[nodiscard]] bool is_in_touch(Moment now, int64_t timeout_ms) const {
    return overdue_.empty() &&
           now.monotonic_us - contact_us_ <= std::min(2 * tracker_.report_ms(), timeout_ms) * 1000;
  }
  // The leader counts from the last activity that it has heard of. A client that has been silent
  // since cannot believe in its session for longer; it is left to the leader.
  [[nodiscard]] bool may_have_expired(const Connection& connection, Moment now) const;

  // The sessions that were active since the last call.
  template <class Take>
  void take(ConnectionTable& connections, const Take& take, Moment now) {
    for (const auto& [session, timeout_ms] : departed_) take(session, timeout_ms);
    departed_.clear();
    for (const auto& [id, session] : resuming_) take(session, connections.find(id)->timeout_ms);
    for (const ConnectionId id : listed_) {
      Connection* connection = connections.find(id);
      if (connection == nullptr) continue;
      connection->touch_listed = false;
      if (connection->phase != Connection::Phase::kLive) continue;
      take(connection->session, connection->timeout_ms);
      connection->report.sent(now.monotonic_us, contact_us_);
    }
    listed_.clear();
  }

 private:
  void list(Connection& connection);

  SessionTracker& tracker_;
  int64_t contact_us_ = 0;
  std::vector<ConnectionId> listed_;
  // These clients spoke again after a whole timeout. Their sessions may have expired by an entry
  // that this server has not applied yet.
  std::set<ConnectionId> overdue_;
  std::map<ConnectionId, SessionId> resuming_;
  std::map<SessionId, int32_t> departed_;  // active, but their connections have closed since
};

}  // namespace topod::replica
