// Chooses the member of one ensemble that all clients of the proxy use. A healthy member is never
// left. When it fails, the first other one with a quorum takes its place. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <vector>

#include "tools/ctl/proxy/metrics.h"
#include "tools/ctl/proxy/probe.h"
#include "tools/ctl/proxy/route.h"

namespace topod::ctl::proxy {

class Cluster {
 public:
  struct Handlers {
    // `member`, `generation` or `lacks_quorum` has changed.
    std::function<void()> changed;
    // The member in use has given this view, and `route` has followed it.
    std::function<void(const View&)> viewed;
  };

  Cluster(Dialer& dialer, Route route, ClusterMetrics& metrics, Handlers handlers);

  // The cluster only probes while it is active.
  void set_active(bool is_active);
  // Restarts the probe, because a new connection has failed on a certificate.
  void certificate_refused(const std::string& why);
  void set_seeds(std::vector<client::Address> seeds) { route_.seeds = std::move(seeds); }
  // Reads the members and cells again, once the last reading has this age.
  void refresh_view(Clock::duration age = {}) {
    for (const auto& [endpoint, probe] : probes_) probe->refresh_view(age);
  }

  [[nodiscard]] const Route& route() const { return route_; }
  // Null while no member is known to be healthy. Connections that exist may still recover.
  [[nodiscard]] const Target* member() const { return is_healthy_ ? &member_ : nullptr; }
  // Increases when another member is chosen. Older connections must then be closed.
  [[nodiscard]] uint64_t generation() const { return generation_; }
  // The member has said for longer than an election takes that it has no quorum.
  [[nodiscard]] bool lacks_quorum() const { return lacks_quorum_; }

 private:
  struct Name {
    std::vector<tcp::endpoint> endpoints;  // the last answer of the resolver
    bool is_resolving = false;
  };

  void search();
  void try_all();
  void probe_all();
  void resolve(const client::Address& address);
  void try_endpoints(const client::Address& address);
  [[nodiscard]] std::string objection_to(const View& view, bool is_seed) const;
  [[nodiscard]] Clock::time_point handshake_time(const tcp::endpoint& endpoint);
  void answered(const tcp::endpoint& endpoint, bool has_quorum, const std::optional<View>& view);
  void choose(const tcp::endpoint& endpoint, const std::optional<View>& view);
  void failed(const tcp::endpoint& endpoint, const std::string& why);
  void complain(const std::string& address, const std::string& why);
  void stop_searching();

  Dialer& dialer_;
  Route route_;
  ClusterMetrics& metrics_;
  const Handlers handlers_;
  std::minstd_rand random_{std::random_device()()};

  bool is_active_ = false;
  bool is_healthy_ = false;
  bool lacks_quorum_ = false;
  Target member_;  // the last one chosen
  uint64_t generation_ = 0;
  Clock::time_point healthy_;  // when that member last had a quorum
  Clock::time_point heard_;    // when it last answered or closed the connection
  Timer timer_;                // starts the search, and then each of its rounds
  Timer grace_;                // chooses `successor_`
  std::optional<tcp::endpoint> successor_;

  // The member in use, and during a search all others.
  std::map<tcp::endpoint, std::unique_ptr<Probe>> probes_;
  Clock::time_point search_began_;
  Clock::time_point any_heard_;  // the last answer without a quorum in this search, or its start
  Clock::time_point next_handshake_;
  tcp::resolver resolver_;
  // By address. Shared with the resolver's handlers, which may outlive the cluster.
  const std::shared_ptr<std::map<std::string, Name>> names_ =
      std::make_shared<std::map<std::string, Name>>();
  std::set<std::string> complaints_;  // logged during this search
};

}  // namespace topod::ctl::proxy
