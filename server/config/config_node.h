// The text of /zookeeper/config: the members of the ensemble as ZooKeeper shows them. It is made
// from the configuration and not replicated. Pure.
//
// Curator connects to the client addresses in it and forgets those it was given. So it has
// addresses that clients can reach, for every member or for none.
#pragma once

#include <string>
#include <vector>

#include "server/config/config.h"

namespace topod::config {

// The configured members, with the addresses that clients can reach.
[[nodiscard]] std::vector<state::ConfiguredMember> published_members(const Config& config);

// "server.1=zk1:2888:3888:participant;zk1:2181\n...version=0"; empty without an ensemble.
[[nodiscard]] std::string config_node_text(const Config& config);

}  // namespace topod::config
