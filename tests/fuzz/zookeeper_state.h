// What fuzzers of ZooKeeper's files do with a tree that they have read: whatever it holds, topod
// can serve it.
#pragma once

#include <string>
#include <utility>

#include "proto/base/check.h"
#include "server/recovery/state_rows.h"
#include "tools/zookeeper/conversion.h"

namespace topod::zookeeper {

// Row by row, as a server reads its stored tree.
inline state::State reloaded(const state::State& state) {
  state::State loaded;
  std::string why;
  state.acls.for_each([&](AclId id, const state::Acl& acl) { loaded.load_acl(id, acl); });
  for (uint64_t id = 1; id < state.tree.next_node_id(); ++id) {
    const state::NodeSlot slot = state.tree.by_id(NodeId(id));
    if (slot == state::kNoNode) continue;
    CHECK(recovery::load_row(loaded, recovery::row_of(state.tree, slot), why));
  }
  for (const auto& [id, session] : state.sessions) {
    recovery::load_row(loaded, recovery::row_of(session));
  }
  CHECK(loaded.finish_loading(state.applied, state.tree.next_node_id(), state.acls.counter(),
                              state.feature_level, why));
  return loaded;
}

inline void check_tree(RebuiltTree tree, Zxid zxid) {
  Rebuilt rebuilt;
  rebuilt.tree = std::move(tree);
  rebuilt.zxid = zxid;
  const auto state = convert(std::move(rebuilt), [](const std::string&) {});
  CHECK(state.has_value() == (zxid > Zxid{}));
  if (state) CHECK(reloaded(*state).digest == state->digest);
}

}  // namespace topod::zookeeper
