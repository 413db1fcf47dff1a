#include "server/replica/zk/long_requests.h"

#include "proto/requests.h"

namespace topod::replica {

namespace {

// The length of what a read shows of one znode, roughly.
size_t length_of(const state::Tree& tree, OpCode op, NullableBytes path) {
  constexpr size_t kNameBytes = 64;  // of a child
  const state::NodeSlot slot = path ? tree.find(*path) : state::kNoNode;
  if (slot == state::kNoNode) return 0;
  return op == OpCode::kGetData ? tree.data_length(slot) : tree.child_count(slot) * kNameBytes;
}

}  // namespace

bool is_long(const state::Tree& tree, OpCode op, std::string_view body, size_t bytes) {
  switch (op) {
    case OpCode::kGetEphemerals: return true;
    case OpCode::kSetWatches:
    case OpCode::kSetWatches2: return is_long_set_watches(op, body);
    case OpCode::kGetData:
    case OpCode::kGetChildren:
    case OpCode::kGetChildren2: return length_of(tree, op, JuteReader(body).read_string()) > bytes;
    case OpCode::kMultiRead: break;
    default: return false;
  }
  size_t length = 0;
  all_operations(op, body, [&](Operation part, const auto& record) {
    length += length_of(tree, part.op, path_in(record));
    return length <= bytes;
  });
  return length > bytes;
}

}  // namespace topod::replica
