#include "server/replica/memory_reserve.h"

#include <algorithm>

namespace topod::replica {

namespace {
// The list of deleted keys is left out, so that releasing a lock returns all that it took.
int64_t bytes_of_client_data(const state::State& state) {
  const state::Tree& tree = state.tree;
  const state::NodeSlot list = tree.by_id(state.deletions);
  const auto deleted = list == state::kNoNode ? state::Tree::Subtree{} : tree.subtree(list);
  const uint64_t items = tree.size() - deleted.znodes + state.sessions.size();
  return static_cast<int64_t>(items * kReserveItemBytes + tree.data_bytes() - deleted.data_bytes +
                              state.acls.memory_bytes());
}
}  // namespace

void MemoryReserve::applied(const state::State& state, zab::MemorySpace space) {
  if (space != zab::MemorySpace::kEnough) {
    const int64_t bytes = bytes_of_client_data(state);
    growth_bytes_ = bytes - state_bytes_.value_or(bytes);
    state_bytes_ = bytes;
  } else {
    state_bytes_.reset();
    held_bytes_.clear();
  }
}

void MemoryReserve::charge(ConnectionId id) {
  const auto held = held_bytes_.find(id);
  if (held != held_bytes_.end()) held->second = std::max<int64_t>(held->second + growth_bytes_, 0);
}

bool MemoryReserve::admits(ConnectionId id, zab::MemorySpace space, zab::MemoryNeed need) const {
  const auto held = held_bytes_.find(id);
  if (need == zab::MemoryNeed::kReserve && held != held_bytes_.end() &&
      static_cast<size_t>(held->second) >= config_.memory.reserve_bytes) {
    need = zab::MemoryNeed::kRoom;
  }
  return zab::admits(space, need);
}

}  // namespace topod::replica
