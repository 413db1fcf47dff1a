// Locks and elections as an operator sees them: the holders and waiters of each queue. Only the
// functions that take `Znodes` do I/O.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tools/ctl/base/output.h"
#include "tools/ctl/cli/znodes.h"
#include "tools/ctl/members/owners.h"

namespace topod::ctl {

struct Contender {
  std::string path;
  std::string who;     // user@host, or what a candidate calls itself
  std::string reason;  // of a lock
  int64_t since_ms = 0;
  int64_t session = 0;  // 0 for a permanent key
  int64_t token = 0;    // the znode's czxid
};

struct Queue {
  // The members of a group, such as the instances of a service, do not wait for each other.
  enum class Kind { kLock, kElection, kQueue, kGroup };
  Kind kind = Kind::kQueue;
  std::string path;                // of the queue itself
  std::string named;               // as users know it: the locked directory, the post
  std::vector<Contender> holders;  // more than one if they share it
  std::vector<Contender> waiters;  // the next one first
};
// Scripts know a group as a queue.
[[nodiscard]] const char* name_of(Queue::Kind kind);

// The znodes that may be contenders must have been read with their data.
[[nodiscard]] std::vector<Queue> find_queues(const std::vector<Znode>& znodes);
// A root that does not exist has no queues.
[[nodiscard]] Result<std::vector<Queue>> read_queues(Znodes& znodes, const std::string& root);
// If the directory is "locks" or "leases" of a Curator semaphore, returns the paths of the
// contenders in the other of the two. An unreadable directory counts as unrelated.
[[nodiscard]] Result<std::vector<std::string>> list_rest_of_semaphore(Znodes& znodes,
                                                                      const std::string& directory);

// "vitess@host (SwitchWrites)"
[[nodiscard]] std::string holder_text(const Contender& holder);
// Tells how to break the lock of the first holder. `cell` is empty for the global ensemble.
[[nodiscard]] std::string how_to_break(const Queue& queue, const std::string& cell);

// The queues of one ensemble, and their owners.
struct OwnedQueues {
  std::string cell;
  std::vector<Queue> queues;
  Owners owners;
};
void print_queues(Output& out, const std::vector<OwnedQueues>& ensembles, int64_t now_ms);

}  // namespace topod::ctl
