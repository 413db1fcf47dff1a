// Watches of etcd's API. A stream has any number of them. Pure; one thread.
//
// A client resumes each watch from the revision after the last one that it saw, which may be weeks
// ago for a quiet key, or before this server started. Changes before the history are derived from
// the state (state/etcd/missed.h), and later ones come from the history. The state lacks previous
// values, so a watch with `prev_kv` is "compacted" unless it has missed only creations there. A
// resumed watch catches up in turns with all other work, and only then gets changes as they come.
#pragma once

#include <compare>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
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
    history_.set_limit(config.etcd_history_bytes);
    history_.begin(Zxid(INT64_MAX));  // no revision is covered until `begin` is called
  }

  // There are clients of etcd: changes are remembered from now on.
  void begin() { history_.begin(state_.changed); }

  void message(const EtcdStream& stream, const etcd::WatchRequest& request);
  // An event of the internal watch of an Observe call. An empty key means that events are missing,
  // so the call must read the leader again.
  struct Observed {
    EtcdStream stream;
    Zxid zxid = {};
    std::string key = {};
    bool is_deletion = false;
    ToldBytes bytes = {};
  };
  // Begins such a watch, unless the connection has too many.
  [[nodiscard]] std::optional<etcd::Refusal> observe(const EtcdStream& stream,
                                                     state::KeyRange range, Zxid from);
  [[nodiscard]] bool has_observed() const { return !observed_.empty(); }
  [[nodiscard]] std::vector<Observed> take_observed() { return std::exchange(observed_, {}); }
  // The stream is over.
  void remove(const EtcdStream& stream);
  // An entry has been evaluated.
  void applied(const state::Effects& effects);
  // Whether a watch that hears of changes as they come wants the old values of this key.
  [[nodiscard]] bool wants_past_of(std::string_view key) const;
  // Tells watches that began in the past what they have missed: about a turn's work.
  void catch_up();
  [[nodiscard]] bool are_behind() const { return !behind_.empty(); }
  void tick(Moment now);
  // Sends a progress notification to each watch that a restarted member could cancel as compacted,
  // although it has missed nothing. Its client then resumes from the present revision.
  void prepare_stop();

  struct WatchId {
    EtcdStream stream;
    int64_t number = 0;
    auto operator<=>(const WatchId&) const = default;
  };
  // Advances `id` to the next watch, and returns its keys. Returns null after the last watch.
  [[nodiscard]] const state::KeyRange* next(WatchId& id) const {
    const auto found = watches_.upper_bound(id);
    if (found == watches_.end()) return nullptr;
    id = found->first;
    return &found->second.range;
  }
  [[nodiscard]] uint64_t count() const { return watches_.size(); }
  [[nodiscard]] uint64_t events_sent() const { return events_sent_; }
  [[nodiscard]] uint64_t count_of(ConnectionId id) const {
    const auto found = counts_.find(id);
    return found == counts_.end() ? 0 : found->second.watches;
  }
  // Allocated for all watches, approximately.
  [[nodiscard]] size_t memory_bytes() const { return memory_bytes_; }
  [[nodiscard]] const EtcdHistory& history() const { return history_; }
  // Of what several clients are told, and some have yet to be sent; each counted once.
  [[nodiscard]] size_t shared_bytes() const {
    return answers_.shared_bytes() - history_.shared_bytes();
  }

 private:
  struct Watch {
    state::KeyRange range;
    Zxid from;  // the first revision that it wants
    bool wants_puts = true;
    bool wants_deletions = true;
    bool wants_progress = false;
    bool wants_past = false;
    bool wants_fragments = false;
    bool is_observer = false;  // its events go into `observed_`
    bool is_behind = true;
    std::unique_ptr<state::MissedChanges> missed = {};  // while the history is too short for it
  };
  // Events on their way to a watch. Those of one revision belong into one response.
  struct Response {
    ClientBytes events;
    Zxid last;
    size_t revisions = 0;
    size_t bytes = 0;  // with those of fragments that have left
    [[nodiscard]] bool ends_before(Zxid next) const;
  };

  // The watches whose keys all begin with the same prefix.
  struct Bucket {
    std::map<WatchId, const Watch*> of_key;  // which is that prefix
    std::map<WatchId, const Watch*> of_ranges;
  };
  struct PrefixHash {
    using is_transparent = void;
    size_t operator()(std::string_view prefix) const {
      return std::hash<std::string_view>()(prefix);
    }
  };

  void add_to_bucket(const WatchId& id, const Watch& watch);
  void remove_from_bucket(const WatchId& id, const Watch& watch);
  // Calls visit(id, watch) for each watch of this key that is not behind.
  template <class Visit>
  void for_each_watch_of(std::string_view key, Visit visit) const;
  void create(const EtcdStream& stream, const etcd::WatchCreateRequest& request);
  [[nodiscard]] std::optional<etcd::Refusal> why_too_many(ConnectionId id) const;
  void start(const WatchId& id, Watch watch);
  void refuse(const EtcdStream& stream, std::string why);
  void cancel_as_compacted(const WatchId& id, Zxid oldest);
  [[nodiscard]] int64_t number_for(const EtcdStream& stream, int64_t asked);
  // Each makes one response at most.
  void tell_of_history(const WatchId& id, Watch& watch);
  void tell_of_state(const WatchId& id, Watch& watch);
  // Sends one response with changes up to `last`, and returns false if more remain.
  [[nodiscard]] bool tell_latest_values(const WatchId& id, Watch& watch, Zxid last);
  // Sends all changes up to `last`, or sends nothing and returns false if some are incomplete.
  [[nodiscard]] bool tell_creations(const WatchId& id, Watch& watch, Zxid last);
  [[nodiscard]] bool has_overwritten_gap(const WatchId& id, const Watch& watch, Zxid last);
  [[nodiscard]] bool may_see(const WatchId& id, const state::Acl* acl) const;
  [[nodiscard]] bool is_ahead(const Watch& watch) const;
  void erase(WatchId id);  // a copy: callers name it by the key that goes
  [[nodiscard]] bool wants(const WatchId& id, const Watch& watch, const EtcdEvent& event) const;
  void add(const WatchId& id, const Watch& watch, const EtcdEvent& event, Response& response);
  void send(const WatchId& id, Response& response, bool is_fragment = false);
  // False: not yet, because a watch of the stream is behind or starts in the future.
  [[nodiscard]] bool tell_progress(const EtcdStream& stream);
  void tell_awaited_progress();
  void notify_of_progress(const WatchId& id, const Watch& watch);

  const ReplicaConfig& config_;
  const state::State& state_;
  const ConnectionTable& connections_;
  EtcdAnswers& answers_;
  EtcdHistory history_;
  std::map<WatchId, Watch> watches_;
  std::vector<Observed> observed_;
  std::deque<WatchId> behind_;  // some may be over
  // The others. An event looks up one prefix of its key for each length that is in use.
  std::unordered_map<std::string, Bucket, PrefixHash, std::equal_to<>>
      by_prefix_;                            // never iterated
  std::map<size_t, size_t> prefix_lengths_;  // with the number of buckets
  struct Held {
    uint32_t watches = 0;
    size_t bytes = 0;
  };
  std::map<ConnectionId, Held> counts_;
  size_t memory_bytes_ = 0;
  uint64_t events_sent_ = 0;
  std::map<EtcdStream, int64_t> next_numbers_;
  std::set<EtcdStream> awaiting_progress_;  // their requests could not be answered at once
  int64_t progress_ms_ = 0;                 // when it was last told
};

}  // namespace topod::replica
