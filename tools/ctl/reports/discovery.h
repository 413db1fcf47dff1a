// Finds and asks all members of an ensemble, starting from some of their addresses.
#pragma once

#include <string>
#include <vector>

#include "tools/ctl/reports/fetch.h"

namespace topod::ctl {

// Asks these servers and those that they name, each on its own thread. The reports are in the order
// of the ids, and those without an id come last.
[[nodiscard]] std::vector<MemberReport> ask_members(const std::vector<client::Address>& servers,
                                                    const Asking& asking);

// The steps below are pure.

struct MemberPlace {
  std::string address;  // This is empty if not even a guess is possible.
  bool is_guess = false;
};
// Returns where to ask a member that `teller` names. Apache ZooKeeper and topod before 0.3.0 may
// tell no address. Such a member is looked for on its peer host, at the client port of `teller`.
[[nodiscard]] MemberPlace place_of(const status::Member& member, const MemberReport& teller,
                                   bool is_for_tls = false);

// Sets `link` of each member that has not answered from the reports of the others.
void compare_links(std::vector<MemberReport>& reports);

// Marks the servers that answer in the place of a member, but have another ensemble id or are not
// of the expected cluster. That happens when `init` is repeated on a reinstalled machine.
void mark_foreign_servers(std::vector<MemberReport>& reports,
                          const state::ClusterIdentity& expected, bool is_for_tls);

}  // namespace topod::ctl
