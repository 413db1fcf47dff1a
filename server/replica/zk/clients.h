// The clients connected to this server: their sessions' connections, the order of their
// requests, their replies and watch events.
//
// Order (PROTOCOL: what a client may rely on): replies are sent in the order of the requests,
// except for pings. Writes go into the log as they arrive. A read waits only for earlier writes of
// its own connection, and sees the effects of exactly those. An event is sent before every reply
// that shows its change. Pure; one thread.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/moment.h"
#include "proto/entry.pb.h"
#include "proto/ids.h"
#include "proto/records.h"
#include "server/replica/config.h"
#include "server/replica/connection_table.h"
#include "server/replica/forwarding.h"
#include "server/replica/output.h"
#include "server/replica/session_activity.h"
#include "server/replica/session_tracker.h"
#include "server/replica/syncs.h"
#include "server/replica/zk/logins.h"
#include "server/replica/zk/reply_writer.h"
#include "server/replica/zk/request_handler.h"
#include "server/replica/zk/session_requests.h"
#include "server/state/evaluate.h"
#include "server/state/state.h"
#include "server/state/watches.h"

namespace topod::replica {

class Clients {
 public:
  Clients(const ReplicaConfig& config, state::State& state, SessionTracker& tracker,
          Forwarding& forwarding, Syncs& syncs, LeaderMoves& leader_moves);

  // ---- inputs ------------------------------------------------------------------------------
  void open(ConnectionId id, std::string_view address, uint16_t port,
            const state::Secret& fresh_secret, Moment now);
  // Identities that the client has proved before its first frame.
  void proved(ConnectionId id, std::vector<state::AuthId> ids);
  void secured(ConnectionId id) { connections_.find(id)->is_secure = true; }
  // A frame has arrived. `bytes` need only live during the call.
  void frame(ConnectionId id, std::string_view bytes, Moment now);
  // The socket is gone. The session lives on until it is closed, moved or expired.
  void closed(ConnectionId id);
  // So much of what was sent to the client is not with the kernel. `drained` follows.
  void unsent(ConnectionId id, size_t bytes);
  // Call once per turn. Returns true if long requests remain.
  [[nodiscard]] bool resume_long_requests(Moment now);
  // Everything that was sent to the client is with the kernel: answers that were held back go on.
  void drained(ConnectionId id, Moment now);
  // The client is known to live, though its requests are not being read.
  void alive(ConnectionId id, Moment now);
  // `entry` has been evaluated at `zxid`.
  void applied(const entry::Entry& entry, Zxid zxid, const state::Effects& effects, Moment now);
  // The sync request with this number is confirmed, and what was committed then is applied.
  void synced(uint64_t number, Moment now);
  // To the step of a login that `collect` gave.
  void login_answered(LoginAnswer answer, Moment now);
  // There is a leader again: held connect requests go on.
  void resume(Moment now);
  // Closes connections that cannot be served: held ones after failoverHoldMs without a leader; all
  // others once a leader may have expired their session, as it has not heard of it for so long.
  // Monotonic times; `contact_us`: the leader has heard what this server sent until then;
  // `leaderless_ms`: since when this server does not serve.
  void tick(Moment now, int64_t contact_us, std::optional<int64_t> leaderless_ms);
  // Whether or not there is a leader. Ends the sessions of which only this server could notice that
  // they have expired.
  void tick_locally(Moment now);
  // The leader, be it this server or another one, is no longer that.
  void leader_lost();
  void close_all(CloseReason reason);
  // Begins or ends read-only service: without a leader, clients that allow it read what is applied
  // here. Their connections are closed when it ends.
  void set_read_only(bool read_only, Moment now);
  [[nodiscard]] bool is_read_only() const { return sessions_.is_read_only(); }

  // ---- outputs -----------------------------------------------------------------------------
  // Lists the connections with something to send or to close, and steps of logins.
  void collect(Output& output) {
    replies_.collect(connections_, output.clients);
    logins_.collect(output.logins);
    for (AuditEvent& one : handler_.take_refusals()) output.audited.push_back(std::move(one));
  }
  // The sessions that were active since the last call, for the leader.
  template <class Take>
  void take_touches(const Take& take, Moment now) {
    activity_.take(connections_, take, now);
  }
  // Sync requests that have not been confirmed, in ascending order of their numbers.
  [[nodiscard]] const std::map<uint64_t, ConnectionId>& syncs() const { return waiting_syncs_; }

  // ---- for back-pressure and the administrator's words ---------------------------------------
  [[nodiscard]] size_t outstanding_total() const { return outstanding_.requests; }
  [[nodiscard]] size_t outstanding_bytes() const { return outstanding_.bytes; }
  [[nodiscard]] const Connection* find(ConnectionId id) const { return connections_.find(id); }
  // What the log is to say if this session expires now.
  [[nodiscard]] ExpiredSession describe(const state::Session& session) const {
    return sessions_.describe(session);
  }
  // It has neither closed nor is it about to be closed.
  [[nodiscard]] bool is_open(ConnectionId id) const {
    const Connection* connection = find(id);
    return connection != nullptr && connection->phase != Connection::Phase::kClosing;
  }
  [[nodiscard]] const std::map<ConnectionId, Connection*>& by_id() const {
    return connections_.by_id();
  }
  [[nodiscard]] const LocalSessions& local_sessions() const { return sessions_.local(); }
  [[nodiscard]] size_t disconnected_sessions() const { return sessions_.disconnected(); }
  [[nodiscard]] const state::Watches& watches() const { return watches_; }
  [[nodiscard]] const state::LongAnswers& long_answers() const { return handler_.long_answers(); }
  [[nodiscard]] const ClientStats& stats() const { return replies_.stats(); }
  [[nodiscard]] const RequestStats& request_stats() const { return replies_.requests(); }
  void reset_stats() { replies_.stats() = {}; }
  void reset_connection_stats();

 private:
  // clients.cc
  void connect(Connection& connection, std::string_view bytes);
  // It has its session now; null: there is none.
  void begin(Connection* connection) {
    if (connection != nullptr) advance(*connection);
  }
  void answer_write(const entry::Entry& entry, const state::Effects& effects);
  void confirmed(Zxid zxid);
  void send_events(Zxid zxid, const state::Effects& effects);

  // Requests.
  void request(Connection& connection, std::string_view bytes, Moment now);
  enum class Route { kAnswer, kLog, kLogin, kParts, kPieces, kTurn, kUpgrade, kLeader, kMembers };
  void answer(Connection& connection, const RequestHeader& header, std::string_view body,
              int64_t arrived_us) {
    if (connection.is_local) return handler_.execute_locally(connection, header, body, arrived_us);
    handler_.execute(connection, header, body, arrived_us);
  }
  [[nodiscard]] Route route_of(const Connection& connection, OpCode op, std::string_view body,
                               int64_t arrived_us) const;
  [[nodiscard]] bool awaits_members(int64_t since_us) const;
  void wait(Connection& connection, const RequestHeader& header, std::string_view bytes,
            Moment now);
  void forward(Connection& connection, PendingRequest& request, std::string_view body);
  void wait_for_turn(Connection& connection);
  [[nodiscard]] bool read_piece(Connection& connection, OpCode op, std::string_view body);
  void advance(Connection& connection);
  void release_barrier(Connection& connection);
  [[nodiscard]] static bool may_hold_answers(const Connection& connection);
  [[nodiscard]] static bool must_hold_answers(const Connection& connection);
  [[nodiscard]] bool confirm_sync(Connection& connection, PendingRequest& request);

  const ReplicaConfig& config_;
  state::State& state_;
  SessionTracker& tracker_;
  Forwarding& forwarding_;
  Syncs& syncs_;
  Moment now_;
  ConnectionTable connections_;
  state::Watches watches_;
  SessionActivity activity_;
  ReplyWriter replies_;
  Logins logins_;
  RequestHandler handler_;
  SessionRequests sessions_;
  std::map<uint64_t, ConnectionId> waiting_syncs_;
  uint64_t sync_number_ = 0;
  std::deque<UnconfirmedAnswer> unconfirmed_;
  std::deque<ConnectionId> queue_;  // connections whose first request takes long
  // The ensemble's first configuration, until it is confirmed; connections whose first request
  // waits for that.
  std::optional<Zxid> first_members_;
  std::vector<ConnectionId> early_;
  Outstanding outstanding_;

  // Reused from call to call to keep their memory.
  entry::Entry entry_;
  std::string events_;
  std::vector<ConnectionId> watchers_;
};

}  // namespace topod::replica
