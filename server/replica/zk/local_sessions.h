// The sessions that only this server knows ("localSessionsEnabled"). They cost no log entry. A
// client that comes back to this server in time finds its session again, at another server it does
// not. Pure; one thread.
#pragma once

#include <cstdint>
#include <map>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "proto/base/moment.h"
#include "proto/ids.h"
#include "server/replica/config.h"
#include "server/replica/connection.h"
#include "server/state/sessions.h"

namespace topod::replica {

// Ids of such sessions begin here. Those of the ensemble are zxids, which stay below this for the
// first four million epochs.
inline constexpr int64_t kLocalSessionIds = int64_t{1} << 62;
[[nodiscard]] inline bool is_local_id(SessionId id) { return id.value() > kLocalSessionIds; }

struct LocalSession {
  state::Secret secret{};
  int32_t timeout_ms = 0;
  Connection* connection = nullptr;  // null: it has lost it
  int64_t touched_ms = 0;            // when the lost connection was last active
  // The ensemble was asked to take it over. While nobody knows whether it has, the session must not
  // go on here: there could be two of it.
  bool is_upgrading = false;

  // By its client; the socket is about to be.
  [[nodiscard]] bool is_closed() const {
    return connection != nullptr && connection->close_reason == CloseReason::kClosedByClient;
  }
  [[nodiscard]] int64_t active_ms() const {
    return connection != nullptr ? connection->touched_ms : touched_ms;
  }
  [[nodiscard]] int64_t deadline_ms() const { return active_ms() + timeout_ms; }
};

class LocalSessions {
 public:
  explicit LocalSessions(const ReplicaConfig& config) : config_(config) {}

  // An id that no server has given: it holds the server's, and the time. If the clock was set back,
  // an id may be that of a session which is long over; its secret still tells them apart.
  [[nodiscard]] SessionId next_id(Moment now);
  // In the place of one with this id, if there is any.
  void add(SessionId id, Connection& connection);
  // Null: there is none, or it has another secret.
  [[nodiscard]] LocalSession* find(SessionId id, std::string_view secret);
  // That of a connection.
  [[nodiscard]] LocalSession& of(const Connection& connection);
  void remove(SessionId id) { sessions_.erase(id); }
  // Its socket is gone.
  void connection_closed(const Connection& connection);

  // To be called about every tick/4. Forgets the sessions that have been silent for longer than
  // their timeout, and returns their connections. `can_return`: clients can come back now.
  [[nodiscard]] std::vector<Connection*> take_expired(bool can_return, Moment now);
  [[nodiscard]] size_t size() const { return sessions_.size(); }
  [[nodiscard]] const std::map<SessionId, LocalSession>& by_id() const { return sessions_; }

  // The session of the ensemble that began as a local one with this secret: the log gave it a new
  // id, and its client goes on with the old one. Null: there is none, as far as is applied here.
  // The first call takes as long as there are sessions; who has no local ones never makes it.
  [[nodiscard]] const state::Session* find_upgraded(const state::Sessions& sessions,
                                                    std::string_view secret);
  // The sessions of the ensemble were replaced.
  void forget_upgraded();

 private:
  const ReplicaConfig& config_;
  int64_t last_number_ = 0;
  std::map<SessionId, LocalSession> sessions_;
  int64_t last_tick_ms_ = 0;
  int64_t late_in_a_row_ms_ = 0;
  int64_t counts_from_ms_ = 0;                        // silence before this is nobody's fault
  std::unordered_map<uint64_t, SessionId> upgraded_;  // by the first half of the secret
  SessionId known_up_to_;                             // ids ascend
};

}  // namespace topod::replica
