#include "server/replica/memory_needs.h"

#include <algorithm>

#include "proto/jute.h"
#include "proto/records.h"
#include "server/state/etcd/keys.h"

namespace topod::replica {

namespace {

using zab::MemoryNeed;

// An ephemeral znode or leased key may use the reserve if it has at most so much data, and at most
// so much again in its path and ACL.
constexpr size_t kSmallEphemeralBytes = 1'024;
// The limit on outstanding requests already bounds keys with up to so many components.
constexpr size_t kOrdinaryKeyDepth = 8;
// A directory takes this much in the tree and in the next checkpoint.
constexpr size_t kNewDirectoryBytes = 512;

MemoryNeed need_of_ephemeral(size_t data_bytes, size_t other_bytes) {
  return std::max(data_bytes, other_bytes) <= kSmallEphemeralBytes ? MemoryNeed::kReserve
                                                                   : MemoryNeed::kRoom;
}

// Reads one operation, unless it needs room anyway.
MemoryNeed need_of_operation(const state::Tree& tree, OpCode op, JuteReader& in) {
  switch (op) {
    case OpCode::kDelete:
    case OpCode::kCheck: PathVersionRequest().read(in); return MemoryNeed::kNothing;
    case OpCode::kSetData: {
      SetDataRequest request;
      request.read(in);
      if (!in.ok() || !request.path) return MemoryNeed::kRoom;
      const state::NodeSlot slot = tree.find(*request.path);
      const bool fits = slot != state::kNoNode &&
                        request.data.value_or(std::string_view{}).size() <= tree.data_length(slot);
      return fits ? MemoryNeed::kNothing : MemoryNeed::kRoom;
    }
    case OpCode::kCreate:
    case OpCode::kCreate2: {
      const size_t before = in.rest().size();
      CreateRequest request;
      request.read(in, false);
      const auto mode = static_cast<CreateMode>(request.flags);
      if (!in.ok() ||
          (mode != CreateMode::kEphemeral && mode != CreateMode::kEphemeralSequential)) {
        return MemoryNeed::kRoom;
      }
      const size_t data_bytes = request.data.value_or(std::string_view{}).size();
      return need_of_ephemeral(data_bytes, before - in.rest().size() - data_bytes);
    }
    default: return MemoryNeed::kRoom;
  }
}

MemoryNeed need_of_put(const state::State& state, const etcd::PutRequest& request) {
  const state::NodeSlot slot = state::find_key(state, request.key());
  if (slot != state::kNoNode && request.value().size() <= state.tree.data_length(slot)) {
    return MemoryNeed::kNothing;
  }
  if (request.lease() == 0) return MemoryNeed::kRoom;
  return need_of_ephemeral(request.value().size(), request.key().size());
}

// Visits the puts of both branches and of nested transactions.
template <class Visit>
void for_each_put(const etcd::TxnRequest& request, const Visit& visit) {
  for (const auto* operations : {&request.success(), &request.failure()}) {
    for (const etcd::RequestOp& operation : *operations) {
      if (operation.has_request_put()) visit(operation.request_put());
      if (operation.has_request_txn()) for_each_put(operation.request_txn(), visit);
    }
  }
}

}  // namespace

MemoryNeed memory_need(const state::Tree& tree, OpCode write, std::string_view body) {
  // An operator must be able to remove the member that has too little memory.
  if (write == OpCode::kCloseSession || write == OpCode::kReconfig) return MemoryNeed::kNothing;
  JuteReader in(body);
  if (write != OpCode::kMulti) return need_of_operation(tree, write, in);
  MemoryNeed need = MemoryNeed::kNothing;
  while (need != MemoryNeed::kRoom) {
    MultiHeader header;
    header.read(in);
    if (!in.ok()) return MemoryNeed::kRoom;
    if (header.done) break;
    need = std::min(need, need_of_operation(tree, static_cast<OpCode>(header.type), in));
  }
  return need;
}

MemoryNeed memory_need(const state::State& state, state::EtcdWrite write,
                       std::string_view message) {
  const auto parses = [&](auto& request) {
    return request.ParseFromArray(message.data(), static_cast<int>(message.size()));
  };
  switch (write) {
    case state::EtcdWrite::kPut: {
      etcd::PutRequest put;
      return parses(put) ? need_of_put(state, put) : MemoryNeed::kRoom;
    }
    case state::EtcdWrite::kTxn: {
      etcd::TxnRequest txn;
      MemoryNeed need = parses(txn) ? MemoryNeed::kNothing : MemoryNeed::kRoom;
      for_each_put(txn, [&](const etcd::PutRequest& put) {
        need = std::min(need, need_of_put(state, put));
      });
      return need;
    }
    case state::EtcdWrite::kLock: return need_of_ephemeral(0, message.size());
    case state::EtcdWrite::kLeaseGrant: return MemoryNeed::kReserve;
    case state::EtcdWrite::kDeleteRange:
    case state::EtcdWrite::kLeaseRevoke: return MemoryNeed::kNothing;
    case state::EtcdWrite::kListDeletions: break;
  }
  return MemoryNeed::kRoom;
}

size_t deep_key_bytes(const etcd::PutRequest& request) {
  const auto depth = static_cast<size_t>(std::ranges::count(request.key(), '/'));
  return (depth - std::min(depth, kOrdinaryKeyDepth)) * kNewDirectoryBytes;
}

size_t deep_key_bytes(const etcd::TxnRequest& request) {
  size_t bytes = 0;
  for_each_put(request, [&](const etcd::PutRequest& put) { bytes += deep_key_bytes(put); });
  return bytes;
}

}  // namespace topod::replica
