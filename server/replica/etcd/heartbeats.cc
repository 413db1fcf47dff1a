#include "server/replica/etcd/heartbeats.h"

#include <xxhash.h>

#include <algorithm>
#include <string>

#include "proto/etcd.pb.h"
#include "server/replica/etcd/cluster.h"

namespace topod::replica {

namespace {
// A heartbeat leaves at the first tick after this time, which makes two in a second.
constexpr int64_t kProxyHeartbeatMs = 475;
// A proxy that searches for a quorum counts its member as gone after 400 ms of silence.
constexpr int64_t kProxyOutageHeartbeatMs = 175;
// A move disconnects a proxy's etcd clients, so a brief lag must not cause one.
constexpr int64_t kProxyLagMs = 2 * limits::kMemberLagMs;

etcd::ProxyHeartbeat::Impairment impairment_of(const zab::Zab& zab) {
  if (zab.is_fuller_than_others()) return etcd::ProxyHeartbeat::IS_FULL;
  const zab::Follower* const follower = zab.following();
  const bool lags = follower != nullptr && follower->lag_ms() > kProxyLagMs;
  return lags ? etcd::ProxyHeartbeat::LAGS : etcd::ProxyHeartbeat::NONE;
}
}  // namespace

bool ProxyHeartbeats::add(const EtcdStream& stream, int64_t now_ms) {
  const Subscriber due{stream.stream, now_ms - kProxyHeartbeatMs};
  return subscribers_.emplace(stream.connection, due).second;
}

void ProxyHeartbeats::remove(const EtcdStream& stream) {
  const auto found = subscribers_.find(stream.connection);
  if (found != subscribers_.end() && found->second.stream == stream.stream)
    subscribers_.erase(found);
}

void ProxyHeartbeats::applied(const state::Effects& effects) {
  for (const state::TreeEvent& event : effects.events) {
    if (effects.path_of(event).ends_with("/CellInfo")) ++cell_changes_;
  }
}

void ProxyHeartbeats::announce_stop() {
  is_stopping_ = true;
  for (auto& [connection, subscriber] : subscribers_) subscriber.sent_ms -= kProxyHeartbeatMs;
}

void ProxyHeartbeats::tick(bool has_quorum, const zab::Zab& zab, int64_t now_ms) {
  if (subscribers_.empty()) return;
  etcd::MemberListResponse deployment;
  add_deployment(state_, deployment);
  const std::string view = deployment.SerializeAsString() + config_.published.lines;
  etcd::ProxyHeartbeat heartbeat;
  heartbeat.set_status(has_quorum ? etcd::ProxyHeartbeat::SERVING
                                  : etcd::ProxyHeartbeat::NOT_SERVING);
  heartbeat.set_impairment(impairment_of(zab));
  heartbeat.set_is_stopping(is_stopping_);
  if (!zab.membership().is_alone()) {
    heartbeat.set_contact_age_ms(
        static_cast<uint32_t>(std::clamp<int64_t>(now_ms - zab.contact_us() / 1000, 0, INT32_MAX)));
  }
  heartbeat.set_view(XXH3_64bits_withSeed(view.data(), view.size(), cell_changes_));
  const std::string message = heartbeat.SerializeAsString();
  const int64_t pause_ms = has_quorum ? kProxyHeartbeatMs : kProxyOutageHeartbeatMs;
  int64_t resumed = 0;
  for (auto& [connection, subscriber] : subscribers_) {
    // The start and the end of an outage are reported at once.
    if (subscriber.had_quorum == has_quorum && now_ms - subscriber.sent_ms < pause_ms) continue;
    subscriber.sent_ms = now_ms;
    // After an outage, all heartbeats would stay in step, and each round would stall the loop.
    if (has_quorum && !subscriber.had_quorum) {
      subscriber.sent_ms -= resumed++ * kProxyHeartbeatMs / std::ssize(subscribers_);
    }
    subscriber.had_quorum = has_quorum;
    answers_.tell_as_is({connection, subscriber.stream}, ClientBytes(message));
  }
}

}  // namespace topod::replica
