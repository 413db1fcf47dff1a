#include "server/replica/etcd/watches.h"

#include <algorithm>
#include <functional>
#include <limits>
#include <utility>
#include <vector>

#include "proto/base/mutants.h"
#include "server/state/etcd/deletions.h"
#include "server/state/rewind_mark.h"

namespace topod::replica {

namespace {

// Of one connection, where "maxWatchesPerConnection" sets no limit.
constexpr uint32_t kWatchesPerConnection = 100'000;
// A response with what a watch has missed ends behind so much, as those of etcd do.
constexpr size_t kResponseRevisions = 1'000;
constexpr size_t kResponseBytes = size_t{1} * 1024 * 1024;
// Passing an event takes about as long as writing so many bytes.
constexpr size_t kEventWorkBytes = 32;
// Making one more response takes about as long as writing so many bytes.
constexpr size_t kResponseWorkBytes = 256;
constexpr etcd::Refusal kTooManyWatches{etcd::kResourceExhausted, "too many watches"};
constexpr etcd::Refusal kWatchesNeedMemory{etcd::kResourceExhausted,
                                           "too many watches for the memory limit of this server"};

// A watch with a feed of its own: four nodes of maps, its range, and the prefix.
size_t memory_of_watch(const state::KeyRange& range) {
  constexpr size_t kNodesBytes = 600;
  return kNodesBytes + range.bytes() + range.common_prefix().size();
}

}  // namespace

void EtcdWatches::message(const EtcdStream& stream, const etcd::WatchRequest& request) {
  switch (request.request_union_case()) {
    case etcd::WatchRequest::kCreateRequest: create(stream, request.create_request()); break;
    case etcd::WatchRequest::kCancelRequest: {
      const WatchId id{stream, request.cancel_request().watch_id()};
      if (!watches_.contains(id)) return;
      flush(stream.connection);
      erase(id);
      etcd::WatchResponse response;
      response.set_watch_id(id.number);
      response.set_canceled(true);
      answers_.tell(stream, std::move(response));
      break;
    }
    case etcd::WatchRequest::kProgressRequest:
      if (tell_progress(stream)) {
        awaiting_progress_.erase(stream);
      } else {
        awaiting_progress_.insert(stream);
      }
      break;
    case etcd::WatchRequest::REQUEST_UNION_NOT_SET: break;
  }
}

void EtcdWatches::refuse(const EtcdStream& stream, std::string why) {
  etcd::WatchResponse response;
  response.set_watch_id(-1);
  response.set_created(true);
  response.set_canceled(true);
  response.set_cancel_reason(std::move(why));
  answers_.tell(stream, std::move(response));
}

void EtcdWatches::cancel_as_compacted(const WatchId& id, Zxid oldest) {
  etcd::WatchResponse response;
  response.set_watch_id(id.number);
  response.set_canceled(true);
  response.set_compact_revision(oldest.value());
  answers_.tell(id.stream, std::move(response));
}

// The one that the client asks for, or else one that this stream has never had: it may still speak
// of a watch that is over. -1: it is taken.
int64_t EtcdWatches::number_for(const EtcdStream& stream, int64_t asked) {
  if (asked != 0) return watches_.contains({stream, asked}) ? -1 : asked;
  int64_t& next = streams_[stream].next_number;
  while (watches_.contains({stream, next})) ++next;
  return next++;
}

void EtcdWatches::create(const EtcdStream& stream, const etcd::WatchCreateRequest& request) {
  // No key at all means from the first one on.
  const std::string_view key =
      request.key().empty() ? std::string_view("\0", 1) : std::string_view(request.key());
  WatchSubject subject{.range = state::KeyRange(key, request.range_end())};
  // The texts are etcd's, and a refused watch takes no id.
  const Connection* const connection = connections_.find(stream.connection);
  if (connection != nullptr && connection->confinement &&
      !connection->confinement->contains(key, request.range_end())) {
    return refuse(stream, etcd::kDenied.status().text);
  }
  if (request.start_revision() < 0) return refuse(stream, etcd::kCompacted.status().text);
  if (subject.range.is_empty()) return refuse(stream, "mvcc: watcher range is empty");
  if (request.watch_id() < 0) return refuse(stream, "etcdserver: a watch id cannot be negative");
  if (const auto why = why_too_many(stream.connection)) return refuse(stream, why->status().text);
  const WatchId id{stream, number_for(stream, request.watch_id())};
  if (id.number < 0) return refuse(stream, "mvcc: duplicate watch ID provided on the WatchStream");
  const int64_t revision = state::revision_of(state_).value();
  const Zxid asked(request.start_revision());
  Watch watch{.from = asked > Zxid(0) ? asked : Zxid(revision + 1)};
  for (const int filter : request.filters()) {
    if (filter == etcd::WatchCreateRequest::NOPUT) subject.wants_puts = false;
    if (filter == etcd::WatchCreateRequest::NODELETE) subject.wants_deletions = false;
  }
  watch.wants_progress = request.progress_notify();
  watch.needs_every_event = subject.wants_past = request.prev_kv();
  watch.wants_fragments = request.fragment();

  etcd::WatchResponse created;
  created.set_watch_id(id.number);
  created.set_created(true);
  // Some clients go on from its revision if they are cut off before the events come.
  answers_.tell(stream, std::move(created), Zxid(std::min(watch.from.value() - 1, revision)));
  // The client may hold values that a rewind has undone, unless it starts with no values at all.
  if (const Zxid floor = state::rewind_floor(state_);
      asked > state::kFirstRevision && asked < floor) {
    return cancel_as_compacted(id, floor);
  }
  if (MUTANT(EtcdWatchSkips)) watch.from = std::max(watch.from, Zxid(revision + 1));
  start(id, std::move(subject), std::move(watch));
}

std::optional<etcd::Refusal> EtcdWatches::observe(const EtcdStream& stream, state::KeyRange range,
                                                  Zxid from) {
  if (const auto why = why_too_many(stream.connection)) return why;
  start({stream, 0}, {.range = std::move(range), .is_observer = true}, {.from = from});
  return std::nullopt;
}

std::optional<etcd::Refusal> EtcdWatches::why_too_many(ConnectionId id) const {
  const uint32_t limit = config_.watch_limit_per_connection != 0
                             ? config_.watch_limit_per_connection
                             : kWatchesPerConnection;
  const auto found = counts_.find(id);
  const Held held = found == counts_.end() ? Held{} : found->second;
  if (held.watches >= limit) return kTooManyWatches;
  if (held.bytes >= config_.memory.watch_bytes) return kWatchesNeedMemory;
  if (Tenant* const tenant = connections_.find(id)->tenant) {
    tenant->set_watch_bytes(id, held.bytes);
    if (!tenant->admits_watch()) return kWatchesNeedMemory;
  }
  return std::nullopt;
}

void EtcdWatches::start(const WatchId& id, WatchSubject subject, Watch watch) {
  const size_t bytes = memory_of_watch(subject.range);
  Held& held = counts_[id.stream.connection];
  ++held.watches;
  held.bytes += bytes;
  memory_bytes_ += bytes;
  Watch& added = watches_.emplace(id, std::move(watch)).first->second;
  feeds_.attach(id, std::move(subject), added.cursor);
  // Most have missed little, and do not wait for those that have the tree searched.
  const bool has_room = !streams_[id.stream].is_congested && answers_.bytes() < lag_bytes_max() / 4;
  if (added.from > history_.after() && (has_room || added.from > state_.changed)) {
    tell_of_history(id, added);
  }
  if (!added.cursor.is_live()) behind_.push_back(id);
}

// ---- live watches ----------------------------------------------------------------------------

void EtcdWatches::deliver() {
  flushed_bytes_.clear();
  if (!has_work()) return;
  for (size_t bytes = 0; bytes < config_.delivery_budget && !ready_.empty();) {
    served_ = next_ready();
    bytes += limits::kDeliveryCostBytes + serve(served_, config_.delivery_budget - bytes);
  }
  catch_up();
  if (!has_work()) tell_awaited_progress();
}

void EtcdWatches::flush(ConnectionId id) {
  const size_t budget_bytes = lag_bytes_max() / 4;
  for (auto next = ready_.lower_bound({id, 0}); next != ready_.end() && next->connection == id;) {
    size_t& flushed = flushed_bytes_[id];
    if (flushed >= budget_bytes) return;
    const size_t bytes = serve(*next++, budget_bytes - flushed);
    flushed += bytes;
    state_.work.add_item(bytes);
  }
}

EtcdStream EtcdWatches::next_ready() const {
  const auto next = ready_.upper_bound(served_);
  return next == ready_.end() ? *ready_.begin() : *next;
}

size_t EtcdWatches::serve(EtcdStream stream, size_t budget_bytes) {
  std::list<int64_t>& due = streams_.at(stream).due;
  size_t bytes = 0;
  for (; bytes < budget_bytes && !due.empty(); due.pop_front()) {
    const auto found = watches_.find({stream, due.front()});
    if (found == watches_.end()) continue;
    bytes += kResponseWorkBytes + tell_of_feed(found->first, found->second);
    if (found->second.cursor.next() != nullptr) due.push_back(due.front());
  }
  if (due.empty()) ready_.erase(stream);
  return bytes;
}

size_t EtcdWatches::tell_of_feed(const WatchId& id, Watch& watch) {
  Response response;
  size_t bytes = 0;
  Zxid last;
  const state::Acl* permitted = nullptr;
  for (; const WatchFeeds::Chunk* const chunk = watch.cursor.next(); feeds_.advance(watch.cursor)) {
    if (std::exchange(last, chunk->zxid) != chunk->zxid && bytes >= limits::kEtcdStreamUnsentBytes)
      break;
    bytes += chunk->events.size();
    if (chunk->zxid < watch.from) continue;
    if (chunk->acl.get() != permitted && !may_see(id, chunk->acl.get())) continue;
    permitted = chunk->acl.get();
    make_room(id, watch, chunk->zxid, chunk->events.size(), response);
    response.events.append(chunk->events);
    events_sent_ += chunk->count;
  }
  send(id, response);
  return bytes;
}

// ---- slow readers ----------------------------------------------------------------------------

void EtcdWatches::congested(const EtcdStream& stream) {
  const auto found = streams_.find(stream);
  if (found != streams_.end()) found->second.is_congested = true;
  ready_.erase(stream);
}

void EtcdWatches::drained(const EtcdStream& stream) {
  const auto found = streams_.find(stream);
  if (found == streams_.end()) return;
  Stream& resumed = found->second;
  resumed.is_congested = false;
  if (!resumed.due.empty()) ready_.insert(stream);
  for (const int64_t number : std::exchange(resumed.parked, {}))
    behind_.push_back({stream, number});
}

size_t EtcdWatches::lag_bytes_max() const {
  return std::min(limits::kEtcdWatchLagBytes, config_.max_unsent_bytes);
}

// Both terms are upper bounds: feeds share long values, and ranges have shared bytes too.
size_t EtcdWatches::queued_bytes() const {
  return std::min(feeds_.queued_bytes(), feeds_.memory_bytes() + shared_bytes());
}

bool EtcdWatches::is_delivery_behind() const {
  if (ready_.empty()) return false;
  if (queued_bytes() > config_.max_unsent_bytes_total / 4) return true;
  const EtcdStream stream = next_ready();
  const auto watch = watches_.find({stream, streams_.at(stream).due.front()});
  return watch != watches_.end() && watch->second.cursor.lag_bytes() > lag_bytes_max() / 4;
}

void EtcdWatches::suspend_lagging(size_t lag_bytes, bool only_congested) {
  constexpr size_t kWatchesPerUnit = 16;
  state_.work.add(watches_.size() / kWatchesPerUnit);
  for (auto& [id, watch] : watches_) {
    if (watch.cursor.lag_bytes() <= lag_bytes) continue;
    if (only_congested && !streams_.at(id.stream).is_congested) continue;
    watch.from = std::max(watch.from, watch.cursor.next()->zxid);
    watch.needs_every_event = true;
    feeds_.suspend(watch.cursor);
    behind_.push_back(id);
  }
}

// This frees more than is needed, so that the next entry does not search again. The queues of
// streams that are not congested are limited by `is_delivery_behind` instead.
void EtcdWatches::limit_all_queues() {
  const size_t total = config_.max_unsent_bytes_total;
  if (queued_bytes() <= total / 2) return;
  for (size_t lag = lag_bytes_max() / 2; lag > 0 && queued_bytes() > total / 3; lag /= 2) {
    suspend_lagging(lag, /*only_congested=*/true);
  }
}

// ---- watches that are behind -----------------------------------------------------------------

void EtcdWatches::catch_up() {
  const size_t before = answers_.bytes();
  while (!behind_.empty() && answers_.bytes() - before < limits::kTurnWorkBytes) {
    const WatchId id = behind_.front();
    const auto found = watches_.find(id);
    if (found == watches_.end() || found->second.cursor.is_live()) {
      behind_.pop_front();
      continue;
    }
    Watch& watch = found->second;
    // The result of a search of the state is large, so only one watch may hold one.
    if (Stream& stream = streams_.at(id.stream); stream.is_congested && !watch.missed) {
      watch.needs_every_event |= watch.from > history_.after();
      stream.parked.push_back(id.number);
      behind_.pop_front();
    } else if (watch.missed || watch.from <= history_.after()) {
      tell_of_state(id, watch);
    } else {
      tell_of_history(id, watch);
    }
  }
}

void EtcdWatches::tell_of_history(const WatchId& id, Watch& watch) {
  Response response;
  auto event = history_.first_after(Zxid(watch.from.value() - 1));
  for (; event != history_.end() && !response.ends_before(event->zxid); ++event) {
    if (watch.subject().range.contains(event->key)) add(id, watch, *event, response);
    answers_.count_work(kEventWorkBytes);
  }
  send(id, response);
  if (event != history_.end()) {
    watch.from = event->zxid;
    return;
  }
  WatchFeeds::start(watch.cursor);
}

void EtcdWatches::tell_of_state(const WatchId& id, Watch& watch) {
  if (!watch.missed) {
    watch.missed = std::make_unique<state::MissedChanges>(
        state_, watch.subject().range, watch.from,
        [this, key = watch.subject().range.key()] { return last_guess_of(key); });
  }
  const state::MissedChanges& missed = *watch.missed;
  if (missed.is_searching()) {
    return answers_.count_work(watch.missed->search(limits::kTurnWorkBytes));
  }
  const auto cancel = [&](Zxid oldest) {
    if (watch.subject().is_observer) {
      observed_.push_back({.stream = id.stream});
    } else {
      cancel_as_compacted(id, oldest);
    }
    erase(id);
  };
  // The history moves on during the search, so its start is read only now.
  const Zxid last =
      MUTANT(EtcdHistoryIgnored) ? missed.until() : std::min(missed.until(), history_.after());
  if (watch.needs_every_event && !MUTANT(EtcdGapUnreported)) {
    const Zxid oldest = std::max(Zxid(history_.after().value() + 1), state::rewind_floor(state_));
    if (!tell_creations(id, watch, last)) return cancel(oldest);
  } else if (missed.compacted()) {
    return cancel(*missed.compacted());
  } else if (!tell_latest_values(id, watch, last)) {
    return;
  }
  // Thousands of quiet watches may resume at once, and need not read the whole history each.
  watch.from = Zxid((missed.is_quiet_after(last) ? missed.until() : last).value() + 1);
  watch.missed.reset();
  // The next entry may already evict the oldest events.
  if (watch.from > history_.after()) tell_of_history(id, watch);
}

// A key that is gone now may still have existed when the history began. The history then has its
// real deletion, and an earlier one must not be invented.
Zxid EtcdWatches::last_guess_of(const std::string& key) {
  for (auto event = history_.first_after(history_.after()); event != history_.end(); ++event) {
    answers_.count_work(kEventWorkBytes);
    if (event->key != key) continue;
    if (event->is_deletion) return event->zxid;
    if (event->is_new) break;
  }
  return history_.after();
}

bool EtcdWatches::tell_latest_values(const WatchId& id, Watch& watch, Zxid last) {
  state::MissedChanges& missed = *watch.missed;
  const auto has_more = [&] { return !missed.empty() && missed.front().zxid <= last; };
  Response response;
  for (; has_more() && !response.ends_before(missed.front().zxid); missed.pop()) {
    answers_.count_work(kEventWorkBytes);
    const state::MissedChanges::Change& change = missed.front();
    const state::NodeSlot slot =
        change.is_deletion ? state::kNoNode : state::find_key(state_, change.key);
    // The history has the later changes of such a key.
    const bool is_stale = slot == state::kNoNode || state_.tree.fields(slot).mzxid != change.zxid;
    if (!change.is_deletion && is_stale) continue;
    EtcdEvent event = event_of(state_, change.zxid, change.key, slot);
    event.acl = change.is_deletion ? &change.acl : &state_.checked_acl(state_.tree.acl(slot));
    add(id, watch, event, response);
  }
  send(id, response);
  return !has_more();
}

// A creation has no previous value, so its event is complete. All must fit into one response,
// because they are checked against one state.
bool EtcdWatches::tell_creations(const WatchId& id, Watch& watch, Zxid last) {
  state::MissedChanges& missed = *watch.missed;
  if (!missed.has_all_deletions() || last < history_.after()) return false;
  std::map<NodeId, EtcdEvent> created;  // in the order of the operations
  size_t bytes = 0;
  for (size_t count = 0; !missed.empty() && missed.front().zxid <= last; missed.pop()) {
    if (++count > kResponseRevisions || bytes > kResponseBytes) return false;
    answers_.count_work(kEventWorkBytes);
    const state::MissedChanges::Change& change = missed.front();
    if (change.is_deletion && may_see(id, &change.acl)) return false;
    if (change.is_deletion || !watch.subject().wants_puts) continue;
    const state::NodeSlot slot = state::find_key(state_, change.key);
    if (slot == state::kNoNode) return false;
    const state::NodeFields fields = state_.tree.fields(slot);
    if (!may_see(id, &state_.checked_acl(fields.acl))) continue;
    if (fields.czxid != change.zxid || fields.mzxid != change.zxid) return false;
    // A key that was first a directory has an older znode id, so its order is unknown.
    if (fields.version != 0) return false;
    const auto added = created.emplace(fields.id, event_of(state_, change.zxid, change.key, slot));
    bytes += added.first->second.bytes.size();
  }
  if (!missed.is_quiet_after(last) && has_overwritten_gap(id, watch, last)) return false;
  Response response;
  for (const auto& [znode, event] : created) add(id, watch, event, response);
  send(id, response);
  return true;
}

// Whether the watch has missed a put up to `last` that the state no longer shows.
bool EtcdWatches::has_overwritten_gap(const WatchId& id, const Watch& watch, Zxid last) {
  const auto first = history_.first_after(last);
  answers_.count_work(static_cast<size_t>(history_.end() - first) * kEventWorkBytes);
  return watch.subject().wants_puts &&
         std::any_of(first, history_.end(), [&](const EtcdEvent& event) {
           return event.past_zxid >= watch.from && event.past_zxid <= last &&
                  watch.subject().range.contains(event.key) && may_see(id, event.acl);
         });
}

// A watch that starts in the future is not current: a progress notification would take its client
// back to this revision.
bool EtcdWatches::is_current(const Watch& watch) const {
  return watch.cursor.is_live() && watch.cursor.next() == nullptr &&
         watch.from.value() - 1 <= state::revision_of(state_).value();
}

// The response promises that every watch of the stream has all events up to its revision.
bool EtcdWatches::tell_progress(const EtcdStream& stream) {
  flush(stream.connection);
  for (auto one = watches_.lower_bound({stream, 0});
       one != watches_.end() && one->first.stream == stream; ++one) {
    if (!is_current(one->second)) return false;
  }
  etcd::WatchResponse response;
  response.set_watch_id(-1);
  answers_.tell(stream, std::move(response));
  return true;
}

void EtcdWatches::tell_awaited_progress() {
  std::erase_if(awaiting_progress_,
                [&](const EtcdStream& stream) { return tell_progress(stream); });
}

// ---- telling ---------------------------------------------------------------------------------

bool EtcdWatches::may_see(const WatchId& id, const state::Acl* acl) const {
  if (acl == nullptr || config_.skip_acl) return true;
  const Connection* const connection = connections_.find(id.stream.connection);
  return connection != nullptr && state::permits(*acl, kPermRead, connection->ids);
}

bool EtcdWatches::Response::ends_before(Zxid next) const {
  return next != last && (revisions >= kResponseRevisions || bytes >= kResponseBytes);
}

void EtcdWatches::add(const WatchId& id, const Watch& watch, const EtcdEvent& event,
                      Response& response) {
  if (watch.subject().is_observer && event.zxid >= watch.from) {
    // An observer that may not see a change reads again and is denied, rather than keep a leader
    // that is gone.
    observed_.push_back(may_see(id, event.acl) ? Observed{id.stream, event.zxid, event.key,
                                                          event.is_deletion, event.bytes}
                                               : Observed{.stream = id.stream});
    return;
  }
  if (event.zxid < watch.from || !watch.subject().passes_filters(event) || !may_see(id, event.acl))
    return;
  make_room(id, watch, event.zxid, watch.subject().size_of(event), response);
  watch.subject().encode(event, response.events);
  ++events_sent_;
}

void EtcdWatches::make_room(const WatchId& id, const Watch& watch, Zxid zxid, size_t bytes,
                            Response& response) {
  if (watch.wants_fragments && response.events.size() + bytes > kResponseBytes) {
    send(id, response, zxid == response.last);
  }
  response.bytes += bytes;
  if (std::exchange(response.last, zxid) != zxid) ++response.revisions;
}

// Its header says up to where the watch has been told everything.
void EtcdWatches::send(const WatchId& id, Response& response, bool is_fragment) {
  if (response.events.empty()) return;
  using etcd::WatchResponse;
  ClientBytes message = answers_.header(response.last, response.events.own.size());
  state::append_number(WatchResponse::kWatchIdFieldNumber, id.number, message.own);
  state::append_number(WatchResponse::kFragmentFieldNumber, is_fragment ? 1 : 0, message.own);
  message.take(response.events);
  answers_.tell_as_is(id.stream, std::move(message));
}

void EtcdWatches::applied(const state::Effects& effects) {
  if (effects.events.empty()) return;
  // An entry that the history cannot hold only concerns the watches of its keys.
  const bool is_remembered = EtcdHistory::can_hold(effects);
  if (!is_remembered) history_.begin(state_.changed);
  if (!is_remembered && feeds_.empty()) return;
  const auto tell = [&](state::KeyChange&& change) {
    EtcdEvent event = event_of(state_, effects, std::move(change));
    state_.work.add_item(event.bytes.size() + event.past.size());
    const auto share = [&](std::string bytes) { return answers_.share(std::move(bytes)); };
    event.bytes.share(share);
    event.past.share(share);
    const auto wake = [&](const WatchId& id, const WatchSubject& subject) {
      if (subject.is_observer) {
        Response unused;
        return add(id, watches_.at(id), event, unused);
      }
      Stream& stream = streams_.at(id.stream);
      if (stream.due.empty() && !stream.is_congested) ready_.insert(id.stream);
      stream.due.push_back(id.number);
    };
    if (feeds_.publish(event, std::cref(wake)) > lag_bytes_max()) {
      suspend_lagging(lag_bytes_max(), /*only_congested=*/false);
    }
    history_.add(std::move(event));
  };
  // Only the changes of a closed session have to be sorted.
  std::vector<state::KeyChange> unsorted;
  const auto visit = [&](state::KeyChange&& change) {
    if (!is_remembered && !feeds_.is_watched(change.key)) return true;
    if (effects.closed_session == SessionId{}) {
      tell(std::move(change));
    } else {
      unsorted.push_back(std::move(change));
    }
    return true;
  };
  state::for_each_key_change(state_, effects, std::cref(visit));
  state::sort_key_changes(state_, effects, unsorted);
  for (state::KeyChange& change : unsorted) tell(std::move(change));
  limit_all_queues();
}

void EtcdWatches::erase(WatchId id) {
  const auto found = watches_.find(id);
  const size_t bytes = memory_of_watch(found->second.subject().range);
  feeds_.detach(id, found->second.cursor);
  watches_.erase(found);
  memory_bytes_ -= bytes;
  Held& held = counts_[id.stream.connection];
  held.bytes -= bytes;
  if (--held.watches == 0) counts_.erase(id.stream.connection);
}

void EtcdWatches::remove(const EtcdStream& stream) {
  streams_.erase(stream);
  ready_.erase(stream);
  awaiting_progress_.erase(stream);
  while (true) {
    const auto first = watches_.lower_bound({stream, std::numeric_limits<int64_t>::min()});
    if (first == watches_.end() || first->first.stream != stream) return;
    erase(first->first);
  }
}

void EtcdWatches::tick(Moment now) {
  tell_awaited_progress();
  if (now.monotonic_ms() - progress_ms_ < limits::kEtcdProgressMs) return;
  progress_ms_ = now.monotonic_ms();
  for (const auto& [id, watch] : watches_) {
    if (watch.wants_progress) notify_of_progress(id, watch);
  }
}

void EtcdWatches::notify_of_progress(const WatchId& id, const Watch& watch) {
  flush(id.stream.connection);
  if (watch.subject().is_observer || !is_current(watch)) return;
  etcd::WatchResponse response;
  response.set_watch_id(id.number);
  answers_.tell(id.stream, std::move(response));
}

// A client resumes behind its last event, or else at the revision of the watch's creation. Keys may
// have changed from there on without an event for it, and a restarted member lacks their old
// values.
void EtcdWatches::prepare_stop() {
  const Zxid listed_after = state::deletions_listed_after(state_);
  for (const auto& [id, watch] : watches_) {
    const Zxid created(watch.from.value() - 1);
    if (watch.subject().wants_past || created <= listed_after) notify_of_progress(id, watch);
  }
}

}  // namespace topod::replica
