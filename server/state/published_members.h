// The text that ZooKeeper clients read in /zookeeper/config, and get from `reconfig`. Pure.
//
// ZooKeeper's parser accepts one peer and one client address in a line, no `cell.N`, and no weight
// without groups. Released versions of topoctl need all of these, because they write back what they
// have read. The stored lines therefore follow in one more line, if they differ:
//
//   server.1=zk1:2888:3888:participant;zk1:2181
//   version=0,server.1=zk1:2888:3888:participant;;zk1:2181,cell.1=east
//   version=100000003
//
// In both parsers the last value of a key wins. ZooKeeper's reads Java properties, and so discards
// that line as an earlier `version`. topod's also splits at commas, and so gets the stored lines.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "proto/base/address.h"
#include "proto/ids.h"
#include "server/state/configuration.h"

namespace topod::state {

// A getData of this path returns server lines with the real client addresses of the members. It is
// no znode: the serving member answers from what the others have told it.
inline constexpr std::string_view kClientAddressesPath = "/zookeeper/config/addresses";

// Curator replaces its connection string by the published addresses, so they are left out unless
// `clients` has one for every member.
[[nodiscard]] std::string published_text(const Configuration& stored,
                                         const std::map<ServerId, HostPort>& clients);

// Replaces the data in the body of a reply to getData or reconfig. The body of an error stays.
[[nodiscard]] std::string with_published_text(std::string_view body, std::string_view text);

// Removes the line with the stored members from a text that a client has read, edited and sent
// back, because that line would override the edits. It also finds the line between commas.
[[nodiscard]] std::string without_stored_lines(std::string_view text);

}  // namespace topod::state
