// Archives a member's log and replays it as `topoctl --at` does, both with the production code. A
// replay to a random zxid may fail, but otherwise it must give the digest that the members had
// then, and never an entry that is truncated later.
//
// This only reads the member, and has its own disk and random numbers, so no trace depends on it.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "storage/archive.h"
#include "storage/wal/log.h"
#include "tests/sim/history.h"
#include "tests/sim/random.h"
#include "tests/unit/storage/simulated_file.h"

namespace topod::sim {

class Replays {
 public:
  struct Server {
    const storage::Log& log;
    const storage::Store& store;
    Zxid applied;
    uint64_t life = 0;  // of the process
  };

  Replays(History& history, const storage::LogIdentity& identity, uint64_t seed);

  [[nodiscard]] bool is_of(const storage::LogIdentity& identity) const {
    return identity == identity_;
  }
  // To be called after each turn. Returns what is wrong, or nothing.
  [[nodiscard]] std::string step(const Server& server, int64_t now_ms);

 private:
  [[nodiscard]] std::string replay(const Server& server, Zxid target);

  History& history_;
  storage::LogIdentity identity_;
  Random random_;
  storage::SimulatedFileSystem disk_;
  std::optional<storage::Archive> archive_;
  uint64_t life_ = 0;
  std::string archived_tree_;
  Zxid gap_end_;  // The first base after the last snapshot transfer is not above this zxid.
  int64_t archive_due_ms_ = 0;
  int64_t replay_due_ms_ = 0;
  // An entry can be committed before any member has applied it.
  std::map<Zxid, state::Digest> unchecked_;
};

}  // namespace topod::sim
