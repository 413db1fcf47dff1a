// The record of which observers are standbys (roles.h), and changes of members that keep it.
// One thread.
//
// Server lines have ZooKeeper's format, which cannot say this. So /zookeeper/standby lists them,
// each with the version of the configuration for which it was added:
//
//   standby
//   4 4294967312
//
// The record and the configuration cannot change together. A server is therefore added before the
// configuration changes and removed afterwards, and an entry counts only for an observer.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/cli/target.h"
#include "tools/ctl/members/change.h"
#include "tools/ctl/members/roles.h"

namespace topod::ctl {

// The ensemble has been changed by `invite` or `leave`, and so has its voters chosen for it.
[[nodiscard]] Result<bool> has_standby_record(Znodes& znodes);

// The rest needs a session of the super user.
[[nodiscard]] Result<Roster> read_roster(Znodes& znodes, state::Configuration present);
// Before `wanted` is asked for. Creates the record if there is none.
[[nodiscard]] Result<void> record_standby(Znodes& znodes, const Roster& present,
                                          const Roster& wanted);
// After `wanted` has been agreed.
[[nodiscard]] Result<void> prune_standby(Znodes& znodes, const Roster& present,
                                         const Roster& wanted);

// As `wanted_members`. Adding servers also promotes standbys; removing them promotes or demotes.
[[nodiscard]] Result<Roster> wanted_roster(const Target& target, Znodes& znodes,
                                           const Roster& present, MemberAction action,
                                           const std::vector<std::string>& words);

}  // namespace topod::ctl
