// Reads a snapshot of ZooKeeper:
//
//   "ZKSN", int 2, long -1
//   sessions    int count; each: long id, int timeout ms
//   lists       int count; each: long number, access control list
//   znodes      each: path, data, long number of its list, Stat; parents first; then the path "/"
//   seal        long Adler-32 of all bytes before it, string "/"
//   from 3.6    long zxid, int 2, long digest; a seal       } each of them may be
//   from 3.9    long last zxid; a seal                      } missing
//
// One thread.
#pragma once

#include <memory>
#include <string_view>

#include "proto/base/error.h"
#include "proto/ids.h"
#include "tools/zookeeper/rebuilt_tree.h"
#include "tools/zookeeper/streams.h"

namespace topod::zookeeper {

inline constexpr std::string_view kSnapshotBeginning("ZKSN\0\0\0\2\xff\xff\xff\xff\xff\xff\xff\xff",
                                                     16);
inline constexpr std::string_view kEndOfNodes = "/";

// Adds it to an empty tree. The last change of which it shows anything: the tree is complete when
// the log has got there. kDamaged: what, and at which byte; then the tree is of no use.
[[nodiscard]] Result<Zxid> read_snapshot(std::unique_ptr<ByteStream> bytes, RebuiltTree& tree);

}  // namespace topod::zookeeper
