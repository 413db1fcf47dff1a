#include "server/replica/etcd/reads.h"

#include <algorithm>
#include <iterator>

#include "proto/base/mutants.h"
#include "server/state/etcd/keys.h"
#include "server/state/etcd/requests.h"

namespace topod::replica {

namespace {
// At most so many long ranges are executed at the same time, because each takes memory.
constexpr size_t kLongRangesMax = 4;
// A unit of the work meter takes about as long as writing so many bytes.
constexpr size_t kUnitWorkBytes = 128;
constexpr int64_t kRenewalWaitMs = 250;
}  // namespace

void EtcdReads::wait(const EtcdStream& stream, EtcdMethod method, std::string_view bytes,
                     SessionId lease) {
  const bool is_hidden =
      lease != SessionId{} && !calls_.connections.find(stream.connection)->may_see(lease);
  gathered_.push_back({stream, method, std::string(bytes), is_hidden ? SessionId{} : lease, lease});
}

void EtcdReads::range(const EtcdStream& stream, EtcdMethod method, std::string_view bytes) {
  const auto request = calls_.parse<etcd::RangeRequest>(stream, bytes);
  if (!request) return;
  // Its revision may be one that another member has told.
  const bool is_applied = Zxid(request->revision()) <= parts_.state.applied;
  const auto unserved =
      method == EtcdMethod::kRangeStream ? why_not_streamed(*request) : std::nullopt;
  if (const auto objection = state::objection_to(*request, parts_.state.feature_level)) {
    calls_.refuse(stream, *objection);
  } else if (unserved) {
    calls_.end(stream, *unserved);
  } else if ((request->serializable() && is_applied) || MUTANT(EtcdReadUnconfirmed)) {
    confirmed_.push_back({stream, EtcdMethod::kRange, std::string(bytes)});
  } else {
    wait(stream, EtcdMethod::kRange, bytes);
  }
}

void EtcdReads::read_leader(const EtcdStream& stream, EtcdMethod method, std::string_view bytes) {
  const auto request = calls_.parse<etcd::LeaderRequest>(stream, bytes);
  if (!request) return;
  if (method == EtcdMethod::kObserve && !observers_.add(stream, request->name())) {
    return calls_.refuse(stream, {etcd::kInvalidArgument, "Observe takes only one request"});
  }
  wait(stream, EtcdMethod::kRange, leader_range(request->name()).SerializeAsString());
}

// The history limits itself, so a compaction only checks its revision. Another member may have
// given out a revision that is not applied here yet.
void EtcdReads::compact(const EtcdStream& stream, std::string_view bytes, bool is_confirmed) {
  const auto request = calls_.parse<etcd::CompactionRequest>(stream, bytes);
  if (!request) return;
  if (Zxid(request->revision()) <= state::revision_of(parts_.state)) {
    calls_.answer(stream, etcd::LeaseRevokeResponse());
  } else if (is_confirmed) {
    calls_.refuse(stream, etcd::kFutureRevision);
  } else {
    wait(stream, EtcdMethod::kCompact, bytes);
  }
}

void EtcdReads::list_members(const EtcdStream& stream, bool with_deployment) {
  const auto endpoint = calls_.endpoints.find(stream.connection);
  if (endpoint == calls_.endpoints.end()) return;  // the client has gone
  etcd::MemberListResponse response = members_of(parts_.config, endpoint->second);
  if (with_deployment) add_deployment(parts_.state, response);
  calls_.answer(stream, std::move(response));
}

void EtcdReads::drained(const EtcdStream& stream) {
  auto request = range_streams_.take_next_request(stream);
  if (request) confirmed_.push_back({stream, EtcdMethod::kRange, std::move(*request)});
}

void EtcdReads::set_full(ConnectionId id, bool is_full) {
  full_.erase(id);
  if (is_full) full_.insert(id);
}

void EtcdReads::release(const EtcdStream& stream, const EtcdCall& call) {
  if (call.method == EtcdMethod::kObserve) observers_.remove(stream);
  if (call.method == EtcdMethod::kRangeStream) range_streams_.remove(stream);
}

void EtcdReads::applied(const state::Effects& effects) {
  cache_.clear();
  if (effects.closed_session != SessionId{}) renewals_.erase(effects.closed_session);
  answer_observers();
}

void EtcdReads::state_replaced() {
  cache_.clear();
  std::erase_if(renewals_,
                [&](const auto& one) { return parts_.state.sessions.find(one.first) == nullptr; });
}

void EtcdReads::tick() {
  cache_.tick(now_.monotonic_ms());
  release_renewals();
}

void EtcdReads::clear() {
  gathered_.clear();
  asked_.clear();
  confirmed_.clear();
  ranges_.clear();
  postponed_.clear();
}

// ---- confirmation by the leader -----------------------------------------------------------------

void EtcdReads::ask_leader() {
  if (gathered_.empty()) return;
  const uint64_t number = ++last_number_;
  const std::vector<Read>& reads = asked_[number] = std::exchange(gathered_, {});
  if (!parts_.forwarding.is_ready()) return;  // `ask_again` follows
  if (parts_.syncs.is_confirmed(parts_.state.applied)) {
    // This server is alone, and has renewed the leases by itself.
    static_cast<void>(renew(reads));
    synced(number);
  } else {
    ask(number, reads);
  }
}

void EtcdReads::ask_again() {
  for (const auto& [number, reads] : asked_) ask(number, reads);
}

void EtcdReads::ask(uint64_t number, const std::vector<Read>& reads) {
  std::vector<SessionId> leases;
  for (const Read& read : reads) {
    if (read.method == EtcdMethod::kLeaseTimeToLive) leases.push_back(read.lease);
  }
  parts_.syncs.ask(number, renew(reads), leases);
}

// Returns the renewals that the leader must confirm.
std::vector<peer::Touch> EtcdReads::renew(const std::vector<Read>& reads) {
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

void EtcdReads::take_lease_status(const peer::SyncReply& reply, Moment now) {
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
void EtcdReads::release_renewals() {
  const auto is_due = [&](const Read& read) {
    return read.renewed_ms && now_.monotonic_ms() - *read.renewed_ms >= kRenewalWaitMs &&
           parts_.state.sessions.find(read.lease) != nullptr;
  };
  for (auto& [number, reads] : asked_) {
    std::ranges::copy_if(reads, std::back_inserter(confirmed_), is_due);
    std::erase_if(reads, is_due);
  }
}

bool EtcdReads::synced(uint64_t number) {
  if (number < kEtcdNumbers) return false;
  const auto found = asked_.find(number);
  if (found == asked_.end()) return true;
  std::move(found->second.begin(), found->second.end(), std::back_inserter(confirmed_));
  asked_.erase(found);
  return true;
}

// ---- responses ----------------------------------------------------------------------------------

bool EtcdReads::answer_confirmed() {
  if (confirmed_.empty() && ranges_.empty() && postponed_.empty()) return false;
  const size_t ranges = ranges_.size();
  std::vector<Read> waiting;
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
  const bool has_more = !confirmed_.empty() || !ranges_.empty();
  confirmed_.insert(confirmed_.begin(), std::make_move_iterator(waiting.begin()),
                    std::make_move_iterator(waiting.end()));
  return has_more;
}

state::EtcdReader EtcdReads::reader_of(const EtcdStream& stream) const {
  const Connection& connection = *calls_.connections.find(stream.connection);
  return {.ids = connection.ids, .skip_acl = parts_.config.skip_acl || connection.is_super};
}

void EtcdReads::execute(const Read& read) {
  watches_.flush(read.stream.connection);
  switch (read.method) {
    case EtcdMethod::kRange:
      if (auto request = calls_.parse<etcd::RangeRequest>(read.stream, read.message)) {
        begin_range(read.stream, std::move(*request));
      }
      break;
    case EtcdMethod::kTxn:
      if (const auto request = calls_.parse<etcd::TxnRequest>(read.stream, read.message)) {
        const state::EtcdReader reader = reader_of(read.stream);
        const auto recall = [&](auto& listing) { watches_.history().recall(listing, reader); };
        const uint64_t units = parts_.state.work.total();
        auto response = state::read_txn(parts_.state, reader, *request, recall);
        const uint64_t work = parts_.state.work.total() - units;
        answers_.count_work(work * kUnitWorkBytes);
        if (heaviest_txn_.is_exceeded_by(work)) {
          heaviest_txn_ = {.work = work, .operation = "Txn", .connection = read.stream.connection};
        }
        if (!response) return calls_.refuse(read.stream, response.error());
        answers_.answer_with(read.stream, std::move(*response));
        calls_.answered(read.stream);
      }
      break;
    case EtcdMethod::kCompact: compact(read.stream, read.message, true); break;
    case EtcdMethod::kLeaseKeepAlive: keep_alive(read); break;
    case EtcdMethod::kLeaseTimeToLive: show_lease(read); break;
    case EtcdMethod::kLeaseLeases: list_leases(read.stream); break;
    case EtcdMethod::kMemberList: list_members(read.stream, false); break;
    case EtcdMethod::kSnapshot: calls_.end(read.stream, {}); break;
    default: break;
  }
}

void EtcdReads::begin_range(const EtcdStream& stream, etcd::RangeRequest request) {
  const EtcdMethod method = calls_.at(stream).method;
  if (method == EtcdMethod::kRangeStream)
    return step(range_streams_.begin_page(stream, std::move(request)));
  const auto* cached =
      method == EtcdMethod::kRange ? cache_.find(request, reader_of(stream)) : nullptr;
  if (cached == nullptr) return step(EtcdRange(stream, parts_.state, std::move(request)));
  answers_.answer_with(stream, *cached);
  calls_.answered(stream);
}

void EtcdReads::step(EtcdRange range) {
  const EtcdStream stream = range.stream();
  const uint64_t units = parts_.state.work.total();
  auto answer = range.step(reader_of(stream), watches_.history());
  if (!answer) {
    answers_.count_work(limits::kTurnWorkBytes);
    const ReplicaConfig& config = parts_.config;
    if (!range_streams_.contains(stream) &&
        range.bytes() >
            std::min(config.max_event_bytes, config.memory.scratch_bytes / kLongRangesMax)) {
      calls_.refuse(stream, etcd::kAnswerTooLong);
    } else if (ranges_.size() < kLongRangesMax) {
      ranges_.push_back(std::move(range));
    } else {
      postpone(range);
    }
  } else if (!*answer) {
    calls_.refuse(stream, answer->error());
  } else if (range_streams_.contains(stream)) {
    if (range_streams_.send_page(range, std::move(**answer))) calls_.answered(stream);
  } else if (calls_.at(stream).method != EtcdMethod::kRange) {
    // The answer is short, but all observers read all candidates when a leader's key is deleted.
    answers_.count_work((parts_.state.work.total() - units) * kUnitWorkBytes);
    answer_leader(stream, **answer, range.revision());
  } else if (range.bytes() >= state::kLongAnswerBytes && range.is_undisturbed()) {
    EtcdRangeCache::Body body = answers_.share(std::move(**answer));
    answers_.answer_with(stream, body);
    calls_.answered(stream);
    cache_.add(range.listing(), std::move(body));
  } else {
    answers_.answer_with(stream, std::move(**answer), range.revision());
    calls_.answered(stream);
  }
}

// With one in each turn, after the short ones, so that nobody waits for long.
void EtcdReads::resume_one_range() {
  while (!ranges_.empty()) {
    EtcdRange range = std::move(ranges_.front());
    ranges_.pop_front();
    if (!calls_.contains(range.stream())) continue;
    if (!full_.contains(range.stream().connection)) {
      watches_.flush(range.stream().connection);
      step(std::move(range));
      break;
    }
    postpone(range);
  }
  if (postponed_.empty() || ranges_.size() == kLongRangesMax) return;
  confirmed_.push_back(std::move(postponed_.front()));
  postponed_.pop_front();
}

void EtcdReads::postpone(const EtcdRange& range) {
  postponed_.push_back({range.stream(), EtcdMethod::kRange, range.request().SerializeAsString()});
}

void EtcdReads::answer_leader(const EtcdStream& stream, const state::EtcdBody& range,
                              Zxid revision) {
  std::string bytes;
  for (const std::string& piece : range) bytes += piece;
  etcd::RangeResponse found;
  found.ParseFromString(bytes);
  etcd::LeaderResponse leader;
  if (found.kvs_size() > 0) *leader.mutable_kv() = std::move(*found.mutable_kvs(0));
  if (calls_.at(stream).method == EtcdMethod::kObserve) {
    if (const auto why = observers_.take_leader(stream, leader, revision))
      calls_.refuse(stream, *why);
  } else if (leader.has_kv()) {
    answers_.answer_with(stream, leader.SerializeAsString(), revision);
    calls_.answered(stream);
  } else {
    calls_.end(stream, {etcd::kUnknown, "election: no leader"});
  }
}

bool EtcdReads::answer_observers() {
  if (!watches_.has_observed()) return false;
  const auto reads = observers_.take_events();
  for (const auto& [stream, range] : reads) {
    confirmed_.push_back({stream, EtcdMethod::kRange, range.SerializeAsString()});
  }
  return !reads.empty();
}

// The leader has renewed it, unless its end was under way: that is applied here by now.
void EtcdReads::keep_alive(const Read& read) {
  const state::Session* const session = parts_.state.sessions.find(read.lease);
  etcd::LeaseKeepAliveResponse response;
  response.set_id(read.asked_lease.value());
  if (session != nullptr && state::is_lease(*session)) {
    response.set_ttl(state::lifetime_ms(*session) / 1000);
    renewals_[read.lease] = {read.stream.connection, now_.monotonic_ms()};
  }
  answers_.tell(read.stream, std::move(response));
  calls_.answered(read.stream);
}

void EtcdReads::show_lease(const Read& read) {
  const auto request = calls_.parse<etcd::LeaseTimeToLiveRequest>(read.stream, read.message);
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
    const auto& confinement = calls_.connections.find(read.stream.connection)->confinement;
    const state::EtcdReader reader = reader_of(read.stream);
    for (const NodeId id : session->ephemerals) {
      if (!request->keys()) break;
      const state::NodeSlot slot = state.tree.by_id(id);
      std::string key = state::key_of(state, slot, state.tree.path(slot));
      if (state::may_read(state, reader, slot) && (!confinement || confinement->contains(key))) {
        response.add_keys(std::move(key));
      }
    }
  }
  calls_.answer(read.stream, std::move(response));
}

void EtcdReads::list_leases(const EtcdStream& stream) {
  const Connection& connection = *calls_.connections.find(stream.connection);
  etcd::LeaseLeasesResponse response;
  for (const auto& [id, session] : parts_.state.sessions) {
    if (state::is_lease(session) && connection.may_see(id))
      response.add_leases()->set_id(id.value());
  }
  calls_.answer(stream, std::move(response));
}

}  // namespace topod::replica
