// The connections over which instances of `topoctl proxy` check this member. Pure; one thread.
#pragma once

#include <map>
#include <set>
#include <string>

#include "proto/etcd.pb.h"
#include "server/replica/connection.h"

namespace topod::replica {

class ProxyProbes {
 public:
  // The connection has asked for the member list. Only a proxy asks `with_deployment`.
  void asked(const Connection& connection, const etcd::MemberListRequest& request) {
    if (!request.with_deployment()) return;
    const std::string origin = request.hides_addresses() ? "" : origin_of(connection);
    if (origins_.emplace(connection.id, origin).second && !origin.empty()) older_.insert(origin);
  }
  void closed(ConnectionId id) {
    const auto probe = origins_.extract(id);
    if (probe && !probe.mapped().empty()) older_.erase(older_.find(probe.mapped()));
  }

  [[nodiscard]] bool contains(ConnectionId id) const { return origins_.contains(id); }
  // A proxy before 0.3.0 does not mark the connections of its clients. They come from the address
  // of its probe, and with the same certificate.
  [[nodiscard]] bool may_be_older_proxy(const Connection& connection) const {
    return !older_.empty() && older_.contains(origin_of(connection));
  }

 private:
  [[nodiscard]] static std::string origin_of(const Connection& connection) {
    std::string origin = connection.address;
    for (const state::AuthId& id : connection.ids) {
      if (id.scheme == "x509") origin.append(" ").append(id.id);
    }
    return origin;
  }

  std::map<ConnectionId, std::string> origins_;  // empty for a current proxy
  std::multiset<std::string> older_;
};

}  // namespace topod::replica
