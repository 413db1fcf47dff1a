#include "server/replica/etcd/watch_feeds.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "proto/etcd.pb.h"
#include "server/state/etcd/wire.h"

namespace topod::replica {

namespace {
// A response can be cut into fragments only between chunks.
constexpr size_t kFeedChunkBytesMax = size_t{16} * 1024;
// The memory of a chunk without its events.
constexpr size_t kFeedChunkOverheadBytes = 176;
// Waking so many watches is one unit of the work meter.
constexpr size_t kWakesPerUnit = 8;
}  // namespace

void WatchSubject::encode(const EtcdEvent& event, ClientBytes& response) const {
  state::append_length(etcd::WatchResponse::kEventsFieldNumber, size_of(event), response.own);
  event.bytes.append_to(response);
  if (wants_past) event.past.append_to(response);
}

// ---- cursors
// -------------------------------------------------------------------------------------

void WatchFeeds::attach(const EtcdWatchId& id, WatchSubject subject, Cursor& cursor) {
  const auto [bucket, is_new] = by_prefix_.try_emplace(std::string(subject.range.common_prefix()));
  if (is_new) ++prefix_lengths_[bucket->first.size()];
  auto& feeds = subject.range.is_single() ? bucket->second.of_key : bucket->second.of_ranges;
  auto& [shared, feed] = *feeds.try_emplace(std::move(subject)).first;
  feed.subject = &shared;
  feed.cursors.emplace(id, &cursor);
  cursor.feed_ = &feed;
}

void WatchFeeds::detach(const EtcdWatchId& id, Cursor& cursor) {
  suspend(cursor);
  Feed& feed = *std::exchange(cursor.feed_, nullptr);
  feed.cursors.erase(id);
  if (!feed.cursors.empty()) return;
  const auto found = by_prefix_.find(feed.subject->range.common_prefix());
  Bucket& bucket = found->second;
  auto& feeds = feed.subject->range.is_single() ? bucket.of_key : bucket.of_ranges;
  feeds.erase(feeds.find(*feed.subject));
  if (!bucket.of_key.empty() || !bucket.of_ranges.empty()) return;
  const size_t length = found->first.size();
  by_prefix_.erase(found);
  if (--prefix_lengths_.at(length) == 0) prefix_lengths_.erase(length);
}

void WatchFeeds::start(Cursor& cursor) {
  cursor.is_live_ = true;
  ++cursor.feed_->idle;
}

void WatchFeeds::suspend(Cursor& cursor) {
  if (!std::exchange(cursor.is_live_, false)) return;
  if (cursor.next_) {
    --(*cursor.next_)->cursors;
    cursor.next_.reset();
    free_delivered(*cursor.feed_);
  } else {
    --cursor.feed_->idle;
  }
}

void WatchFeeds::advance(Cursor& cursor) {
  Feed& feed = *cursor.feed_;
  auto& next = *cursor.next_;
  --next->cursors;
  if (++next == feed.chunks.end()) {
    cursor.next_.reset();
    ++feed.idle;
  } else {
    ++next->cursors;
  }
  free_delivered(feed);
}

void WatchFeeds::free_delivered(Feed& feed) {
  for (; !feed.chunks.empty() && feed.chunks.front().cursors == 0; feed.chunks.pop_front()) {
    const Chunk& chunk = feed.chunks.front();
    queued_bytes_ -= kFeedChunkOverheadBytes + chunk.events.size();
    memory_bytes_ -= kFeedChunkOverheadBytes + chunk.events.own_size();
  }
}

// ---- events
// --------------------------------------------------------------------------------------

template <class Self, class Visit>
void WatchFeeds::for_each_feed_of(Self& self, std::string_view key, Visit visit) {
  const auto visit_all = [&](auto& feeds) {
    for (auto& [subject, feed] : feeds) {
      self.work_.add(1);
      const bool has_live_cursors = feed.idle > 0 || !feed.chunks.empty();
      if (has_live_cursors && subject.range.contains(key)) visit(feed);
    }
  };
  for (const auto& [length, buckets] : self.prefix_lengths_) {
    if (length > key.size()) return;
    self.work_.add_item(length);
    const auto found = self.by_prefix_.find(key.substr(0, length));
    if (found == self.by_prefix_.end()) continue;
    if (length == key.size()) visit_all(found->second.of_key);
    visit_all(found->second.of_ranges);
  }
}

bool WatchFeeds::is_watched(std::string_view key) const {
  bool is_found = false;
  for_each_feed_of(*this, key, [&](const Feed& /*feed*/) { is_found = true; });
  return is_found;
}

bool WatchFeeds::wants_past_of(std::string_view key) const {
  bool is_wanted = false;
  for_each_feed_of(*this, key, [&](const Feed& feed) { is_wanted |= feed.subject->wants_past; });
  return is_wanted;
}

size_t WatchFeeds::publish(
    const EtcdEvent& event,
    const std::function<void(const EtcdWatchId&, const WatchSubject&)>& wake) {
  size_t longest = 0;
  for_each_feed_of(*this, event.key, [&](Feed& feed) {
    const WatchSubject& subject = *feed.subject;
    if (!subject.passes_filters(event)) return;
    if (!subject.is_observer) {
      append(feed, event);
      longest = std::max<size_t>(longest, feed.end - feed.chunks.front().offset);
    }
    if (feed.idle == 0) return;
    work_.add(feed.cursors.size() / (subject.is_observer ? 1 : kWakesPerUnit));
    for (const auto& [id, cursor] : feed.cursors) {
      if (!cursor->is_live_ || cursor->next_) continue;
      if (!subject.is_observer) {
        cursor->next_ = std::prev(feed.chunks.end());
        ++feed.chunks.back().cursors;
        --feed.idle;
      }
      wake(id, subject);
    }
  });
  return longest;
}

// No cursor advances while an entry is applied, so a chunk of its revision can still grow.
void WatchFeeds::append(Feed& feed, const EtcdEvent& event) {
  auto acl = event.acl == nullptr ? nullptr : share(*event.acl);
  const bool extends =
      !feed.chunks.empty() && feed.chunks.back().zxid == event.zxid &&
      feed.chunks.back().acl == acl &&
      feed.chunks.back().events.size() + feed.subject->size_of(event) <= kFeedChunkBytesMax;
  if (!extends) feed.chunks.push_back({event.zxid, std::move(acl), feed.end});
  Chunk& chunk = feed.chunks.back();
  const size_t overhead = extends ? 0 : kFeedChunkOverheadBytes;
  const size_t size = chunk.events.size();
  const size_t own_size = chunk.events.own_size();
  feed.subject->encode(event, chunk.events);
  ++chunk.count;
  feed.end += overhead + chunk.events.size() - size;
  queued_bytes_ += overhead + chunk.events.size() - size;
  memory_bytes_ += overhead + chunk.events.own_size() - own_size;
  work_.add_item(chunk.events.own_size() - own_size);
}

std::shared_ptr<const state::Acl> WatchFeeds::share(const state::Acl& acl) {
  if (auto last = last_acl_.lock(); last && *last == acl) return last;
  const size_t bytes = memory_of_acl(acl);
  queued_bytes_ += bytes;
  memory_bytes_ += bytes;
  std::shared_ptr<const state::Acl> copy(new state::Acl(acl),
                                         [this, bytes](const state::Acl* unused) {
                                           queued_bytes_ -= bytes;
                                           memory_bytes_ -= bytes;
                                           delete unused;
                                         });
  last_acl_ = copy;
  return copy;
}

}  // namespace topod::replica
