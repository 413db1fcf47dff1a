// Rebuilds the last state of a ZooKeeper server from its files alone, as it would itself at its
// next start, but never from what only looks like a state: each change that was acknowledged is in
// it, or it is said what is missing. Reads only; needs memory for the whole tree. One thread.
#pragma once

#include <cstdint>
#include <string>

#include "proto/base/error.h"
#include "proto/ids.h"
#include "tools/zookeeper/rebuilt_tree.h"
#include "tools/zookeeper/replay.h"

namespace topod::zookeeper {

struct Source {
  std::string data_dir;  // or a single snapshot
  std::string log_dir;   // its dataLogDir; empty: it has none
  // Also if something is missing, with what can be had: all that came before it, or as a last
  // resort a snapshot without the changes that were made while it was written.
  bool without_lost = false;
  // The server still writes these files. Its newest snapshot may be unfinished, or ahead of the
  // log, because a follower applies a commit before its own log has it. Neither is a loss.
  bool is_running = false;
};

struct Rebuilt {
  RebuiltTree tree;
  // This is the zxid of the last change, or the start of the server's current epoch if that is
  // later. Among the servers of an ensemble, the highest one marks the newest state.
  Zxid zxid;
  int64_t time_ms = 0;  // of the last transaction in the log; 0: there was none
  // Acknowledged writes may be missing: there is no log, or damaged files were left out.
  bool may_lack_writes = false;
  std::string snapshot;  // from which it was rebuilt; empty: from the log alone
};

// kMissing: there is nothing of ZooKeeper's. kDamaged: something is lost; what, where, and
// with which option of topoctl it is left out.
[[nodiscard]] Result<Rebuilt> rebuild(const Source& source, const Report& report);

}  // namespace topod::zookeeper
