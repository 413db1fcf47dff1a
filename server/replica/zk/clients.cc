#include "server/replica/zk/clients.h"

#include <algorithm>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/mutants.h"
#include "proto/frame.h"
#include "proto/limits.h"
#include "server/replica/zk/long_requests.h"
#include "server/state/etcd/changes.h"
#include "server/state/path.h"
#include "server/state/published_members.h"
#include "server/state/read/read.h"

namespace topod::replica {

namespace {

// One unit of the work meter finds so many watchers, or queues an event for so many.
constexpr size_t kFiredWatchesPerUnit = 512;
constexpr size_t kQueuedEventsPerUnit = 16;
// The work of a multi is estimated as if each of its operations had this size.
constexpr size_t kMultiPartBytes = 128;

// Requests that may change what those behind them are allowed to do, or end the connection. A
// `reconfig` is answered some time after its evaluation, and answers keep their order.
bool is_barrier(OpCode op) {
  return op == OpCode::kReconfig || (!is_write(op) && !is_read(op) && op != OpCode::kSync);
}

void fill(entry::ClientWrite& write, const Connection& connection, OpCode op, std::string_view body,
          const ReplicaConfig& config) {
  write.set_session(connection.session.value());
  write.set_connection(connection.id.value());
  write.set_op(static_cast<int32_t>(op));
  write.mutable_body()->assign(body);  // `set_body` would allocate a copy first
  connection.copy_ids_to(write);
  write.set_skip_acl(config.skip_acl || connection.is_super);
  write.set_enforce_quota(connection.is_bound_by_quotas(config));
  write.set_ttl_enabled(config.ttl_nodes_enabled);
  if (op != OpCode::kReconfig) return;
  write.set_reconfig_enabled(config.reconfig_enabled.value_or(false));
  write.set_body(state::marked_if_published(body));
}

}  // namespace

Clients::Clients(const ReplicaConfig& config, state::State& state, SessionTracker& tracker,
                 Forwarding& forwarding, Syncs& syncs, LeaderMoves& leader_moves)
    : config_(config),
      state_(state),
      tracker_(tracker),
      forwarding_(forwarding),
      syncs_(syncs),
      activity_(tracker),
      replies_(state, watches_, now_),
      logins_(config, replies_),
      handler_(config, state, forwarding, leader_moves, watches_, replies_, now_),
      sessions_({config, state, tracker, forwarding, connections_, activity_, replies_, now_}) {}

void Clients::open(ConnectionId id, std::string_view address, uint16_t port,
                   const state::Secret& fresh_secret, Moment now) {
  Connection& connection = connections_.add(id);
  connection.address = address;
  connection.port = port;
  connection.fresh_secret = fresh_secret;
  connection.ids.push_back({std::string(state::kSchemeIp), connection.address});
  connection.client = client_of(state::kSchemeIp, address);
  const auto& required = config_.required_schemes;
  connection.is_authenticated_enough =
      required.empty() ||
      std::find(required.begin(), required.end(), state::kSchemeIp) != required.end();
  connection.opened_ms = now.monotonic_ms();
  connection.connected_wall_ms = connection.stats.established_wall_ms = now.wall_ms;
}

void Clients::proved(ConnectionId id, std::vector<state::AuthId> ids, Tenants& tenants) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  // Who is super and nothing else has come by the operator's socket.
  connection->is_authenticated_enough |= ids.size() == 1 && ids[0].scheme == state::kSchemeSuper;
  if (!connection->add_ids(std::move(ids), config_.required_schemes)) {
    replies_.close(*connection, CloseReason::kAuthenticationFailed);
  }
  connection->join(tenants);
}

void Clients::frame(ConnectionId id, std::string_view bytes, Moment now) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  now_ = now;
  ++connection->stats.received;
  connection->usage.asked(bytes.size());
  ++replies_.stats().received;
  switch (connection->phase) {
    case Connection::Phase::kAwaitingConnect: connect(*connection, bytes); break;
    case Connection::Phase::kHeld:
    case Connection::Phase::kConnecting:
    case Connection::Phase::kLive: request(*connection, bytes, now); break;
    case Connection::Phase::kClosing: break;
  }
}

void Clients::connect(Connection& connection, std::string_view bytes) {
  if (sessions_.connect(connection, bytes)) advance(connection);
}

void Clients::closed(ConnectionId id) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  outstanding_.requests -= connection->pending.size();
  outstanding_.bytes -= connection->pending_bytes;
  watches_.remove_connection(id);
  replies_.events().clear(*connection);
  activity_.closed(*connection);
  for (const PendingRequest& request : connection->pending)
    waiting_syncs_.erase(request.sync_number);
  sessions_.connection_closed(*connection);
  handler_.reserve().closed(id);
  forwarding_.connection_closed(id);
  long_requests_.remove(id);
  if (connection->tenant != nullptr) connection->tenant->connection_closed(id);
  connections_.remove(id);
}

void Clients::unsent(ConnectionId id, size_t bytes) {
  if (Connection* connection = connections_.find(id)) connection->unsent_bytes = bytes;
}

void Clients::drained(ConnectionId id, Moment now) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  connection->unsent_bytes = 0;
  if (!connection->holds_answers) return;
  now_ = now;
  connection->holds_answers = false;
  advance(*connection);
}

void Clients::alive(ConnectionId id, Moment now) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr || connection->phase != Connection::Phase::kLive) return;
  now_ = now;
  activity_.touch(*connection, now_);
}

void Clients::applied(const entry::Entry& entry, Zxid zxid, const state::Effects& effects,
                      Moment now) {
  now_ = now;
  handler_.reserve().applied(state_, forwarding_.memory_space());
  const bool has_events = !effects.events.empty() && !watches_.empty();
  if (has_events && !MUTANT(EventAfterReply)) queue_events(zxid, effects);
  if (entry.has_write()) {
    answer_write(entry, effects);
  } else if (entry.has_configuration()) {
    first_members_ = zxid;
  }
  switch (entry.kind_case()) {
    case entry::Entry::kCloseSession:
      answer_write(entry, effects);
      sessions_.closed(effects);
      break;
    case entry::Entry::kCreateSession: begin(sessions_.created(entry, effects)); break;
    case entry::Entry::kAttach: begin(sessions_.attached(entry, effects)); break;
    case entry::Entry::kExpireSession:
      // Only the leader counts it, so that each is counted once in an ensemble.
      if (tracker_.is_active() && state::ends_session_or_lock(effects)) {
        ++replies_.requests().sessions_expired;
      }
      sessions_.closed(effects);
      break;
    case entry::Entry::kConfirm: confirmed(Zxid(entry.confirm().zxid())); break;
    default: break;
  }
  if (has_events && MUTANT(EventAfterReply)) queue_events(zxid, effects);
}

void Clients::answer_write(const entry::Entry& entry, const state::Effects& effects) {
  if (effects.ignored || !forwarding_.is_ours(entry.origin())) return;
  const uint64_t id =
      entry.has_write() ? entry.write().connection() : entry.close_session().connection();
  Connection* connection = connections_.find(ConnectionId(id));
  if (connection == nullptr || connection->phase != Connection::Phase::kLive) return;
  // Writes are evaluated in the order of their numbers, and answering one also answers the reads
  // behind it: so this one is at the front.
  CHECK(!connection->pending.empty());
  const PendingRequest& front = connection->pending.front();
  CHECK(front.ticket == forwarding_.evaluated_ticket());
  if (effects.error == ErrorCode::kSessionMoved) {
    replies_.close(*connection, CloseReason::kSessionMoved);
    return;
  }
  if (entry.has_configuration() && entry.configuration().error() == 0 &&
      !MUTANT(AnswerBeforeConfirm) && !MUTANT(NothingConfirmed)) {
    const std::string& published =
        config_.published.text(connection->is_secure, connection->is_legacy);
    unconfirmed_.push_back({state_.applied, connection->id, effects.error,
                            state::with_published_text(effects.body, published)});
    return;
  }
  handler_.reserve().charge(connection->id);
  connection->usage.znodes += growth_by(effects);
  connection->usage.note_write(front.op, entry.write().body(), effects.error, effects.body);
  replies_.answer(*connection, front, effects.error, effects.body);
  connection->pop_pending(outstanding_);
  // Nothing is answered after closeSession.
  if (entry.has_write()) advance(*connection);
}

void Clients::confirmed(Zxid zxid) {
  if (first_members_ && *first_members_ <= zxid) first_members_.reset();
  for (; !unconfirmed_.empty() && unconfirmed_.front().zxid <= zxid; unconfirmed_.pop_front()) {
    const UnconfirmedAnswer& answer = unconfirmed_.front();
    Connection* connection = connections_.find(answer.connection);
    if (connection == nullptr || connection->phase != Connection::Phase::kLive) continue;
    replies_.answer(*connection, connection->pending.front(), answer.error, answer.body);
    connection->pop_pending(outstanding_);
    advance(*connection);
  }
}

void Clients::queue_events(Zxid zxid, const state::Effects& effects) {
  EventQueues& queues = replies_.events();
  size_t bytes = 0;
  for (const state::TreeEvent& event : effects.events) {
    const std::string_view path = effects.path_of(event);
    watches_.fire(event.type, path, watchers_);
    state_.work.add(1 + watchers_.size() / kFiredWatchesPerUnit);
    if (watchers_.empty()) continue;
    replies_.requests().add_event(event.type, watchers_.size());
    events_.clear();
    state::append_notification(events_, zxid, event.type, path);
    const state::Acl& acl = state_.checked_acl(event.acl);
    const size_t bytes_for_all = events_.size() * watchers_.size();
    if (bytes + bytes_for_all <= config_.max_event_bytes &&
        queues.extend(events_, watchers_, acl)) {
      bytes += bytes_for_all;
      continue;
    }
    state_.work.add(watchers_.size() / kQueuedEventsPerUnit);
    receivers_.clear();
    for (const ConnectionId id : watchers_) {
      Connection* connection = connections_.find(id);
      if (connection == nullptr || connection->phase != Connection::Phase::kLive) continue;
      // A client that may not read a znode gets no events about it (CVE-2024-23944). Its one-shot
      // watch is consumed all the same.
      if (!config_.skip_acl && !connection->is_super &&
          !state::permits(acl, kPermRead, connection->ids)) {
        continue;
      }
      bytes += events_.size();
      if (bytes > config_.max_event_bytes) {
        queues.clear(*connection);
        connection->out.clear();
        replies_.close(*connection, CloseReason::kTooMuchUnsent);
        continue;
      }
      receivers_.push_back(connection);
    }
    queues.add(events_, receivers_, acl);
  }
}

void Clients::synced(uint64_t number, Moment now) {
  const auto found = waiting_syncs_.find(number);
  if (found == waiting_syncs_.end()) return;
  now_ = now;
  Connection* connection = connections_.find(found->second);
  waiting_syncs_.erase(found);
  if (connection == nullptr || connection->phase != Connection::Phase::kLive) return;
  for (PendingRequest& request : connection->pending) {
    if (request.sync_number == number) request.sync_confirmed = true;
  }
  advance(*connection);
}

void Clients::login_answered(LoginAnswer answer, Moment now) {
  Connection* connection = connections_.find(answer.connection);
  if (connection == nullptr || connection->phase != Connection::Phase::kLive) return;
  now_ = now;
  CHECK(!connection->pending.empty() && connection->pending.front().is_login_step);
  logins_.answer(*connection, connection->pending.front(), std::move(answer));
  connection->pop_pending(outstanding_);
  advance(*connection);
}

void Clients::resume(Moment now) {
  now_ = now;
  std::vector<Connection*> held;
  for (const auto& [id, connection] : connections_.by_id()) {
    if (connection->phase == Connection::Phase::kHeld) held.push_back(connection);
  }
  for (Connection* connection : held) {
    connection->phase = Connection::Phase::kAwaitingConnect;
    const std::string frame = std::move(connection->held_frame);
    connect(*connection, frame);
  }
}

void Clients::tick(Moment now, int64_t contact_us, std::optional<int64_t> leaderless_ms,
                   bool holds_new) {
  now_ = now;
  activity_.set_contact(contact_us);
  if (!leaderless_ms && activity_.is_in_touch(now, config_.min_session_timeout_ms)) return;
  const int64_t now_ms = now.monotonic_ms();
  const bool hold_is_over = leaderless_ms && now_ms - *leaderless_ms > config_.failover_hold_ms;
  std::vector<Connection*> hopeless;
  for (const auto& [id, connection] : connections_.by_id()) {
    switch (connection->phase) {
      case Connection::Phase::kHeld:
        if (hold_is_over &&
            (!holds_new || now_ms - connection->opened_ms > config_.failover_hold_ms)) {
          hopeless.push_back(connection);
        }
        break;
      case Connection::Phase::kConnecting:
      case Connection::Phase::kLive: {
        const bool is_over = connection->is_read_only
                                 ? now_ms - connection->touched_ms > connection->timeout_ms
                                 : hold_is_over || (!connection->is_local &&
                                                    activity_.may_have_expired(*connection, now));
        if (is_over) hopeless.push_back(connection);
        break;
      }
      default: break;
    }
  }
  for (Connection* connection : hopeless) replies_.close(*connection, CloseReason::kNoQuorum);
}

void Clients::tick_locally(Moment now) {
  now_ = now;
  handler_.work().tick(now.monotonic_ms());
  sessions_.expire_local();
  for (const ConnectionId id : std::exchange(early_, {})) {
    if (Connection* const connection = connections_.find(id)) advance(*connection);
  }
}

void Clients::close_all(CloseReason reason) {
  first_members_.reset();
  sessions_.forget();
  handler_.forget();
  for (const auto& [id, connection] : connections_.by_id()) replies_.close(*connection, reason);
}

void Clients::set_read_only(bool read_only, Moment now) {
  if (read_only == is_read_only()) return;
  now_ = now;
  sessions_.set_read_only(read_only);
  if (read_only) {
    resume(now);
    return;
  }
  for (const auto& [id, connection] : connections_.by_id()) {
    if (connection->is_read_only) replies_.close(*connection, CloseReason::kReadOnlyEnds);
  }
}

void Clients::leader_lost() {
  for (const auto& [id, connection] : connections_.by_id()) activity_.leader_lost(*connection);
}

void Clients::reset_connection_stats() {
  for (const auto& [id, connection] : connections_.by_id()) {
    const int64_t established_wall_ms = connection->stats.established_wall_ms;
    connection->stats = {};
    connection->stats.established_wall_ms = established_wall_ms;
  }
}

// ---- requests: each is answered at once, goes into the log, or waits ------------------------

void Clients::request(Connection& connection, std::string_view bytes, Moment now) {
  if (connection.close_requested) return;
  JuteReader reader(bytes);
  RequestHeader header;
  header.read(reader);
  if (!reader.ok()) {
    replies_.close(connection, CloseReason::kMalformedRequest);
    return;
  }
  const auto op = static_cast<OpCode>(header.op);
  if (connection.confinement && !connection.confinement->allows(op, reader.rest())) [[unlikely]] {
    return deny(connection, header, bytes, now);
  }
  if (connection.phase != Connection::Phase::kLive) {
    wait(connection, header, bytes, now);
    connection.has_barrier = true;
    return;
  }
  activity_.touch(connection, now_);
  // Clients give up on a server that does not answer a ping, so it must not wait behind a write for
  // the disk.
  if (op == OpCode::kPing) {
    handler_.execute(connection, header, reader.rest(), now.monotonic_us);
    return;
  }
  const Route route = route_of(connection, op, reader.rest(), now.monotonic_us);
  if (route == Route::kLog && !connection.has_barrier) {
    PendingRequest& request = connection.enqueue(header.xid, op, bytes.size(), now, outstanding_);
    request.is_barrier = connection.has_barrier = is_barrier(op);
    forward(connection, request, reader.rest());
    return;
  }
  if (route == Route::kAnswer &&
      (connection.pending.empty() || (MUTANT(ReadsOvertakeWrites) && is_read(op)))) {
    answer(connection, header, reader.rest(), now.monotonic_us);
    return;
  }
  wait(connection, header, bytes, now);
  PendingRequest& request = connection.pending.back();
  if (connection.pending.size() == 1) {
    connection.has_barrier = true;  // `advance` takes it away
    advance(connection);
    return;
  }
  // A sync asks the leader at once, though it is answered in its turn. Writes behind it wait: they
  // could be committed before the leader is confirmed. And a write that cannot be logged now must
  // not be overtaken by a later one that can.
  connection.has_barrier |= request.is_barrier || is_write(op) ||
                            (route == Route::kLeader && !confirm_sync(connection, request));
}

// The request is a barrier, so that `release_barrier` never forwards it.
void Clients::deny(Connection& connection, const RequestHeader& header, std::string_view bytes,
                   Moment now) {
  wait(connection, header, bytes, now);
  PendingRequest& request = connection.pending.back();
  request.is_outside = request.is_barrier = connection.has_barrier = true;
  if (connection.phase != Connection::Phase::kLive) return;
  activity_.touch(connection, now_);
  if (connection.pending.size() == 1) advance(connection);
}

// What answers a request once its turn has come.
Clients::Route Clients::route_of(const Connection& connection, OpCode op, std::string_view body,
                                 int64_t arrived_us) const {
  if (is_write(op)) {
    if (op == OpCode::kReconfig && awaits_members(arrived_us) && !LeaderMoveRequest::parse(body)) {
      return Route::kMembers;
    }
    if (handler_.may_forward(connection, op, body)) return Route::kLog;
    return handler_.must_upgrade(connection, op, body) ? Route::kUpgrade : Route::kAnswer;
  }
  if (logins_.takes(op, body)) return Route::kLogin;
  if (is_long_set_watches(op, body) && connection.may_ask(op)) return Route::kParts;
  if (handler_.must_wait_for_turn(op, body)) return Route::kTurn;
  if (handler_.is_read_in_pieces(connection, op, body)) return Route::kPieces;
  const bool asks_leader =
      op == OpCode::kSync && connection.may_ask(op) && !connection.is_read_only;
  return asks_leader ? Route::kLeader : Route::kAnswer;
}

// A new ensemble serves some ticks before its members are in the state, and no change can build on
// what is not there.
bool Clients::awaits_members(int64_t since_us) const {
  if (now_.monotonic_us - since_us > config_.failover_hold_ms * 1000) return false;
  if (first_members_) return true;
  return config_.feature_level >= state::kConfigurationLevel && !config_.members.empty() &&
         state_.tree.data(state_.tree.find(state::kConfigPath))
             .value_or(std::string_view{})
             .empty();
}

// Asks the leader for confirmation, once per sync, after the sync has arrived: an earlier
// confirmation would prove nothing about now.
bool Clients::confirm_sync(Connection& connection, PendingRequest& request) {
  if (request.sync_number == 0) {
    request.sync_number = ++sync_number_;
    request.sync_confirmed = syncs_.is_confirmed(state_.applied);
    if (request.sync_confirmed) return true;
    waiting_syncs_.emplace(request.sync_number, connection.id);
    if (forwarding_.is_ready()) {
      syncs_.ask(request.sync_number, touch_of(connection.session, connection.timeout_ms));
    }
  }
  return request.sync_confirmed;
}

void Clients::wait(Connection& connection, const RequestHeader& header, std::string_view bytes,
                   Moment now) {
  PendingRequest& request = connection.enqueue(header.xid, static_cast<OpCode>(header.op),
                                               bytes.size(), now, outstanding_);
  request.frame = bytes;
  request.is_barrier =
      is_barrier(request.op) ||
      handler_.is_held_by(connection, request.op, bytes.substr(kRequestHeaderBytes));
  ++connection.waiting;
}

void Clients::forward(Connection& connection, PendingRequest& request, std::string_view body) {
  entry_.Clear();
  if (request.op == OpCode::kCloseSession) {
    entry::CloseSession* close_session = entry_.mutable_close_session();
    close_session->set_session(connection.session.value());
    close_session->set_connection(connection.id.value());
    connection.close_requested = true;
  } else {
    fill(*entry_.mutable_write(), connection, request.op, body, config_);
  }
  handler_.reserve().submitted(connection.id, forwarding_.memory_space());
  const uint64_t work = request.op == OpCode::kMulti ? 1 + body.size() / kMultiPartBytes
                                                     : Forwarding::work_of(body.size());
  request.ticket = forwarding_.submit(entry_, connection.requester(), now_, work);
}

// Answers can only be held back while no write behind them is in the log: once that is applied,
// they would show its effects. So no write behind them may go there meanwhile.
bool Clients::may_hold_answers(const Connection& connection) {
  return connection.waiting == connection.pending.size();
}

// They are while the client has much to read.
bool Clients::must_hold_answers(const Connection& connection) {
  return connection.out.size() + connection.unsent_bytes > limits::kUnsentPauseBytes &&
         may_hold_answers(connection) && !connection.is_read_only;
}

// Carries out what stands at the front of the queue until a request that waits for the log, or for
// the client to read.
void Clients::advance(Connection& connection) {
  if (connection.holds_answers || connection.waits_for_turn) return;
  while (!connection.pending.empty() && connection.phase == Connection::Phase::kLive) {
    PendingRequest& front = connection.pending.front();
    if (front.ticket != 0) break;
    if (must_hold_answers(connection)) {
      connection.holds_answers = true;
      connection.has_barrier = true;
      return;
    }
    const std::string_view body = std::string_view(front.frame).substr(kRequestHeaderBytes);
    if (front.is_outside) {
      handler_.deny(connection, front, body);
      connection.pop_pending(outstanding_);
      continue;
    }
    const Route route = route_of(connection, front.op, body, front.arrived_us);
    if (route == Route::kLog) {
      --connection.waiting;
      forward(connection, front, body);
      break;
    }
    if (route == Route::kMembers) {
      early_.push_back(connection.id);
      break;
    }
    if (route == Route::kLogin) {
      logins_.ask(connection, front);
      break;
    }
    if (connection.out.own_size() > config_.max_unsent_bytes) {
      replies_.close(connection, CloseReason::kTooMuchUnsent);
      break;
    }
    if ((route == Route::kTurn && may_hold_answers(connection)) ||
        (route == Route::kPieces && !read_piece(connection, front.op, body)) ||
        (route == Route::kParts && !handler_.set_some_watches(connection, front))) {
      connection.waits_for_pieces = route == Route::kPieces;
      wait_for_turn(connection);
      return;
    }
    if (route == Route::kUpgrade) {
      sessions_.upgrade(connection);
      break;
    }
    if (route == Route::kLeader && !confirm_sync(connection, front)) break;
    if (route != Route::kParts) {
      answer(connection, {front.xid, static_cast<int32_t>(front.op)}, body, front.arrived_us);
    }
    connection.pop_pending(outstanding_);
  }
  if (connection.has_barrier) release_barrier(connection);
}

// The barrier is gone: forwards the writes that waited behind it, up to the next one.
void Clients::release_barrier(Connection& connection) {
  connection.has_barrier = false;
  if (connection.phase != Connection::Phase::kLive) return;
  for (PendingRequest& request : connection.pending) {
    if (request.is_barrier || (request.sync_number != 0 && !request.sync_confirmed)) {
      connection.has_barrier = true;
      return;
    }
    if (request.ticket != 0 || !is_write(request.op)) continue;
    if (connection.close_requested) return;
    const std::string_view body = std::string_view(request.frame).substr(kRequestHeaderBytes);
    if (!handler_.may_forward(connection, request.op, body)) {
      connection.has_barrier = true;
      return;
    }
    --connection.waiting;
    forward(connection, request, body);
  }
}

// What stands behind the request waits, too: writes that were in the log would change its answer.
void Clients::wait_for_turn(Connection& connection) {
  connection.waits_for_turn = true;
  connection.has_barrier = true;
  long_requests_.add(connection.requester());
}

// One reply is made in pieces at a time, because they take memory.
bool Clients::may_read_piece(ConnectionId id) const {
  const Connection* const reader = connections_.find(handler_.piece_reader());
  return reader == nullptr || reader->id == id || !reader->waits_for_turn;
}

// Returns true if the reply is ready.
bool Clients::read_piece(Connection& connection, OpCode op, std::string_view body) {
  return may_read_piece(connection.id) && handler_.read_piece(connection, op, body);
}

bool Clients::resume_long_requests(Moment now) {
  if (long_requests_.empty()) handler_.forget_pieces();  // their connection may have closed
  TurnWork& work = handler_.work();
  work.begin_turn();
  const bool frees_watches = watches_.free_closed();
  if (long_requests_.empty()) return frees_watches;
  now_ = now;
  const auto may_go = [this](const fairness::Requester& one) {
    return !connections_.find(one.connection)->waits_for_pieces || may_read_piece(one.connection);
  };
  while (work.has_room()) {
    const auto next = long_requests_.take_if(may_go);
    if (!next) break;
    Connection& connection = *connections_.find(next->connection);
    connection.waits_for_turn = false;
    const uint64_t done_bytes = work.done_bytes();
    advance(connection);
    long_requests_.charge(next->connection, (work.done_bytes() - done_bytes) / 1'024);
  }
  // Otherwise it waits for clients to take their answers.
  return frees_watches || (!long_requests_.empty() && work.answers_fit());
}

}  // namespace topod::replica
