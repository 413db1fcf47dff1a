// Chooses the member of one ensemble that the clients of the proxy use. When that member fails, the
// first other one with a quorum takes its place. One thread.
//
// A healthy member is replaced if it refuses new connections, as at its connection limit, or if a
// nearer one has been healthy for a while. It is then *kept*: its connections may stay there for as
// long as it is healthy.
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

#include "tools/ctl/proxy/core/distances.h"
#include "tools/ctl/proxy/metrics.h"
#include "tools/ctl/proxy/probe.h"
#include "tools/ctl/proxy/route.h"

namespace topod::ctl::proxy {

// A failover, a new certificate and a busy link all cause shorter searches, which are no problem.
inline constexpr auto kBriefSearch = 2s;

// A member that has been chosen. Each connection to that member holds a reference.
struct Choice {
  MemberAddress target;
  // A leader knows of all session activity that the member saw before this time.
  Clock::time_point contact = {};
  // The connections to this member must be closed.
  bool is_left = false;
  // The member has announced its stop. It answers the requests that are on their way.
  bool is_stopping = false;
  // A nearer member is in use. The connections follow if that costs their clients nothing.
  bool is_distant = false;
};

class Cluster {
 public:
  struct Handlers {
    // `member` or `lacks_quorum` has changed, or a member has been left.
    std::function<void()> changed;
    // The member in use has given this view, and `route` has followed it.
    std::function<void(const View&)> viewed;
  };

  Cluster(Dialer& dialer, Route route, ClusterMetrics& metrics, Handlers handlers);

  // The cluster only probes while it is active.
  void set_active(bool is_active);
  // A new connection to this member has failed on a certificate, so the probe starts again.
  void certificate_refused(const Choice& member, const std::string& why);
  // This member has closed a new connection without an answer, so another one is tried.
  void connection_refused(const Choice& member, const std::string& why);
  void set_seeds(std::vector<client::Address> seeds) { route_.seeds = std::move(seeds); }
  // Reads the members and cells again, once the last reading has this age.
  void refresh_view(Clock::duration age = {}) {
    for (const auto& [endpoint, probe] : probes_) probe->refresh_view(age);
  }

  [[nodiscard]] const Route& route() const { return route_; }
  // Returns the member for new connections, or null while none is known to be healthy. Connections
  // that exist may still recover.
  [[nodiscard]] std::shared_ptr<const Choice> member() const {
    return is_healthy_ ? member_ : nullptr;
  }
  // Returns the certificate for new connections. That is the one in the files, unless the members
  // refuse it and have accepted an earlier one.
  [[nodiscard]] Certificate certificate() const {
    return why_files_refused().empty() ? dialer_.certificate() : *accepted_;
  }
  // Returns whether `member` has accepted `certificate`.
  [[nodiscard]] bool accepts_certificate() const {
    return is_healthy_ &&
           probes_.at(member_->target.endpoint)->certificate().number == certificate().number;
  }
  // Returns why the certificate in the files is not in use; empty if it is.
  [[nodiscard]] std::string why_files_refused() const {
    return refused_ == dialer_.certificate().number ? why_refused_ : "";
  }
  // The member has said for longer than an election takes that it has no quorum.
  [[nodiscard]] bool lacks_quorum() const { return lacks_quorum_; }
  // Returns the address of the member that was chosen last; empty if none is being probed.
  [[nodiscard]] std::string last_member() const {
    return is_active_ && member_ ? member_->target.text() : "";
  }
  // Returns when the search for a member began, if that search is no longer brief.
  [[nodiscard]] std::optional<Clock::time_point> unserved_since() const {
    const bool is_unserved =
        is_active_ && !is_healthy_ && Clock::now() - unserved_since_ >= kBriefSearch;
    return is_unserved ? std::optional(unserved_since_) : std::nullopt;
  }
  // Returns, by address, the latest reason for which each member cannot be used in this search.
  [[nodiscard]] const std::map<std::string, std::string>& objections() const { return objections_; }
  // Returns whether the member in use has fallen silent several times in the last minutes.
  [[nodiscard]] bool stalls_often() const;

 private:
  struct Name {
    std::vector<tcp::endpoint> endpoints;  // the last answer of the resolver
    bool is_resolving = false;
  };
  struct Kept {
    std::shared_ptr<Choice> member;
    Timer silence;
  };

  [[nodiscard]] bool is_current(const tcp::endpoint& endpoint) const {
    return member_ && member_->target.endpoint == endpoint;
  }
  void search();
  void search_after(Clock::duration silence);
  [[nodiscard]] bool needs_replacement() const;
  [[nodiscard]] bool may_be_nearer(const tcp::endpoint& endpoint) const;
  [[nodiscard]] bool needs_probe(const tcp::endpoint& endpoint) const;
  void update_probes();
  void try_all();
  void probe_all();
  void resolve(const client::Address& address);
  void try_endpoints(const client::Address& address);
  [[nodiscard]] std::string objection_to(const View& view, bool is_seed) const;
  [[nodiscard]] Clock::time_point handshake_time(const tcp::endpoint& endpoint);
  void answered(const tcp::endpoint& endpoint, bool has_quorum, const std::optional<View>& view);
  void compare(const tcp::endpoint& endpoint, const std::optional<View>& view);
  void choose(const tcp::endpoint& endpoint, const std::optional<View>& view);
  void replace_member(const MemberAddress& target, const std::optional<View>& view);
  void follow(const View& view);
  void failed(const tcp::endpoint& endpoint, const std::string& why);
  void fall_back(const Probe& refused, const std::string& why);
  void keep(std::shared_ptr<Choice> member);
  void leave_kept(const tcp::endpoint& endpoint);
  [[nodiscard]] bool refuses(const tcp::endpoint& endpoint) const;
  void report_lateness();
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
  bool is_late_ = false;  // silence has started the search, and the log does not say so yet
  std::shared_ptr<Choice> member_;         // the last one chosen
  Clock::time_point healthy_;              // when that member last had a quorum
  Clock::time_point heard_;                // when it last answered or closed the connection
  Timer timer_;                            // starts the search, and then each of its rounds
  Timer grace_;                            // chooses `successor_`
  std::vector<Clock::time_point> stalls_;  // the latest ones
  std::optional<tcp::endpoint> successor_;
  std::map<tcp::endpoint, Kept> kept_;
  std::map<tcp::endpoint, Clock::time_point> refusals_;  // the last one of each member
  Distances<tcp::endpoint> distances_;
  Clock::time_point next_survey_;  // for a nearer member

  std::optional<Certificate> accepted_;  // the last one that a member has accepted
  std::optional<uint64_t> refused_;      // the number of a later one that a member has refused
  std::string why_refused_;
  Timer next_trial_;  // of the refused certificate

  // During a search, all members have a probe. Otherwise `needs_probe` decides.
  std::map<tcp::endpoint, std::unique_ptr<Probe>> probes_;
  Clock::time_point search_began_;
  // A search ends when the last client gives up. If a client soon returns, the outage continues.
  Clock::time_point unserved_since_;
  std::optional<Clock::time_point> search_abandoned_;
  Clock::time_point any_heard_;  // the last answer without a quorum in this search, or its start
  Clock::time_point next_handshake_;
  tcp::resolver resolver_;
  // By address. Shared with the resolver's handlers, which may outlive the cluster.
  const std::shared_ptr<std::map<std::string, Name>> names_ =
      std::make_shared<std::map<std::string, Name>>();
  std::set<std::string> complaints_;  // logged during this search
  std::map<std::string, std::string> objections_;
};

}  // namespace topod::ctl::proxy
