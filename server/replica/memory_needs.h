// How much memory a write may need, judged before it is proposed. Evaluation never looks at memory.
// Pure functions.
#pragma once

#include <cstddef>
#include <string_view>

#include "proto/codes.h"
#include "proto/etcd.pb.h"
#include "server/replica/config.h"
#include "server/state/etcd/requests.h"
#include "server/state/state.h"
#include "server/zab/memory_space.h"

namespace topod::replica {

// A write of ZooKeeper's protocol. One that cannot be decoded needs room.
[[nodiscard]] zab::MemoryNeed memory_need(const state::Tree& tree, OpCode write,
                                          std::string_view body, bool is_super);
// The same for etcd's API.
[[nodiscard]] zab::MemoryNeed memory_need(const state::State& state, state::EtcdWrite write,
                                          std::string_view message, bool is_super);

// The most that one etcd request may take to delete keys. Deleting a prefix is how an operator
// recovers from the memory limit, so this includes what the program leaves of its own share.
[[nodiscard]] size_t deletion_memory(const MemoryAllowance& memory);

// A key creates a znode for each of its components, so a short request may need much memory.
// Returns the most that the components of unusually deep keys need.
[[nodiscard]] size_t deep_key_bytes(const etcd::PutRequest& request);
[[nodiscard]] size_t deep_key_bytes(const etcd::TxnRequest& request);

}  // namespace topod::replica
