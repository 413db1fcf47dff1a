// Writes to clients, in the one ordered stream of each connection, and counts what it writes. Knows
// which connections have something to send or to close in this turn. Pure; one thread.
#pragma once

#include <cstdint>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/moment.h"
#include "proto/base/mutants.h"
#include "proto/codes.h"
#include "proto/ids.h"
#include "server/replica/client_stats.h"
#include "server/replica/connection_table.h"
#include "server/replica/output.h"
#include "server/replica/request_stats.h"
#include "server/replica/zk/event_queues.h"
#include "server/state/read/watches.h"
#include "server/state/state.h"

namespace topod::replica {

class ReplyWriter {
 public:
  // `now` is that of the request being carried out.
  ReplyWriter(const state::State& state, state::Watches& watches, const Moment& now)
      : state_(state), watches_(watches), now_(now) {}

  void reply(Connection& connection, int32_t xid, Zxid zxid, ErrorCode error,
             std::string_view body);
  // Answers a request that has waited.
  void answer(Connection& connection, const PendingRequest& request, ErrorCode error,
              std::string_view body);
  // Ends a reply whose frame began at `frame_place`.
  void finish(Connection& connection, size_t frame_place, int32_t xid, OpCode op,
              int64_t arrived_us);
  void count_request(Connection& connection, OpCode op, int64_t arrived_us, ErrorCode error);
  // Answers the connect request with the connection's session.
  void accept_session(Connection& connection, const state::Secret& secret);
  // Three zeros tell every client library that the session is dead.
  void refuse_session(Connection& connection);
  // Asks the driver to close it once all is sent. Nothing more is read or written.
  void close(Connection& connection, CloseReason reason);
  // Must be called before anything is written to a connection. It writes the connection's queued
  // events, so that they precede the reply, and lists the connection in this turn's output.
  void mark(Connection& connection) {
    if (!connection.events.empty() && !MUTANT(ReplyOvertakesQueuedEvents)) write_events(connection);
    if (std::exchange(connection.in_output, true)) return;
    marked_.push_back(connection.id);
  }

  // Writes the queued events of the connections that have waited longest, up to about this budget.
  void deliver_events(ConnectionTable& connections, size_t budget_bytes);
  // Lists the marked connections.
  void collect(ConnectionTable& connections, std::vector<ClientOutput>& outputs);

  [[nodiscard]] EventQueues& events() { return events_; }
  [[nodiscard]] const EventQueues& events() const { return events_; }
  [[nodiscard]] ClientStats& stats() { return stats_; }
  [[nodiscard]] const ClientStats& stats() const { return stats_; }
  [[nodiscard]] RequestStats& requests() { return requests_; }
  [[nodiscard]] const RequestStats& requests() const { return requests_; }

 private:
  // Returns the share of the delivery budget that the events take.
  size_t write_events(Connection& connection);
  void connect_response(Connection& connection, int32_t timeout_ms, SessionId session,
                        std::string_view password);

  const state::State& state_;
  state::Watches& watches_;
  const Moment& now_;
  EventQueues events_;
  std::vector<ConnectionId> marked_;
  ClientStats stats_;
  RequestStats requests_;
};

}  // namespace topod::replica
