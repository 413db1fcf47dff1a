// What doctor can find out only on a member's own machine: from its files, log, processes and
// addresses, and the znodes that only the superuser may read. Blocking; one thread.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/base/finding.h"
#include "tools/ctl/cli/target.h"
#include "tools/ctl/reports/fetch.h"

namespace topod::ctl {

// Returns the last lines that a service has logged, without those that systemd writes about it.
[[nodiscard]] std::string end_of_journal(const std::string& unit, int lines);

// Adds what the machine shows to the report of its server.
void examine_machine(const LocalServer& local, const Asking& asking, MemberReport& report);

// A rekey that waits for members, or whose old CA is still trusted.
[[nodiscard]] std::vector<Finding> unfinished_rekey(const Target& target, const LocalServer& local,
                                                    const MemberReport& report);

// Reports the clients whose certificates expire soon: those that connected clients present, and on
// a member's machine also the newest ones in the client list.
[[nodiscard]] std::vector<Finding> ending_clients(const Target& target,
                                                  const std::vector<MemberReport>& reports);

}  // namespace topod::ctl
