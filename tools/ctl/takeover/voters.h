// Compares lists of voters, and finds out which product each voter runs.
//
// ZooKeeper listens on its election port, and on its quorum port only while it leads. topod listens
// only on the quorum port. Two connection attempts therefore tell them apart, without a login.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "server/config/config.h"
#include "tools/client/address.h"
#include "tools/client/tls.h"

namespace topod::ctl::takeover {

using Members = std::vector<state::ConfiguredMember>;

// Returns the ids of the voters with their weights and groups, such as "1, 2, 3". Two ensembles
// have the same quorums if these texts are equal. A standalone server is the only voter.
[[nodiscard]] std::string voters_text(const Members& members, ServerId self);
[[nodiscard]] std::vector<ServerId> voter_ids(const Members& members, ServerId self);
[[nodiscard]] bool is_observer(const config::Config& settings);
// Returns the servers whose peer address differs between the lists. A wildcard matches every host.
[[nodiscard]] std::vector<ServerId> moved_servers(const Members& now, const Members& before);

enum class Product : uint8_t { kNone, kTopod, kZookeeper, kZookeeperLeader };

class OtherVoters {
 public:
  // Tries the ports of all voters but this server, for a second at most.
  explicit OtherVoters(const config::Config& settings);

  // Returns true if the voters that run topod are a quorum without this server.
  [[nodiscard]] bool run_topod() const;
  // Returns true if the voters that run ZooKeeper are a quorum together with this server.
  [[nodiscard]] bool complete_zookeeper() const;
  [[nodiscard]] bool have_zookeeper_leader() const;
  [[nodiscard]] std::vector<ServerId> without_zookeeper() const;

 private:
  const config::Config& settings_;
  std::map<ServerId, Product> products_;
};

[[nodiscard]] bool accepts_connections(const client::Address& address);
// Returns the client port of this server, in plain text if it has such a port.
[[nodiscard]] client::Address own_client_address(const config::Config& settings, bool is_secure);
// Returns true if the server answers `srvr` as one that has a leader. Both products allow `srvr`.
[[nodiscard]] bool serves(const client::Address& address, const client::Tls* tls = nullptr);

}  // namespace topod::ctl::takeover
