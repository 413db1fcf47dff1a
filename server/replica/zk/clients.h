// Serves the ZooKeeper clients of this server. This class keeps the requests of each connection in
// order, and decides whether each one is answered now, is forwarded to the leader, or waits.
//
// Clients rely on this order. Replies follow the order of the requests, except for pings. Writes
// are forwarded as they arrive. A read waits only for the earlier writes of its own connection, and
// sees none of its later writes. A watch event precedes every reply that shows its change.
//
// Pure; one thread.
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
#include "server/fairness/fair_order.h"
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
#include "server/state/read/watches.h"
#include "server/state/state.h"

namespace topod::replica {

class Clients {
 public:
  Clients(const ReplicaConfig& config, state::State& state, SessionTracker& tracker,
          Forwarding& forwarding, Syncs& syncs, LeaderMoves& leader_moves);

  // ---- inputs from the network ---------------------------------------------------------------
  // A client has connected. `fresh_secret` becomes the password if the client opens a new session.
  void open(ConnectionId id, std::string_view address, uint16_t port,
            const state::Secret& fresh_secret, Moment now);
  // Adds the identities that the client has proved before its first frame.
  void proved(ConnectionId id, std::vector<state::AuthId> ids, Tenants& tenants);
  // The client itself speaks TLS.
  void secured(ConnectionId id) { connections_.find(id)->is_secure = true; }
  // A frame has arrived. `bytes` need only live until this function returns.
  void frame(ConnectionId id, std::string_view bytes, Moment now);
  // The socket is gone. The session lives on until it is closed, moved or expired.
  void closed(ConnectionId id);
  // So many bytes wait to be written to the client's socket. `drained` must follow.
  void unsent(ConnectionId id, size_t bytes);
  // All bytes have been written to the client's socket, so replies that were held back resume.
  void drained(ConnectionId id, Moment now);
  // Keeps the session alive while the server does not read the client's requests.
  void alive(ConnectionId id, Moment now);
  // Takes the result of a SASL step that `collect` has handed out.
  void login_answered(LoginAnswer answer, Moment now);

  // ---- inputs from the replica ---------------------------------------------------------------
  // Continues long requests, once in each turn. Returns true if work is left for the next turn.
  [[nodiscard]] bool resume_long_requests(Moment now);
  // A committed entry has been evaluated. This fires its watches and answers its request.
  void applied(const entry::Entry& entry, Zxid zxid, const state::Effects& effects, Moment now);
  // The leader has confirmed this sync request, and all entries committed before it are applied.
  void synced(uint64_t number, Moment now);
  // The server has a leader again, so held connect requests continue.
  void resume(Moment now);
  // Closes connections after failoverHoldMs without a leader, or once a leader may have expired
  // their sessions. The leader has received all that this server sent until `contact_us`.
  // `leaderless_ms` is the time at which this server lost its leader. Both times are monotonic.
  // Without `holds_new`, a connection that arrives after the hold gets no hold of its own.
  void tick(Moment now, int64_t contact_us, std::optional<int64_t> leaderless_ms, bool holds_new);
  // Handles the timeouts that need no leader, such as the expiry of local sessions.
  void tick_locally(Moment now);
  // The server has stopped leading or following, so its last reports of activity may be lost.
  void leader_lost();
  // Closes the sessions that a revoked client has left at this server.
  void close_sessions_of(const RevokedClient& revoked) { sessions_.close_sessions_of(revoked); }
  void close_all(CloseReason reason);
  // Begins or ends read-only mode, in which clients that allow it read without a leader. The end of
  // the mode closes their connections.
  void set_read_only(bool read_only, Moment now);
  [[nodiscard]] bool is_read_only() const { return sessions_.is_read_only(); }

  // ---- outputs -----------------------------------------------------------------------------
  // Adds this turn's bytes for clients, closed connections, SASL steps and audit events to
  // `output`.
  void collect(Output& output) {
    replies_.deliver_events(connections_, config_.delivery_budget);
    replies_.collect(connections_, output.clients);
    logins_.collect(output.logins);
    for (AuditEvent& one : handler_.take_refusals()) output.audited.push_back(std::move(one));
  }
  // Calls take(session, timeout_ms) for each session that was active since the last call.
  template <class Take>
  void take_touches(const Take& take, Moment now) {
    activity_.take(connections_, take, now);
  }
  // Returns the unconfirmed sync requests, by their numbers.
  [[nodiscard]] const std::map<uint64_t, ConnectionId>& syncs() const { return waiting_syncs_; }

  // ---- back-pressure and monitoring ---------------------------------------------------------
  [[nodiscard]] size_t outstanding_total() const { return outstanding_.requests; }
  [[nodiscard]] size_t outstanding_bytes() const { return outstanding_.bytes; }
  // Whether this server is so far behind with delivering events that it must apply no more entries.
  // Clients that read slowly do not cause this.
  [[nodiscard]] bool is_delivery_behind() const {
    return events().undelivered_bytes() > config_.max_unsent_bytes_total / 2;
  }
  [[nodiscard]] const Connection* find(ConnectionId id) const { return connections_.find(id); }
  // Describes a session for the log line about its expiry.
  [[nodiscard]] ExpiredSession describe(const state::Session& session) const {
    return sessions_.describe(session);
  }
  // Whether the connection exists and is not being closed.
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
  [[nodiscard]] const EventQueues& events() const { return replies_.events(); }
  [[nodiscard]] const state::LongAnswers& long_answers() const { return handler_.long_answers(); }
  [[nodiscard]] const ClientStats& stats() const { return replies_.stats(); }
  [[nodiscard]] const RequestStats& request_stats() const { return replies_.requests(); }
  void reset_stats() { replies_.stats() = {}; }
  void reset_connection_stats();

 private:
  void connect(Connection& connection, std::string_view bytes);
  // Starts the requests of a connection that has just got its session. Null is ignored.
  void begin(Connection* connection) {
    if (connection != nullptr) advance(*connection);
  }
  void answer_write(const entry::Entry& entry, const state::Effects& effects);
  void confirmed(Zxid zxid);
  void queue_events(Zxid zxid, const state::Effects& effects);

  void request(Connection& connection, std::string_view bytes, Moment now);
  // Queues a request that the confinement of its connection denies.
  void deny(Connection& connection, const RequestHeader& header, std::string_view bytes,
            Moment now);
  // How a request is served when it reaches the front of its connection's queue.
  enum class Route {
    kAnswer,   // at once
    kLog,      // by a log entry
    kLogin,    // by the SASL thread
    kParts,    // a long setWatches, over several turns
    kPieces,   // a long read, over several turns
    kTurn,     // in a later turn, because this one has done enough
    kUpgrade,  // after its local session has become global
    kLeader,   // a sync, after the leader's confirmation
    kMembers,  // a reconfig, after the ensemble's first configuration
  };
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
  [[nodiscard]] bool may_read_piece(ConnectionId id) const;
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
  fairness::FairOrder long_requests_;  // connections whose first request takes long
  std::optional<Zxid> first_members_;  // the ensemble's first configuration, until it is confirmed
  std::vector<ConnectionId> early_;    // connections whose reconfig waits for `first_members_`
  Outstanding outstanding_;

  // Reused from call to call to keep their memory.
  entry::Entry entry_;
  std::string events_;
  std::vector<ConnectionId> watchers_;
  std::vector<Connection*> receivers_;
};

}  // namespace topod::replica
