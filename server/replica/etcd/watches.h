// The watches of etcd clients. A stream has any number of watches. Pure; one thread.
//
// A *live* watch reads its events from a feed (watch_feeds.h). Applying an entry only fills the
// feeds. The streams then take turns to be sent their events, and a congested stream is left out.
//
// A watch that starts in the past is *behind*, and becomes live when it has caught up. It reads
// from the history, and before that from the state (state/etcd/missed.h), because the last event of
// a quiet key may be weeks old. The state has only the latest values. A watch that needs every
// event is therefore "compacted", unless it has missed only creations there. Those are the watches
// with `prev_kv`, and the watches that are behind because their client reads slowly.
#pragma once

#include <cstdint>
#include <deque>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "proto/base/moment.h"
#include "proto/etcd.pb.h"
#include "proto/ids.h"
#include "server/replica/config.h"
#include "server/replica/connection_table.h"
#include "server/replica/etcd/answers.h"
#include "server/replica/etcd/calls.h"
#include "server/replica/etcd/history.h"
#include "server/replica/etcd/watch_feeds.h"
#include "server/state/etcd/keys.h"
#include "server/state/etcd/missed.h"
#include "server/state/evaluate.h"
#include "server/state/state.h"

namespace topod::replica {

class EtcdWatches {
 public:
  EtcdWatches(const ReplicaConfig& config, const state::State& state,
              const ConnectionTable& connections, EtcdAnswers& answers)
      : config_(config), state_(state), connections_(connections), answers_(answers) {
    limits_changed();
    history_.begin(Zxid(INT64_MAX));  // no revision is covered until `begin` is called
  }

  // Fits the history to its configured size.
  void limits_changed() { history_.set_limit(config_.etcd_history_bytes); }
  // Starts the history at the current revision.
  void begin() { history_.begin(state_.changed); }

  // ---- streams -------------------------------------------------------------------------------
  void message(const EtcdStream& stream, const etcd::WatchRequest& request);
  // The client is slow to read this stream, so its watches wait until `drained`.
  void congested(const EtcdStream& stream);
  void drained(const EtcdStream& stream);
  // Removes all watches of a stream.
  void remove(const EtcdStream& stream);

  // ---- Observe calls -------------------------------------------------------------------------
  // An event of the internal watch of an Observe call. An empty key means that events are missing,
  // so the call must read the leader again.
  struct Observed {
    EtcdStream stream;
    Zxid zxid = {};
    std::string key = {};
    bool is_deletion = false;
    ToldBytes bytes = {};
  };
  // Starts the internal watch of an Observe call, unless the connection has too many watches.
  [[nodiscard]] std::optional<etcd::Refusal> observe(const EtcdStream& stream,
                                                     state::KeyRange range, Zxid from);
  [[nodiscard]] bool has_observed() const { return !observed_.empty(); }
  [[nodiscard]] std::vector<Observed> take_observed() { return std::exchange(observed_, {}); }

  // ---- events --------------------------------------------------------------------------------
  // Adds the events of an evaluated entry to the history and to the feeds.
  void applied(const state::Effects& effects);
  // Whether a live watch wants the previous values of this key.
  [[nodiscard]] bool wants_past_of(std::string_view key) const { return feeds_.wants_past_of(key); }
  // Sends about one turn's share of the events that watches are waiting for.
  void deliver();
  // Sends the queued events of a connection now, so that they precede its next response. Like
  // HTTP/2 itself, this lets the response overtake a congested stream or megabytes of events.
  void flush(ConnectionId id);
  // Whether `deliver` has work left for the next turn.
  [[nodiscard]] bool has_work() const { return !behind_.empty() || !ready_.empty(); }
  // Whether this server is so far behind with delivering events that it must apply no more entries.
  // Congested streams are not waited for.
  [[nodiscard]] bool is_delivery_behind() const;
  // Sends the progress notifications that are due.
  void tick(Moment now);
  // Sends a progress notification to each watch that a restarted member could cancel as compacted,
  // although it has missed nothing. Its client then resumes from the present revision.
  void prepare_stop();

  // ---- monitoring ----------------------------------------------------------------------------
  // Advances `id` to the next watch, and returns its keys. Returns null after the last watch.
  [[nodiscard]] const state::KeyRange* next(EtcdWatchId& id) const {
    const auto found = watches_.upper_bound(id);
    if (found == watches_.end()) return nullptr;
    id = found->first;
    return &found->second.subject().range;
  }
  [[nodiscard]] uint64_t count() const { return watches_.size(); }
  [[nodiscard]] uint64_t events_sent() const { return events_sent_; }
  [[nodiscard]] uint64_t count_of(ConnectionId id) const {
    const auto found = counts_.find(id);
    return found == counts_.end() ? 0 : found->second.watches;
  }
  [[nodiscard]] const EtcdHistory& history() const { return history_; }
  // Returns the approximate memory of the watches themselves.
  [[nodiscard]] size_t memory_bytes() const { return memory_bytes_; }
  [[nodiscard]] size_t memory_bytes_of(ConnectionId id) const {
    const auto found = counts_.find(id);
    return found == counts_.end() ? 0 : found->second.bytes;
  }
  // Returns the memory of the queued events, without their long values.
  [[nodiscard]] size_t queued_memory_bytes() const { return feeds_.memory_bytes(); }
  // Returns the memory of the long values and responses that only clients are still holding.
  [[nodiscard]] size_t shared_bytes() const {
    return answers_.shared_bytes() - history_.shared_bytes();
  }

 private:
  using WatchId = EtcdWatchId;
  struct Watch {
    Zxid from;  // the watch wants no earlier revision
    bool wants_progress = false;
    bool wants_fragments = false;
    bool needs_every_event = false;
    WatchFeeds::Cursor cursor = {};
    std::unique_ptr<state::MissedChanges> missed = {};  // set while the watch reads from the state

    [[nodiscard]] const WatchSubject& subject() const { return cursor.subject(); }
  };
  // The lists hold numbers of watches, some of which may have ended.
  struct Stream {
    int64_t next_number = 0;
    bool is_congested = false;
    std::list<int64_t> due;       // live watches with queued events
    std::vector<int64_t> parked;  // watches that are behind, while the stream is congested
  };
  // A response that is being built. The events of one revision belong into one response.
  struct Response {
    ClientBytes events;
    Zxid last;
    size_t revisions = 0;
    size_t bytes = 0;  // includes the fragments that have been sent
    [[nodiscard]] bool ends_before(Zxid next) const;
  };
  struct Held {
    uint32_t watches = 0;
    size_t bytes = 0;
  };

  void create(const EtcdStream& stream, const etcd::WatchCreateRequest& request);
  [[nodiscard]] std::optional<etcd::Refusal> why_too_many(ConnectionId id) const;
  void start(const WatchId& id, WatchSubject subject, Watch watch);
  void refuse(const EtcdStream& stream, std::string why);
  void cancel_as_compacted(const WatchId& id, Zxid oldest);
  [[nodiscard]] int64_t number_for(const EtcdStream& stream, int64_t asked);
  void erase(WatchId id);  // takes a copy, because callers pass the key that is erased

  [[nodiscard]] EtcdStream next_ready() const;
  // Sends queued events of a ready stream up to about this budget, and returns the budget used.
  size_t serve(EtcdStream stream, size_t budget_bytes);
  // Sends at most one response with queued events, and returns the size of the events passed.
  size_t tell_of_feed(const WatchId& id, Watch& watch);
  [[nodiscard]] size_t lag_bytes_max() const;
  [[nodiscard]] size_t queued_bytes() const;
  // Frees the queued events of the watches that lag by more than this. They are then behind.
  void suspend_lagging(size_t lag_bytes, bool only_congested);
  void limit_all_queues();

  void catch_up();
  // Sends at most one response from the history.
  void tell_of_history(const WatchId& id, Watch& watch);
  // Searches the state for a turn, or sends at most one response from it.
  void tell_of_state(const WatchId& id, Watch& watch);
  [[nodiscard]] Zxid last_guess_of(const std::string& key);
  // Sends one response with changes up to `last`, and returns false if more remain.
  [[nodiscard]] bool tell_latest_values(const WatchId& id, Watch& watch, Zxid last);
  // Sends all changes up to `last`, or sends nothing and returns false if some are incomplete.
  [[nodiscard]] bool tell_creations(const WatchId& id, Watch& watch, Zxid last);
  [[nodiscard]] bool has_overwritten_gap(const WatchId& id, const Watch& watch, Zxid last);

  [[nodiscard]] bool may_see(const WatchId& id, const state::Acl* acl) const;
  void add(const WatchId& id, const Watch& watch, const EtcdEvent& event, Response& response);
  // Prepares the response for so many bytes of this revision, which may end a fragment.
  void make_room(const WatchId& id, const Watch& watch, Zxid zxid, size_t bytes,
                 Response& response);
  void send(const WatchId& id, Response& response, bool is_fragment = false);

  [[nodiscard]] bool is_current(const Watch& watch) const;
  // Answers a progress request. Returns false instead if a watch of the stream is not current.
  [[nodiscard]] bool tell_progress(const EtcdStream& stream);
  void tell_awaited_progress();
  void notify_of_progress(const WatchId& id, const Watch& watch);

  const ReplicaConfig& config_;
  const state::State& state_;
  const ConnectionTable& connections_;
  EtcdAnswers& answers_;
  EtcdHistory history_;
  WatchFeeds feeds_{state_.work};
  std::map<WatchId, Watch> watches_;
  std::map<EtcdStream, Stream> streams_;
  std::set<EtcdStream> ready_;  // streams that have due watches and are not congested
  EtcdStream served_;           // the stream that had the last turn
  std::map<ConnectionId, size_t> flushed_bytes_;  // since the last `deliver`
  std::deque<WatchId> behind_;                    // some of these watches may have ended
  std::vector<Observed> observed_;
  std::map<ConnectionId, Held> counts_;
  size_t memory_bytes_ = 0;
  uint64_t events_sent_ = 0;
  std::set<EtcdStream> awaiting_progress_;  // streams with an unanswered progress request
  int64_t progress_ms_ = 0;                 // when progress notifications were last sent
};

}  // namespace topod::replica
