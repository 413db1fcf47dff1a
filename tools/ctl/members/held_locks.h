// The Vitess locks that stopping a member puts at risk. Vitess's zk2 plug-in abandons its session
// at a disconnect, and continues as if it held its locks. Other clients and `topoctl proxy` keep
// their sessions, so a lock is no reason to refuse a stop.
#pragma once

#include <map>
#include <set>
#include <string>

#include "tools/ctl/reports/servers.h"

namespace topod::ctl {

// Returns the locks that ZooKeeper clients of these members hold, with the address of each holder.
// A failure to check them is only a warning.
[[nodiscard]] std::map<std::string, std::string> locks_held_on(
    const Target& target, const std::set<uint32_t>& ids, const Servers& servers,
    const std::vector<MemberReport>& reports);

}  // namespace topod::ctl
