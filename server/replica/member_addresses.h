// Where the members serve clients. Pure; one thread.
//
// A server line need not have a client address, so each server tells its peers its own. It also
// passes on those that it has heard, so that a restarted server knows a member that is down.
// The addresses are not replicated. A member that has told none has only the address of its line.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "proto/ids.h"
#include "proto/peer.pb.h"
#include "server/replica/config.h"
#include "server/state/configuration.h"
#include "server/state/state.h"

namespace topod::replica {

class MemberAddresses {
 public:
  // Keeps `config.published` up to date.
  MemberAddresses(ReplicaConfig& config, const state::State& state);

  // Completes a status message to a peer.
  void tell(peer::Founded& status) const;
  // Takes the status message of a peer of this ensemble.
  void hear(ServerId sender, const peer::Founded& status);
  // The link to this peer is gone.
  void lost(ServerId peer);
  // Call whenever the stored members or the feature level may have changed.
  void publish();

  // Replaces the client addresses of a server's line by its real ones.
  [[nodiscard]] state::ConfiguredMember resolve(state::ConfiguredMember line) const;
  // Whether a member ran a version before 0.3.0 when this server last heard from it.
  [[nodiscard]] bool has_older_member() const;

 private:
  // Null: nothing is known beyond the line.
  [[nodiscard]] const peer::ClientAddresses* told_of(const state::ConfiguredMember& line) const;
  [[nodiscard]] std::string peer_host_of(const state::ConfiguredMember& line) const;
  [[nodiscard]] std::string text_for(const state::Configuration& stored, bool is_secure,
                                     bool is_legacy) const;

  ReplicaConfig& config_;
  const state::State& state_;
  std::vector<state::ConfiguredMember> file_;  // the members of this server's configuration
  std::map<ServerId, peer::ClientAddresses> told_;
  std::set<ServerId> older_;
  std::set<ServerId> linked_;
  std::string own_peer_host_;
};

}  // namespace topod::replica
