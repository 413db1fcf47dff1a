#include "tools/ctl/proxy/cluster.h"

#include <algorithm>
#include <utility>

#include "server/system/logging.h"

namespace topod::ctl::proxy {

namespace {

// The search begins when a health check has gone so long without a good answer, beyond its usual
// round trip. A late answer ends the search.
constexpr auto kSilence = 400ms;
// A member that still answers gets this much longer once a successor is ready. It may be about to
// join the same leader, or be finishing its last requests before it stops.
constexpr auto kGrace = 100ms;
// All members are dialled at once, but the expensive handshakes begin this far apart, with the
// nearest member first.
constexpr auto kHandshakeSpacing = 100ms;
// Less than the default of failoverHoldMs, after which the member fails the calls of etcd clients.
constexpr auto kNoQuorum = 1500ms;
// An ensemble whose members have all been silent for this long counts as gone.
constexpr auto kEnsembleGone = 10s;

}  // namespace

Cluster::Cluster(Dialer& dialer, Route route, ClusterMetrics& metrics, Handlers handlers)
    : dialer_(dialer),
      route_(std::move(route)),
      metrics_(metrics),
      handlers_(std::move(handlers)),
      timer_(dialer.io),
      grace_(dialer.io),
      resolver_(dialer.io) {}

void Cluster::set_active(bool is_active) {
  if (std::exchange(is_active_, is_active) == is_active) return;
  if (is_active) return search();
  stop_searching();
  probes_.clear();
  is_healthy_ = lacks_quorum_ = false;
  metrics_.searching.Set(0);
}

// ---- searching ---------------------------------------------------------------------------------

void Cluster::search() {
  is_healthy_ = false;
  search_began_ = any_heard_ = Clock::now();
  metrics_.searching.Set(1);
  try_all();
}

void Cluster::try_all() {
  probe_all();
  timer_.start(2 * retry_pause(search_began_), [this] { try_all(); });
}

void Cluster::probe_all() {
  std::vector<client::Address> all = route_.seeds;
  for (const client::Address& member : route_.members) {
    if (std::ranges::find(all, member) == all.end()) all.push_back(member);
  }
  // This spreads proxies over members that are equally near.
  std::ranges::shuffle(all, random_);
  for (const client::Address& address : all) resolve(address);
}

// The last known endpoints are tried at once, because DNS may be slow or down.
void Cluster::resolve(const client::Address& address) {
  try_endpoints(address);
  if (std::exchange((*names_)[address.text()].is_resolving, true)) return;
  resolver_.async_resolve(
      address.host, address.port,
      [this, alive = std::weak_ptr(names_), address](asio::error_code error,
                                                     const tcp::resolver::results_type& results) {
        if (alive.expired()) return;
        Name& name = (*names_)[address.text()];
        name.is_resolving = false;
        const std::vector<tcp::endpoint> endpoints(results.begin(), results.end());
        const bool is_new = !error && std::exchange(name.endpoints, endpoints) != endpoints;
        if (!is_active_ || is_healthy_) return;
        if (error) complain(address.text(), "resolve: " + error.message());
        if (is_new) try_endpoints(address);
      });
}

void Cluster::try_endpoints(const client::Address& address) {
  const bool is_seed = std::ranges::find(route_.seeds, address) != route_.seeds.end();
  for (const tcp::endpoint& endpoint : (*names_)[address.text()].endpoints) {
    if (probes_.contains(endpoint)) continue;
    const auto answer = [this, endpoint, is_seed](bool has_quorum,
                                                  const std::optional<View>& view) {
      const std::string objection = view ? objection_to(*view, is_seed) : "";
      objection.empty() ? answered(endpoint, has_quorum, view) : failed(endpoint, objection);
    };
    probes_[endpoint] = std::make_unique<Probe>(
        dialer_, Target{address.host, endpoint},
        Probe::Handlers{[this, endpoint] { return handshake_time(endpoint); }, answer,
                        [this, endpoint](const std::string& why) { failed(endpoint, why); }});
  }
}

// Outside a deployment, an ensemble has no id that survives a restore. A given server may therefore
// bring a new one, but only once the known ensemble has stopped answering.
std::string Cluster::objection_to(const View& view, bool is_seed) const {
  const bool may_be_restored = is_seed && route_.is_global() && route_.id.empty() && !is_healthy_ &&
                               Clock::now() - any_heard_ > kEnsembleGone;
  return may_be_restored ? "" : route_.objection_to(view);
}

Clock::time_point Cluster::handshake_time(const tcp::endpoint& endpoint) {
  if (endpoint == member_.endpoint) return Clock::now();
  const Clock::time_point time = std::max(next_handshake_, Clock::now());
  next_handshake_ = time + kHandshakeSpacing;
  return time;
}

// ---- results of probes -------------------------------------------------------------------------

void Cluster::answered(const tcp::endpoint& endpoint, bool has_quorum,
                       const std::optional<View>& view) {
  const bool is_current = endpoint == member_.endpoint;
  if (is_current) heard_ = Clock::now();
  if (!has_quorum) {
    if (is_healthy_) return;
    any_heard_ = Clock::now();
    complain(probes_.at(endpoint)->target().text(), "the member has no quorum");
    if (is_current && heard_ - healthy_ > kNoQuorum && !std::exchange(lacks_quorum_, true)) {
      handlers_.changed();
    }
  } else if (is_healthy_ && !is_current) {
    if (probes_.at(endpoint)->lags().value_or(true)) return;
    complain(member_.text(), "the member is seconds behind its leader");
    is_healthy_ = false;
    choose(endpoint, view);
  } else if (is_current || Clock::now() - heard_ > kSilence) {
    choose(endpoint, view);
  } else if (!successor_) {
    successor_ = endpoint;
    grace_.start(kGrace, [this, endpoint, view] { choose(endpoint, view); });
  }
}

void Cluster::choose(const tcp::endpoint& endpoint, const std::optional<View>& view) {
  stop_searching();
  const Probe& probe = *probes_.at(endpoint);
  // A lagging member still keeps sessions and leases alive, so it serves until a better one
  // answers.
  if (probe.lags().value_or(false)) {
    probe_all();
  } else {
    std::erase_if(probes_, [&](const auto& other) { return other.first != endpoint; });
  }
  healthy_ = heard_ = Clock::now();
  // One slow answer must not delay the next search for long.
  const auto round_trip = std::min<Clock::duration>(probe.round_trip(), kSilence);
  timer_.start(kProbeInterval + round_trip + kSilence, [this] {
    complain(member_.text(), "the member has not confirmed its quorum in time");
    search();
  });
  if (endpoint != member_.endpoint) {
    member_ = probe.target();
    if (++generation_ > 1) metrics_.member_changes.Increment();
    system::log_info("proxy", "using a member",
                     {{"cell", route_.cell}, {"address", member_.text()}});
    if (view && !view->knows_proxy_frame) {
      system::log_warn("proxy",
                       "the member is older than 0.3.0, so an etcd client that follows the member "
                       "list would leave the proxy: set its AutoSyncInterval to 0, or upgrade",
                       {{"cell", route_.cell}, {"address", member_.text()}});
    }
  }
  if (view && !view->cluster_id.empty()) {
    if (!route_.objection_to(*view).empty()) {
      system::log_warn("proxy", "the known ensemble is gone; using the one at --servers");
    }
    route_.name = view->identity.full_name();
    route_.id = view->identity.id;
    route_.cluster_id = view->cluster_id;
    route_.members = view->members;
    handlers_.viewed(*view);
  }
  if (std::exchange(is_healthy_, true)) return;
  lacks_quorum_ = false;
  metrics_.searching.Set(0);
  handlers_.changed();
}

void Cluster::failed(const tcp::endpoint& endpoint, const std::string& why) {
  if (!is_healthy_ || endpoint == member_.endpoint)
    complain(probes_.at(endpoint)->target().text(), why);
  probes_.erase(endpoint);
  if (successor_ == endpoint) {
    successor_.reset();
    grace_.cancel();
  }
  if (endpoint != member_.endpoint) return;
  heard_ = Clock::now();
  if (is_healthy_) search();
}

void Cluster::certificate_refused(const std::string& why) {
  if (is_healthy_) failed(member_.endpoint, why);
}

void Cluster::complain(const std::string& address, const std::string& why) {
  if (!complaints_.insert(address + why).second) return;
  system::log_warn("proxy", "a member cannot be used",
                   {{"cell", route_.cell}, {"address", address}, {"why", why}});
}

void Cluster::stop_searching() {
  timer_.cancel();
  grace_.cancel();
  successor_.reset();
  complaints_.clear();
}

}  // namespace topod::ctl::proxy
