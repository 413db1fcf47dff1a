#include "server/replica/etcd/reads.h"

#include <algorithm>
#include <iterator>

#include "proto/base/mutants.h"
#include "server/state/etcd/keys.h"
#include "server/state/etcd/requests.h"

namespace topod::replica {

namespace {
// A unit of the work meter takes about as long as writing so many bytes.
constexpr size_t kUnitWorkBytes = 128;
constexpr int64_t kRenewalWaitMs = 250;
// After a heavy transaction, the next job waits at most this long for other requests to finish.
constexpr int64_t kRestUs = 5'000;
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

void EtcdReads::read_txn(const EtcdStream& stream, std::string_view bytes, bool is_heavy) {
  wait(stream, EtcdMethod::kTxn, bytes);
  gathered_.back().is_heavy = is_heavy;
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
  backlog_.set_paused(calls_.requester_of(id), is_full);
}

void EtcdReads::closed(ConnectionId id) {
  backlog_.remove(id);
  jobs_.remove(id);
}

void EtcdReads::release(const EtcdStream& stream, const EtcdCall& call) {
  if (call.method == EtcdMethod::kObserve) observers_.remove(stream);
  if (call.method == EtcdMethod::kRangeStream) range_streams_.remove(stream);
}

void EtcdReads::applied(const state::Effects& effects) {
  cache_.clear();
  if (effects.closed_session != SessionId{}) {
    if (const auto ended = renewals_.extract(effects.closed_session)) uncount(ended.mapped());
  }
  answer_observers();
}

void EtcdReads::state_replaced() {
  cache_.clear();
  std::erase_if(renewals_, [&](const auto& one) {
    const bool has_ended = parts_.state.sessions.find(one.first) == nullptr;
    if (has_ended) uncount(one.second);
    return has_ended;
  });
}

void EtcdReads::note_renewal(SessionId lease, ConnectionId id, bool is_keep_alive) {
  if (is_keep_alive) ++kept_leases_[id];
  const LastUser user = calls_.connections.find(id)->user();
  uncount(std::exchange(renewals_[lease], {id, now_.monotonic_ms(), user, is_keep_alive}));
}

void EtcdReads::uncount(const LeaseRenewal& renewal) {
  if (renewal.is_keep_alive && --kept_leases_.at(renewal.connection) == 0) {
    kept_leases_.erase(renewal.connection);
  }
}

void EtcdReads::tick() {
  cache_.tick(now_.monotonic_ms());
  release_renewals();
}

void EtcdReads::clear() {
  gathered_.clear();
  asked_.clear();
  confirmed_.clear();
  backlog_.clear();
  jobs_.clear();
}

void EtcdReads::begin_turn() {
  has_resumed_job_ = false;
  if (std::exchange(has_run_heavy_txn_, false)) rests_since_us_ = now_.monotonic_us;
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
  if (!confirmed_.empty()) execute_confirmed();
  while (backlog_.has_ready() && answers_.bytes() < limits::kTurnWorkBytes) {
    auto next = backlog_.take();
    if (!next) break;
    const size_t done_bytes = answers_.bytes();
    execute(std::move(next->item));
    backlog_.charge(next->requester.connection, (answers_.bytes() - done_bytes) / 1'024);
  }
  const bool has_more_jobs = !jobs_.empty() && resume_job();
  return has_more_jobs || backlog_.has_ready();
}

// The order matters only once a turn's budget is spent, so most reads never enter the backlog.
void EtcdReads::execute_confirmed() {
  for (Read& read : std::exchange(confirmed_, {})) {
    const ConnectionId id = read.stream.connection;
    const bool is_urgent =
        read.method == EtcdMethod::kLeaseKeepAlive || read.method == EtcdMethod::kSnapshot;
    if (is_urgent || (!backlog_.has_ready() && !backlog_.is_paused(id) &&
                      answers_.bytes() < limits::kTurnWorkBytes)) {
      execute(std::move(read));
    } else if (calls_.contains(read.stream)) {
      backlog_.push_back(calls_.requester_of(id), std::move(read));
    }
  }
}

state::EtcdReader EtcdReads::reader_of(const EtcdStream& stream) const {
  const Connection& connection = *calls_.connections.find(stream.connection);
  return {.ids = connection.ids, .skip_acl = parts_.config.skip_acl || connection.is_super};
}

void EtcdReads::execute(Read read) {
  if (!calls_.contains(read.stream)) return;
  watches_.flush(read.stream.connection);
  switch (read.method) {
    case EtcdMethod::kRange: {
      Job job{std::move(read)};
      if (step(job, kFirstStepBytes)) break;
      // A turn begins only two long ranges, or a flood of them would slow down all other requests.
      answers_.count_work(limits::kTurnWorkBytes / 2);
      if (!jobs_.empty()) job.range.reset();
      const fairness::Requester requester = calls_.requester_of(job.read.stream.connection);
      jobs_.add(requester, std::move(job));
      break;
    }
    case EtcdMethod::kTxn:
      if (read.is_heavy) {
        const fairness::Requester requester = calls_.requester_of(read.stream.connection);
        jobs_.add(requester, {std::move(read)});
      } else {
        execute_txn(read);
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

void EtcdReads::execute_txn(const Read& read) {
  const auto request = calls_.parse<etcd::TxnRequest>(read.stream, read.message);
  if (!request) return;
  const state::EtcdReader reader = reader_of(read.stream);
  const auto recall = [&](auto& listing) { watches_.history().recall(listing, reader); };
  const uint64_t units = parts_.state.work.total();
  auto response = state::read_txn(parts_.state, reader, *request, recall);
  const uint64_t work = parts_.state.work.total() - units;
  answers_.count_work(work * kUnitWorkBytes);
  has_run_heavy_txn_ |= work * kUnitWorkBytes >= limits::kTurnWorkBytes;
  if (heaviest_txn_.is_exceeded_by(work)) {
    heaviest_txn_ = {.work = work, .operation = "Txn", .connection = read.stream.connection};
  }
  if (!response) return calls_.refuse(read.stream, response.error());
  answers_.answer_with(read.stream, std::move(*response));
  calls_.answered(read.stream);
}

// A write takes several turns. Without a rest, each of them would include a heavy transaction.
bool EtcdReads::is_resting() const {
  return rests_since_us_ && now_.monotonic_us - *rests_since_us_ < kRestUs &&
         (parts_.zab.history().unapplied() > 0 || parts_.forwarding.size() > 0 || awaits_leader());
}

// Gives one job its step of this turn. Returns true if the next turn must come at once. Otherwise
// the jobs wait for a reply of the leader, or for their clients to read.
bool EtcdReads::resume_job() {
  if (has_resumed_job_) return true;
  if (is_resting()) return false;
  rests_since_us_.reset();
  const auto has_room = [this](ConnectionId id) { return !backlog_.is_paused(id); };
  while (auto next = jobs_.take(has_room)) {
    Job& job = next->item;
    const EtcdStream stream = job.read.stream;
    if (!calls_.contains(stream)) {
      jobs_.ended(stream.connection);
      continue;
    }
    if (!has_room(stream.connection)) {
      job.range.reset();
      jobs_.ended(stream.connection);
      jobs_.put_back(std::move(*next));
      continue;
    }
    has_resumed_job_ = true;
    watches_.flush(stream.connection);
    if (job.read.is_heavy) execute_txn(job.read);
    if (job.read.is_heavy || step(job, kJobStepBytes)) {
      jobs_.ended(stream.connection);
    } else {
      jobs_.put_back(std::move(*next));
    }
    return !jobs_.empty();
  }
  return false;
}

std::optional<EtcdRange> EtcdReads::begin_range(const Read& read) {
  auto request = calls_.parse<etcd::RangeRequest>(read.stream, read.message);
  if (!request) return std::nullopt;
  const EtcdMethod method = calls_.at(read.stream).method;
  if (method == EtcdMethod::kRangeStream)
    return range_streams_.begin_page(read.stream, std::move(*request));
  const auto* cached =
      method == EtcdMethod::kRange ? cache_.find(*request, reader_of(read.stream)) : nullptr;
  if (cached == nullptr) return EtcdRange(read.stream, parts_.state, std::move(*request));
  answers_.answer_with(read.stream, *cached);
  calls_.answered(read.stream);
  return std::nullopt;
}

bool EtcdReads::step(Job& job, size_t work_bytes) {
  if (!job.range) job.range = begin_range(job.read);
  if (!job.range) return true;
  const EtcdStream stream = job.read.stream;
  const uint64_t units = parts_.state.work.total();
  auto answer = job.range->step(reader_of(stream), watches_.history(), work_bytes);
  // Even a short response may have needed many keys.
  answers_.count_work((parts_.state.work.total() - units) * kUnitWorkBytes);
  const ReplicaConfig& config = parts_.config;
  const size_t bytes_max =
      std::min(config.max_event_bytes, config.memory.scratch_bytes / kRunningJobsMax);
  if (!answer) {
    if (range_streams_.contains(stream) || job.range->bytes() <= bytes_max) return false;
    calls_.refuse(stream, etcd::kAnswerTooLong);
  } else if (*answer) {
    answer_range(*job.range, std::move(**answer));
  } else {
    calls_.refuse(stream, answer->error());
  }
  return true;
}

void EtcdReads::answer_range(const EtcdRange& range, state::EtcdBody body) {
  const EtcdStream stream = range.stream();
  if (range_streams_.contains(stream)) {
    if (range_streams_.send_page(range, std::move(body))) calls_.answered(stream);
  } else if (calls_.at(stream).method != EtcdMethod::kRange) {
    answer_leader(stream, body, range.revision());
  } else if (range.bytes() >= state::kLongAnswerBytes && range.is_undisturbed()) {
    EtcdRangeCache::Body shared = answers_.share(std::move(body));
    answers_.answer_with(stream, shared);
    calls_.answered(stream);
    cache_.add(range.listing(), std::move(shared));
  } else {
    answers_.answer_with(stream, std::move(body), range.revision());
    calls_.answered(stream);
  }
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
    note_renewal(read.lease, read.stream.connection, /*is_keep_alive=*/true);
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
