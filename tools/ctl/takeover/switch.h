// `takeover start`: waits at the barrier, stops ZooKeeper, converts its files and starts topod. If
// topod does not serve in time, the machine returns to ZooKeeper.
#pragma once

#include <optional>

#include "tools/ctl/takeover/machine.h"

namespace topod::ctl::takeover {

struct Switched {
  config::Config settings;
  // Neither product served on this machine for this long. It is empty if topod ran already.
  std::optional<Clock::duration> pause;
};

// Continues from any phase. `patience` limits the wait for the other voters.
[[nodiscard]] Result<Switched> switch_to_topod(const Machine& machine, Clock::duration patience);

}  // namespace topod::ctl::takeover
