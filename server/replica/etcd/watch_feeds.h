// Holds the events of etcd watches from the entry that causes them until their delivery.
//
// Watches with the same range and filters share a *feed*: one queue of encoded events, in which
// each watch has a cursor. An event is freed when the last cursor has passed it. Applying an entry
// therefore costs one append for each feed, however many watches are still reading. Pure; one
// thread.
#pragma once

#include <compare>
#include <cstdint>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "server/replica/etcd/calls.h"
#include "server/replica/etcd/history.h"
#include "server/state/etcd/keys.h"
#include "server/state/work_meter.h"

namespace topod::replica {

struct EtcdWatchId {
  EtcdStream stream;
  int64_t number = 0;
  auto operator<=>(const EtcdWatchId&) const = default;
};

// The events that a watch asks for.
struct WatchSubject {
  state::KeyRange range;
  bool wants_puts = true;
  bool wants_deletions = true;
  bool wants_past = false;   // prev_kv
  bool is_observer = false;  // the internal watch of an Observe call, whose events are not queued

  [[nodiscard]] bool passes_filters(const EtcdEvent& event) const {
    return event.is_deletion ? wants_deletions : wants_puts;
  }
  [[nodiscard]] size_t size_of(const EtcdEvent& event) const {
    return event.bytes.size() + (wants_past ? event.past.size() : 0);
  }
  // Appends the event as a field of a WatchResponse.
  void encode(const EtcdEvent& event, ClientBytes& response) const;
  auto operator<=>(const WatchSubject&) const = default;
};

class WatchFeeds {
  struct Feed;

 public:
  // Consecutive events with the same revision and ACL.
  struct Chunk {
    Zxid zxid;
    std::shared_ptr<const state::Acl> acl;  // null if everybody may read the events
    uint64_t offset = 0;                    // the bytes that the feed has queued before this chunk
    uint32_t cursors = 0;                   // the cursors that point to this chunk
    uint32_t count = 0;                     // the number of events
    ClientBytes events = {};
  };

  // The position of one watch. A cursor must not move in memory while it is attached.
  class Cursor {
   public:
    [[nodiscard]] const WatchSubject& subject() const { return *feed_->subject; }
    // Only a live cursor is given new events.
    [[nodiscard]] bool is_live() const { return is_live_; }
    // Returns the oldest undelivered events, or null.
    [[nodiscard]] const Chunk* next() const { return next_ ? &**next_ : nullptr; }
    [[nodiscard]] size_t lag_bytes() const { return next_ ? feed_->end - (*next_)->offset : 0; }

   private:
    friend class WatchFeeds;
    Feed* feed_ = nullptr;
    std::optional<std::list<Chunk>::iterator> next_;
    bool is_live_ = false;
  };

  explicit WatchFeeds(state::WorkMeter& work) : work_(work) {}

  // Attaches a cursor, which is not live yet.
  void attach(const EtcdWatchId& id, WatchSubject subject, Cursor& cursor);
  void detach(const EtcdWatchId& id, Cursor& cursor);
  // Makes a cursor live from the next event on.
  static void start(Cursor& cursor);
  // Drops the undelivered events of a cursor, which is then no longer live.
  void suspend(Cursor& cursor);
  // Moves a cursor past its next chunk.
  void advance(Cursor& cursor);

  // Queues an event in all feeds that want it. `wake` is called for each of their live watches that
  // had no undelivered events. Returns the size of the longest of those feeds.
  size_t publish(const EtcdEvent& event,
                 const std::function<void(const EtcdWatchId&, const WatchSubject&)>& wake);

  [[nodiscard]] bool empty() const { return by_prefix_.empty(); }
  [[nodiscard]] bool is_watched(std::string_view key) const;
  [[nodiscard]] bool wants_past_of(std::string_view key) const;
  // Returns the size of all feeds. A long value counts for each feed, although it is shared.
  [[nodiscard]] size_t queued_bytes() const { return queued_bytes_; }
  // Returns the memory of all feeds without their long values.
  [[nodiscard]] size_t memory_bytes() const { return memory_bytes_; }

 private:
  struct Feed {
    const WatchSubject* subject = nullptr;
    std::map<EtcdWatchId, Cursor*> cursors;
    std::list<Chunk> chunks;
    uint64_t end = 0;   // the offset of the next chunk
    uint32_t idle = 0;  // the live cursors that have no undelivered events
  };
  // The feeds whose keys all begin with the same prefix.
  struct Bucket {
    std::map<WatchSubject, Feed> of_key;  // their only key is that prefix
    std::map<WatchSubject, Feed> of_ranges;
  };
  struct PrefixHash {
    using is_transparent = void;
    size_t operator()(std::string_view prefix) const {
      return std::hash<std::string_view>()(prefix);
    }
  };

  template <class Self, class Visit>
  static void for_each_feed_of(Self& self, std::string_view key, Visit visit);
  void append(Feed& feed, const EtcdEvent& event);
  [[nodiscard]] std::shared_ptr<const state::Acl> share(const state::Acl& acl);
  void free_delivered(Feed& feed);

  state::WorkMeter& work_;
  size_t queued_bytes_ = 0;
  size_t memory_bytes_ = 0;
  // An event looks up one prefix of its key for each length in use. The table is never iterated.
  std::unordered_map<std::string, Bucket, PrefixHash, std::equal_to<>> by_prefix_;
  std::map<size_t, size_t> prefix_lengths_;   // with the number of buckets
  std::weak_ptr<const state::Acl> last_acl_;  // consecutive chunks share equal ACLs
};

}  // namespace topod::replica
