// A majority of the voters is gone for good, and an operator lets one of those that are left go on
// alone. Nobody can know what the lost ones had acknowledged besides; so he decides. For servers
// that are stopped; both functions read the whole tree.
#pragma once

#include <string>

#include "proto/error.h"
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

// All that its log holds counts as committed. The directory gets a new identity in an ensemble of
// its own, in which this server is the only voter: whoever comes back from the old one is told so,
// and serves no more. What was there moves into damaged-<n>/, whose path is returned. If it fails
// before that, nothing has changed. `epochs_left_out`: see storage::Amendment.
[[nodiscard]] Result<std::string> go_on_alone(const std::string& data_dir, uint32_t epochs_left_out,
                                              int64_t wall_ms, system::Entropy& entropy);

}  // namespace topod::recovery
