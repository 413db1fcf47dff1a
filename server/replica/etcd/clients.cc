#include "server/replica/etcd/clients.h"

#include <algorithm>
#include <limits>
#include <utility>

#include "server/state/etcd/deletions.h"
#include "server/state/rewind_mark.h"

namespace topod::replica {

namespace {
constexpr int64_t kEndAgainMs = 1'000;
constexpr int64_t kAskForDeletionsMs = 1'000;

// Whether a transaction or an alarm request changes anything depends on its message.
bool always_changes(EtcdMethod method) {
  switch (method) {
    case EtcdMethod::kPut:
    case EtcdMethod::kDeleteRange:
    case EtcdMethod::kLeaseGrant:
    case EtcdMethod::kLeaseRevoke:
    case EtcdMethod::kLeaseKeepAlive:
    case EtcdMethod::kLock:
    case EtcdMethod::kCampaign:
    case EtcdMethod::kProclaim:
    case EtcdMethod::kResign:
    case EtcdMethod::kCompact:
    case EtcdMethod::kNothing:
    case EtcdMethod::kDefragment:
    case EtcdMethod::kMoveLeader: return true;
    default: return false;
  }
}

// HealthCheckResponse: its only field is the status, SERVING or NOT_SERVING.
constexpr std::string_view kServing("\x08\x01", 2);
constexpr std::string_view kNotServing("\x08\x02", 2);
constexpr etcd::Refusal kNoSpaceToCompact{
    etcd::kResourceExhausted,
    "no space was freed, because the disk is full, or lacks the space or the inodes for a copy of "
    "the live data. New writes reuse any free pages of the database. Run topoctl doctor"};
constexpr etcd::Refusal kCompactionFailed{
    etcd::kFailedPrecondition,
    "no space was freed, because the database could not be copied. The server's log says why"};
constexpr etcd::Refusal kSnapshotDenied{
    etcd::kPermissionDenied,
    "permission denied: a snapshot needs the superuser's certificate, or one made by `topoctl "
    "client NAME --backup`; on the server's machine, run `topoctl backup`"};
constexpr etcd::Refusal kHistoryDenied{
    etcd::kPermissionDenied,
    "permission denied: the history needs the superuser's certificate, or one made by `topoctl "
    "client NAME --admin`"};
// The leader gives a transfer up after one second. The rest is for the election.
constexpr int64_t kMoveLeaderTimeoutMs = 3'000;
constexpr etcd::Refusal kNotLeader{etcd::kFailedPrecondition, "not leader"};
constexpr etcd::Refusal kBadTransferee{etcd::kFailedPrecondition, "bad leader transferee"};
constexpr etcd::Refusal kTransferTimedOut{etcd::kUnavailable,
                                          "request timed out, leader transfer took too long"};
}  // namespace

EtcdClients::EtcdClients(const EtcdParts& parts)
    : parts_(parts),
      calls_(parts.config, answers_,
             [this](const EtcdStream& stream, const EtcdCall& call) { release(stream, call); }) {}

// ---- connections and calls ----------------------------------------------------------------------

void EtcdClients::opened(ConnectionId id, std::string_view address, uint16_t port,
                         std::string url) {
  is_active_ = true;
  // Without the list of deletions, a member does not learn of the other members' clients.
  if (!keeps_history_ && parts_.config.feature_level < state::kWholeEtcdLevel) begin_history();
  Connection& connection = calls_.connections.add(id);
  connection.address = address;
  connection.port = port;
  connection.connected_wall_ms = now_.wall_ms;
  calls_.endpoints[id] = {std::move(url)};
  connection.is_authenticated_enough = parts_.config.required_schemes.empty();
  proved(id, {{std::string(state::kSchemeIp), connection.address}});
}

void EtcdClients::proved(ConnectionId id, std::vector<state::AuthId> ids) {
  Connection* const connection = calls_.connections.find(id);
  if (connection == nullptr) return;
  // Only a client of the operator's socket is super and nothing else.
  connection->is_authenticated_enough |= ids.size() == 1 && ids[0].scheme == state::kSchemeSuper;
  // Of too many to be kept, it has none.
  static_cast<void>(connection->add_ids(std::move(ids), parts_.config.required_schemes));
  connection->join(parts_.tenants);
}

void EtcdClients::proxied(ConnectionId id, const HostPort& proxy) {
  calls_.endpoints[id] = {"http://" + to_string(proxy), true};
}

void EtcdClients::message(const EtcdStream& stream, EtcdMethod method, std::string_view bytes,
                          Moment now) {
  Connection* const connection = calls_.connections.find(stream.connection);
  if (connection == nullptr) return;
  now_ = now;
  connection->usage.asked(bytes.size());
  connection->usage.vote(usage_op_of(method));
  calls_.requested(stream, method);
  if (method == EtcdMethod::kMemberList) {
    etcd::MemberListRequest request;
    if (request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      proxies_.asked(*connection, request);
    }
  }
  // Load balancers and proxies must be able to check a member without a login.
  const bool is_health_check = method == EtcdMethod::kHealth ||
                               method == EtcdMethod::kHealthWatch ||
                               method == EtcdMethod::kHeartbeats;
  std::optional<etcd::Refusal> why;
  if ((!connection->is_authenticated_enough && !is_health_check) ||
      (connection->is_restricted && always_changes(method))) {
    why = etcd::kDenied;
  } else if (connection->confinement) {
    why = connection->confinement->objection_to(method, bytes);
  }
  if (why) {
    const bool is_audited = always_changes(method) || method == EtcdMethod::kTxn ||
                            is_download(method) ||
                            (method == EtcdMethod::kAlarm && connection->is_authenticated_enough);
    return is_audited ? calls_.refuse_and_audit(stream, *why, bytes) : calls_.refuse(stream, *why);
  }
  const bool is_probe = is_health_check || method == EtcdMethod::kStatus;
  // `topoctl proxy` reads the members and cells for ZooKeeper clients too, who need no history.
  if (!deletions_due_ms_ && !is_probe && method != EtcdMethod::kMemberList &&
      !(method == EtcdMethod::kRange && proxies_.contains(stream.connection))) {
    if (!keeps_history_) begin_history();
    deletions_due_ms_ = now.monotonic_ms();
    ask_for_deletions();
  }
  if (!is_probe &&
      (!held_.empty() || must_hold() || (method == EtcdMethod::kWatch && must_hold_watches()))) {
    held_.push_back({stream, method, std::string(bytes)});
    return;
  }
  dispatch(stream, method, bytes);
}

void EtcdClients::dispatch(const EtcdStream& stream, EtcdMethod method, std::string_view bytes) {
  switch (method) {
    case EtcdMethod::kRange:
    case EtcdMethod::kRangeStream: reads_.range(stream, method, bytes); break;
    case EtcdMethod::kPut: writes_.put(stream, bytes); break;
    case EtcdMethod::kDeleteRange: writes_.delete_range(stream, bytes); break;
    case EtcdMethod::kTxn: writes_.txn(stream, bytes); break;
    case EtcdMethod::kWatch:
      if (const auto request = calls_.parse<etcd::WatchRequest>(stream, bytes)) {
        watches_.message(stream, *request);
      }
      break;
    case EtcdMethod::kLeaseGrant: writes_.grant(stream, bytes); break;
    case EtcdMethod::kLeaseRevoke: writes_.revoke(stream, bytes); break;
    case EtcdMethod::kLeaseKeepAlive:
      if (const auto request = calls_.parse<etcd::LeaseKeepAliveRequest>(stream, bytes)) {
        reads_.wait(stream, method, {}, SessionId(request->id()));
      }
      break;
    case EtcdMethod::kCompact: reads_.compact(stream, bytes, false); break;
    case EtcdMethod::kLock: writes_.lock(stream, bytes); break;
    case EtcdMethod::kCampaign: writes_.campaign(stream, bytes); break;
    case EtcdMethod::kProclaim: writes_.proclaim(stream, bytes); break;
    case EtcdMethod::kResign: writes_.resign(stream, bytes); break;
    case EtcdMethod::kLeader:
    case EtcdMethod::kObserve: reads_.read_leader(stream, method, bytes); break;
    case EtcdMethod::kStatus:
      calls_.answer(stream, status_of(parts_.config, parts_.state, parts_.zab));
      break;
    case EtcdMethod::kAlarm:
      if (const auto request = calls_.parse<etcd::AlarmRequest>(stream, bytes)) {
        if (request->action() != etcd::AlarmRequest::GET && calls_.is_restricted(stream)) {
          calls_.refuse_and_audit(stream, etcd::kDenied, bytes);
        } else if (request->action() != etcd::AlarmRequest::ACTIVATE) {
          calls_.answer(stream, alarms_of(parts_.config, parts_.zab));
        } else {
          calls_.refuse(stream, etcd::kNoSuchAlarm);
        }
      }
      break;
    case EtcdMethod::kLeaseTimeToLive:
      if (const auto request = calls_.parse<etcd::LeaseTimeToLiveRequest>(stream, bytes)) {
        reads_.wait(stream, method, bytes, SessionId(request->id()));
      }
      break;
    case EtcdMethod::kMemberList:
      if (const auto request = calls_.parse<etcd::MemberListRequest>(stream, bytes)) {
        if (request->linearizable()) {
          reads_.wait(stream, method, bytes);
        } else {
          reads_.list_members(stream, request->with_deployment());
        }
      }
      break;
    case EtcdMethod::kLeaseLeases: reads_.wait(stream, method, bytes); break;
    case EtcdMethod::kHealth: {
      const bool is_full = bytes == kReadinessRequest && parts_.zab.is_fuller_than_others();
      const bool serves = has_quorum() && !is_full && !heartbeats_.is_stopping();
      answers_.answer_as_is(stream, std::string(serves ? kServing : kNotServing));
      calls_.answered(stream);
      break;
    }
    case EtcdMethod::kHeartbeats:
      if (!heartbeats_.add(stream, now_.monotonic_ms())) {
        calls_.refuse(stream, {etcd::kInvalidArgument, "this connection already gets heartbeats"});
      }
      break;
    case EtcdMethod::kHealthWatch:
      // Without a leader it ends like all calls, and its client asks again.
      if (!parts_.forwarding.is_serving()) return calls_.refuse(stream, etcd::kNoLeader);
      answers_.tell_as_is(stream, ClientBytes(std::string(kServing)));
      break;
    case EtcdMethod::kMoveLeader:
      if (const auto request = calls_.parse<etcd::MoveLeaderRequest>(stream, bytes)) {
        move_leader(stream, request->target_id());
      }
      break;
    case EtcdMethod::kDefragment: defragmentations_.push_back(stream); break;
    case EtcdMethod::kNothing:
    case EtcdMethod::kEmptyList: calls_.answer(stream, etcd::LeaseRevokeResponse()); break;
    case EtcdMethod::kSnapshot: calls_.refuse_and_audit(stream, kSnapshotDenied, bytes); break;
    case EtcdMethod::kHistory: calls_.refuse_and_audit(stream, kHistoryDenied, bytes); break;
  }
}

// A follower that is cut off keeps its role for a while, but cannot confirm a read.
bool EtcdClients::has_quorum() const {
  return parts_.forwarding.is_serving() && !parts_.zab.outage_since_ms();
}

void EtcdClients::announce_stop() {
  heartbeats_.announce_stop();
  heartbeats_.tick(has_quorum(), parts_.zab, now_.monotonic_ms());
}

void EtcdClients::sync_for_backup(const EtcdStream& stream) {
  calls_.requested(stream, EtcdMethod::kSnapshot);
  reads_.wait(stream, EtcdMethod::kSnapshot, {});
}

void EtcdClients::defragmented(const EtcdStream& stream, const Result<>& done) {
  if (!calls_.all().contains(stream)) return;
  if (done) return calls_.answer(stream, etcd::LeaseRevokeResponse());
  calls_.refuse(stream,
                done.error().kind == Error::kNoSpace ? kNoSpaceToCompact : kCompactionFailed);
}

void EtcdClients::drained(const EtcdStream& stream) {
  reads_.drained(stream);
  watches_.drained(stream);
}

void EtcdClients::release(const EtcdStream& stream, const EtcdCall& call) {
  if (call.method == EtcdMethod::kWatch) watches_.remove(stream);
  if (call.method == EtcdMethod::kMoveLeader) moves_.erase(stream);
  if (call.method == EtcdMethod::kHeartbeats) heartbeats_.remove(stream);
  reads_.release(stream, call);
  writes_.release(stream, call);
}

void EtcdClients::closed(ConnectionId id) {
  calls_.closed(id);
  reads_.closed(id);
  writes_.closed(id);
  proxies_.closed(id);
}

void EtcdClients::end_all(const etcd::Refusal& why, bool with_watches) {
  writes_.clear();
  reads_.clear();
  std::erase_if(
      held_, [&](const Held& held) { return with_watches || held.method != EtcdMethod::kWatch; });
  for (auto next = calls_.all().begin(); next != calls_.all().end();) {
    const auto [stream, call] = *next++;
    const bool is_watch = call.method == EtcdMethod::kWatch;
    // "no leader" ends the watches of etcd's client; after this they go on elsewhere.
    if (!is_watch || with_watches)
      calls_.end(stream, (is_watch ? etcd::kLeaderChanged : why).status());
  }
}

// ---- preparing the ensemble for etcd clients ----------------------------------------------------

void EtcdClients::begin_history() {
  keeps_history_ = true;
  watches_.begin();
}

// Until the first leader has stamped the mark of a rewind, the revision may be lower than the ones
// that clients saw after an earlier restore of the same backup. A new ensemble cannot serve etcd
// until it has raised its feature level.
bool EtcdClients::must_hold() const {
  return state::pending_rewind(parts_.state) != SessionId{} ||
         (parts_.forwarding.awaits_founding() && !writes_.is_hold_over());
}

// A client resumes a watch from the revision at which it was created. No member could show that
// nothing was deleted at a revision before the list of deletions begins.
bool EtcdClients::must_hold_watches() const {
  return parts_.state.deletions == NodeId{} &&
         parts_.state.feature_level >= state::kWholeEtcdLevel && !writes_.why_not_write(false);
}

void EtcdClients::release_held() {
  if (held_.empty() || must_hold()) return;
  ask_for_deletions();  // a new ensemble could not begin the list when these calls arrived
  const auto is_watch = [](const Held& held) { return held.method == EtcdMethod::kWatch; };
  if (must_hold_watches() && std::ranges::any_of(held_, is_watch)) return;
  for (const Held& held : std::exchange(held_, {})) {
    if (calls_.contains(held.stream)) dispatch(held.stream, held.method, held.message);
  }
}

// A cluster without etcd clients pays nothing for the list, so a server that has some asks for it.
void EtcdClients::ask_for_deletions() {
  if (!deletions_due_ms_ || now_.monotonic_ms() < *deletions_due_ms_) return;
  if (parts_.state.feature_level < state::kWholeEtcdLevel || !parts_.forwarding.is_serving())
    return;
  deletions_due_ms_ = now_.monotonic_ms() + kAskForDeletionsMs;
  if (state::lists_deletions(parts_.state) || writes_.why_not_write(false)) return;
  if (!deletions_awaited_ms_) deletions_awaited_ms_ = deletions_due_ms_;
  entry::Entry entry;
  entry.mutable_etcd_write()->set_op(static_cast<int32_t>(state::EtcdWrite::kListDeletions));
  parts_.forwarding.submit(entry, kThisServer, now_);
}

// ---- the turn -----------------------------------------------------------------------------------

void EtcdClients::applied(const entry::Entry& entry, const state::Effects& effects, Moment now) {
  // Whoever leads counts the time of leases, wherever their clients are.
  if (entry.has_etcd_write()) {
    if (effects.session != SessionId{}) {
      parts_.tracker.touch(*parts_.state.sessions.find(effects.session), now);
    }
    if (effects.closed_session != SessionId{}) parts_.tracker.forget(effects.closed_session);
  }
  if (keeps_history_) watches_.applied(effects);
  if (!is_active_) return;
  now_ = now;
  reads_.applied(effects);
  heartbeats_.applied(effects);
  writes_.applied(entry, effects);
}

void EtcdClients::revoke_leases_of(const RevokedClient& revoked) {
  if (!revoked.abandoned_prefix.empty()) return revoked_.add_prefix(revoked.abandoned_prefix);
  for (const auto& [lease, renewal] : reads_.renewals()) {
    if (revoked.was(renewal.user)) revoked_.add(lease, renewal.monotonic_ms);
  }
}

void EtcdClients::state_replaced() {
  heartbeats_.state_replaced();
  if (keeps_history_) watches_.begin();
  reads_.state_replaced();
}

void EtcdClients::resume() {
  writes_.set_hold_over(false);
  reads_.ask_again();
}

void EtcdClients::ask_leader() {
  release_held();
  reads_.ask_leader();
}

void EtcdClients::answer_reads() {
  // A watch could not start at the revision of a read before deletions are listed. Writes need not
  // wait, because they follow the entry that begins the list.
  const bool awaits_list = parts_.state.deletions == NodeId{} && deletions_awaited_ms_ &&
                           now_.monotonic_ms() < *deletions_awaited_ms_;
  has_more_reads_ = !awaits_list && reads_.answer_confirmed();
  watches_.deliver();
  has_more_reads_ |= reads_.answer_observers();
  if (!moves_.empty()) answer_moves();
  has_more_reads_ |= writes_.resume_check();  // the next turn sends the request on
}

void EtcdClients::collect(std::vector<EtcdAnswer>& answers) {
  answers_.take(answers);
  for (const EtcdAnswer& answer : answers) {
    Connection* const connection = calls_.connections.find(answer.stream.connection);
    if (connection == nullptr || !answer.message) continue;
    // Its call may be forgotten by now. What is long is a range, or events.
    EtcdMethod method = answer.end ? EtcdMethod::kRange : EtcdMethod::kWatch;
    if (reads_.is_range_stream(answer.stream)) method = EtcdMethod::kRangeStream;
    connection->usage.answered(usage_op_of(method), 0,
                               static_cast<int64_t>(answer.message->size()));
  }
}

void EtcdClients::tick(Moment now, std::optional<int64_t> leaderless_ms) {
  revoked_.tick(now);
  if (!is_active_ && calls() == 0 && !reads_.awaits_leader() && !writes_.is_hold_over()) return;
  now_ = now;
  watches_.tick(now);
  reads_.tick();
  ask_for_deletions();
  const int64_t now_ms = now.monotonic_ms();
  heartbeats_.tick(has_quorum(), parts_.zab, now_ms);
  writes_.set_hold_over(leaderless_ms && now_ms - *leaderless_ms > parts_.config.failover_hold_ms);
  if (!writes_.is_hold_over()) return;
  // Clients come back with their watches at once, and perhaps to this server again.
  const bool with_watches = now_ms - ended_ms_ >= kEndAgainMs;
  if (with_watches) ended_ms_ = now_ms;
  end_all(etcd::kNoLeader, with_watches);
}

// ---- MoveLeader: only the leader accepts it, and answers when the successor leads ---------------

void EtcdClients::move_leader(const EtcdStream& stream, uint64_t target) {
  const Connection& connection = *calls_.connections.find(stream.connection);
  if (!parts_.leader_moves.authorize(connection)) return calls_.refuse(stream, etcd::kDenied);
  if (parts_.zab.leader() != parts_.config.self) return calls_.refuse(stream, kNotLeader);
  const ServerId successor(static_cast<uint32_t>(target));
  if (target > std::numeric_limits<uint32_t>::max() ||
      parts_.leader_moves.request(connection, successor, now_) != zab::MoveVerdict::kAccepted) {
    return calls_.refuse(stream, kBadTransferee);
  }
  moves_[stream] = {successor, now_.monotonic_ms() + kMoveLeaderTimeoutMs};
}

void EtcdClients::answer_moves() {
  const auto leader = parts_.zab.leader();
  for (auto next = moves_.begin(); next != moves_.end();) {
    const auto [stream, move] = *next++;
    if (leader == move.successor && parts_.forwarding.is_serving()) {
      moves_.erase(stream);
      calls_.answer(stream, etcd::MoveLeaderResponse());
    } else if (now_.monotonic_ms() >= move.deadline_ms) {
      calls_.refuse(stream, kTransferTimedOut);
    }
  }
}

}  // namespace topod::replica
