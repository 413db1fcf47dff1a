#include "server/replica/zk/clients.h"

#include <algorithm>
#include <utility>

#include "proto/base/check.h"
#include "proto/base/mutants.h"
#include "proto/limits.h"
#include "server/state/read.h"

namespace topod::replica {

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
  const auto& required = config_.required_schemes;
  connection.is_authenticated_enough =
      required.empty() ||
      std::find(required.begin(), required.end(), state::kSchemeIp) != required.end();
  connection.opened_ms = now.monotonic_ms();
  connection.stats.established_wall_ms = now.wall_ms;
}

void Clients::proved(ConnectionId id, std::vector<state::AuthId> ids) {
  Connection* connection = connections_.find(id);
  if (connection == nullptr) return;
  // Who is super and nothing else has come by the operator's socket.
  connection->is_authenticated_enough |= ids.size() == 1 && ids[0].scheme == state::kSchemeSuper;
  if (!connection->add_ids(std::move(ids), config_.required_schemes)) {
    replies_.close(*connection, CloseReason::kAuthenticationFailed);
  }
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
  activity_.closed(*connection);
  for (const PendingRequest& request : connection->pending)
    waiting_syncs_.erase(request.sync_number);
  sessions_.connection_closed(*connection);
  handler_.reserve().closed(id);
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
  if (has_events && !MUTANT(EventAfterReply)) send_events(zxid, effects);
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
      if (effects.closed_session != SessionId{} && tracker_.is_active()) {
        ++replies_.requests().sessions_expired;
      }
      sessions_.closed(effects);
      break;
    case entry::Entry::kConfirm: confirmed(Zxid(entry.confirm().zxid())); break;
    default: break;
  }
  if (has_events && MUTANT(EventAfterReply)) send_events(zxid, effects);
}

void Clients::answer_write(const entry::Entry& entry, const state::Effects& effects) {
  const entry::Origin& origin = entry.origin();
  if (effects.ignored || !forwarding_.is_ours(origin)) return;
  const uint64_t id =
      entry.has_write() ? entry.write().connection() : entry.close_session().connection();
  Connection* connection = connections_.find(ConnectionId(id));
  if (connection == nullptr || connection->phase != Connection::Phase::kLive) return;
  // Writes are evaluated in the order of their numbers, and answering one also answers the reads
  // behind it: so this one is at the front.
  CHECK(!connection->pending.empty());
  const PendingRequest& front = connection->pending.front();
  CHECK(front.forward_number == origin.forward_number());
  if (effects.error == ErrorCode::kSessionMoved) {
    replies_.close(*connection, CloseReason::kSessionMoved);
    return;
  }
  if (entry.has_configuration() && entry.configuration().error() == 0 &&
      !MUTANT(AnswerBeforeConfirm) && !MUTANT(NothingConfirmed)) {
    unconfirmed_.push_back({state_.applied, connection->id, effects.error, effects.body});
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

void Clients::send_events(Zxid zxid, const state::Effects& effects) {
  size_t bytes = 0;
  for (const state::TreeEvent& event : effects.events) {
    const std::string_view path = effects.path_of(event);
    events_.clear();
    watchers_.clear();
    watches_.fire(event.type, path, watchers_);
    state_.work.add(1 + watchers_.size());
    if (!watchers_.empty()) replies_.requests().add_event(event.type, watchers_.size());
    for (const ConnectionId id : watchers_) {
      Connection* connection = connections_.find(id);
      if (connection == nullptr || connection->phase != Connection::Phase::kLive) continue;
      // A client that may not read a znode gets no events about it (CVE-2024-23944). Its one-shot
      // watch is consumed all the same.
      if (!config_.skip_acl && !connection->is_super &&
          !state::permits(state_.checked_acl(event.acl), kPermRead, connection->ids)) {
        continue;
      }
      if (events_.empty()) state::append_notification(events_, zxid, event.type, path);
      bytes += events_.size();
      if (bytes > config_.max_event_bytes) {
        connection->out.clear();
        replies_.close(*connection, CloseReason::kTooMuchUnsent);
        continue;
      }
      replies_.send_event(*connection, events_);
    }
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

void Clients::tick(Moment now, int64_t contact_us, std::optional<int64_t> leaderless_ms) {
  now_ = now;
  activity_.set_contact(contact_us);
  if (!leaderless_ms && activity_.is_in_touch(now, config_.min_session_timeout_ms)) return;
  const int64_t now_ms = now.monotonic_ms();
  const bool hold_is_over = leaderless_ms && now_ms - *leaderless_ms > config_.failover_hold_ms;
  std::vector<Connection*> hopeless;
  for (const auto& [id, connection] : connections_.by_id()) {
    switch (connection->phase) {
      case Connection::Phase::kHeld:
        if (hold_is_over && now_ms - connection->opened_ms > config_.failover_hold_ms) {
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

}  // namespace topod::replica
