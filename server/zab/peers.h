// The members that this server has a link to, and what each says of itself. Pure; one thread.
#pragma once

#include <algorithm>
#include <map>
#include <optional>

#include "proto/ids.h"
#include "proto/peer.pb.h"
#include "server/zab/history.h"

namespace topod::zab {

// See Notification.revision in peer.proto.
inline constexpr uint32_t kPeerRevision = 1;

struct Peer {
  LinkId link;
  InstanceId instance{};
  Zxid applied;  // up to here, as it said with its view of the ensemble: so it is committed
  peer::Notification notification;
  int64_t notified_ms = 0;    // when that arrived
  int64_t round_trip_us = 0;  // 0: unknown
  // Of an ensemble that this server's has succeeded. Nothing of it is heard; but the link stays
  // until it has read that, and closes it.
  bool is_given_up = false;

  // False for earlier versions, which rely on syncLimit alone.
  [[nodiscard]] bool detects_failures() const { return notification.heartbeat_ms() != 0; }
  [[nodiscard]] bool is_current() const { return notification.revision() >= kPeerRevision; }
  // Returns the round trip in the unit of Notification.distance.
  [[nodiscard]] uint32_t distance() const {
    constexpr int64_t kStepUs = 5'000;
    return static_cast<uint32_t>((round_trip_us + kStepUs / 2) / kStepUs);
  }
};

using Peers = std::map<ServerId, Peer>;

// Up to where this log is known to be committed because peers have applied that much of it. They
// tell it whenever who counts has changed: whoever has that change in its log must not go on asking
// for a data directory that is lost. Believed is who looks for a leader, too, in an epoch that this
// server has accepted: then it can follow no earlier leader, who might lack what was committed
// since.
[[nodiscard]] inline Zxid committed_by_peers(const Peers& peers, const History& history,
                                             Epoch accepted) {
  Zxid committed;
  for (const auto& [server, peer] : peers) {
    const peer::Notification& last = peer.notification;
    const bool is_looking = last.round() > 0 && last.role() == peer::Notification::LOOKING;
    if (!is_looking || Epoch(last.current_epoch()) > accepted) continue;
    if (history.holds(peer.applied)) committed = std::max(committed, peer.applied);
  }
  return committed;
}

// Nothing: the link is gone.
[[nodiscard]] inline std::optional<ServerId> server_of(const Peers& peers, LinkId link) {
  for (const auto& [server, peer] : peers) {
    if (peer.link == link) return server;
  }
  return std::nullopt;
}

}  // namespace topod::zab
