#include "server/replica/etcd/clients.h"

#include <algorithm>
#include <iterator>
#include <limits>
#include <utility>

#include "proto/base/mutants.h"
#include "server/replica/memory_needs.h"
#include "server/state/etcd/deletions.h"
#include "server/state/rewind_mark.h"

namespace topod::replica {

namespace {
// Numbers of syncs above this are ours; those of ZooKeeper's clients stay below. So do the numbers
// of connections: `Forwarding` knows our writes each by a name of its own.
constexpr uint64_t kEtcdNumbers = uint64_t{1} << 63;
constexpr int64_t kEndAgainMs = 1'000;
constexpr int64_t kAskForDeletionsMs = 1'000;
constexpr int64_t kRenewalWaitMs = 250;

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
    case EtcdMethod::kMoveLeader: return true;
    default: return false;
  }
}

int32_t op_of(EtcdMethod method) { return Usage::kEtcdOps + static_cast<int32_t>(method); }
// The leader gives a transfer up after one second. The rest is for the election.
constexpr int64_t kMoveLeaderTimeoutMs = 3'000;
constexpr etcd::Refusal kNotLeader{etcd::kFailedPrecondition, "not leader"};
constexpr etcd::Refusal kBadTransferee{etcd::kFailedPrecondition, "bad leader transferee"};
constexpr etcd::Refusal kTransferTimedOut{etcd::kUnavailable,
                                          "request timed out, leader transfer took too long"};
}  // namespace

EtcdClients::EtcdClients(const Parts& parts)
    : parts_(parts),
      answers_(parts.config, parts.state, parts.zab),
      watches_(parts.config, parts.state, connections_, answers_),
      locks_(parts.state, parts.forwarding),
      last_number_(kEtcdNumbers) {}

// ---- connections and calls -------------------------------------------------------------------

void EtcdClients::opened(ConnectionId id, std::string_view address, uint16_t port,
                         std::string url) {
  is_active_ = true;
  // Without the list of deletions, a member does not learn of the other members' clients.
  if (!keeps_history_ && parts_.config.feature_level < state::kWholeEtcdLevel) begin_history();
  Connection& connection = connections_.add(id);
  connection.address = address;
  connection.port = port;
  endpoints_[id] = {std::move(url)};
  connection.is_authenticated_enough = parts_.config.required_schemes.empty();
  proved(id, {{std::string(state::kSchemeIp), connection.address}});
}

void EtcdClients::proved(ConnectionId id, std::vector<state::AuthId> ids) {
  Connection* const connection = connections_.find(id);
  if (connection == nullptr) return;
  // Only a client of the operator's socket is super and nothing else.
  connection->is_authenticated_enough |= ids.size() == 1 && ids[0].scheme == state::kSchemeSuper;
  // Of too many to be kept, it has none.
  static_cast<void>(connection->add_ids(std::move(ids), parts_.config.required_schemes));
}

void EtcdClients::message(const EtcdStream& stream, EtcdMethod method, std::string_view bytes,
                          Moment now) {
  Connection* const connection = connections_.find(stream.connection);
  if (connection == nullptr) return;
  now_ = now;
  connection->usage.asked(bytes.size());
  connection->usage.vote(op_of(method));
  Call& call = calls_[stream];
  call.method = method;
  ++call.unanswered;
  if (method == EtcdMethod::kMemberList) {
    etcd::MemberListRequest request;
    if (request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) {
      proxies_.asked(*connection, request);
    }
  }
  if (!connection->is_authenticated_enough ||
      (connection->is_restricted && always_changes(method))) {
    const bool is_audited =
        always_changes(method) || method == EtcdMethod::kTxn || is_download(method);
    return is_audited ? refuse_and_audit(stream, etcd::kDenied, bytes)
                      : refuse(stream, etcd::kDenied);
  }
  const bool is_probe = method == EtcdMethod::kHealth || method == EtcdMethod::kHealthWatch ||
                        method == EtcdMethod::kStatus;
  // `topoctl proxy` reads the members and cells for ZooKeeper clients too, who need no history.
  if (!deletions_due_ms_ && !is_probe && method != EtcdMethod::kMemberList &&
      !(method == EtcdMethod::kRange && proxies_.contains(stream.connection))) {
    if (!keeps_history_) begin_history();
    deletions_due_ms_ = now.monotonic_ms();
    ask_for_deletions();
  }
  if (!is_probe &&
      (!held_.empty() || must_hold() || (method == EtcdMethod::kWatch && must_hold_watches()))) {
    held_.push_back({stream, method, std::string(bytes), {}, -1});
    return;
  }
  take(stream, method, bytes);
}

void EtcdClients::begin_history() {
  keeps_history_ = true;
  watches_.begin();
}

void EtcdClients::sync_for_backup(const EtcdStream& stream) {
  calls_[stream].method = EtcdMethod::kSnapshot;
  wait(stream, EtcdMethod::kSnapshot, {});
}

// Until the first leader has stamped the mark of a rewind, the revision may be lower than the ones
// that clients saw after an earlier restore of the same backup. A new ensemble cannot serve etcd
// until it has raised its feature level.
bool EtcdClients::must_hold() const {
  return state::pending_rewind(parts_.state) != SessionId{} ||
         (parts_.forwarding.awaits_founding() && !is_hopeless_);
}

// A client resumes a watch from the revision at which it was created. No member could show that
// nothing was deleted at a revision before the list of deletions begins.
bool EtcdClients::must_hold_watches() const {
  return parts_.state.deletions == NodeId{} &&
         parts_.state.feature_level >= state::kWholeEtcdLevel && !why_not_write(false);
}

void EtcdClients::release_held() {
  if (held_.empty() || must_hold()) return;
  ask_for_deletions();  // a new ensemble could not begin the list when these calls arrived
  const auto is_watch = [](const Read& held) { return held.method == EtcdMethod::kWatch; };
  if (must_hold_watches() && std::ranges::any_of(held_, is_watch)) return;
  for (const Read& held : std::exchange(held_, {})) {
    if (calls_.contains(held.stream)) take(held.stream, held.method, held.message);
  }
}

void EtcdClients::ended(const EtcdStream& stream) {
  const auto call = calls_.find(stream);
  // Watches go on until they are cancelled.
  if (call == calls_.end() || call->second.method != EtcdMethod::kLeaseKeepAlive) return;
  call->second.has_ended = true;
  if (call->second.unanswered == 0) end(stream, {});
}

void EtcdClients::answered(const EtcdStream& stream) {
  const auto call = calls_.find(stream);
  if (call == calls_.end()) return;
  --call->second.unanswered;
  if (!is_streaming(call->second.method)) {
    calls_.erase(call);
  } else if (call->second.has_ended && call->second.unanswered == 0) {
    end(stream, {});
  }
}

void EtcdClients::end(const EtcdStream& stream, EtcdStatus status) {
  if (!calls_.contains(stream)) return;
  if (status.code == etcd::kPermissionDenied) {
    connections_.find(stream.connection)->usage.deny(op_of(calls_.at(stream).method), {});
  }
  answers_.end(stream, std::move(status));
  cancelled(stream);
}

void EtcdClients::refuse_and_audit(const EtcdStream& stream, const etcd::Refusal& why,
                                   std::string_view bytes) {
  if (parts_.config.audits) {
    const ErrorCode error =
        why.code == etcd::kPermissionDenied ? ErrorCode::kNoAuth : ErrorCode::kSystemError;
    refusals_.push_back(audited_refusal(*connections_.find(stream.connection),
                                        calls_.at(stream).method, bytes, error));
  }
  refuse(stream, why);
}

void EtcdClients::cancelled(const EtcdStream& stream) {
  const auto call = calls_.find(stream);
  if (call == calls_.end()) return;
  if (call->second.method == EtcdMethod::kWatch) watches_.remove(stream);
  if (call->second.method == EtcdMethod::kObserve) observers_.remove(stream);
  if (call->second.method == EtcdMethod::kRangeStream) range_streams_.remove(stream);
  if (waits_in_queue(call->second.method)) locks_.give_up(stream, now_);
  if (call->second.method == EtcdMethod::kMoveLeader) moves_.erase(stream);
  if (call->second.write != 0) forget_write(call->second.write);
  calls_.erase(call);
}

void EtcdClients::drained(const EtcdStream& stream) {
  auto request = range_streams_.take_next_request(stream);
  if (request) confirmed_.push_back({stream, EtcdMethod::kRange, std::move(*request), {}, -1});
}

void EtcdClients::closed(ConnectionId id) {
  for (auto next = calls_.lower_bound({id, 0});
       next != calls_.end() && next->first.connection == id;) {
    cancelled((next++)->first);
  }
  full_.erase(id);
  proxies_.closed(id);
  endpoints_.erase(id);
  reserve_.closed(id);
  connections_.remove(id);
}

void EtcdClients::collect(std::vector<EtcdAnswer>& answers) {
  answers_.take(answers);
  for (const EtcdAnswer& answer : answers) {
    Connection* const connection = connections_.find(answer.stream.connection);
    if (connection == nullptr || !answer.message) continue;
    // Its call may be forgotten by now. What is long is a range, or events.
    EtcdMethod method = answer.end ? EtcdMethod::kRange : EtcdMethod::kWatch;
    if (range_streams_.contains(answer.stream)) method = EtcdMethod::kRangeStream;
    connection->usage.answered(op_of(method), 0, static_cast<int64_t>(answer.message->size()));
  }
}

void EtcdClients::set_full(ConnectionId id, bool is_full) {
  full_.erase(id);
  if (is_full) full_.insert(id);
}

void EtcdClients::end_all(const etcd::Refusal& why, bool with_watches) {
  while (!writes_.empty()) end(writes_.begin()->second.stream, etcd::kTimedOut.status());
  std::erase_if(
      held_, [&](const Read& held) { return with_watches || held.method != EtcdMethod::kWatch; });
  gathered_.clear();
  asked_.clear();
  confirmed_.clear();
  ranges_.clear();
  postponed_.clear();
  for (const Unchecked& request : unchecked_) uncount(request.stream.connection);
  unchecked_.clear();
  unchecked_bytes_ = 0;
  for (auto next = calls_.begin(); next != calls_.end();) {
    const auto [stream, call] = *next++;
    const bool is_watch = call.method == EtcdMethod::kWatch;
    // "no leader" ends the watches of etcd's client; after this they go on elsewhere.
    if (!is_watch || with_watches) end(stream, (is_watch ? etcd::kLeaderChanged : why).status());
  }
}

// ---- writes ----------------------------------------------------------------------------------

std::optional<etcd::Refusal> EtcdClients::why_not_write(bool makes_space) const {
  if (is_hopeless_) return etcd::kNoLeader;
  if (parts_.state.feature_level < state::kEtcdLevel) return etcd::kTooOldMembers;
  const zab::Need need = makes_space ? zab::Need::kReserve : zab::Need::kRoom;
  if (!admits(parts_.forwarding.disk_space(), need)) return etcd::kNoSpace;
  return std::nullopt;
}

// The directories of deep keys are checked at once, because the requests of a single turn could
// otherwise fill the memory before it is counted again.
bool EtcdClients::has_memory_for(const Connection& connection, state::EtcdWrite op,
                                 std::string_view bytes, size_t deep_bytes) const {
  if (deep_bytes > 0 && write_bytes_ + deep_bytes > parts_.config.memory.scratch_bytes / 2) {
    return false;
  }
  const zab::MemorySpace space = parts_.forwarding.memory_space();
  return space == zab::MemorySpace::kEnough ||
         reserve_.admits(connection.id, space,
                         memory_need(parts_.state, op, bytes, connection.is_super));
}

void EtcdClients::write(const EtcdStream& stream, state::EtcdWrite op, std::string_view bytes,
                        bool makes_space, size_t deep_bytes) {
  if (const auto why = why_not_write(makes_space)) {
    refuse_and_audit(stream, *why, bytes);
    return;
  }
  Connection& connection = *connections_.find(stream.connection);
  if (connection.is_restricted) return refuse_and_audit(stream, etcd::kDenied, bytes);
  if (!has_memory_for(connection, op, bytes, deep_bytes)) {
    return refuse_and_audit(stream, etcd::kNoSpace, bytes);
  }
  reserve_.submitted(connection.id, parts_.forwarding.memory_space());
  ++connection.etcd_writes;
  connection.etcd_write_bytes += bytes.size() + deep_bytes;
  entry_.clear_time_ms();
  const uint64_t number = parts_.forwarding.number(entry_);
  entry::ClientWrite& write = *entry_.mutable_etcd_write();
  write.Clear();  // it keeps its memory, which that of the entry would free
  write.set_connection(stream.connection.value());
  write.set_op(static_cast<int32_t>(op));
  write.mutable_body()->assign(bytes);
  for (const state::AuthId& id : connection.ids) {
    entry::AuthId* const copy = write.add_auth_ids();
    copy->set_scheme(id.scheme);
    copy->set_id(id.id);
  }
  write.set_skip_acl(parts_.config.skip_acl || connection.is_super);
  write.set_enforce_quota(parts_.config.enforce_quota);
  writes_[number] = {stream, bytes.size() + deep_bytes, now_.monotonic_us};
  write_bytes_ += bytes.size() + deep_bytes;
  calls_.at(stream).write = number;
  parts_.forwarding.submit(entry_, ConnectionId(kEtcdNumbers | number), now_);
}

bool EtcdClients::waits_for(ConnectionId name) const {
  return (name.value() & kEtcdNumbers) != 0 && writes_.contains(name.value() & ~kEtcdNumbers);
}

void EtcdClients::forget_write(uint64_t number) {
  const auto write = writes_.find(number);
  write_bytes_ -= write->second.bytes;
  uncount(write->second.stream.connection, write->second.bytes);
  writes_.erase(write);
}

void EtcdClients::uncount(ConnectionId id, size_t bytes) {
  Connection* const connection = connections_.find(id);
  if (connection == nullptr) return;
  --connection->etcd_writes;
  connection->etcd_write_bytes -= bytes;
}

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
  if (effects.closed_session != SessionId{}) renewals_.erase(effects.closed_session);
  reserve_.applied(parts_.state, parts_.forwarding.memory_space());
  if (watches_.has_observed()) answer_observers();
  if (entry.has_etcd_write() && !effects.ignored) answer_write(entry, effects);
  if (effects.may_delete) answer_locks();
}

void EtcdClients::answer_write(const entry::Entry& entry, const state::Effects& effects) {
  if (!parts_.forwarding.is_ours(entry.origin())) return;
  const auto found = writes_.find(entry.origin().forward_number());
  const auto op = static_cast<state::EtcdWrite>(entry.etcd_write().op());
  const bool is_queued = effects.etcd_code == 0 &&
                         (op == state::EtcdWrite::kLock || op == state::EtcdWrite::kCampaign);
  if (found == writes_.end()) {
    if (is_queued) locks_.queued(std::nullopt, entry.etcd_write(), effects.body, now_);
    return;
  }
  const EtcdStream stream = found->second.stream;
  const int64_t took_us = now_.monotonic_us - found->second.arrived_us;
  forget_write(found->first);
  Call& call = calls_.at(stream);
  call.write = 0;
  writes_us_.add(took_us);
  if (effects.session != SessionId{}) {
    renewals_[effects.session] = {stream.connection, now_.monotonic_ms()};
  }
  reserve_.charge(stream.connection);
  Usage& usage = connections_.find(stream.connection)->usage;
  usage.slowest_us.note(op_of(call.method), took_us);
  usage.znodes += growth_by(effects);
  if (effects.etcd_code == etcd::kPermissionDenied) {
    usage.deny(op_of(call.method), entry.etcd_write().body());
  }
  if (is_queued) {
    locks_.queued(stream, entry.etcd_write(), effects.body, now_);
    return answer_locks();
  }
  if (effects.etcd_code != 0) {
    answers_.end(stream, {effects.etcd_code, effects.body});
  } else if (call.method == EtcdMethod::kProclaim || call.method == EtcdMethod::kResign) {
    answer_as_leader(stream, call.method, effects.body);
  } else {
    answers_.answer_with(stream, effects.body);
  }
  answered(stream);
}

// A cluster without etcd clients pays nothing for the list, so a server that has some asks for it.
void EtcdClients::ask_for_deletions() {
  if (!deletions_due_ms_ || now_.monotonic_ms() < *deletions_due_ms_) return;
  if (parts_.state.feature_level < state::kWholeEtcdLevel || !parts_.forwarding.is_serving())
    return;
  deletions_due_ms_ = now_.monotonic_ms() + kAskForDeletionsMs;
  if (state::lists_deletions(parts_.state) || why_not_write(false)) return;
  if (!deletions_awaited_ms_) deletions_awaited_ms_ = deletions_due_ms_;
  entry_.Clear();
  parts_.forwarding.number(entry_);
  entry_.mutable_etcd_write()->set_op(static_cast<int32_t>(state::EtcdWrite::kListDeletions));
  parts_.forwarding.submit(entry_, kThisServer, now_);
}

// ---- reads that the leader confirms ------------------------------------------------------------

void EtcdClients::ask_leader() {
  release_held();
  if (gathered_.empty()) return;
  const uint64_t number = ++last_number_;
  const std::vector<Read>& reads = asked_[number] = std::exchange(gathered_, {});
  if (!parts_.forwarding.is_ready()) return;  // `resume` follows
  if (parts_.syncs.is_confirmed(parts_.state.applied)) {
    // This server is alone, and has renewed the leases by itself.
    static_cast<void>(renew(reads));
    synced(number);
  } else {
    ask(number, reads);
  }
}

void EtcdClients::ask(uint64_t number, const std::vector<Read>& reads) {
  std::vector<SessionId> leases;
  for (const Read& read : reads) {
    if (read.method == EtcdMethod::kLeaseTimeToLive) leases.push_back(read.lease);
  }
  parts_.syncs.ask(number, renew(reads), leases);
}

// Returns the renewals that the leader must confirm.
std::vector<peer::Touch> EtcdClients::renew(const std::vector<Read>& reads) {
  std::vector<peer::Touch> touches;
  for (const Read& read : reads) {
    if (read.method != EtcdMethod::kLeaseKeepAlive) continue;
    const state::Session* const session = parts_.state.sessions.find(read.lease);
    // Sessions of ZooKeeper's clients are none of our business.
    if (session != nullptr && !state::is_lease(*session)) continue;
    if (session != nullptr) parts_.tracker.touch(*session, now_);
    // An unknown lease may have been granted at another member.
    if (!MUTANT(EtcdRenewalsLost)) touches.push_back(touch_of(read.lease, 0));
  }
  return touches;
}

void EtcdClients::take_lease_status(const peer::SyncReply& reply, Moment now) {
  const auto asked = asked_.find(reply.number());
  if (asked == asked_.end()) return;
  // Both lists are in the order of the requests.
  auto left_ms = reply.left_ms().begin();
  auto renewed = reply.renewed().begin();
  for (Read& read : asked->second) {
    if (read.method == EtcdMethod::kLeaseTimeToLive && left_ms != reply.left_ms().end()) {
      read.left_ms = *left_ms++;
    } else if (read.method == EtcdMethod::kLeaseKeepAlive && renewed != reply.renewed().end() &&
               *renewed == read.lease.value()) {
      read.renewed_ms = now.monotonic_ms();
      ++renewed;
    }
  }
}

// A renewal is normally answered like a read, so that it sees the latest revocations. It must not
// wait for a long backlog, because its client gives the lease up after one TTL without a reply.
void EtcdClients::release_renewals() {
  const auto is_due = [&](const Read& read) {
    return read.renewed_ms && now_.monotonic_ms() - *read.renewed_ms >= kRenewalWaitMs &&
           parts_.state.sessions.find(read.lease) != nullptr;
  };
  for (auto& [number, reads] : asked_) {
    std::ranges::copy_if(reads, std::back_inserter(confirmed_), is_due);
    std::erase_if(reads, is_due);
  }
}

void EtcdClients::resume() {
  is_hopeless_ = false;
  for (const auto& [number, reads] : asked_) ask(number, reads);
}

bool EtcdClients::synced(uint64_t number) {
  if (number < kEtcdNumbers) return false;
  const auto found = asked_.find(number);
  if (found == asked_.end()) return true;
  std::move(found->second.begin(), found->second.end(), std::back_inserter(confirmed_));
  asked_.erase(found);
  return true;
}

void EtcdClients::answer_reads() {
  has_more_reads_ = false;
  if (!is_active_ && confirmed_.empty()) return;
  // A watch could not start at the revision of a read before deletions are listed. Writes need not
  // wait, because they follow the entry that begins the list.
  const bool awaits_list = parts_.state.deletions == NodeId{} && deletions_awaited_ms_ &&
                           now_.monotonic_ms() < *deletions_awaited_ms_;
  if (!awaits_list && (!confirmed_.empty() || !ranges_.empty() || !postponed_.empty())) {
    answer_confirmed();
  }
  if (watches_.are_behind()) watches_.catch_up();
  if (watches_.has_observed()) answer_observers();
  if (!moves_.empty()) answer_moves();
  if (!unchecked_.empty()) resume_one_check();
}

void EtcdClients::answer_confirmed() {
  const size_t ranges = ranges_.size();
  std::deque<Read> waiting;
  while (!confirmed_.empty() && answers_.bytes() < limits::kTurnWorkBytes) {
    Read read = std::move(confirmed_.front());
    confirmed_.pop_front();
    if (!calls_.contains(read.stream)) continue;
    if (full_.contains(read.stream.connection)) {
      waiting.push_back(std::move(read));
    } else {
      execute(read);
    }
  }
  if (ranges_.size() == ranges) resume_one_range();  // else one has begun in this turn
  has_more_reads_ = !confirmed_.empty() || !ranges_.empty();
  confirmed_.insert(confirmed_.begin(), std::make_move_iterator(waiting.begin()),
                    std::make_move_iterator(waiting.end()));
}

// ---- time --------------------------------------------------------------------------------------

void EtcdClients::tick(Moment now, std::optional<int64_t> leaderless_ms) {
  if (!is_active_ && calls_.empty() && asked_.empty() && !is_hopeless_) return;
  now_ = now;
  watches_.tick(now);
  release_renewals();
  ask_for_deletions();
  const int64_t now_ms = now.monotonic_ms();
  is_hopeless_ = leaderless_ms && now_ms - *leaderless_ms > parts_.config.failover_hold_ms;
  if (!is_hopeless_) return;
  // Clients come back with their watches at once, and perhaps to this server again.
  const bool with_watches = now_ms - ended_ms_ >= kEndAgainMs;
  if (with_watches) ended_ms_ = now_ms;
  end_all(etcd::kNoLeader, with_watches);
}

// ---- MoveLeader: only the leader accepts it, and answers when the successor leads -----------

void EtcdClients::move_leader(const EtcdStream& stream, uint64_t target) {
  const Connection& connection = *connections_.find(stream.connection);
  if (!parts_.leader_moves.authorize(connection)) return refuse(stream, etcd::kDenied);
  if (parts_.zab.leader() != parts_.config.self) return refuse(stream, kNotLeader);
  const ServerId successor(static_cast<uint32_t>(target));
  if (target > std::numeric_limits<uint32_t>::max() ||
      parts_.leader_moves.request(connection, successor, now_) != zab::MoveVerdict::kAccepted) {
    return refuse(stream, kBadTransferee);
  }
  moves_[stream] = {successor, now_.monotonic_ms() + kMoveLeaderTimeoutMs};
}

void EtcdClients::answer_moves() {
  const auto leader = parts_.zab.leader();
  for (auto next = moves_.begin(); next != moves_.end();) {
    const auto [stream, move] = *next++;
    if (leader == move.successor && parts_.forwarding.is_serving()) {
      moves_.erase(stream);
      answers_.answer(stream, etcd::MoveLeaderResponse());
      answered(stream);
    } else if (now_.monotonic_ms() >= move.deadline_ms) {
      refuse(stream, kTransferTimedOut);
    }
  }
}

}  // namespace topod::replica
