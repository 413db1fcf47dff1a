// Whom a server should be linked with, and where they are. Pure; one thread.
#pragma once

#include <set>
#include <vector>

#include "server/replica/replica.h"
#include "server/state/configuration.h"
#include "server/zab/membership.h"

namespace topod::replica {

// The members of every configuration in force, then those that linked peers tell, and last those of
// this server's file, whose lines may lead to an ensemble that has gone on without it. One may come
// several times, with other addresses.
[[nodiscard]] std::vector<state::ConfiguredMember> known_members(
    const Replica& replica, const std::vector<state::ConfiguredMember>& file);

// Returns whether this server follows a leader and has not yet applied the history that it missed.
// That history has configurations whose members may be long gone, so the links stay as they are.
[[nodiscard]] bool is_catching_up(const Replica& replica);

// Servers that have left the ensemble, and are not dialed though a file or a peer still names them.
// The set is empty while this server misses a leader, because its own members may be outdated. It
// is also empty if half of the voters of the file have left and `begins_empty` is set: with empty
// disks they could found another ensemble, unless a member calls them.
[[nodiscard]] std::set<ServerId> departed_servers(const Replica& replica,
                                                  const std::vector<state::ConfiguredMember>& file,
                                                  bool begins_empty);

}  // namespace topod::replica
