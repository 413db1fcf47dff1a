#include "tools/ctl/proxy/cluster.h"

#include <algorithm>
#include <utility>

#include "server/system/logging.h"
#include "tools/client/connection.h"

namespace topod::ctl::proxy {

namespace {

// The search begins when a health check has gone so long without a good answer, beyond its usual
// round trip. A late answer ends the search.
constexpr auto kSilence = 400ms;
// A member that reports an outage gets this long, from its last contact with a leader, to find the
// next one. A search during every election would burden all members with handshakes.
constexpr auto kElection = 800ms;
constexpr auto kElectionMin = 200ms;
// Members that may be nearer are dialled at this interval.
constexpr auto kSurveyInterval = 5s;
// A nearer member must have been healthy for this long, or one that keeps failing would attract the
// clients again and again.
constexpr auto kSteady = 10s;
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
// A member that has refused a connection counts as refusing for this long.
constexpr auto kRefusalMemory = 2s;
// A refused certificate is tried again, because a cell may get a new CA later than the proxy.
constexpr auto kCertificateTrialInterval = 30s;
// A client that has given up tries again within this time.
constexpr auto kClientReturn = 30s;
// A failover causes one stall. This many within this time have another cause.
constexpr size_t kManyStalls = 4;
constexpr auto kStallMemory = 2min;

// One slow answer must not delay the next search for long.
Clock::duration patience_with(const Probe& probe) {
  return kProbeInterval + std::min<Clock::duration>(probe.round_trip(), kSilence) + kSilence;
}

Impairment known_impairment(const Probe& probe) {
  return probe.impairment().value_or(etcd::ProxyHeartbeat::NONE);
}

}  // namespace

Cluster::Cluster(Dialer& dialer, Route route, ClusterMetrics& metrics, Handlers handlers)
    : dialer_(dialer),
      route_(std::move(route)),
      metrics_(metrics),
      handlers_(std::move(handlers)),
      timer_(dialer.io),
      grace_(dialer.io),
      next_trial_(dialer.io),
      resolver_(dialer.io) {}

void Cluster::set_active(bool is_active) {
  if (std::exchange(is_active_, is_active) == is_active) return;
  if (is_active) return search();
  // A TCP health check abandons a brief search, which is no outage.
  const Clock::time_point now = Clock::now();
  if (!is_healthy_ && now - unserved_since_ >= kBriefSearch) search_abandoned_ = now;
  stop_searching();
  probes_.clear();
  kept_.clear();
  is_healthy_ = lacks_quorum_ = false;
  metrics_.searching.Set(0);
}

bool Cluster::stalls_often() const {
  return stalls_.size() == kManyStalls && Clock::now() - stalls_.front() < kStallMemory;
}

// ---- searching ---------------------------------------------------------------------------------

void Cluster::search() {
  is_healthy_ = false;
  search_began_ = any_heard_ = Clock::now();
  const auto abandoned = std::exchange(search_abandoned_, std::nullopt);
  if (!abandoned || search_began_ - *abandoned > kClientReturn) unserved_since_ = search_began_;
  metrics_.searching.Set(1);
  try_all();
  handlers_.changed();
}

void Cluster::search_after(Clock::duration silence) {
  timer_.start(silence, [this] {
    is_late_ = true;
    metrics_.stalls.Increment();
    if (stalls_.size() == kManyStalls) stalls_.erase(stalls_.begin());
    stalls_.push_back(Clock::now());
    search();
  });
}

// An impaired member still keeps sessions and leases alive, so it serves until a better one
// answers.
bool Cluster::needs_replacement() const {
  return !is_healthy_ || refuses(member_->target.endpoint) ||
         known_impairment(*probes_.at(member_->target.endpoint)) != etcd::ProxyHeartbeat::NONE;
}

bool Cluster::may_be_nearer(const tcp::endpoint& endpoint) const {
  return distances_.may_be_nearer(endpoint, probes_.at(member_->target.endpoint)->distance_us(),
                                  client::monotonic_ms());
}

bool Cluster::needs_probe(const tcp::endpoint& endpoint) const {
  return is_current(endpoint) || kept_.contains(endpoint) || needs_replacement() ||
         may_be_nearer(endpoint);
}

void Cluster::update_probes() {
  if (needs_replacement()) return probe_all();
  std::erase_if(probes_, [this](const auto& probe) { return !needs_probe(probe.first); });
  if (Clock::now() < next_survey_) return;
  next_survey_ = Clock::now() + kSurveyInterval;
  // A proxy beside its member does not even resolve the other names.
  if (may_be_nearer(tcp::endpoint())) probe_all();
}

void Cluster::try_all() {
  if (Clock::now() - search_began_ > kBriefSearch) report_lateness();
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
    if (probes_.contains(endpoint) || !needs_probe(endpoint)) continue;
    const auto answer = [this, endpoint, is_seed](bool has_quorum,
                                                  const std::optional<View>& view) {
      const std::string objection = view ? objection_to(*view, is_seed) : "";
      objection.empty() ? answered(endpoint, has_quorum, view) : failed(endpoint, objection);
    };
    probes_[endpoint] = std::make_unique<Probe>(
        dialer_, MemberAddress{address.host, endpoint}, certificate(),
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
  if (is_current(endpoint)) return Clock::now();
  const Clock::time_point time = std::max(next_handshake_, Clock::now());
  next_handshake_ = time + kHandshakeSpacing;
  return time;
}

// ---- results of probes -------------------------------------------------------------------------

void Cluster::answered(const tcp::endpoint& endpoint, bool has_quorum,
                       const std::optional<View>& view) {
  const Probe& probe = *probes_.at(endpoint);
  // The next probe shows whether the members accept the new certificate.
  if (probe.certificate().number != certificate().number) return failed(endpoint, "");
  distances_.note(endpoint, probe.distance_us(), client::monotonic_ms());
  if (is_current(endpoint)) {
    const bool had_quorum = std::exchange(heard_, Clock::now()) == healthy_;
    if (is_healthy_ && had_quorum && !has_quorum) {
      search_after(std::max<Clock::duration>(probe.contact() + kElection - heard_, kElectionMin));
    }
  }
  if (const auto kept = kept_.find(endpoint); kept != kept_.end() && has_quorum) {
    const bool is_used = kept->second.member.use_count() > 1;
    if (!is_used || known_impairment(probe) != etcd::ProxyHeartbeat::NONE) {
      leave_kept(endpoint);
    } else {
      keep(kept->second.member);
    }
  }
  if (!has_quorum) {
    if (is_healthy_) return;
    any_heard_ = Clock::now();
    complain(probe.target().text(), "the member has no quorum");
    if (is_current(endpoint) && heard_ - healthy_ > kNoQuorum &&
        !std::exchange(lacks_quorum_, true)) {
      handlers_.changed();
    }
  } else if (is_healthy_ && !is_current(endpoint)) {
    compare(endpoint, view);
  } else if (is_current(endpoint) || Clock::now() - heard_ > kSilence) {
    choose(endpoint, view);
  } else if (!successor_) {
    successor_ = endpoint;
    grace_.start(kGrace, [this, endpoint, view] { choose(endpoint, view); });
  }
}

// Another member than the one in use has answered, and both have a quorum.
void Cluster::compare(const tcp::endpoint& endpoint, const std::optional<View>& view) {
  const Probe& other = *probes_.at(endpoint);
  const Probe& used = *probes_.at(member_->target.endpoint);
  const Impairment own = known_impairment(used);
  if (refuses(endpoint)) return;
  if (other.impairment().value_or(own) < own) {
    complain(member_->target.text(), own == etcd::ProxyHeartbeat::LAGS
                                         ? "the member is seconds behind its leader"
                                         : "the member refuses writes that other members accept");
  } else if (refuses(member_->target.endpoint) && known_impairment(other) <= own) {
    keep(member_);
  } else if (other.steady_for() >= kSteady && may_be_nearer(endpoint) &&
             is_nearer(other.distance_us(), used.distance_us())) {
    system::log_info("proxy", "moving to a nearer member",
                     {{"cell", route_.cell},
                      {"roundTripUs", other.distance_us()},
                      {"beforeUs", used.distance_us()}});
    member_->is_distant = true;
    keep(member_);
  } else {
    return;
  }
  is_healthy_ = false;
  choose(endpoint, view);
}

void Cluster::choose(const tcp::endpoint& endpoint, const std::optional<View>& view) {
  if (!is_current(endpoint)) {
    report_lateness();
  } else if (!is_healthy_ && objections_.contains(member_->target.text())) {
    system::log_info("proxy", "the member serves again",
                     {{"cell", route_.cell}, {"address", member_->target.text()}});
  }
  stop_searching();
  const Probe& probe = *probes_.at(endpoint);
  if (!is_current(endpoint)) replace_member(probe.target(), view);
  // Members can swap their addresses, and the certificate must have the probe's name.
  *member_ = {probe.target(), probe.contact()};
  const Certificate& shown = probe.certificate();
  const bool is_newly_accepted = !accepted_ || accepted_->number != shown.number;
  if (shown.tls && is_newly_accepted && shown.number == shown.tls->renewals()) {
    accepted_ = {shown.tls->frozen(), shown.number};
  }
  healthy_ = heard_ = Clock::now();
  search_after(patience_with(probe));
  if (view && !view->cluster_id.empty()) follow(*view);
  const bool was_healthy = std::exchange(is_healthy_, true);
  update_probes();
  if (was_healthy) return;
  lacks_quorum_ = false;
  metrics_.searching.Set(0);
  handlers_.changed();
}

void Cluster::replace_member(const MemberAddress& target, const std::optional<View>& view) {
  if (member_) {
    member_->is_left = !kept_.contains(member_->target.endpoint);
    metrics_.member_changes.Increment();
  }
  const auto kept = kept_.extract(target.endpoint);
  member_ = kept ? kept.mapped().member : std::make_shared<Choice>(Choice{target});
  const auto log = [&](system::LogLevel level, std::string_view sentence) {
    system::log(level, "proxy", sentence, {{"cell", route_.cell}, {"address", target.text()}});
  };
  log(system::LogLevel::kInfo, "using a member");
  if (view && view->cluster_id.empty()) {
    log(system::LogLevel::kWarn,
        "the member requires a login, so the proxy learns neither the other members nor the "
        "cells: name all members in --servers");
  } else if (view && !view->knows_proxy_frame) {
    log(system::LogLevel::kWarn,
        "the member is older than 0.3.0, so an etcd client that follows the member list would "
        "leave the proxy: set its AutoSyncInterval to 0, or upgrade");
  }
}

void Cluster::follow(const View& view) {
  if (!route_.objection_to(view).empty()) {
    system::log_warn("proxy", "the known ensemble is gone; using the one at --servers");
  }
  route_.name = view.identity.full_name();
  route_.id = view.identity.id;
  route_.cluster_id = view.cluster_id;
  route_.members = view.members;
  handlers_.viewed(view);
}

// `why` is empty if the proxy has ended the probe itself.
void Cluster::failed(const tcp::endpoint& endpoint, const std::string& why) {
  if (!why.empty() && (!is_healthy_ || is_current(endpoint))) {
    complain(probes_.at(endpoint)->target().text(), why);
  }
  if (probes_.at(endpoint)->is_refused()) fall_back(*probes_.at(endpoint), why);
  const bool is_stopping = probes_.at(endpoint)->is_stopping();
  if (is_stopping) {
    if (is_current(endpoint)) member_->is_stopping = true;
    if (kept_.contains(endpoint)) kept_.at(endpoint).member->is_stopping = true;
  }
  probes_.erase(endpoint);
  if (successor_ == endpoint) {
    successor_.reset();
    grace_.cancel();
  }
  leave_kept(endpoint);
  if (!is_current(endpoint)) return;
  heard_ = Clock::now();
  if (is_healthy_) return search();
  if (is_stopping) handlers_.changed();
}

// If the earlier certificate is refused too, the search tries both in turn.
void Cluster::fall_back(const Probe& refused, const std::string& why) {
  if (is_healthy_ || !accepted_) return;
  refused_.reset();
  if (refused.certificate().number == accepted_->number) return;
  refused_ = refused.certificate().number;
  why_refused_ = why;
  if (complaints_.insert("fallback").second) {
    system::log_warn("proxy", "the new certificate is refused; trying the previous one",
                     {{"cell", route_.cell}});
  }
  next_trial_.start(kCertificateTrialInterval, [this] { refused_.reset(); });
}

// ---- members that refuse connections -----------------------------------------------------------

void Cluster::certificate_refused(const Choice& member, const std::string& why) {
  if (is_healthy_ && &member == member_.get()) failed(tcp::endpoint(member.target.endpoint), why);
}

void Cluster::connection_refused(const Choice& member, const std::string& why) {
  if (!is_healthy_ || &member != member_.get()) return;
  if (!refuses(member.target.endpoint)) {
    complain(member.target.text(), "the member refuses new connections (" + why + "); see its log");
  }
  std::erase_if(refusals_, [this](const auto& refusal) { return !refuses(refusal.first); });
  refusals_[member.target.endpoint] = Clock::now();
  distances_.avoid(member.target.endpoint, client::monotonic_ms());
  probe_all();
}

bool Cluster::refuses(const tcp::endpoint& endpoint) const {
  const auto refusal = refusals_.find(endpoint);
  return refusal != refusals_.end() && Clock::now() - refusal->second < kRefusalMemory;
}

// Each good answer of a kept member calls this again.
void Cluster::keep(std::shared_ptr<Choice> member) {
  const tcp::endpoint endpoint = member->target.endpoint;
  const Probe& probe = *probes_.at(endpoint);
  member->contact = probe.contact();
  kept_.try_emplace(endpoint, Kept{std::move(member), Timer(dialer_.io)})
      .first->second.silence.start(patience_with(probe),
                                   [this, endpoint] { leave_kept(endpoint); });
}

void Cluster::leave_kept(const tcp::endpoint& endpoint) {
  const auto kept = kept_.extract(endpoint);
  if (!kept) return;
  kept.mapped().member->is_left = true;
  handlers_.changed();
}

// ---- the log -----------------------------------------------------------------------------------

void Cluster::report_lateness() {
  if (!std::exchange(is_late_, false)) return;
  const std::string address = member_->target.text();
  if (!objections_.contains(address)) {
    complain(address,
             "the member has not confirmed its quorum in time, or the network has lost the answer");
  }
}

void Cluster::complain(const std::string& address, const std::string& why) {
  objections_[address] = why;
  if (!complaints_.insert(address + why).second) return;
  system::log_warn("proxy", "a member cannot be used",
                   {{"cell", route_.cell}, {"address", address}, {"why", why}});
}

void Cluster::stop_searching() {
  timer_.cancel();
  grace_.cancel();
  successor_.reset();
  is_late_ = false;
  complaints_.clear();
  objections_.clear();
}

}  // namespace topod::ctl::proxy
