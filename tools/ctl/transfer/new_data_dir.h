// Makes the data directory of a server that goes on from a tree that others had: from a backup, or
// from what ZooKeeper has left. One thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "server/state/state.h"
#include "tools/ctl/base/result.h"

namespace topod::ctl {

struct RestoreTarget {
  std::string data_dir;               // must hold no data; `myid` and the like may be there
  std::string log_dir;                // dataLogDir of the configuration, if it has one
  std::optional<uint32_t> server_id;  // none: as `myid` says, or `default_id`
  uint32_t default_id = 1;
  uint64_t takeover = 0;  // The attempt of `topoctl takeover` that converts the state has this id.
};

// Creates the data directory of a single server, or of one voter of an ensemble that bootstraps
// when all its voters start with the same state. The first leader skips `skipped_epochs`. A failure
// leaves only `myid` and what was there before.
[[nodiscard]] Result<void> make_data_dir(RestoreTarget target, const state::State& state,
                                         uint32_t skipped_epochs);

// Returns the id in the file `myid` of this directory, if that file exists.
[[nodiscard]] Result<std::optional<uint32_t>> read_my_id(const std::string& directory);

// recovery::epochs_for_age of a state from this time (ms since 1970); 0 means the time is unknown.
[[nodiscard]] uint32_t epochs_since(int64_t time_ms);

}  // namespace topod::ctl
