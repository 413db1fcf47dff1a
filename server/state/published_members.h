// The text that ZooKeeper clients read in /zookeeper/config, and get from `reconfig`. Pure.
//
// ZooKeeper's parser accepts one peer and one client address in a line, no `cell.N`, and no weight
// without groups. The text therefore omits these, and topoctl reads `kStoredMembersPath`.
//
// Before 0.4.0, topoctl writes back what it has read in /zookeeper/config. Only such a *legacy*
// client also gets the stored lines, in one more line, if they differ:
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
#include "proto/records.h"
#include "server/state/configuration.h"

namespace topod::state {

// A getData of this path returns server lines with the real client addresses of the members. It is
// no znode: the serving member answers from what the others have told it.
inline constexpr std::string_view kClientAddressesPath = "/zookeeper/config/addresses";

// A getData of this path returns the stored lines and their version. It is no znode either.
inline constexpr std::string_view kStoredMembersPath = "/zookeeper/config/stored";

// A legacy client opens its session with an empty password, where other clients send 16 zeros. The
// session's password then begins with these bytes, so that every member recognizes it later.
inline constexpr std::string_view kLegacyPasswordStart = "\xc7\x1e\x9a\x03";
[[nodiscard]] bool is_legacy_client(const ConnectRequest& request);

// Curator replaces its connection string by the published addresses, so they are left out unless
// `clients` has one for every member.
[[nodiscard]] std::string published_text(const Configuration& stored,
                                         const std::map<ServerId, HostPort>& clients,
                                         bool is_for_legacy);

// Replaces the data in the body of a reply to getData or reconfig. The body of an error stays.
[[nodiscard]] std::string with_published_text(std::string_view body, std::string_view text);

// Takes the body of a reconfig request. If its members are an edited copy of the published text, an
// empty line of stored members is added, because a leader of 0.3.0 knows such a copy only by that.
[[nodiscard]] std::string marked_if_published(std::string_view body);

// Removes the line with the stored members from a text that a client has read, edited and sent
// back, because that line would override the edits. It also finds the line between commas.
[[nodiscard]] std::string without_stored_lines(std::string_view text);

}  // namespace topod::state
