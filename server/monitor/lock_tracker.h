// Tracks the holders and waiters of locks. The locks and elections of ZooKeeper's recipes are
// directories of sequential ephemeral znodes, in which the oldest znode holds the lock (for a
// shared lock, all that are older than the first exclusive one). So every sequential ephemeral
// znode counts as a contender, as does every znode that is named after its lease, as in etcd's
// recipes. In the queue of a Vitess lock, every key counts, even a permanent one.
//
// The two queues of Curator's semaphore count as one lock: its granted leases are the holders, and
// all contenders for its mutex are the waiters.
//
// The standbys of an election and the members of a group wait for as long as all is well, and some
// elections use the names of a lock recipe. Current waits and holds are therefore reported only for
// a *real lock*. That is a queue whose names say so (`use_of_queue`), or one of a lock recipe
// whose holders have often released it quickly.
//
// Reads only the state's changes. Loop thread only. Times are monotonic, in microseconds.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <unordered_map>
#include <vector>

#include "proto/base/histogram.h"
#include "proto/ids.h"
#include "server/admin/metrics_view.h"
#include "server/monitor/bounded_labels.h"
#include "server/state/state.h"

namespace topod::monitor {

class LockTracker {
 public:
  struct Stats {
    Histogram wait_us;
    Histogram hold_us;
    uint64_t released = 0;  // by its holder, who may also give back the lease behind it
    uint64_t lost = 0;      // with the holder's session
    uint64_t given_up = 0;  // before it was held
  };
  // Current numbers, and the longest current wait and hold of real locks.
  struct Present {
    uint64_t holders = 0;
    uint64_t waiters = 0;
    int64_t longest_wait_us = 0;
    int64_t longest_hold_us = 0;
  };
  // A label has over 50 series, so there are few labels, and they rarely change.
  static constexpr size_t kPrefixesMax = 16;
  static constexpr int64_t kPrefixIdleMs = 86'400'000;
  // A leader keeps its post, so this many short holds show that a queue is a lock.
  static constexpr uint32_t kShortHoldsOfLock = 10;
  static constexpr int64_t kShortHoldUs = 30'000'000;
  // Contenders followed at the same time; further ones are only counted.
  static constexpr size_t kContendersMax = 16'384;

  // `path_depth`: leading components of a queue's path that form its label; at least 1.
  explicit LockTracker(int path_depth, size_t contenders_max = kContendersMax)
      : path_depth_(path_depth),
        contenders_max_(contenders_max),
        labels_(kPrefixesMax, kPrefixIdleMs) {}

  // The state was replaced: reads all of it. Since when its contenders wait is unknown and not
  // counted; for what is present, their time begins now.
  void restart(const state::State& state, int64_t now_us);
  // `changes` since the last call. `counts`: waits and holds that end are counted,
  // which only the leader of an ensemble does.
  void changed(const state::State& state, const state::Changes& changes, bool counts,
               int64_t now_us);

  [[nodiscard]] const BoundedLabels<Stats>& labels() const { return labels_; }
  // Indexed like the slots of `labels`.
  [[nodiscard]] std::vector<Present> present(int64_t now_us) const;
  // Up to `count` real locks whose first waiter has waited for `min_us` or more, longest first.
  // `with_unsure` appends the queues that are either a lock or an election.
  [[nodiscard]] std::vector<admin::LockWait> longest_waits(const state::Tree& tree, size_t count,
                                                           int64_t min_us, int64_t now_us,
                                                           bool with_unsure = false) const;
  // A contender that has a lease, or that is permanent and has the lease 0.
  struct EtcdKey {
    NodeId queue;
    SessionId lease;
    int64_t created_ms = 0;  // since 1970
    bool holds_vitess_lock = false;
  };
  // Advances `last` to the next such contender, in the order of their creation.
  [[nodiscard]] std::optional<EtcdKey> next_etcd_key(NodeId& last) const;
  [[nodiscard]] uint64_t held_by(SessionId session) const;
  [[nodiscard]] uint64_t not_followed() const { return not_followed_; }

 private:
  struct Contender {
    bool shares = false;      // The contender is a reader, or a lease of a semaphore.
    bool is_pending = false;  // The client of this lease still holds the semaphore's mutex.
    bool holds = false;
    std::optional<NodeId> pending_lease;  // The release of this mutex grants that lease.
    SessionId session;
    int64_t created_ms = 0;
    std::optional<int64_t> since_us;  // start of the wait or hold; none: before this server watched
  };
  struct Queue {
    std::map<NodeId, Contender> contenders;  // ids ascend as sequence numbers do
    size_t label = 0;
    size_t path_hash = 0;
    bool may_be_lock = false;
    bool is_real_lock = false;
    bool is_vitess_lock = false;
    bool has_leases = false;  // The contenders are the leases of a semaphore.
    // If this queue is the mutex of a semaphore, this is the directory of the semaphore's leases.
    std::optional<NodeId> leases;
  };

  enum class Since { kNow, kUnknown };

  void appeared(const state::State& state, state::NodeSlot slot, int64_t now_us, Since since,
                bool counts);
  void gone(const state::State& state, const state::Changes& changes, NodeId id, bool counts,
            int64_t now_us);
  // Returns the queue that this znode contends in, and creates the queue if it is new.
  Queue& queue_of(const state::Tree& tree, state::NodeSlot slot, int64_t now_us);
  // Returns the queue of the mutex if `directory` is a semaphore with both queues, or else null.
  Queue* link_semaphore(const state::Tree& tree, state::NodeSlot directory);
  // Returns false if the lease was deleted before it could be granted.
  bool grant_lease(const state::Tree& tree, NodeId lease, std::optional<int64_t> now_us,
                   bool counts);
  void release(Contender& contender);
  void grant(Queue& queue, std::map<NodeId, Contender>::iterator from,
             std::optional<int64_t> now_us, bool counts);

  int path_depth_;
  size_t contenders_max_;
  BoundedLabels<Stats> labels_;
  std::unordered_map<NodeId, NodeId> parents_;  // of the contenders
  std::unordered_map<NodeId, Queue> queues_;    // by directory
  std::unordered_map<SessionId, uint32_t> held_;
  std::unordered_map<size_t, uint32_t> short_holds_;  // The key is the hash of a queue's path.
  std::set<NodeId> etcd_keys_;
  uint64_t not_followed_ = 0;
  int64_t restarted_us_ = 0;
};

}  // namespace topod::monitor
