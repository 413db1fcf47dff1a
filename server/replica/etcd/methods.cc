// What each method of etcd's API asks of this server.
#include <algorithm>
#include <utility>

#include "proto/base/mutants.h"
#include "server/replica/etcd/clients.h"
#include "server/replica/etcd/cluster.h"
#include "server/replica/memory_needs.h"
#include "server/state/etcd/keys.h"

namespace topod::replica {

namespace {
// Long answers to ranges that are made at the same time: each takes memory.
constexpr size_t kLongRangesMax = 4;
// The keys of a request are counted so far when it arrives, and the rest in later turns.
constexpr size_t kFirstCheckWorkBytes = limits::kTurnWorkBytes / 8;
// A unit of the work meter takes about as long as writing so many bytes.
constexpr size_t kUnitWorkBytes = 128;
// HealthCheckResponse: its only field is the status, SERVING or NOT_SERVING.
constexpr std::string_view kServing("\x08\x01", 2);
constexpr std::string_view kNotServing("\x08\x02", 2);
constexpr etcd::Refusal kSnapshotDenied{
    etcd::kPermissionDenied,
    "permission denied: a snapshot needs the superuser's certificate, or one made by `topoctl "
    "client NAME --backup`; on the server's machine, run `topoctl backup`"};
constexpr etcd::Refusal kHistoryDenied{
    etcd::kPermissionDenied,
    "permission denied: the history needs the superuser's certificate, or one made by `topoctl "
    "client NAME --admin`"};
constexpr etcd::Refusal kLargeTxnNeedsLevel5{
    etcd::kInvalidArgument,
    "too many operations in txn request: more than 128 need featureLevelMax=5 in the "
    "configurations of all members"};
// etcd's Election service gives these texts without a prefix.
constexpr std::string_view kNoLeaderKey = "\"leader\" field must be provided";
constexpr std::string_view kNotElected = "election: not leader";
constexpr std::string_view kNobodyElected = "election: no leader";

EtcdStatus election_error(std::string_view text) { return {etcd::kUnknown, std::string(text)}; }
}  // namespace

template <class Request>
std::optional<Request> EtcdClients::parse(const EtcdStream& stream, std::string_view bytes) {
  Request request;
  if (request.ParseFromArray(bytes.data(), static_cast<int>(bytes.size()))) return request;
  refuse(stream, etcd::kUndecodable);
  return std::nullopt;
}

template <class Response>
void EtcdClients::answer(const EtcdStream& stream, state::EtcdResult<Response> response) {
  if (!response) {
    refuse(stream, response.error());
    return;
  }
  answers_.answer(stream, std::move(*response));
  answered(stream);
}

state::EtcdReader EtcdClients::reader_of(const EtcdStream& stream) const {
  const Connection& connection = *connections_.find(stream.connection);
  return {.ids = connection.ids, .skip_acl = parts_.config.skip_acl || connection.is_super};
}

void EtcdClients::take(const EtcdStream& stream, EtcdMethod method, std::string_view bytes) {
  switch (method) {
    case EtcdMethod::kRange:
    case EtcdMethod::kRangeStream: range(stream, method, bytes); break;
    case EtcdMethod::kPut:
      if (const auto request = parse<etcd::PutRequest>(stream, bytes)) {
        put_if_sound(stream, state::EtcdWrite::kPut, *request, bytes);
      }
      break;
    case EtcdMethod::kDeleteRange: delete_range(stream, bytes); break;
    case EtcdMethod::kTxn: txn(stream, bytes); break;
    case EtcdMethod::kWatch:
      if (const auto request = parse<etcd::WatchRequest>(stream, bytes)) {
        watches_.message(stream, *request);
      }
      break;
    case EtcdMethod::kLeaseGrant: grant(stream, bytes); break;
    case EtcdMethod::kLeaseRevoke:
      write(stream, state::EtcdWrite::kLeaseRevoke, bytes, true);
      break;
    case EtcdMethod::kLeaseKeepAlive:
      if (const auto request = parse<etcd::LeaseKeepAliveRequest>(stream, bytes)) {
        wait(stream, method, {}, SessionId(request->id()));
      }
      break;
    case EtcdMethod::kCompact: compact(stream, bytes, false); break;
    case EtcdMethod::kLock: lock(stream, bytes); break;
    case EtcdMethod::kCampaign: campaign(stream, bytes); break;
    case EtcdMethod::kProclaim: write_as_leader<etcd::ProclaimRequest>(stream, bytes); break;
    case EtcdMethod::kResign: write_as_leader<etcd::ResignRequest>(stream, bytes); break;
    case EtcdMethod::kLeader:
    case EtcdMethod::kObserve: read_leader(stream, method, bytes); break;
    case EtcdMethod::kStatus:
      answer<etcd::StatusResponse>(stream, status_of(parts_.config, parts_.state, parts_.zab));
      break;
    case EtcdMethod::kAlarm:
      if (const auto request = parse<etcd::AlarmRequest>(stream, bytes)) {
        if (request->action() != etcd::AlarmRequest::GET && is_restricted(stream)) {
          refuse_and_audit(stream, etcd::kDenied, bytes);
        } else if (request->action() != etcd::AlarmRequest::ACTIVATE) {
          answer<etcd::AlarmResponse>(stream, alarms_of(parts_.config, parts_.zab));
        } else {
          refuse(stream, etcd::kNoSuchAlarm);
        }
      }
      break;
    case EtcdMethod::kLeaseTimeToLive:
      if (const auto request = parse<etcd::LeaseTimeToLiveRequest>(stream, bytes)) {
        wait(stream, method, bytes, SessionId(request->id()));
      }
      break;
    case EtcdMethod::kMemberList:
      if (const auto request = parse<etcd::MemberListRequest>(stream, bytes)) {
        if (request->linearizable()) {
          wait(stream, method, bytes);
        } else {
          list_members(stream, request->with_deployment());
        }
      }
      break;
    case EtcdMethod::kLeaseLeases: wait(stream, method, bytes); break;
    case EtcdMethod::kHealth: {
      // A follower that is cut off keeps its role for a while, but cannot confirm a read.
      const bool has_quorum = parts_.forwarding.is_serving() && !parts_.zab.outage_since_ms();
      answers_.answer_as_is(stream, std::string(has_quorum ? kServing : kNotServing));
      answered(stream);
      break;
    }
    case EtcdMethod::kHealthWatch:
      // Without a leader it ends like all calls, and its client asks again.
      if (!parts_.forwarding.is_serving()) return refuse(stream, etcd::kNoLeader);
      answers_.tell_as_is(stream, ClientBytes(std::string(kServing)));
      break;
    case EtcdMethod::kMoveLeader:
      if (const auto request = parse<etcd::MoveLeaderRequest>(stream, bytes)) {
        move_leader(stream, request->target_id());
      }
      break;
    case EtcdMethod::kNothing:
    case EtcdMethod::kEmptyList: answer<etcd::LeaseRevokeResponse>(stream, {}); break;
    case EtcdMethod::kSnapshot: refuse_and_audit(stream, kSnapshotDenied, bytes); break;
    case EtcdMethod::kHistory: refuse_and_audit(stream, kHistoryDenied, bytes); break;
  }
}

void EtcdClients::put_if_sound(const EtcdStream& stream, state::EtcdWrite op,
                               const etcd::PutRequest& request, std::string_view bytes) {
  const auto known = state::objection_to(request, parts_.state.feature_level);
  if (const auto objection = known ? known : state::objection_to_depth(request)) {
    refuse(stream, *objection);
  } else {
    write(stream, op, bytes, false, deep_key_bytes(request));
  }
}

void EtcdClients::delete_range(const EtcdStream& stream, std::string_view bytes) {
  const auto request = parse<etcd::DeleteRangeRequest>(stream, bytes);
  if (!request) return;
  if (const auto objection = state::objection_to(*request, parts_.state.feature_level)) {
    return refuse(stream, *objection);
  }
  check_size({.stream = stream,
              .check = state::EtcdSizeCheck(
                  parts_.state, *request, {.memory_bytes = deletion_memory(parts_.config.memory)}),
              .op = state::EtcdWrite::kDeleteRange,
              .makes_space = true},
             bytes);
}

void EtcdClients::check_size(Unchecked request, std::string_view bytes) {
  if (step_check(request, bytes, kFirstCheckWorkBytes)) return;
  request.message = bytes;
  unchecked_bytes_ += bytes.size();
  ++connections_.find(request.stream.connection)->etcd_writes;
  unchecked_.push_back(std::move(request));
}

bool EtcdClients::step_check(Unchecked& request, std::string_view bytes, size_t work_bytes) {
  const auto has_passed = request.check.step(work_bytes);
  if (!has_passed) {
    refuse(request.stream, has_passed.error());
  } else if (!*has_passed) {
    return false;
  } else if (request.is_read_only) {
    wait(request.stream, EtcdMethod::kTxn, bytes);
  } else {
    write(request.stream, request.op, bytes, request.makes_space, request.deep_bytes);
  }
  return true;
}

// The requests take turns, so that a short count does not wait for the end of a long one.
void EtcdClients::resume_one_check() {
  has_more_reads_ = true;  // the next turn sends the request on
  Unchecked request = std::move(unchecked_.front());
  unchecked_.pop_front();
  if (!calls_.contains(request.stream) ||
      step_check(request, request.message, limits::kTurnWorkBytes)) {
    unchecked_bytes_ -= request.message.size();
    uncount(request.stream.connection);
    return;
  }
  // Only the first few are counted at the same time, because each count takes memory.
  const auto place = static_cast<ptrdiff_t>(std::min(unchecked_.size(), kLongRangesMax - 1));
  unchecked_.insert(unchecked_.begin() + place, std::move(request));
}

void EtcdClients::wait(const EtcdStream& stream, EtcdMethod method, std::string_view bytes,
                       SessionId lease) {
  gathered_.push_back({stream, method, std::string(bytes), lease, -1});
}

void EtcdClients::execute(const Read& read) {
  switch (read.method) {
    case EtcdMethod::kRange:
      if (auto request = parse<etcd::RangeRequest>(read.stream, read.message)) {
        step(calls_.at(read.stream).method == EtcdMethod::kRangeStream
                 ? range_streams_.begin_page(read.stream, std::move(*request))
                 : EtcdRange(read.stream, parts_.state, std::move(*request)));
      }
      break;
    case EtcdMethod::kTxn:
      if (const auto request = parse<etcd::TxnRequest>(read.stream, read.message)) {
        const state::EtcdReader reader = reader_of(read.stream);
        const auto recall = [&](auto& listing) { watches_.history().recall(listing, reader); };
        const uint64_t units = parts_.state.work.total();
        auto response = state::read_txn(parts_.state, reader, *request, recall);
        const uint64_t work = parts_.state.work.total() - units;
        answers_.count_work(work * kUnitWorkBytes);
        if (heaviest_txn_.is_exceeded_by(work)) {
          heaviest_txn_ = {.work = work, .operation = "Txn", .connection = read.stream.connection};
        }
        if (!response) return refuse(read.stream, response.error());
        answers_.answer_with(read.stream, std::move(*response));
        answered(read.stream);
      }
      break;
    case EtcdMethod::kCompact: compact(read.stream, read.message, true); break;
    case EtcdMethod::kLeaseKeepAlive: keep_alive(read.stream, read.lease); break;
    case EtcdMethod::kLeaseTimeToLive: show_lease(read); break;
    case EtcdMethod::kLeaseLeases: list_leases(read.stream); break;
    case EtcdMethod::kMemberList: list_members(read.stream, false); break;
    case EtcdMethod::kSnapshot: end(read.stream, {}); break;
    default: break;
  }
}

void EtcdClients::step(EtcdRange range) {
  const EtcdStream stream = range.stream();
  const uint64_t units = parts_.state.work.total();
  auto answer = range.step(reader_of(stream), watches_.history());
  if (!answer) {
    answers_.count_work(limits::kTurnWorkBytes);
    const ReplicaConfig& config = parts_.config;
    if (!range_streams_.contains(stream) &&
        range.bytes() >
            std::min(config.max_event_bytes, config.memory.scratch_bytes / kLongRangesMax)) {
      refuse(stream, etcd::kAnswerTooLong);
    } else if (ranges_.size() < kLongRangesMax) {
      ranges_.push_back(std::move(range));
    } else {
      postpone(range);
    }
  } else if (!*answer) {
    refuse(stream, answer->error());
  } else if (range_streams_.contains(stream)) {
    if (range_streams_.send_page(range, std::move(**answer))) answered(stream);
  } else if (calls_.at(stream).method != EtcdMethod::kRange) {
    // The answer is short, but all observers read all candidates when a leader's key is deleted.
    answers_.count_work((parts_.state.work.total() - units) * kUnitWorkBytes);
    answer_leader(stream, **answer, range.revision());
  } else {
    answers_.answer_with(stream, std::move(**answer), range.revision());
    answered(stream);
  }
}

// With one in each turn, after the short ones, so that nobody waits for long.
void EtcdClients::resume_one_range() {
  while (!ranges_.empty()) {
    EtcdRange range = std::move(ranges_.front());
    ranges_.pop_front();
    if (!calls_.contains(range.stream())) continue;
    if (!full_.contains(range.stream().connection)) {
      step(std::move(range));
      break;
    }
    postpone(range);
  }
  if (postponed_.empty() || ranges_.size() == kLongRangesMax) return;
  confirmed_.push_back(std::move(postponed_.front()));
  postponed_.pop_front();
}

void EtcdClients::postpone(const EtcdRange& range) {
  postponed_.push_back(
      {range.stream(), EtcdMethod::kRange, range.request().SerializeAsString(), {}, -1});
}

void EtcdClients::range(const EtcdStream& stream, EtcdMethod method, std::string_view bytes) {
  const auto request = parse<etcd::RangeRequest>(stream, bytes);
  if (!request) return;
  // Its revision may be one that another member has told.
  const bool is_applied = Zxid(request->revision()) <= parts_.state.applied;
  const auto unserved =
      method == EtcdMethod::kRangeStream ? why_not_streamed(*request) : std::nullopt;
  if (const auto objection = state::objection_to(*request, parts_.state.feature_level)) {
    refuse(stream, *objection);
  } else if (unserved) {
    end(stream, *unserved);
  } else if ((request->serializable() && is_applied) || MUTANT(EtcdReadUnconfirmed)) {
    confirmed_.push_back({stream, EtcdMethod::kRange, std::string(bytes), {}, -1});
  } else {
    wait(stream, EtcdMethod::kRange, bytes);
  }
}

void EtcdClients::txn(const EtcdStream& stream, std::string_view bytes) {
  const auto request = parse<etcd::TxnRequest>(stream, bytes);
  if (!request) return;
  const int operations = state::operations_in(*request);
  if (operations > parts_.config.max_txn_ops) return refuse(stream, etcd::kTooManyOperations);
  if (operations > state::kEtcdOperationsMax &&
      parts_.state.feature_level < state::kLargeTxnLevel) {
    return refuse(stream, kLargeTxnNeedsLevel5);
  }
  const auto known = state::objection_to(*request, parts_.state.feature_level);
  if (const auto objection = known ? known : state::objection_to_depth(*request)) {
    return refuse(stream, *objection);
  }
  const bool is_read_only = state::is_read_only(*request);
  if (!is_read_only && is_restricted(stream)) return refuse_and_audit(stream, etcd::kDenied, bytes);
  check_size({.stream = stream,
              .check = state::EtcdSizeCheck(
                  parts_.state, *request, {.memory_bytes = deletion_memory(parts_.config.memory)}),
              .op = state::EtcdWrite::kTxn,
              .is_read_only = is_read_only,
              .makes_space = state::only_deletes(*request),
              .deep_bytes = deep_key_bytes(*request)},
             bytes);
}

// The history limits itself, so a compaction only checks its revision. Another member may have
// given out a revision that is not applied here yet.
void EtcdClients::compact(const EtcdStream& stream, std::string_view bytes, bool is_confirmed) {
  const auto request = parse<etcd::CompactionRequest>(stream, bytes);
  if (!request) return;
  if (Zxid(request->revision()) <= state::revision_of(parts_.state)) {
    answer<etcd::LeaseRevokeResponse>(stream, {});
  } else if (is_confirmed) {
    refuse(stream, etcd::kFutureRevision);
  } else {
    wait(stream, EtcdMethod::kCompact, bytes);
  }
}

void EtcdClients::list_members(const EtcdStream& stream, bool with_deployment) {
  const auto endpoint = endpoints_.find(stream.connection);
  if (endpoint == endpoints_.end()) return;  // the client has gone
  etcd::MemberListResponse response = members_of(parts_.config, endpoint->second);
  if (with_deployment) add_deployment(parts_.state, response);
  answer<etcd::MemberListResponse>(stream, std::move(response));
}

// ---- locks and elections -----------------------------------------------------------------------

void EtcdClients::lock(const EtcdStream& stream, std::string_view bytes) {
  const auto request = parse<etcd::LockRequest>(stream, bytes);
  if (!request) return;
  if (parts_.state.feature_level < state::kWholeEtcdLevel)
    return refuse(stream, etcd::kNeedsLevel4);
  put_if_sound(stream, state::EtcdWrite::kLock, state::place_in(state::as_campaign(*request)),
               bytes);
}

void EtcdClients::campaign(const EtcdStream& stream, std::string_view bytes) {
  const auto request = parse<etcd::CampaignRequest>(stream, bytes);
  if (!request) return;
  if (parts_.state.feature_level < state::kElectionLevel) return refuse(stream, etcd::kNeedsLevel5);
  put_if_sound(stream, state::EtcdWrite::kCampaign, state::place_in(*request), bytes);
}

void EtcdClients::answer_locks() {
  for (auto& [stream, place] : locks_.take_decided()) {
    if (!place) {
      refuse(stream, place.error());
    } else if (calls_.at(stream).method == EtcdMethod::kCampaign) {
      etcd::CampaignResponse response;
      *response.mutable_leader() = std::move(*place);
      answer<etcd::CampaignResponse>(stream, std::move(response));
    } else {
      etcd::LockResponse response;
      response.set_key(place->key());
      answer<etcd::LockResponse>(stream, std::move(response));
    }
  }
}

template <class Request>
void EtcdClients::write_as_leader(const EtcdStream& stream, std::string_view bytes) {
  const auto request = parse<Request>(stream, bytes);
  if (!request) return;
  if (!request->has_leader()) return end(stream, election_error(kNoLeaderKey));
  txn(stream, txn_of(*request).SerializeAsString());
}

// A candidate that has lost its key may resign, but not proclaim.
void EtcdClients::answer_as_leader(const EtcdStream& stream, EtcdMethod method,
                                   const std::string& txn) {
  etcd::TxnResponse response;
  response.ParseFromString(txn);
  if (response.succeeded() || method == EtcdMethod::kResign) {
    answers_.answer_with(stream, std::string());
  } else {
    answers_.end(stream, election_error(kNotElected));
  }
}

void EtcdClients::read_leader(const EtcdStream& stream, EtcdMethod method, std::string_view bytes) {
  const auto request = parse<etcd::LeaderRequest>(stream, bytes);
  if (!request) return;
  if (method == EtcdMethod::kObserve && !observers_.add(stream, request->name())) {
    return refuse(stream, {etcd::kInvalidArgument, "Observe takes only one request"});
  }
  wait(stream, EtcdMethod::kRange, leader_range(request->name()).SerializeAsString());
}

void EtcdClients::answer_leader(const EtcdStream& stream, const state::EtcdBody& range,
                                Zxid revision) {
  std::string bytes;
  for (const std::string& piece : range) bytes += piece;
  etcd::RangeResponse found;
  found.ParseFromString(bytes);
  etcd::LeaderResponse leader;
  if (found.kvs_size() > 0) *leader.mutable_kv() = std::move(*found.mutable_kvs(0));
  if (calls_.at(stream).method == EtcdMethod::kObserve) {
    if (const auto why = observers_.take_leader(stream, leader, revision)) refuse(stream, *why);
  } else if (leader.has_kv()) {
    answers_.answer_with(stream, leader.SerializeAsString(), revision);
    answered(stream);
  } else {
    end(stream, election_error(kNobodyElected));
  }
}

void EtcdClients::answer_observers() {
  for (const auto& [stream, range] : observers_.take_events()) {
    confirmed_.push_back({stream, EtcdMethod::kRange, range.SerializeAsString(), {}, -1});
    has_more_reads_ = true;
  }
}

// ---- leases ------------------------------------------------------------------------------------

void EtcdClients::grant(const EtcdStream& stream, std::string_view bytes) {
  auto request = parse<etcd::LeaseGrantRequest>(stream, bytes);
  if (!request) return;
  if (const auto objection = state::objection_to(*request, parts_.state.feature_level)) {
    refuse(stream, *objection);
  } else {
    request->set_ttl(std::max(request->ttl(), state::kLeaseSecondsMin));
    write(stream, state::EtcdWrite::kLeaseGrant, request->SerializeAsString(), false);
  }
}

// The leader has renewed it, unless its end was under way: that is applied here by now.
void EtcdClients::keep_alive(const EtcdStream& stream, SessionId lease) {
  const state::Session* const session = parts_.state.sessions.find(lease);
  etcd::LeaseKeepAliveResponse response;
  response.set_id(lease.value());
  if (session != nullptr && state::is_lease(*session)) {
    response.set_ttl(state::lifetime_ms(*session) / 1000);
    renewals_[lease] = {stream.connection, now_.monotonic_ms()};
  }
  answers_.tell(stream, std::move(response));
  answered(stream);
}

void EtcdClients::show_lease(const Read& read) {
  const auto request = parse<etcd::LeaseTimeToLiveRequest>(read.stream, read.message);
  if (!request) return;
  const state::State& state = parts_.state;
  const state::Session* const session = state.sessions.find(read.lease);
  etcd::LeaseTimeToLiveResponse response;
  response.set_id(request->id());
  response.set_ttl(-1);
  if (session != nullptr && state::is_lease(*session)) {
    // Whoever leads knows it by itself. A new leader gives it a little more than its time.
    const int64_t left_ms =
        read.left_ms >= 0 ? read.left_ms : parts_.tracker.left_ms(read.lease, now_);
    response.set_ttl(std::min(left_ms, state::lifetime_ms(*session)) / 1000);
    response.set_granted_ttl(state::lifetime_ms(*session) / 1000);
    for (const NodeId id : session->ephemerals) {
      if (!request->keys()) break;
      const state::NodeSlot slot = state.tree.by_id(id);
      response.add_keys(state::key_of(state, slot, state.tree.path(slot)));
    }
  }
  answer<etcd::LeaseTimeToLiveResponse>(read.stream, std::move(response));
}

void EtcdClients::list_leases(const EtcdStream& stream) {
  etcd::LeaseLeasesResponse response;
  for (const auto& [id, session] : parts_.state.sessions) {
    if (state::is_lease(session)) response.add_leases()->set_id(id.value());
  }
  answer<etcd::LeaseLeasesResponse>(stream, std::move(response));
}

}  // namespace topod::replica
