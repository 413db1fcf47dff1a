#include "server/state/etcd_changes.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

#include "server/state/etcd_keys.h"

namespace topod::state {

namespace {

// What an entry has done to one path, however often.
struct PathChange {
  std::string_view path;
  bool had_data = false;  // before
  uint32_t past = 0;      // likewise
  size_t place = 0;       // among all events: the last one that was about it as a key
  bool was_key = false;   // by then
  SessionId owner = {};   // if it was ephemeral and is gone
  AclId acl = {};
};

std::vector<PathChange> path_changes(const Effects& effects) {
  std::map<std::string_view, PathChange> by_path;
  for (size_t i = 0; i < effects.events.size(); ++i) {
    const TreeEvent& event = effects.events[i];
    if (event.type == EventType::kNodeChildrenChanged) continue;
    const std::string_view path = effects.path_of(event);
    const auto [found, is_first] = by_path.try_emplace(path);
    PathChange& change = found->second;
    if (is_first) change = {.path = path, .had_data = event.had_data, .past = event.past};
    // What goes on as a directory, or begins as one, is told of when it is a key.
    if (event.had_data || !change.was_key) change.place = i;
    change.was_key = change.was_key || event.had_data;
    change.owner = event.owner;
    change.acl = event.acl;
  }
  std::vector<PathChange> changes;
  for (const auto& [path, change] : by_path) changes.push_back(change);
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
  for (const PathChange& change : path_changes(effects)) {
    const std::string_view path = change.path;
    if (is_hidden(path)) continue;
    const NodeSlot slot = state.tree.find(path);
    const bool is_put = slot != kNoNode && state.tree.data(slot).has_value();
    if (!is_put && !change.had_data) continue;
    const SessionId lease = was_lease(state, effects, change.owner) ? change.owner : SessionId{};
    std::string key =
        is_put ? key_of(state, slot, path)
               : shown_key(state, change.owner == SessionId{} ? std::string(path)
                                                              : key_of_ephemeral(path, lease));
    if (key.empty()) continue;
    changes.push_back(
        {std::move(key), is_put ? slot : kNoNode, !change.had_data, change.past, change.acl});
  }
  // A lease takes its keys along in their order.
  if (effects.closed_session != SessionId{}) {
    std::sort(changes.begin(), changes.end(),
              [](const KeyChange& a, const KeyChange& b) { return a.key < b.key; });
  }
  return changes;
}

}  // namespace topod::state
