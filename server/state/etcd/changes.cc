#include "server/state/etcd/changes.h"

#include <xxhash.h>

#include <algorithm>
#include <bit>
#include <string_view>
#include <utility>

#include "server/state/etcd/keys.h"
#include "server/state/path.h"

namespace topod::state {

namespace {

// What an entry has done to one path, however often: positions in its events.
struct PathChange {
  uint32_t first;
  uint32_t last;
  uint32_t place;  // the last one that was about it as a key, if there is any
};

std::vector<PathChange> path_changes(const State& state, const Effects& effects,
                                     bool splits_locks) {
  const std::vector<TreeEvent>& events = effects.events;
  const auto is_change = [](const TreeEvent& one) {
    return one.type != EventType::kNodeChildrenChanged;
  };
  const auto count = static_cast<size_t>(std::count_if(events.begin(), events.end(), is_change));
  std::vector<PathChange> changes;
  changes.reserve(count);
  // A hash table by path, with linear probing. An entry may change a million paths, and nodes would
  // take several times the memory.
  struct Bucket {
    uint32_t hash;
    uint32_t change;  // the position behind it; 0: the bucket is free
  };
  std::vector<Bucket> buckets(count < 2 ? 0 : std::bit_ceil(count + count / 2));
  const auto find_bucket = [&](std::string_view path) -> Bucket& {
    const auto hash = static_cast<uint32_t>(XXH3_64bits(path.data(), path.size()));
    for (size_t at = hash;; ++at) {
      Bucket& bucket = buckets[at & (buckets.size() - 1)];
      if (bucket.change == 0) bucket.hash = hash;
      if (bucket.change == 0 ||
          (bucket.hash == hash &&
           effects.path_of(events[changes[bucket.change - 1].first]) == path)) {
        return bucket;
      }
    }
  };
  for (uint32_t i = 0; i < events.size(); ++i) {
    if (!is_change(events[i])) continue;
    state.work.add(1);
    Bucket only{};
    Bucket& bucket = buckets.empty() ? only : find_bucket(effects.path_of(events[i]));
    // A queue that is emptied and created again gives the same path to another lock key.
    const auto is_reused = [&] {
      return splits_locks &&
             events[changes[bucket.change - 1].last].type == EventType::kNodeDeleted &&
             is_lock_path(effects.path_of(events[i]));
    };
    if (bucket.change == 0 || is_reused()) {
      changes.push_back({i, i, i});
      bucket.change = static_cast<uint32_t>(changes.size());
      continue;
    }
    PathChange& change = changes[bucket.change - 1];
    change.last = i;
    // What goes on as a directory, or begins as one, is told of when it is a key.
    if (events[i].had_data || !events[change.place].had_data) change.place = i;
  }
  metered_sort(state.work, changes,
               [](const PathChange& a, const PathChange& b) { return a.place < b.place; });
  return changes;
}

bool was_lease(const State& state, const Effects& effects, SessionId owner) {
  if (owner == SessionId{}) return false;
  if (owner == effects.closed_session) return is_lease(effects.closed_attachment);
  const Session* const session = state.sessions.find(owner);
  return session != nullptr && is_lease(*session);
}

}  // namespace

void for_each_key_change(const State& state, const Effects& effects,
                         const std::function<bool(KeyChange&&)>& visit, bool splits_locks) {
  for (const PathChange& change : path_changes(state, effects, splits_locks)) {
    state.work.add(1);
    const TreeEvent* const first = &effects.events[change.first];
    const TreeEvent* const last = &effects.events[change.last];
    const std::string_view path = effects.path_of(*first);
    // Looking up each new directory above a deep key would take quadratic time.
    if (is_hidden(path) || (first == last && first->is_directory)) continue;
    const NodeSlot slot = last->type == EventType::kNodeDeleted ? kNoNode : state.tree.find(path);
    const bool is_put = slot != kNoNode && state.tree.data(slot).has_value();
    if (!is_put && !first->had_data) continue;
    const SessionId lease = was_lease(state, effects, last->owner) ? last->owner : SessionId{};
    const auto spelling = static_cast<LockSpelling>(last->lock_spelling);
    std::string key = is_put ? key_of(state, slot, path)
                             : shown_key(state, last->owner == SessionId{}
                                                    ? std::string(path)
                                                    : key_of_ephemeral(path, lease, spelling));
    if (key.empty()) continue;
    if (!visit({std::move(key), is_put ? slot : kNoNode, !first->had_data, first->past, last->acl}))
      return;
  }
}

bool ends_session_or_lock(const Effects& effects) {
  const SessionId id = effects.closed_session;
  if (id == SessionId{}) return false;
  if (!is_lease(effects.closed_attachment)) return true;
  // etcd's recipes name a key for its lease in hexadecimal, in any directory.
  const std::string name = lock_name(id, LockSpelling::kHex);
  return std::ranges::any_of(effects.events, [&](const TreeEvent& event) {
    const std::string_view path = effects.path_of(event);
    return event.owner == id && (is_lock_path(path) || last_component(path) == name);
  });
}

// A lease takes its keys along in their order.
void sort_key_changes(const State& state, const Effects& effects, std::vector<KeyChange>& changes) {
  if (effects.closed_session == SessionId{}) return;
  metered_sort(state.work, changes,
               [](const KeyChange& a, const KeyChange& b) { return a.key < b.key; });
}

}  // namespace topod::state
