// What an entry has done to keys, where its events tell what it has done to znodes. Pure.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "proto/ids.h"
#include "server/state/evaluate.h"
#include "server/state/state.h"

namespace topod::state {

struct KeyChange {
  std::string key;
  NodeSlot slot = kNoNode;  // none: it is deleted
  bool is_new = false;      // there was no such key before
  uint32_t past = 0;        // as in a TreeEvent
  AclId acl;
};

// Calls `visit` once for each key that the entry has changed which has just been evaluated, until
// it returns false. Without `splits_locks`, two lock keys that had the same path count as one key,
// as they do in the list of deletions below kLockNamesLevel.
void for_each_key_change(const State& state, const Effects& effects,
                         const std::function<bool(KeyChange&&)>& visit, bool splits_locks = true);
// Whether the entry has ended a ZooKeeper session, or a lease that had a lock key. Clients let
// other leases expire on purpose, to delete their keys or after they have released their locks.
[[nodiscard]] bool ends_session_or_lock(const Effects& effects);
// Brings some of these changes, in the order of their visits, into the order of etcd's events.
void sort_key_changes(const State& state, const Effects& effects, std::vector<KeyChange>& changes);

}  // namespace topod::state
