// What the records of ZooKeeper's log mean: each is the result of a request, and is applied to the
// tree as it is. One thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string_view>

#include "proto/base/error.h"
#include "proto/ids.h"
#include "tools/zookeeper/rebuilt_tree.h"

namespace topod::zookeeper {

inline constexpr size_t kTransactionHeaderBytes = 32;

struct TransactionHeader {
  int64_t session = 0;
  Zxid zxid;
  int64_t time_ms = 0;
  int32_t type = 0;
};
// `record`: at least kTransactionHeaderBytes long.
[[nodiscard]] TransactionHeader read_header(std::string_view record);
[[nodiscard]] bool is_known(int32_t type);

// Returns the digest of the tree after it, as ZooKeeper 3.6 and later log it. kDamaged: it cannot
// be understood; the tree may have some of its changes.
[[nodiscard]] Result<std::optional<uint64_t>> apply_transaction(std::string_view record,
                                                                RebuiltTree& tree);

}  // namespace topod::zookeeper
