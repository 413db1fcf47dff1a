// Decides how long a ZooKeeper client may stay connected while no member serves its session. The
// client must be disconnected before the ensemble can expire the session and release its locks.
// Some clients, such as a busy kazoo, do not notice silence themselves. Pure; times are monotonic
// milliseconds.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>

namespace topod::ctl::proxy {

class SessionDeadline {
 public:
  // The ensemble has opened or resumed the session, which the proxy asked for at `asked`.
  void attached(int64_t asked);
  // A request or a ping has gone to the member.
  void sent(int64_t now);
  // The member has sent something.
  void answered(int64_t now);
  // A leader knows of all activity that the member saw before `contact`.
  void confirm(int64_t contact);
  // The connection to the member has ended.
  void disconnected(int64_t now);

  // Returns whether the client must be disconnected. That is never so while a member answers,
  // because a member closes the connection itself before the session can expire.
  [[nodiscard]] bool is_over(int64_t now, int64_t timeout_ms) const;

 private:
  // The member saw activity between these two times.
  struct Exchange {
    int64_t sent = 0;
    int64_t answered = 0;
  };

  int64_t confirmed_ =
      0;  // the leader counts the session's timeout from this time, or from a later one
  std::deque<Exchange> unconfirmed_;
  std::optional<int64_t> silent_since_;
  bool is_connected_ = false;
};

}  // namespace topod::ctl::proxy
