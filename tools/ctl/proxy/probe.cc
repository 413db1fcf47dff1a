#include "tools/ctl/proxy/probe.h"

#include <algorithm>
#include <utility>

#include "proto/base/address.h"
#include "proto/etcd.pb.h"
#include "server/system/logging.h"
#include "tools/client/core/tls_end.h"
#include "tools/ctl/cli/message.h"
#include "tools/ctl/cli/text.h"

namespace topod::ctl::proxy {

namespace {

constexpr auto kUnchangedViewInterval = 60s;
// Long enough for a member with a queue of handshakes. The cluster leaves a silent one far sooner.
constexpr auto kProbeTimeout = 10s;
constexpr auto kCertificateReloadInterval = 1s;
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
  if (!tls_ || Clock::now() - reloaded_ < kCertificateReloadInterval) return;
  const std::string error = tls_->refresh();
  reloaded_ = Clock::now();
  if (std::exchange(reload_error_, error) == error || error.empty()) return;
  system::log_warn("proxy", "keeping the old certificates; fix the file before the next start",
                   {{"why", error}});
}

void Dialer::secure(Stream& stream, const Target& target) {
  reload();
  if (tls_) stream.start_tls(*tls_, target.host);
}

Probe::Probe(Dialer& dialer, Target target, Handlers handlers)
    : dialer_(dialer),
      target_(std::move(target)),
      handlers_(std::move(handlers)),
      timer_(dialer.io),
      deadline_(dialer.io),
      stream_(dialer.io, target_.endpoint,
              {.connected =
                   [this] {
                     timer_.start(handlers_.connected() - Clock::now(), [this] {
                       dialer_.secure(stream_, target_);
                       check_health();
                     });
                   },
               .received = [this](std::string_view bytes) { received(bytes); },
               .ended =
                   [this](const std::string& why) {
                     const bool may_need_tls =
                         !dialer_.uses_tls() && !has_answered_ && next_ != nullptr;
                     fail(may_need_tls ? client::why_unanswered("") : why);
                   }}) {
  // The kernel would repeat a lost SYN with ever longer pauses.
  deadline_.start(kProbeTimeout / 3, [this] { fail("connect: timed out"); });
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
  if (!grpc_.receive(bytes)) return fail("the member is stopping, or does not speak gRPC");
  stream_.send(grpc_.take_output());
  const auto response = grpc_.take_response();
  const auto update = grpc_.take_update();
  if (update && !update->message) heartbeats_ended(update->status);
  // A heartbeat counts for nothing while the member owes a response.
  if (next_ != nullptr) {
    if (response) (this->*std::exchange(next_, nullptr))(*response);
  } else if (update && update->message) {
    heartbeat_received(*update->message);
  }
}

void Probe::check_health() {
  asked_ = Clock::now();
  call("/grpc.health.v1.Health/Check", "", &Probe::health_checked);
}

void Probe::health_checked(const GrpcClient::Response& response) {
  round_trip_ = Clock::now() - asked_;
  // A member that requires a login denies the check, and then counts as healthy.
  take_health(response.message == kHealthServing || response.status == kStatusDenied);
}

// A member ends the heartbeats during a long outage. Before 0.3.0, it refuses them.
void Probe::heartbeats_ended(std::string_view status) {
  offers_heartbeats_ = status == kStatusUnavailable;
  refresh_view(kViewInterval);
  if (next_ != nullptr) return;
  timer_.start(
      offers_heartbeats_ ? retry_pause(healthy_) : healthy_ + kProbeInterval - Clock::now(),
      [this] { check_health(); });
}

void Probe::heartbeat_received(const std::string& message) {
  etcd::ProxyHeartbeat heartbeat;
  if (!heartbeat.ParseFromString(message)) return fail("the member's heartbeat cannot be decoded");
  expect_answer();
  round_trip_ = {};
  lags_ = heartbeat.lags();
  if (std::exchange(view_hash_, heartbeat.view()) != heartbeat.view()) {
    refresh_view(kViewInterval);
  }
  take_health(heartbeat.status() == etcd::ProxyHeartbeat::SERVING);
}

void Probe::take_health(bool has_quorum) {
  if (!has_quorum || Clock::now() < view_due_) return report(has_quorum);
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
    view_due_ = {};
    if (response.status == kStatusDenied) view_.emplace();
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
  if (view.registry.empty()) return report(true);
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
      if (entry.key() != join_path(dialer_.root, "cells/" + cell + "/CellInfo")) continue;
      const auto record = decode_record("CellInfo", entry.value());
      if (record) records[cell] = record->value("server_address", "");
    }
  }
  report(true);
}

void Probe::report(bool has_quorum) {
  if (has_quorum) healthy_ = Clock::now();
  if (has_quorum && offers_heartbeats_ && !grpc_.is_subscribed()) {
    grpc_.subscribe("/topod.Proxy/Heartbeats");
    stream_.send(grpc_.take_output());
  }
  if (!grpc_.is_subscribed()) {
    timer_.start(has_quorum ? kProbeInterval : retry_pause(healthy_), [this] { check_health(); });
  }
  const auto answered = handlers_.answered;
  answered(has_quorum, std::exchange(view_, {}));
}

void Probe::fail(const std::string& why) const {
  const auto failed = handlers_.failed;
  failed(why);
}

}  // namespace topod::ctl::proxy
