#include "server/replica/zk/reply_writer.h"

#include "proto/frame.h"
#include "proto/jute.h"
#include "proto/limits.h"
#include "proto/records.h"
#include "server/replica/zk/local_writes.h"

namespace topod::replica {

void ReplyWriter::reply(Connection& connection, int32_t xid, Zxid zxid, ErrorCode error,
                        std::string_view body) {
  mark(connection);
  const size_t place = begin_frame(connection.out.own);
  JuteWriter out(connection.out.own);
  ReplyHeader{xid, zxid.value(), error}.write(out);
  out.write_raw(body);
  finish(connection, place, xid, connection.stats.last_op, now_.monotonic_us);
}

void ReplyWriter::answer(Connection& connection, const PendingRequest& request, ErrorCode error,
                         std::string_view body) {
  mark(connection);
  const size_t place = begin_frame(connection.out.own);
  JuteWriter out(connection.out.own);
  ReplyHeader{request.xid, state_.applied.value(), error}.write(out);
  const size_t body_place = connection.out.own.size();
  if (error == ErrorCode::kOk) out.write_raw(body);
  if (connection.local_id != SessionId{}) {
    show_owner(request.op, connection.session, connection.local_id, connection.out.own, body_place);
  }
  finish(connection, place, request.xid, request.op, request.arrived_us);
  count_request(connection, request.op, request.arrived_us, error);
}

void ReplyWriter::finish(Connection& connection, size_t frame_place, int32_t xid, OpCode op,
                         int64_t arrived_us) {
  const auto bytes = static_cast<int64_t>(connection.out.end_frame(frame_place));
  const int64_t latency_us = now_.monotonic_us - arrived_us;
  ConnectionStats& mine = connection.stats;
  ++mine.sent;
  mine.last_op = op;
  if (xid >= 0) mine.last_xid = xid;
  mine.last_zxid = state_.applied.value();
  mine.last_response_ms = now_.monotonic_ms();
  mine.last_latency_us = latency_us;
  mine.latency.add(latency_us);
  stats_.add_reply(latency_us, bytes);
  connection.usage.vote(static_cast<int32_t>(op));
  connection.usage.answered(static_cast<int32_t>(op), latency_us, bytes);
}

void ReplyWriter::count_request(Connection& connection, OpCode op, int64_t arrived_us,
                                ErrorCode error) {
  requests_.add(op, now_.monotonic_us - arrived_us, error);
  if (error == ErrorCode::kMarshallingError) connection.undecodable = op;
}

void ReplyWriter::connect_response(Connection& connection, int32_t timeout_ms, SessionId session,
                                   std::string_view password) {
  mark(connection);
  const size_t place = begin_frame(connection.out.own);
  JuteWriter out(connection.out.own);
  ConnectResponse response;
  response.timeout_ms = timeout_ms;
  response.session = session.value();
  response.password = password;
  response.has_read_only = connection.answers_with_read_only;
  response.read_only = connection.is_read_only;
  response.write(out);
  connection.out.end_frame(place);
}

void ReplyWriter::accept_session(Connection& connection, const state::Secret& secret) {
  connect_response(connection, connection.timeout_ms, connection.shown_session(),
                   {reinterpret_cast<const char*>(secret.data()), secret.size()});
  ++connection.stats.sent;
  ++stats_.sent;
  ++requests_.sessions_begun;
  connection.usage.has_begun = true;
}

void ReplyWriter::refuse_session(Connection& connection) {
  static constexpr char kNoPassword[kPasswordBytes] = {};
  connect_response(connection, 0, SessionId{}, {kNoPassword, sizeof kNoPassword});
}

size_t ReplyWriter::write_events(Connection& connection) {
  size_t bytes = 0;
  size_t count = 0;
  for (const auto& batch : connection.events) {
    connection.out.own += batch->frames;
    bytes += batch->frames.size();
    count += batch->count;
  }
  events_.clear(connection);
  connection.usage.bytes_out += bytes;
  connection.stats.sent += count;
  stats_.sent += count;
  stats_.notifications += count;
  // Most clients need a TLS record for each event.
  constexpr size_t kEventCostBytes = 64;
  return bytes + count * kEventCostBytes;
}

void ReplyWriter::deliver_events(ConnectionTable& connections, size_t budget_bytes) {
  for (size_t bytes = 0; bytes < budget_bytes;) {
    Connection* const connection = events_.next(connections);
    if (connection == nullptr) return;
    bytes += limits::kDeliveryCostBytes + write_events(*connection);
    mark(*connection);
  }
}

void ReplyWriter::close(Connection& connection, CloseReason reason) {
  if (connection.phase == Connection::Phase::kClosing) return;
  connection.phase = Connection::Phase::kClosing;
  ++requests_.closed[static_cast<size_t>(reason)];
  watches_.remove_connection(connection.id);
  mark(connection);
  connection.close_reason = reason;
}

void ReplyWriter::collect(ConnectionTable& connections, std::vector<ClientOutput>& outputs) {
  for (const ConnectionId id : marked_) {
    Connection* connection = connections.find(id);
    if (connection == nullptr) continue;
    connection->in_output = false;
    outputs.push_back({id, &connection->out, connection->close_reason, connection->holds_answers,
                       std::exchange(connection->undecodable, std::nullopt)});
  }
  marked_.clear();
}

}  // namespace topod::replica
