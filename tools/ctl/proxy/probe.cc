#include "tools/ctl/proxy/probe.h"

#include <algorithm>
#include <utility>

#include "proto/base/address.h"
#include "server/system/logging.h"
#include "tools/client/core/tls_end.h"
#include "tools/ctl/base/message.h"
#include "tools/ctl/base/text.h"

namespace topod::ctl::proxy {

namespace {

constexpr auto kUnchangedViewInterval = 60s;
// Long enough for a member with a queue of handshakes. The cluster leaves a silent one far sooner.
constexpr auto kProbeTimeout = 10s;
// A view that a heartbeat shows to have changed is read again at this age.
constexpr auto kChangedViewInterval = 1s;
// A member without heartbeats notices within this time that it has lost its leader.
constexpr auto kAssumedContactAge = 1s;
constexpr std::string_view kHealthServing("\x08\x01", 2);
constexpr std::string_view kStatusDenied = "7";
constexpr std::string_view kStatusUnavailable = "14";

// Before 0.3.0, a member with both kinds of port lists only one. The other is then assumed to be
// the same everywhere.
std::optional<client::Address> address_in(const std::string& url, bool uses_tls, uint16_t port) {
  const size_t scheme_end = url.find("://");
  if (scheme_end == std::string::npos) return std::nullopt;
  auto parsed = client::parse_addresses(url.substr(scheme_end + 3));
  if (!parsed || parsed->size() != 1 || !is_host(parsed->front().host)) return std::nullopt;
  if (url.starts_with("https") != uses_tls) parsed->front().port = std::to_string(port);
  return parsed->front();
}

}  // namespace

Clock::duration retry_pause(Clock::time_point since) {
  return std::clamp<Clock::duration>((Clock::now() - since) / 8, 50ms, 1s);
}

void Timer::start(Clock::duration after, std::function<void()> function) {
  function_ = std::make_shared<std::function<void()>>(std::move(function));
  timer_.expires_after(after);
  timer_.async_wait([weak = std::weak_ptr(function_)](asio::error_code /*aborted*/) {
    if (const auto current = weak.lock()) (*current)();
  });
}

void Dialer::reload() {
  if (!tls_) return;
  const uint64_t before = tls_->renewals();
  const std::string error = tls_->refresh();
  if (tls_->renewals() != before) {
    system::log_info("proxy", "the certificate has changed; it is used once a member accepts it");
  }
  if (std::exchange(reload_error_, error) == error || error.empty()) return;
  system::log_warn("proxy", "keeping the old certificates; fix the file before the next start",
                   {{"why", error}});
}

Probe::Probe(Dialer& dialer, MemberAddress target, Certificate certificate, Handlers handlers)
    : dialer_(dialer),
      target_(std::move(target)),
      certificate_(std::move(certificate)),
      handlers_(std::move(handlers)),
      timer_(dialer.io),
      deadline_(dialer.io),
      stream_(dialer.io, target_.endpoint,
              {.connected =
                   [this] {
                     timer_.start(handlers_.connected() - Clock::now(), [this] {
                       certificate_.secure(stream_, target_);
                       check_health();
                     });
                   },
               .received = [this](std::string_view bytes) { received(bytes); },
               .ended = [this](const std::string& why) { fail(why_ended(why)); }}) {
  // The kernel would repeat a lost SYN with ever longer pauses.
  deadline_.start(kProbeTimeout / 3, [this] { fail("connect: timed out"); });
}

// A server closes the connection without an answer if it does not understand the first bytes.
std::string Probe::why_ended(const std::string& why) const {
  if (has_answered_ || next_ == nullptr || is_refused()) return why;
  return (dialer_.uses_tls() ? why : "the server closed the connection") +
         ". It may be stopping. Otherwise, note that the proxy needs the etcd API, which Apache "
         "ZooKeeper lacks, and which topod serves from feature level 3 on (featureLevelMax)" +
         (dialer_.uses_tls() ? "" : ". A TLS port also needs --tls-ca");
}

void Probe::call(std::string_view path, const std::string& message, Step next) {
  next_ = next;
  grpc_.call(path, message);
  stream_.send(grpc_.take_output());
  expect_answer();
}

void Probe::expect_answer() {
  deadline_.start(kProbeTimeout, [this] { fail("the member does not answer"); });
}

void Probe::received(std::string_view bytes) {
  if (!dialer_.uses_tls() && !has_answered_ && client::is_tls(bytes)) {
    return fail(client::why_unanswered(bytes));
  }
  has_answered_ = true;
  if (!grpc_.receive(bytes)) {
    return fail("the member is stopping, or does not serve the etcd API, which the proxy needs");
  }
  stream_.send(grpc_.take_output());
  const auto response = grpc_.take_response();
  const auto update = grpc_.take_update();
  if (update && !update->message) heartbeats_ended(update->status);
  const bool has_heartbeat = update && update->message;
  if (has_heartbeat && !take_heartbeat(*update->message)) {
    return fail("the member's heartbeat cannot be decoded");
  }
  if (is_stopping_) return fail("the member is stopping");
  // A heartbeat does not show that the member serves while it owes a response.
  if (next_ != nullptr) {
    if (response) (this->*std::exchange(next_, nullptr))(*response);
  } else if (has_heartbeat) {
    expect_answer();
    take_health();
  }
}

void Probe::check_health() {
  asked_ = Clock::now();
  call("/grpc.health.v1.Health/Check", "", &Probe::health_checked);
}

void Probe::health_checked(const GrpcClient::Response& response) {
  round_trip_ = Clock::now() - asked_;
  // Before 0.3.0, a member that requires a login denies the check. It then counts as healthy.
  has_quorum_ = response.message == kHealthServing || response.status == kStatusDenied;
  if (has_quorum_) contact_ = asked_ - kAssumedContactAge;
  take_health();
}

// A member ends the heartbeats during a long outage. Before 0.3.0, it refuses them.
void Probe::heartbeats_ended(std::string_view status) {
  offers_heartbeats_ = status == kStatusUnavailable;
  impairment_.reset();
  refresh_view(kViewInterval);
  if (next_ != nullptr) return;
  timer_.start(
      offers_heartbeats_ ? retry_pause(healthy_) : healthy_ + kProbeInterval - Clock::now(),
      [this] { check_health(); });
}

// Returns false if the message cannot be decoded.
bool Probe::take_heartbeat(const std::string& message) {
  etcd::ProxyHeartbeat heartbeat;
  if (!heartbeat.ParseFromString(message)) return false;
  round_trip_ = {};
  has_quorum_ = heartbeat.status() == etcd::ProxyHeartbeat::SERVING;
  impairment_ = heartbeat.impairment();
  is_stopping_ = heartbeat.is_stopping();
  contact_ = Clock::now() - std::chrono::milliseconds(heartbeat.contact_age_ms());
  const std::optional<uint64_t> last_hash = std::exchange(view_hash_, heartbeat.view());
  // The view may also have changed between its reading and the first heartbeat.
  if (last_hash != view_hash_) {
    view_due_ =
        std::min(view_due_, view_read_ + (last_hash ? kChangedViewInterval : kViewInterval));
  }
  return true;
}

void Probe::refresh_view(Clock::duration age) {
  view_due_ = std::min(view_due_, view_read_ + age);
  const bool is_idle = next_ == nullptr && grpc_.is_subscribed();
  if (is_idle && has_quorum_ && Clock::now() >= view_due_) read_view();
}

void Probe::take_health() {
  if (has_quorum_ && Clock::now() >= view_due_) return read_view();
  report(true);
}

void Probe::read_view() {
  view_read_ = Clock::now();
  view_due_ = view_read_ + (grpc_.is_subscribed() ? kUnchangedViewInterval : kViewInterval);
  etcd::MemberListRequest request;
  request.set_with_deployment(true);
  request.set_hides_addresses(true);
  call("/etcdserverpb.Cluster/MemberList", request.SerializeAsString(), &Probe::members_listed);
}

void Probe::members_listed(const GrpcClient::Response& response) {
  etcd::MemberListResponse list;
  if (!response.message || !list.ParseFromString(*response.message)) {
    if (response.status == kStatusDenied) {
      view_.emplace();
    } else {
      view_due_ = {};
    }
    return report(view_.has_value());
  }
  View& view = view_.emplace();
  view.identity = ClusterIdentity::parse(list.identity());
  view.knows_proxy_frame = list.knows_proxy_frame();
  view.cluster_id = std::to_string(list.header().cluster_id());
  for (const etcd::Member& member : list.members()) {
    for (const std::string& url : member.client_urls()) {
      const auto address = address_in(url, dialer_.uses_tls(), target_.endpoint.port());
      if (address) view.members.push_back(*address);
    }
  }
  if (view.identity.is_global()) view.registry = parse_registry(list.registry());
  if (view.registry.empty()) {
    view.records.emplace();
    return report(true);
  }
  etcd::RangeRequest records;
  records.set_key(join_path(dialer_.root, "cells/"));
  records.set_range_end(join_path(dialer_.root, "cells0"));
  records.set_serializable(true);
  call("/etcdserverpb.KV/Range", records.SerializeAsString(), &Probe::records_read);
}

void Probe::records_read(const GrpcClient::Response& response) {
  etcd::RangeResponse range;
  if (view_ && response.message && range.ParseFromString(*response.message)) {
    auto& records = view_->records.emplace();
    for (const etcd::KeyValue& entry : range.kvs()) {
      const std::string cell(name_in(parent_of(entry.key())));
      if (entry.key() != cell_record(dialer_.root, cell)) continue;
      const auto record = decode_record("CellInfo", entry.value());
      if (record) records[cell] = record->value("server_address", "");
    }
  }
  report(true);
}

void Probe::report(bool is_served) {
  // A heartbeat may have reported an outage while the view was being read.
  const bool has_quorum = is_served && has_quorum_;
  const std::optional<View> view = std::exchange(view_, {});
  if (view && !has_quorum) view_due_ = {};
  const bool was_silent = Clock::now() - healthy_ > 2 * kProbeInterval;
  if (!has_quorum || was_silent || impairment_ > etcd::ProxyHeartbeat::NONE)
    steady_since_ = Clock::now();
  if (has_quorum) healthy_ = Clock::now();
  if (has_quorum && grpc_.is_subscribed() && Clock::now() >= view_due_) read_view();
  if (has_quorum && offers_heartbeats_ && !grpc_.is_subscribed()) {
    grpc_.subscribe("/topod.Proxy/Heartbeats");
    stream_.send(grpc_.take_output());
  }
  if (!grpc_.is_subscribed()) {
    timer_.start(has_quorum ? kProbeInterval : retry_pause(healthy_), [this] { check_health(); });
  }
  const auto answered = handlers_.answered;
  answered(has_quorum, view);
}

void Probe::fail(const std::string& why) const {
  const auto failed = handlers_.failed;
  failed(why);
}

}  // namespace topod::ctl::proxy
