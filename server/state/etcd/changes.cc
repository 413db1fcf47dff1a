#include "server/state/etcd/changes.h"

#include <algorithm>
#include <string_view>
#include <tuple>
#include <utility>

#include "server/state/etcd/keys.h"

namespace topod::state {

namespace {

// What an entry has done to one path, however often.
struct PathChange {
  std::string_view path;
  const TreeEvent* first;
  const TreeEvent* last;
  const TreeEvent* place;  // the last one that was about it as a key, if there is any
};

std::vector<PathChange> path_changes(const Effects& effects) {
  std::vector<PathChange> changes;
  changes.reserve(effects.events.size());
  for (const TreeEvent& event : effects.events) {
    if (event.type == EventType::kNodeChildrenChanged) continue;
    changes.push_back({effects.path_of(event), &event, &event, &event});
  }
  if (changes.size() < 2) return changes;
  // Equal paths come together. Most differ in their lengths.
  std::sort(changes.begin(), changes.end(), [](const PathChange& a, const PathChange& b) {
    return std::tuple(a.path.size(), a.path, a.first) < std::tuple(b.path.size(), b.path, b.first);
  });
  auto kept = changes.begin();
  for (auto next = kept + 1; next != changes.end(); ++next) {
    if (next->path != kept->path) {
      *++kept = *next;
      continue;
    }
    kept->last = next->last;
    // What goes on as a directory, or begins as one, is told of when it is a key.
    if (next->place->had_data || !kept->place->had_data) kept->place = next->place;
  }
  changes.erase(kept + 1, changes.end());
  std::sort(changes.begin(), changes.end(),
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

std::vector<KeyChange> key_changes(const State& state, const Effects& effects) {
  std::vector<KeyChange> changes;
  for (const auto& [path, first, last, place] : path_changes(effects)) {
    if (is_hidden(path)) continue;
    const NodeSlot slot = last->type == EventType::kNodeDeleted ? kNoNode : state.tree.find(path);
    const bool is_put = slot != kNoNode && state.tree.data(slot).has_value();
    if (!is_put && !first->had_data) continue;
    const SessionId lease = was_lease(state, effects, last->owner) ? last->owner : SessionId{};
    std::string key =
        is_put ? key_of(state, slot, path)
               : shown_key(state, last->owner == SessionId{} ? std::string(path)
                                                             : key_of_ephemeral(path, lease));
    if (key.empty()) continue;
    changes.push_back(
        {std::move(key), is_put ? slot : kNoNode, !first->had_data, first->past, last->acl});
  }
  // A lease takes its keys along in their order.
  if (effects.closed_session != SessionId{}) {
    std::sort(changes.begin(), changes.end(),
              [](const KeyChange& a, const KeyChange& b) { return a.key < b.key; });
  }
  return changes;
}

}  // namespace topod::state
