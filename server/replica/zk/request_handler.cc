#include "server/replica/zk/request_handler.h"

#include <memory>
#include <utility>

#include "proto/frame.h"
#include "proto/jute.h"
#include "proto/limits.h"
#include "proto/requests.h"
#include "server/replica/memory_needs.h"
#include "server/replica/zk/local_writes.h"
#include "server/replica/zk/long_requests.h"

namespace topod::replica {

namespace {
// Setting a watch takes as long as encoding so many bytes.
constexpr size_t kWatchWorkBytes = 512;

// Whether it cannot make the data larger: such writes have the reserve of a full disk.
bool makes_space(OpCode op, std::string_view body) {
  if (op == OpCode::kDelete || op == OpCode::kCloseSession) return true;
  return op == OpCode::kMulti && all_operations(op, body, [](Operation part, const auto&) {
           return part.op == OpCode::kDelete || part.op == OpCode::kCheck;
         });
}

}  // namespace

RequestHandler::RequestHandler(const ReplicaConfig& config, state::State& state,
                               const Forwarding& forwarding, LeaderMoves& leader_moves,
                               state::Watches& watches, ReplyWriter& replies, const Moment& now)
    : config_(config),
      state_(state),
      forwarding_(forwarding),
      leader_moves_(leader_moves),
      watches_(watches),
      replies_(replies),
      now_(now),
      work_(long_answers_, config) {}

state::Reader RequestHandler::reader_of(const Connection& connection) const {
  return {.connection = connection.id,
          .session = connection.session,
          .shown_session = connection.local_id,
          .ids = connection.ids,
          .skip_acl = config_.skip_acl || connection.is_super,
          .watch_limit = watch_limit_of(connection),
          .config_node_data = config_.published.text(connection.is_secure, connection.is_legacy),
          .client_addresses = config_.published.lines,
          .stored_members = config_.published.stored_text};
}

void RequestHandler::execute(Connection& connection, const RequestHeader& header,
                             std::string_view body, int64_t arrived_us) {
  const auto op = static_cast<OpCode>(header.op);
  if (!connection.may_ask(op)) {
    if (is_write(op)) refuse(connection, op, body, ErrorCode::kSessionClosedRequireAuth);
    replies_.reply(connection, header.xid, Zxid(0), ErrorCode::kSessionClosedRequireAuth, {});
    replies_.close(connection, CloseReason::kAuthenticationRequired);
    return;
  }
  if (op == OpCode::kAuth) {
    authenticate(connection, header, body);
    return;
  }
  if (!is_client_request(op)) {
    replies_.reply(connection, header.xid, Zxid(-1), ErrorCode::kUnimplemented, {});
    replies_.close(connection, CloseReason::kUnknownOperation);
    return;
  }

  replies_.mark(connection);
  const size_t place = begin_frame(connection.out.own);
  const int32_t xid = op == OpCode::kPing ? kXidPing : header.xid;
  const Zxid zxid = op == OpCode::kSasl ? Zxid(0) : state_.applied;
  JuteWriter out(connection.out.own);
  ReplyHeader{xid, zxid.value(), ErrorCode::kOk}.write(out);
  const size_t body_place = connection.out.own.size();
  events_.clear();
  const ErrorCode error = answer(connection, op, body, connection.out.own);
  if (error != ErrorCode::kOk) {
    connection.out.own.resize(body_place);
    out.patch_int(body_place - sizeof(int32_t), static_cast<int32_t>(error));
  }
  if (long_answer_.body != nullptr) {
    connection.out.add(std::move(long_answer_.body));
  }
  replies_.finish(connection, place, xid, op, arrived_us);
  replies_.count_request(connection, op, arrived_us, error);
  if (error != ErrorCode::kOk) connection.usage.note_error(op, body, error);
  if (const int64_t bytes = replies_.stats().last_reply_bytes;
      bytes >= limits::large_reply_bytes(limits::kMaxFrameBytes) && connection.limits_replies) {
    connection.usage.fail(Usage::kLargeReply, header.op, body).reply_bytes = bytes;
  }
  // Events that setWatches fires at once are sent before its reply.
  if (!events_.empty()) connection.out.own.insert(place, events_);
}

void RequestHandler::deny(Connection& connection, const PendingRequest& request,
                          std::string_view body) {
  if (is_write(request.op)) refuse(connection, request.op, body, ErrorCode::kNoAuth);
  const ErrorCode error = Confinement::error_for(request.op, body);
  connection.usage.note_error(request.op, body, error);
  replies_.answer(connection, request, error, {});
}

// Appends the reply's body to `out`, or puts it into `long_answer_`.
ErrorCode RequestHandler::answer(Connection& connection, OpCode op, std::string_view body,
                                 std::string& out) {
  switch (op) {
    case OpCode::kPing: return ErrorCode::kOk;
    case OpCode::kSync: {
      // Everything this leader had committed when the request arrived is applied.
      PathRequest sync;
      JuteReader reader(body);
      sync.read(reader);
      if (!reader.ok()) return ErrorCode::kMarshallingError;
      JuteWriter writer(out);
      sync.write(writer);
      return ErrorCode::kOk;
    }
    case OpCode::kSasl:
      // `Logins` takes all others.
      if (config_.serves_sasl) return ErrorCode::kMarshallingError;
      // As ZooKeeper answers when SASL is not configured.
      JuteWriter(out).write_null();
      return ErrorCode::kOk;
    case OpCode::kReconfig:
      if (const auto move = LeaderMoveRequest::parse(body)) {
        if (connection.is_restricted && !move->is_query) {
          return refuse(connection, op, body, ErrorCode::kNoAuth);
        }
        return leader_moves_.answer(connection, *move, now_, out);
      }
      if (connection.is_restricted) return refuse(connection, op, body, ErrorCode::kNoAuth);
      if (is_reconfig_disabled()) return ErrorCode::kReconfigDisabled;
      break;
    default: break;
  }
  if (is_write(op)) {  // nothing was tried
    if (is_forbidden(connection, op)) return refuse(connection, op, body, ErrorCode::kNoAuth);
    if (must_not_own(connection, op, body)) return refuse_ephemeral(op, body, out);
    RequestStats& stats = replies_.requests();
    const bool has_memory = has_memory_for(connection, op, body);
    ++(has_memory ? stats.writes_without_room : stats.writes_without_memory);
    connection.usage.fail(has_memory ? "write_without_disk_space" : "write_without_memory",
                          static_cast<int32_t>(op), body);
    return refuse(connection, op, body, ErrorCode::kSystemError);
  }
  if (pieces_ && piece_reader_ == connection.id) {
    // They are incomplete if the reply has become short meanwhile.
    const bool is_complete = pieces_->is_complete();
    const ErrorCode error = pieces_->error();
    if (is_complete && error == ErrorCode::kOk) {
      long_answer_.body = long_answers_.add(pieces_->take_body());
    }
    forget_pieces();
    if (is_complete) return error;
  }
  return state::read(state_, watches_, reader_of(connection), op, body, out, events_,
                     &long_answer_);
}

ErrorCode RequestHandler::refuse(const Connection& connection, OpCode write, std::string_view body,
                                 ErrorCode error) {
  if (config_.audits) refusals_.push_back(audited_refusal(connection, write, body, error));
  return error;
}

bool RequestHandler::is_held_by(const Connection& connection, OpCode read,
                                std::string_view body) const {
  if (!is_read(read)) return false;
  // What a multiRead shows may have grown much when it is answered.
  return connection.waiting >= limits::kMaxOvertakenReads || read == OpCode::kMultiRead ||
         is_long(state_.tree, read, body,
                 config_.max_unsent_bytes / (2 * limits::kMaxOvertakenReads));
}

bool RequestHandler::may_log(const Connection& connection, OpCode write,
                             std::string_view body) const {
  if (!connection.may_ask(write) || is_forbidden(connection, write)) return false;
  if (write == OpCode::kReconfig && (is_reconfig_disabled() || LeaderMoveRequest::parse(body))) {
    return false;
  }
  if (must_not_own(connection, write, body) || !has_memory_for(connection, write, body))
    return false;
  const zab::DiskSpace space = forwarding_.disk_space();
  return admits(space, zab::Need::kRoom) ||
         (admits(space, zab::Need::kReserve) && makes_space(write, body));
}

// A restricted client may only close its session, and only if that deletes nothing.
bool RequestHandler::is_forbidden(const Connection& connection, OpCode write) const {
  if (!connection.is_restricted) return false;
  if (write != OpCode::kCloseSession) return true;
  const state::Session* const session = state_.sessions.find(connection.session);
  return session != nullptr && !session->ephemerals.empty();
}

bool RequestHandler::has_memory_for(const Connection& connection, OpCode write,
                                    std::string_view body) const {
  const zab::MemorySpace space = forwarding_.memory_space();
  if (connection.has_room(space)) return true;
  const zab::MemoryNeed need = memory_need(state_.tree, write, body, connection.is_super);
  return connection.has_share_for(need) && reserve_.admits(connection.id, space, need);
}

uint32_t RequestHandler::watch_limit_of(const Connection& connection) const {
  if (connection.tenant != nullptr) {
    connection.tenant->set_watch_bytes(connection.id, watches_.memory_bytes_of(connection.id));
    if (!connection.tenant->admits_watch()) return state::Watches::kNoNewWatches;
  }
  const size_t allowed = config_.memory.watch_bytes;
  const bool has_its_share =
      allowed != SIZE_MAX && watches_.memory_bytes_of(connection.id) >= allowed;
  return has_its_share ? state::Watches::kNoNewWatches : config_.watch_limit_per_connection;
}

bool RequestHandler::must_not_own(const Connection& connection, OpCode op,
                                  std::string_view body) const {
  return connection.local_id != SessionId{} && !config_.local_sessions_upgrade &&
         makes_ephemeral(op, body);
}

void RequestHandler::authenticate(Connection& connection, const RequestHeader& header,
                                  std::string_view body) {
  JuteReader reader(body);
  AuthRequest request;
  request.read(reader);
  if (!reader.ok()) {
    replies_.count_request(connection, OpCode::kAuth, now_.monotonic_us,
                           ErrorCode::kMarshallingError);
    replies_.reply(connection, header.xid, Zxid(0), ErrorCode::kMarshallingError, {});
    return;
  }
  auto ids =
      state::authenticate(request.scheme, request.auth, connection.ids, config_.authentication);
  replies_.requests().add(OpCode::kAuth, 0, ids ? ErrorCode::kOk : ErrorCode::kAuthFailed);
  if (!ids || !connection.add_ids(std::move(*ids), config_.required_schemes)) {
    ++replies_.stats().auth_failures;
    replies_.reply(connection, header.xid, Zxid(0), ErrorCode::kAuthFailed, {});
    replies_.close(connection, CloseReason::kAuthenticationFailed);
    return;
  }
  replies_.reply(connection, header.xid, Zxid(0), ErrorCode::kOk, {});
}

void RequestHandler::execute_locally(Connection& connection, const RequestHeader& header,
                                     std::string_view body, int64_t arrived_us) {
  const auto op = static_cast<OpCode>(header.op);
  if (op == OpCode::kCloseSession) {
    replies_.requests().add(op, 0, ErrorCode::kOk);
    replies_.reply(connection, header.xid, state_.applied, ErrorCode::kOk, {});
    replies_.close(connection, CloseReason::kClosedByClient);
  } else if (connection.is_read_only && (is_write(op) || op == OpCode::kSync)) {
    replies_.requests().add(op, 0, ErrorCode::kNotReadOnly);
    replies_.reply(connection, header.xid, state_.applied, ErrorCode::kNotReadOnly, {});
  } else {
    execute(connection, header, body, arrived_us);
  }
}

bool RequestHandler::read_piece(const Connection& connection, OpCode op, std::string_view body) {
  if (!pieces_ || piece_reader_ != connection.id) {
    pieces_.emplace(op, body);
    piece_reader_ = connection.id;
  }
  work_.add(limits::kTurnWorkBytes);
  pieces_->step(state_, watches_, reader_of(connection), limits::kTurnWorkBytes);
  return pieces_->is_complete();
}

bool RequestHandler::set_some_watches(Connection& connection, const PendingRequest& request) {
  auto& to_set = connection.watches_to_set;
  if (to_set == nullptr) {
    to_set = std::make_unique<state::WatchesToSet>(
        std::string_view(request.frame).substr(kRequestHeaderBytes),
        request.op == OpCode::kSetWatches2);
  }
  constexpr size_t kPaths = limits::kTurnWorkBytes / kWatchWorkBytes;
  work_.add(kPaths * kWatchWorkBytes);
  events_.clear();
  const bool goes_on = to_set->step(state_, watches_, reader_of(connection), kPaths, events_);
  if (!events_.empty() || !goes_on) replies_.mark(connection);
  connection.out.own += events_;
  if (goes_on) return false;
  const ErrorCode error = to_set->error();
  to_set.reset();
  const size_t place = begin_frame(connection.out.own);
  JuteWriter out(connection.out.own);
  ReplyHeader{request.xid, state_.applied.value(), error}.write(out);
  replies_.finish(connection, place, request.xid, request.op, request.arrived_us);
  replies_.count_request(connection, request.op, request.arrived_us, error);
  return true;
}

}  // namespace topod::replica
