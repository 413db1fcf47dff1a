#include "server/replica/zk/session_requests.h"

#include <algorithm>
#include <utility>

#include "proto/jute.h"
#include "proto/limits.h"
#include "server/state/etcd/keys.h"
#include "server/state/published_members.h"

namespace topod::replica {

bool SessionRequests::connect(Connection& connection, std::string_view bytes) {
  JuteReader reader(bytes);
  ConnectRequest request;
  request.read(reader);
  if (!reader.ok() || bytes.size() > static_cast<size_t>(limits::kMaxConnectFrameBytes)) {
    replies_.close(connection, CloseReason::kMalformedConnect);
    return false;
  }
  connection.answers_with_read_only = request.has_read_only;
  // Go's clients omit the flag, and accept replies of any size.
  connection.limits_replies = request.has_read_only && request.password != kAnyReplySizePassword;
  connection.is_legacy = state::is_legacy_client(request);
  if (connection.is_legacy) {
    std::ranges::copy(state::kLegacyPasswordStart, connection.fresh_secret.begin());
  }
  if (!forwarding_.is_serving()) {
    return hold(connection, bytes, request);
  }
  // The fate of an existing session is decided when all that its client can have seen is applied.
  if (request.session == 0 && request.last_zxid_seen > state_.applied.value()) {
    replies_.close(connection, CloseReason::kZxidAhead);
    return false;
  }
  connection.last_zxid_seen = request.last_zxid_seen;
  connection.timeout_ms = granted_timeout_ms(request);
  const SessionId id(request.session);
  const std::string_view password = request.password.value_or(std::string_view{});
  const bool has_memory = admits_session(forwarding_.memory_space(), connection.is_super) &&
                          (connection.tenant == nullptr || connection.tenant->admits_connection());
  if (id == SessionId{} && !has_memory) {
    replies_.close(connection, CloseReason::kNoMemory);
    return false;
  }
  if (id == SessionId{} && config_.local_sessions) {
    begin_local(connection, local_.next_id(now_));
    return true;
  }
  if (resume_local(connection, id, password)) return true;
  if (!admits(forwarding_.disk_space(), zab::Need::kReserve)) {
    replies_.close(connection, CloseReason::kNoLogSpace);
    return false;
  }
  connection.phase = Connection::Phase::kConnecting;
  if (id == SessionId{}) {
    ask_for_session(connection);
    return false;
  }
  ++replies_.requests().sessions_claimed;
  if (!ask_to_attach(connection, id, password)) refuse_session(connection);
  return false;
}

void SessionRequests::ask_for_session(Connection& connection) {
  entry_.Clear();
  entry::CreateSession* create = entry_.mutable_create_session();
  create->set_connection(connection.id.value());
  create->set_timeout_ms(connection.timeout_ms);
  create->set_secret(connection.fresh_secret.data(), connection.fresh_secret.size());
  create->set_is_upgrade(connection.is_local);
  submit(connection);
}

// False: refused, and nothing needs to be logged. A session's id is the zxid that created it. If
// that is applied here but the session is gone, or has another secret, this will never change. A
// younger session may be in the log but not applied yet.
bool SessionRequests::ask_to_attach(Connection& connection, SessionId id,
                                    std::string_view password) {
  if (password.size() != kPasswordBytes) return false;
  if (is_local_id(id)) {
    connection.local_id = id;
    if (const state::Session* found = local_.find_upgraded(state_.sessions, password)) {
      local_.remove(id);
      id = found->id;
    }
  }
  if (id.value() <= state_.applied.value()) {
    const state::Session* session = state_.sessions.find(id);
    if (session == nullptr || state::is_lease(*session) ||
        !state::equal_in_constant_time(session->secret, password)) {
      return false;
    }
    // A backup contains the passwords of sessions, and must not let its reader release their locks.
    if (!connection.may_end(state_.tree, *session)) return false;
    // It must not expire while the log entry is on its way.
    tracker_.touch(id, connection.timeout_ms, now_);
    activity_.resuming(connection, id);
  }
  entry_.Clear();
  entry::Attach* attach = entry_.mutable_attach();
  attach->set_session(id.value());
  attach->set_connection(connection.id.value());
  attach->set_secret(password.data(), password.size());
  attach->set_timeout_ms(connection.timeout_ms);
  submit(connection);
  return true;
}

void SessionRequests::submit(Connection& connection) {
  connection.asked_us = now_.monotonic_us;
  forwarding_.submit(entry_, connection.requester(), now_);
}

int32_t SessionRequests::granted_timeout_ms(const ConnectRequest& request) const {
  return std::clamp(request.timeout_ms, config_.min_session_timeout_ms,
                    config_.max_session_timeout_ms);
}

// There is no leader. During read-only service, clients that allow it get a new local session, or
// go on with the one that they have here; this server cannot know whether one of the ensemble is
// still alive. A session of earlier read-only service ended with its connection: it is refused, or
// its client would try for ever.
bool SessionRequests::hold(Connection& connection, std::string_view bytes,
                           const ConnectRequest& request) {
  connection.held_frame = bytes;
  connection.phase = Connection::Phase::kHeld;
  if (!read_only_) return false;
  if (request.read_only && is_local_id(SessionId(request.session))) {
    const SessionId id(request.session);
    const std::string_view password = request.password.value_or(std::string_view{});
    connection.last_zxid_seen = request.last_zxid_seen;
    connection.timeout_ms = granted_timeout_ms(request);
    if (resume_local(connection, id, password)) return true;
    // One that the ensemble knows may live on there, but only its ephemerals would be missed.
    const state::Session* const upgraded = local_.find_upgraded(state_.sessions, password);
    if (local_.find(id, password) == nullptr &&
        (upgraded == nullptr || upgraded->ephemerals.empty())) {
      refuse_session(connection);
      return false;
    }
  }
  if (!request.read_only || request.session != 0) {
    replies_.close(connection, CloseReason::kNoQuorum);
    return false;
  }
  // A client must never see an older state than it has read elsewhere.
  if (request.last_zxid_seen > state_.applied.value()) {
    replies_.close(connection, CloseReason::kZxidAhead);
    return false;
  }
  connection.is_local = connection.is_read_only = true;
  const SessionId id =
      config_.local_sessions
          ? local_.next_id(now_)
          : SessionId(kLocalSessionIds | static_cast<int64_t>(connection.id.value()));
  go_live(connection, id, granted_timeout_ms(request), connection.fresh_secret);
  return true;
}

void SessionRequests::begin_local(Connection& connection, SessionId id) {
  connection.is_local = true;
  connection.is_read_only = !forwarding_.is_serving();
  connection.local_id = id;
  local_.add(id, connection);
  go_live(connection, id, connection.timeout_ms, connection.fresh_secret);
}

// The client is back at the server that knows its session.
bool SessionRequests::resume_local(Connection& connection, SessionId id,
                                   std::string_view password) {
  const LocalSession* session = local_.find(id, password);
  if (session == nullptr || session->is_upgrading ||
      connection.last_zxid_seen > state_.applied.value()) {
    return false;
  }
  if (session->connection != nullptr) {
    replies_.close(*session->connection, CloseReason::kSessionMoved);
  }
  connection.fresh_secret = session->secret;
  begin_local(connection, id);
  return true;
}

// The ensemble does not know the session. Whatever this server had asked for it earlier is
// evaluated now, or never will be: so a session that was to be upgraded either has been, or it is
// still a local one.
Connection* SessionRequests::find_local(Connection& connection, const entry::Attach& request) {
  const state::Session* upgraded = is_local_id(connection.local_id)
                                       ? local_.find_upgraded(state_.sessions, request.secret())
                                       : nullptr;
  if (upgraded != nullptr && upgraded->id.value() != request.session() &&
      ask_to_attach(connection, connection.local_id, request.secret())) {
    return nullptr;
  }
  if (LocalSession* session = local_.find(connection.local_id, request.secret())) {
    session->is_upgrading = false;
    if (resume_local(connection, connection.local_id, request.secret())) return &connection;
  }
  refuse_session(connection);
  return nullptr;
}

void SessionRequests::upgrade(Connection& connection) {
  if (!std::exchange(local_.of(connection).is_upgrading, true)) ask_for_session(connection);
}

Connection* SessionRequests::upgraded(Connection& connection, SessionId id) {
  if (connection.phase != Connection::Phase::kLive) return nullptr;
  local_.remove(connection.session);
  connection.is_local = false;
  connection.session = id;
  activity_.began(connection, now_);
  connection.touched_ms = -1;  // the leader has heard nothing of it
  activity_.touch(connection, now_);
  return &connection;
}

void SessionRequests::expire_local() {
  for (const auto& [session, id] : left_) {
    Connection& connection = *connections_.find(id);
    if (now_.monotonic_ms() - connection.touched_ms > connection.timeout_ms) {
      replies_.close(connection, CloseReason::kSessionMoved);
    }
  }
  const size_t before = local_.size();
  if (before == 0) return;
  for (Connection* connection : local_.take_expired(forwarding_.is_serving(), now_)) {
    replies_.close(*connection, CloseReason::kSessionExpired);
  }
  replies_.requests().sessions_expired += before - local_.size();
}

void SessionRequests::refuse_session(Connection& connection) {
  replies_.refuse_session(connection);
  replies_.close(connection, CloseReason::kSessionRefused);
}

void SessionRequests::go_live(Connection& connection, SessionId session, int32_t timeout_ms,
                              const state::Secret& secret) {
  connection.phase = Connection::Phase::kLive;
  connection.session = session;
  connection.timeout_ms = timeout_ms;
  activity_.began(connection, now_);
  activity_.touch(connection, now_);
  replies_.accept_session(connection, secret);
}

Connection* SessionRequests::created(const entry::Entry& entry, const state::Effects& effects) {
  if (effects.ignored) return nullptr;
  tracker_.touch(effects.session, effects.timeout_ms, now_);
  if (!forwarding_.is_ours(entry.origin())) return nullptr;
  const ConnectionId id(entry.create_session().connection());
  Connection* connection = connections_.find(id);
  if (connection != nullptr && connection->is_local) return upgraded(*connection, effects.session);
  if (connection == nullptr || connection->phase != Connection::Phase::kConnecting) {
    // One that began as a local session is known to its client, who will come back.
    // Nobody has heard of any other, so nobody would ever use or close it.
    if (!config_.local_sessions) close_without_client(effects.session, id);
    return nullptr;
  }
  go_live(*connection, effects.session, effects.timeout_ms, effects.secret);
  return connection;
}

void SessionRequests::close_without_client(SessionId session, ConnectionId connection) {
  entry_.Clear();
  entry::CloseSession* const close_session = entry_.mutable_close_session();
  close_session->set_session(session.value());
  close_session->set_connection(connection.value());
  forwarding_.submit(entry_, kThisServer, now_);
}

Connection* SessionRequests::attached(const entry::Entry& entry, const state::Effects& effects) {
  if (effects.ignored) return nullptr;
  const ConnectionId id(entry.attach().connection());
  Connection* connection = forwarding_.is_ours(entry.origin()) ? connections_.find(id) : nullptr;
  const bool waits = connection != nullptr && connection->phase == Connection::Phase::kConnecting;
  if (effects.error != ErrorCode::kOk) {
    return waits ? find_local(*connection, entry.attach()) : nullptr;
  }
  tracker_.touch(effects.session, effects.timeout_ms, now_);
  forget_peer(effects.session);
  leave(effects.session, effects.previous, entry);
  if (!waits) return nullptr;
  // The attachment is later than all that the client has seen, unless that has been lost: then
  // nothing that it knows can be relied on. The session may also have got ephemeral znodes that
  // `ask_to_attach` could not see yet.
  if (connection->last_zxid_seen > state_.applied.value() ||
      !connection->may_end(state_.tree, *state_.sessions.find(effects.session))) {
    refuse_session(*connection);
    return nullptr;
  }
  go_live(*connection, effects.session, effects.timeout_ms, effects.secret);
  return connection;
}

// Two connections of one session cannot both be on this server. One that the session has left for
// another server stays until it writes, as with ZooKeeper: a client that holds both would come back
// at once, and close the other one.
void SessionRequests::leave(SessionId session, const state::Attachment& previous,
                            const entry::Entry& entry) {
  if (!forwarding_.is_ours(entry.origin())) {
    if (forwarding_.is_ours(previous) && connections_.find(previous.connection) != nullptr) {
      left_[session] = previous.connection;
    }
    return;
  }
  close_left(session, CloseReason::kSessionMoved);
  if (!forwarding_.is_ours(previous) ||
      previous.connection == ConnectionId(entry.attach().connection())) {
    return;
  }
  if (Connection* const connection = connections_.find(previous.connection)) {
    replies_.close(*connection, CloseReason::kSessionMoved);
  }
}

void SessionRequests::close_left(SessionId session, CloseReason reason) {
  const auto left = left_.find(session);
  if (left != left_.end()) replies_.close(*connections_.find(left->second), reason);
}

void SessionRequests::closed(const state::Effects& effects) {
  if (effects.closed_session == SessionId{}) return;
  tracker_.forget(effects.closed_session);
  forget_peer(effects.closed_session);
  close_left(effects.closed_session, CloseReason::kSessionExpired);
  if (!forwarding_.is_ours(effects.closed_attachment)) return;
  Connection* connection = connections_.find(effects.closed_attachment.connection);
  if (connection == nullptr || connection->phase == Connection::Phase::kClosing) return;
  replies_.close(*connection, connection->close_requested ? CloseReason::kClosedByClient
                                                          : CloseReason::kSessionExpired);
}

void SessionRequests::connection_closed(const Connection& connection) {
  if (connection.is_local) return local_.connection_closed(connection);
  const auto left = left_.find(connection.session);
  if (left != left_.end() && left->second == connection.id) left_.erase(left);
  const state::Session* session = state_.sessions.find(connection.session);
  if (session == nullptr || !forwarding_.is_ours(session->attachment) ||
      session->attachment.connection != connection.id) {
    return;
  }
  forget_peer(session->id);
  Peer& peer = last_peers_[session->id] = {connection.address, connection.port, connection.user(),
                                           connection.tenant};
  connection.name_client(peer.name);
  if (connection.tenant != nullptr) connection.tenant->count_session();
}

void SessionRequests::forget_peer(SessionId session) {
  const auto peer = last_peers_.extract(session);
  if (peer && peer.mapped().tenant != nullptr) peer.mapped().tenant->forget_session();
}

void SessionRequests::forget() {
  while (!last_peers_.empty()) forget_peer(last_peers_.begin()->first);
  local_.forget_upgraded();
}

// The entry has no effect on a session that has been resumed meanwhile.
void SessionRequests::close_sessions_of(const RevokedClient& revoked) {
  if (!admits(forwarding_.disk_space(), zab::Need::kReserve)) return;
  for (const auto& [id, peer] : last_peers_) {
    const state::Session* const session = state_.sessions.find(id);
    if (session != nullptr && revoked.was(peer.user)) {
      close_without_client(id, session->attachment.connection);
    }
  }
}

ExpiredSession SessionRequests::describe(const state::Session& session) const {
  ExpiredSession result{.session = session.id,
                        .timeout_ms = session.timeout_ms,
                        .ephemerals = session.ephemerals.size()};
  const Connection* connection = forwarding_.is_ours(session.attachment)
                                     ? connections_.find(session.attachment.connection)
                                     : nullptr;
  if (connection != nullptr) {
    result.address = connection->address;
    result.port = connection->port;
    connection->name_client(result.client);
  } else if (const auto last = last_peers_.find(session.id); last != last_peers_.end()) {
    result.address = last->second.address;
    result.port = last->second.port;
    result.client = last->second.name;
  }
  result.is_loss = connection != nullptr || result.ephemerals > 0;
  return result;
}

}  // namespace topod::replica
