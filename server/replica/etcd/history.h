// The latest changes of keys, as etcd's watchers are told of them. Clients come back with the
// revision that they saw last, perhaps through another server; what has happened since is found
// here, up to a limit. Pure; one thread.
#pragma once

#include <cstddef>
#include <deque>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "proto/ids.h"
#include "proto/limits.h"
#include "server/replica/client_bytes.h"
#include "server/state/acl.h"
#include "server/state/etcd/changes.h"
#include "server/state/etcd/listing.h"
#include "server/state/evaluate.h"
#include "server/state/read/long_answers.h"
#include "server/state/state.h"

namespace topod::replica {

// A part of a message for watchers. What is long exists once, however many are told: thousands may
// watch the same large key.
struct ToldBytes {
  std::string own;
  state::SharedBody shared = {};  // instead, once `share` was called

  // `make`: of bytes something that can be shared.
  template <class Make>
  void share(const Make& make) {
    if (own.size() >= state::kLongAnswerBytes) shared = make(std::exchange(own, {}));
  }
  [[nodiscard]] std::string_view view() const { return shared ? shared->bytes() : own; }
  [[nodiscard]] size_t size() const { return view().size(); }
  void append_to(ClientBytes& message) const {
    if (shared) {
      message.add(shared);
    } else {
      message.own += own;
    }
  }
};

struct EtcdEvent {
  Zxid zxid;
  std::string key;
  bool is_deletion = false;
  bool is_new = false;  // there was no such key before
  ToldBytes bytes;      // a serialized etcd::Event
  // What it has besides for those who ask for `prev_kv`; empty: there was no such key.
  ToldBytes past = {};
  Zxid past_zxid = {};  // the revision of that previous value
  // Who may see it; null: everybody. The ACL is borrowed until the history takes the event.
  const state::Acl* acl = nullptr;
};

[[nodiscard]] size_t memory_of_acl(const state::Acl& acl);

// That this key got the value that it has now; or, without a znode, that it was deleted.
[[nodiscard]] EtcdEvent event_of(const state::State& state, Zxid zxid, std::string key,
                                 state::NodeSlot slot);
// What an entry that has just been evaluated has done to a key.
[[nodiscard]] EtcdEvent event_of(const state::State& state, const state::Effects& effects,
                                 state::KeyChange&& change);

class EtcdHistory {
 public:
  EtcdHistory() = default;
  EtcdHistory(const EtcdHistory&) = delete;
  EtcdHistory& operator=(const EtcdHistory&) = delete;

  void set_limit(size_t bytes) {
    limit_bytes_ = bytes;
    while (bytes_ > limit_bytes_) forget_oldest();
  }
  // It knows all that happens from here on.
  void begin(Zxid changed) {
    events_.clear();
    acls_.clear();
    bytes_ = shared_bytes_ = 0;
    begin_ = changed;
  }
  void add(EtcdEvent&& event) {
    if (event.zxid <= begin_) return;  // its entry did not fit
    if (event.acl != nullptr) event.acl = &acquire(*event.acl);
    bytes_ += size_of(event);
    shared_bytes_ += shared_size_of(event);
    events_.push_back(std::move(event));
    while (bytes_ > limit_bytes_) forget_oldest();
  }

  // False if the entry is too large to be remembered, or likely to be.
  [[nodiscard]] static bool can_hold(const state::Effects& effects) {
    return effects.has_whole_past() &&
           effects.events.size() / 2 * sizeof(EtcdEvent) <= limits::kEtcdHistoryBytes;
  }

  // It has all events after this one.
  [[nodiscard]] Zxid after() const { return begin_; }
  // From the first one behind this revision on, in ascending order.
  using Iterator = std::deque<EtcdEvent>::const_iterator;
  [[nodiscard]] Iterator first_after(Zxid revision) const;
  [[nodiscard]] Iterator end() const { return events_.end(); }
  // Tells a listing at an old revision what has changed since then, and after `known`.
  void recall(state::EtcdListing& listing, const state::EtcdReader& reader, Zxid known = {}) const;
  // Allocated for the events, approximately; at most kEtcdHistoryBytes.
  [[nodiscard]] size_t memory_bytes() const { return bytes_; }
  // Of their bytes, those that can be shared.
  [[nodiscard]] size_t shared_bytes() const { return shared_bytes_; }

 private:
  [[nodiscard]] static size_t size_of(const EtcdEvent& event) {
    return sizeof event + event.key.size() + event.bytes.size() + event.past.size();
  }
  [[nodiscard]] static size_t shared_size_of(const EtcdEvent& event) {
    return (event.bytes.shared ? event.bytes.size() : 0) +
           (event.past.shared ? event.past.size() : 0);
  }
  // Events with equal ACLs share one copy, which counts against the limit.
  [[nodiscard]] const state::Acl& acquire(const state::Acl& acl);
  void release(const state::Acl& acl);
  // With all others of its entry.
  void forget_oldest() {
    begin_ = events_.front().zxid;
    while (!events_.empty() && events_.front().zxid == begin_) {
      bytes_ -= size_of(events_.front());
      shared_bytes_ -= shared_size_of(events_.front());
      if (events_.front().acl != nullptr) release(*events_.front().acl);
      events_.pop_front();
    }
  }

  std::deque<EtcdEvent> events_;
  std::map<state::Acl, size_t> acls_;  // with the number of their events
  size_t limit_bytes_ = limits::kEtcdHistoryBytes;
  size_t bytes_ = 0;
  size_t shared_bytes_ = 0;
  Zxid begin_;
};

}  // namespace topod::replica
