// Recovery after a majority of the voters is lost permanently: an operator makes one surviving
// server continue alone. The lost servers may have acknowledged writes that no survivor has, so
// only an operator can decide this. The server must be stopped. Both functions read the whole tree.
#pragma once

#include <string>

#include "proto/base/error.h"
#include "proto/ids.h"
#include "server/state/configuration.h"
#include "server/system/entropy.h"

namespace topod::recovery {

// The data with which a survivor would continue. Choose the survivor with the highest epoch, and
// among those the one with the highest zxid.
struct ForcedRecovery {
  ServerId server;
  Epoch epoch;
  Zxid last;                    // in its log
  std::string log_dir;          // perhaps outside the data directory
  state::Configuration agreed;  // the members by then; none at feature level 1
  // The last change of the members may not have been committed.
  bool has_undecided_change = false;
};
[[nodiscard]] Result<ForcedRecovery> plan_forced_recovery(const std::string& data_dir);

// Everything in the log counts as committed, and the state is rewound (rewind.h). The directory
// gets a new identity in an ensemble of its own, with this server as the only voter: a member of
// the old ensemble that returns is told so and stops serving. The old data moves into damaged-<n>/,
// whose path is returned. A failure before that move changes nothing.
[[nodiscard]] Result<std::string> force_recovery(const std::string& data_dir, int64_t wall_ms,
                                                 system::Entropy& entropy);

}  // namespace topod::recovery
