#include "server/replica/etcd/writes.h"

#include <algorithm>
#include <utility>

#include "server/replica/memory_needs.h"
#include "server/state/etcd/keys.h"

namespace topod::replica {

namespace {
// A read-only transaction of this much work takes about a millisecond.
constexpr uint64_t kHeavyReadWork = 256;
constexpr etcd::Refusal kLargeTxnNeedsLevel5{
    etcd::kInvalidArgument,
    "too many operations in txn request: more than 128 need featureLevelMax=5 in the "
    "configurations of all members"};
// etcd's Election service gives these texts without a prefix.
constexpr std::string_view kNoLeaderKey = "\"leader\" field must be provided";
constexpr std::string_view kNotElected = "election: not leader";

EtcdStatus election_error(std::string_view text) { return {etcd::kUnknown, std::string(text)}; }
}  // namespace

void EtcdWrites::put(const EtcdStream& stream, std::string_view bytes) {
  if (const auto request = calls_.parse<etcd::PutRequest>(stream, bytes)) {
    put_if_sound(stream, state::EtcdWrite::kPut, *request, bytes);
  }
}

void EtcdWrites::put_if_sound(const EtcdStream& stream, state::EtcdWrite op,
                              const etcd::PutRequest& request, std::string_view bytes) {
  const auto known = state::objection_to(request, parts_.state.feature_level);
  if (const auto objection = known ? known : state::objection_to_depth(request)) {
    calls_.refuse(stream, *objection);
  } else {
    write(stream, op, bytes, {.deep_bytes = deep_key_bytes(request)});
  }
}

void EtcdWrites::delete_range(const EtcdStream& stream, std::string_view bytes) {
  const auto request = calls_.parse<etcd::DeleteRangeRequest>(stream, bytes);
  if (!request) return;
  if (const auto objection = state::objection_to(*request, parts_.state.feature_level)) {
    return calls_.refuse(stream, *objection);
  }
  check_size({.stream = stream,
              .check = state::EtcdSizeCheck(parts_.state, *request,
                                            {.memory_bytes = deletion_memory(parts_.config.memory),
                                             .page_bytes = parts_.config.memory.page_bytes}),
              .op = state::EtcdWrite::kDeleteRange,
              .needs = {.makes_space = true}},
             bytes);
}

void EtcdWrites::txn(const EtcdStream& stream, std::string_view bytes) {
  const auto request = calls_.parse<etcd::TxnRequest>(stream, bytes);
  if (!request) return;
  const int operations = state::operations_in(*request);
  if (operations > parts_.config.max_txn_ops)
    return calls_.refuse(stream, etcd::kTooManyOperations);
  if (operations > state::kEtcdOperationsMax &&
      parts_.state.feature_level < state::kLargeTxnLevel) {
    return calls_.refuse(stream, kLargeTxnNeedsLevel5);
  }
  const auto known = state::objection_to(*request, parts_.state.feature_level);
  if (const auto objection = known ? known : state::objection_to_depth(*request)) {
    return calls_.refuse(stream, *objection);
  }
  const bool is_read_only = state::is_read_only(*request);
  if (!is_read_only && calls_.is_restricted(stream))
    return calls_.refuse_and_audit(stream, etcd::kDenied, bytes);
  check_size({.stream = stream,
              .check = state::EtcdSizeCheck(parts_.state, *request,
                                            {.memory_bytes = deletion_memory(parts_.config.memory),
                                             .page_bytes = parts_.config.memory.page_bytes}),
              .op = state::EtcdWrite::kTxn,
              .is_read_only = is_read_only,
              .needs = {.makes_space = state::only_deletes(*request),
                        .deep_bytes = deep_key_bytes(*request),
                        .work = static_cast<uint64_t>(std::max(operations - 1, 0))}},
             bytes);
}

void EtcdWrites::grant(const EtcdStream& stream, std::string_view bytes) {
  auto request = calls_.parse<etcd::LeaseGrantRequest>(stream, bytes);
  if (!request) return;
  if (const auto& confinement = calls_.connections.find(stream.connection)->confinement) {
    const std::string seed = std::to_string(parts_.config.self.value()) + ' ' +
                             std::to_string(now_.wall_ms) + ' ' +
                             std::to_string(++confined_grants_);
    request->set_id(confinement->new_lease(seed).value());
  }
  if (const auto objection = state::objection_to(*request, parts_.state.feature_level)) {
    calls_.refuse(stream, *objection);
  } else {
    request->set_ttl(std::max(request->ttl(), state::kLeaseSecondsMin));
    write(stream, state::EtcdWrite::kLeaseGrant, request->SerializeAsString(), {});
  }
}

void EtcdWrites::revoke(const EtcdStream& stream, std::string_view bytes) {
  write(stream, state::EtcdWrite::kLeaseRevoke, bytes, {.makes_space = true});
}

void EtcdWrites::lock(const EtcdStream& stream, std::string_view bytes) {
  const auto request = calls_.parse<etcd::LockRequest>(stream, bytes);
  if (!request) return;
  if (parts_.state.feature_level < state::kWholeEtcdLevel)
    return calls_.refuse(stream, etcd::kNeedsLevel4);
  put_if_sound(stream, state::EtcdWrite::kLock, state::place_in(state::as_campaign(*request)),
               bytes);
}

void EtcdWrites::campaign(const EtcdStream& stream, std::string_view bytes) {
  const auto request = calls_.parse<etcd::CampaignRequest>(stream, bytes);
  if (!request) return;
  if (parts_.state.feature_level < state::kElectionLevel)
    return calls_.refuse(stream, etcd::kNeedsLevel5);
  put_if_sound(stream, state::EtcdWrite::kCampaign, state::place_in(*request), bytes);
}

template <class Request>
void EtcdWrites::write_as_leader(const EtcdStream& stream, std::string_view bytes) {
  const auto request = calls_.parse<Request>(stream, bytes);
  if (!request) return;
  if (!request->has_leader()) return calls_.end(stream, election_error(kNoLeaderKey));
  txn(stream, txn_of(*request).SerializeAsString());
}

void EtcdWrites::proclaim(const EtcdStream& stream, std::string_view bytes) {
  write_as_leader<etcd::ProclaimRequest>(stream, bytes);
}

void EtcdWrites::resign(const EtcdStream& stream, std::string_view bytes) {
  write_as_leader<etcd::ResignRequest>(stream, bytes);
}

// ---- admission and forwarding -------------------------------------------------------------------

void EtcdWrites::check_size(Unchecked request, std::string_view bytes) {
  if (step_check(request, bytes, kFirstStepBytes)) return;
  Connection& connection = *calls_.connections.find(request.stream.connection);
  request.message = bytes;
  unchecked_bytes_ += bytes.size();
  ++connection.etcd_writes;
  connection.etcd_write_bytes += bytes.size();
  unchecked_.add(connection.requester(), std::move(request));
}

bool EtcdWrites::step_check(Unchecked& request, std::string_view bytes, size_t work_bytes) {
  const auto has_passed = request.check.step(work_bytes);
  if (!has_passed) {
    calls_.refuse(request.stream, has_passed.error());
    return true;
  }
  if (!*has_passed) return false;
  request.needs.work += request.check.work();
  if (request.is_read_only) {
    reads_.read_txn(request.stream, bytes, request.check.work() >= kHeavyReadWork);
  } else {
    write(request.stream, request.op, bytes, request.needs);
  }
  return true;
}

bool EtcdWrites::resume_check() {
  if (unchecked_.empty()) return false;
  if (std::exchange(has_checked_, true)) return true;
  auto next = unchecked_.take([](ConnectionId) { return true; });
  if (!next) return true;
  Unchecked& request = next->item;
  if (calls_.contains(request.stream) && !step_check(request, request.message, kJobStepBytes)) {
    unchecked_.put_back(std::move(*next));
    return true;
  }
  unchecked_.ended(request.stream.connection);
  forget_unchecked(request);
  return true;
}

void EtcdWrites::forget_unchecked(const Unchecked& request) {
  unchecked_bytes_ -= request.message.size();
  uncount(request.stream.connection, request.message.size());
}

std::optional<etcd::Refusal> EtcdWrites::why_not_write(bool makes_space) const {
  if (is_hold_over_) return etcd::kNoLeader;
  if (parts_.state.feature_level < state::kEtcdLevel) return etcd::kTooOldMembers;
  const zab::Need need = makes_space ? zab::Need::kReserve : zab::Need::kRoom;
  if (!admits(parts_.forwarding.disk_space(), need)) return etcd::kNoSpace;
  return std::nullopt;
}

// The directories of deep keys are checked at once, because the requests of a single turn could
// otherwise fill the memory before it is counted again.
bool EtcdWrites::has_memory_for(const Connection& connection, state::EtcdWrite op,
                                std::string_view bytes, size_t deep_bytes) const {
  if (deep_bytes > 0 && write_bytes_ + deep_bytes > parts_.config.memory.scratch_bytes / 2) {
    return false;
  }
  const zab::MemorySpace space = parts_.forwarding.memory_space();
  if (connection.has_room(space)) return true;
  const zab::MemoryNeed need = memory_need(parts_.state, op, bytes, connection.is_super);
  return connection.has_share_for(need) && reserve_.admits(connection.id, space, need);
}

void EtcdWrites::write(const EtcdStream& stream, state::EtcdWrite op, std::string_view bytes,
                       const Needs& needs) {
  if (const auto why = why_not_write(needs.makes_space)) {
    calls_.refuse_and_audit(stream, *why, bytes);
    return;
  }
  Connection& connection = *calls_.connections.find(stream.connection);
  if (connection.is_restricted) return calls_.refuse_and_audit(stream, etcd::kDenied, bytes);
  if (!has_memory_for(connection, op, bytes, needs.deep_bytes)) {
    return calls_.refuse_and_audit(stream, etcd::kNoSpace, bytes);
  }
  reserve_.submitted(connection.id, parts_.forwarding.memory_space());
  ++connection.etcd_writes;
  const size_t held_bytes = bytes.size() + needs.deep_bytes;
  connection.etcd_write_bytes += held_bytes;
  entry_.clear_time_ms();
  entry::ClientWrite& write = *entry_.mutable_etcd_write();
  write.Clear();  // it keeps its memory, which that of the entry would free
  write.set_connection(stream.connection.value());
  write.set_op(static_cast<int32_t>(op));
  write.mutable_body()->assign(bytes);
  connection.copy_ids_to(write);
  write.set_skip_acl(parts_.config.skip_acl || connection.is_super);
  write.set_enforce_quota(connection.is_bound_by_quotas(parts_.config));
  const Forwarding::Ticket ticket = parts_.forwarding.submit(
      entry_, connection.requester(), now_, Forwarding::work_of(held_bytes) + needs.work);
  writes_[ticket] = {stream, held_bytes, now_.monotonic_us};
  write_bytes_ += held_bytes;
  calls_.at(stream).write = ticket;
}

void EtcdWrites::forget_write(Forwarding::Ticket ticket) {
  const auto write = writes_.find(ticket);
  write_bytes_ -= write->second.bytes;
  uncount(write->second.stream.connection, write->second.bytes);
  writes_.erase(write);
}

void EtcdWrites::uncount(ConnectionId id, size_t bytes) {
  Connection* const connection = calls_.connections.find(id);
  if (connection == nullptr) return;
  --connection->etcd_writes;
  connection->etcd_write_bytes -= bytes;
}

void EtcdWrites::release(const EtcdStream& stream, const EtcdCall& call) {
  if (waits_in_queue(call.method)) locks_.give_up(stream, now_);
  if (call.write == 0) return;
  parts_.forwarding.withdraw(stream.connection, call.write);
  forget_write(call.write);
}

void EtcdWrites::closed(ConnectionId id) {
  reserve_.closed(id);
  parts_.forwarding.connection_closed(id);
  for (const Unchecked& request : unchecked_.remove(id)) forget_unchecked(request);
}

void EtcdWrites::clear() {
  while (!writes_.empty()) calls_.end(writes_.begin()->second.stream, etcd::kTimedOut.status());
  for (const Unchecked& request : unchecked_.clear()) forget_unchecked(request);
}

// ---- responses ----------------------------------------------------------------------------------

void EtcdWrites::applied(const entry::Entry& entry, const state::Effects& effects) {
  reserve_.applied(parts_.state, parts_.forwarding.memory_space());
  if (entry.has_etcd_write() && !effects.ignored) answer_write(entry, effects);
  if (effects.may_delete) answer_locks();
}

void EtcdWrites::answer_write(const entry::Entry& entry, const state::Effects& effects) {
  if (!parts_.forwarding.is_ours(entry.origin())) return;
  const auto found = writes_.find(parts_.forwarding.evaluated_ticket());
  const auto op = static_cast<state::EtcdWrite>(entry.etcd_write().op());
  const bool is_queued = effects.etcd_code == 0 &&
                         (op == state::EtcdWrite::kLock || op == state::EtcdWrite::kCampaign);
  if (found == writes_.end()) {
    if (is_queued) locks_.queued(std::nullopt, entry.etcd_write(), effects.body, now_);
    return;
  }
  const EtcdStream stream = found->second.stream;
  watches_.flush(stream.connection);
  const int64_t took_us = now_.monotonic_us - found->second.arrived_us;
  forget_write(found->first);
  EtcdCall& call = calls_.at(stream);
  call.write = 0;
  Connection& connection = *calls_.connections.find(stream.connection);
  // The id that this server chose for the lease was taken.
  if (connection.confinement && op == state::EtcdWrite::kLeaseGrant &&
      effects.etcd_code == etcd::kLeaseExists.code) {
    return grant(stream, entry.etcd_write().body());
  }
  writes_us_.add(took_us);
  if (effects.session != SessionId{}) {
    reads_.note_renewal(effects.session, stream.connection, /*is_keep_alive=*/false);
  }
  reserve_.charge(stream.connection);
  Usage& usage = connection.usage;
  usage.slowest_us.note(usage_op_of(call.method), took_us);
  usage.znodes += growth_by(effects);
  // A transaction whose comparison fails has no error, but changes nothing.
  usage.count_write(
      usage_op_of(call.method), entry.etcd_write().body(),
      effects.etcd_code != 0 || (op == state::EtcdWrite::kTxn && effects.events.empty()));
  usage.note_etcd_status(usage_op_of(call.method), entry.etcd_write().body(), effects.etcd_code);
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
  calls_.answered(stream);
}

// A candidate that has lost its key may resign, but not proclaim.
void EtcdWrites::answer_as_leader(const EtcdStream& stream, EtcdMethod method,
                                  const std::string& txn) {
  etcd::TxnResponse response;
  response.ParseFromString(txn);
  if (response.succeeded() || method == EtcdMethod::kResign) {
    answers_.answer_with(stream, std::string());
  } else {
    answers_.end(stream, election_error(kNotElected));
  }
}

void EtcdWrites::answer_locks() {
  for (auto& [stream, place] : locks_.take_decided()) {
    watches_.flush(stream.connection);
    if (!place) {
      calls_.refuse(stream, place.error());
    } else if (calls_.at(stream).method == EtcdMethod::kCampaign) {
      etcd::CampaignResponse response;
      *response.mutable_leader() = std::move(*place);
      calls_.answer(stream, std::move(response));
    } else {
      etcd::LockResponse response;
      response.set_key(place->key());
      calls_.answer(stream, std::move(response));
    }
  }
}

}  // namespace topod::replica
