// The part of a server's configuration that decides about agreement. Times in milliseconds.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <vector>

#include "proto/ids.h"
#include "proto/limits.h"

namespace topod::zab {

// From this feature level on, the members are part of the ensemble's state, and can change.
inline constexpr uint32_t kConfigurationLevel = 2;

// For operators.
[[nodiscard]] inline std::string name_of(ServerId server) {
  return "server " + std::to_string(server.value());
}

// A server of the ensemble.
struct PeerConfig {
  ServerId id;
  bool observer = false;
  uint32_t weight = 1;
  uint32_t group = 0;
  // "server.1=..." and its weight and cell, as in a file: where others reach it.
  std::string lines;
  bool operator==(const PeerConfig&) const = default;
};

struct Config {
  ServerId self;
  InstanceId instance{};      // of the data directory
  EnsembleId fresh_ensemble;  // drawn at random: the id if this server founds an ensemble
  // An ensemble that this server founds and leads begins after this one, above all that clients may
  // have seen of an earlier ensemble.
  Zxid first_zxid = make_zxid(Epoch(1), 0);
  // Its data were lost: it joins the ensemble that has them and founds none, which would be empty.
  bool only_joins = false;
  TakeoverOrigin takeover;
  // Servers that its file does not name can prove that they are of its ensemble, and so call it.
  bool can_be_called = true;
  // What this server understands.
  uint32_t feature_level = 0;
  // All servers, this one too, in ascending order; empty: this one alone.
  std::vector<PeerConfig> members;

  int64_t init_limit_ms = limits::kInitLimitTicks * limits::kTickTimeMs;
  int64_t sync_limit_ms = limits::kSyncLimitTicks * limits::kTickTimeMs;
  int32_t tick_ms = limits::kTickTimeMs;

  // Between the heartbeats of this server when it leads.
  [[nodiscard]] int64_t heartbeat_ms() const { return std::min<int64_t>(report_ms(), 100); }
  // A little early, so that a tick that is due at the same time does not miss it.
  [[nodiscard]] int64_t next_heartbeat_ms(int64_t last_ms) const {
    return last_ms + heartbeat_ms() * 9 / 10;
  }
  // Between the heartbeats of a leader of any version. The margin of sessions rests on it.
  [[nodiscard]] int64_t report_ms() const {
    return std::clamp<int64_t>(tick_ms / 4, limits::kHeartbeatMinMs, limits::kHeartbeatMaxMs);
  }
};

}  // namespace topod::zab
