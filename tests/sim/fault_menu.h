// What goes wrong in a world: families of faults, drawn on or off by the seed. In most worlds half
// of them are off, in some all but a few: some bugs need a fault, others its absence.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "tests/sim/world.h"

namespace topod::sim {

struct FaultMenu {
  bool crashes = false;
  bool power_cuts = false;          // of single machines
  bool blackouts = false;           // of all at once
  bool leader_losses = false;       // and of one who knows what it knew
  bool discovery_crashes = false;   // between a promise and its fulfilment
  bool sync_ambushes = false;       // while somebody is being synchronised
  bool short_epochs = false;        // leaders fall with proposals that nobody else has
  bool lone_leaders = false;        // cut off from all others
  bool late_followers = false;      // on whom alone a quorum hangs
  bool stalled_successors = false;  // whose disks stand still when the leader dies
  bool broken_links = false;        // to a leader whose commits are slow
  bool install_crashes = false;     // while a received tree is taken over
  bool torn_flushes = false;        // power cuts in the middle of long writes
  bool pauses = false;
  bool partitions = false;
  bool one_way_cuts = false;
  bool client_cuts = false;
  bool resets = false;
  bool slow_disks = false;
  bool full_disks = false;
  bool failed_writes = false;
  bool clock_jumps = false;
  bool drifts = false;
  bool clock_stops = false;
  bool crashes_in_start = false;
  bool wipes = false;
  bool rot = false;  // of logs: flipped bits, sectors that cannot be read
  bool client_losses = false;
  bool client_deaths = false;
  bool late_returns = false;            // of clients whose sessions are about to expire
  bool changes = false;                 // of members: machines come and go
  bool copies = false;                  // of a member's machine, once the world has healed
  bool distances = false;               // the members stand in three cells
  bool stars = false;                   // only the links of one member work
  bool all_pauses = false;              // of all members at once
  bool leader_moves = false;            // by an operator
  bool old_members = false;             // some imitate earlier releases
  bool narrow_links = false;            // between all members
  bool large_stalls = false;            // a member's links stall on large messages
  bool damaged_frames = false;          // by a wrong length
  bool disk_stalls = false;             // of all members at once
  bool slow_applies = false;            // some members take long to apply what is committed
  bool slow_members = false;            // the links of one member become narrow during a burst
  bool stops = false;                   // by SIGTERM
  bool failovers = false;               // one fault with known bounds, once the world has healed
  int64_t pause_mean_us = 5 * kSecond;  // between two strikes of one family

  [[nodiscard]] static FaultMenu draw(Random& random);
  // The names of the families, as `describe` prints them.
  [[nodiscard]] static std::vector<std::string> names();
  // `family`: one of these.
  void turn_on(const std::string& family);
  [[nodiscard]] bool is_empty() const;
  [[nodiscard]] std::string describe() const;
};

}  // namespace topod::sim
