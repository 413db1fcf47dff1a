// What an entry has done to keys, where its events tell what it has done to znodes. Pure.
#pragma once

#include <cstdint>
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

// Of the entry that has just been evaluated: one for each key, in the order of etcd's events.
[[nodiscard]] std::vector<KeyChange> key_changes(const State& state, const Effects& effects);

}  // namespace topod::state
