// The servers of an ensemble as zoo.cfg and /zookeeper/config list them: the lines server.N,
// group.N, weight.N and our own cell.N. Pure; values without threading rule.
#pragma once

#include <cstdint>
#include <limits>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include <tl/expected.hpp>

#include "proto/base/address.h"
#include "proto/ids.h"

namespace topod::state {

enum class MemberRole { kParticipant, kObserver };

// One way to reach a member; several are tried in their order.
struct PeerAddress {
  std::string host;
  uint16_t quorum_port = 0;
  uint16_t election_port = 0;
  bool operator==(const PeerAddress&) const = default;
};

struct ConfiguredMember {
  ServerId id;
  std::vector<PeerAddress> addresses;  // at least one
  MemberRole role = MemberRole::kParticipant;
  std::optional<HostPort> client;         // of the server line, not of clientPort
  std::optional<HostPort> secure_client;  // likewise, for TLS
  uint32_t weight = 1;                    // 0: never votes
  std::optional<uint32_t> group;          // set for every participant or for none
  std::string cell;                       // empty if it is not configured
  bool operator==(const ConfiguredMember&) const = default;
};

// Room for ids that are made of an IPv4 address.
inline constexpr uint32_t kServerIdMax = std::numeric_limits<uint32_t>::max();

// host:quorumPort:electionPort[:role][|...][;[clientHost:]clientPort][;[secureHost:]securePort].
// The error says what was expected.
[[nodiscard]] tl::expected<ConfiguredMember, std::string> parse_member(ServerId id,
                                                                       std::string_view text);

// [host:]port. The host of a bare port is 0.0.0.0.
[[nodiscard]] std::optional<HostPort> parse_client_part(std::string_view text);

// Replaces a client host that stands for every interface by the member's peer host, as ZooKeeper's
// clients do. An address is removed if the peer host is such a wildcard too.
[[nodiscard]] ConfiguredMember with_client_hosts(ConfiguredMember member);

// If the text of a member's lines has a wildcard as its first peer host, this puts `host` there.
[[nodiscard]] std::string with_peer_host(std::string lines, const std::string& host);

// All lines of these members, each with its end; the servers are sorted by their ids as text, as
// ZooKeeper does.
[[nodiscard]] std::string lines_of(const std::vector<ConfiguredMember>& members);

// Gathers the lines, in any order.
class MembershipReader {
 public:
  // Whether a key is one of the four.
  [[nodiscard]] static bool owns(std::string_view key);
  // The number that such a key ends in, of a server or a group.
  [[nodiscard]] static std::optional<uint32_t> id_in(std::string_view key);

  // Takes one line whose key has a number; says what was expected if its value is wrong.
  std::optional<std::string> add(std::string_view key, std::string_view value);

  // The members in ascending order of their ids, or everything that does not fit together.
  [[nodiscard]] tl::expected<std::vector<ConfiguredMember>, std::vector<std::string>> finish()
      const;

 private:
  std::optional<std::string> add_group(uint32_t group, std::string_view ids);
  void check_addresses(std::vector<std::string>& wrong) const;
  void check_groups(std::vector<std::string>& wrong) const;
  void check_references(std::vector<std::string>& wrong) const;

  std::map<uint32_t, ConfiguredMember> members_;
  std::map<uint32_t, std::vector<uint32_t>> groups_;
  std::map<uint32_t, uint32_t> weights_;
  std::map<uint32_t, std::string> cells_;
};

}  // namespace topod::state
