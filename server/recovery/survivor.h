// A majority of the voters is gone for good, and an operator lets one of those that are left go on
// alone. Nobody can know what the lost ones had acknowledged besides; so he decides. For servers
// that are stopped; both functions read the whole tree.
#pragma once

#include <string>

#include "proto/base/error.h"
#include "proto/ids.h"
#include "server/state/configuration.h"
#include "server/system/entropy.h"

namespace topod::recovery {

// Of several survivors the one with the greatest epoch goes on, and of these the one with the
// greatest zxid.
struct Survivor {
  ServerId server;
  Epoch epoch;
  Zxid last;                    // in its log
  std::string log_dir;          // perhaps outside the data directory
  state::Configuration agreed;  // the members by then; none at feature level 1
  // The last change of the members may not have been committed.
  bool has_undecided_change = false;
};
[[nodiscard]] Result<Survivor> examine_survivor(const std::string& data_dir);

// Everything in the log counts as committed, and the state is rewound (rewind.h). The directory
// gets a new identity in an ensemble of its own, with this server as the only voter: a member of
// the old ensemble that returns is told so and stops serving. The old data moves into damaged-<n>/,
// whose path is returned. A failure before that move changes nothing.
[[nodiscard]] Result<std::string> force_recovery(const std::string& data_dir, int64_t wall_ms,
                                                 system::Entropy& entropy);

}  // namespace topod::recovery
