// What administrators see of the links to the other members. Loop thread only.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "proto/ids.h"
#include "proto/link_fault.h"

namespace topod::loop {

enum class PeerState {
  kWaiting,     // for the next attempt
  kConnecting,  // resolving or connecting
  kGreeting,    // connected, not authenticated yet
  kLinked,
};

[[nodiscard]] constexpr std::string_view name_of(PeerState state) {
  switch (state) {
    case PeerState::kWaiting: return "waiting";
    case PeerState::kConnecting: return "connecting";
    case PeerState::kGreeting: return "greeting";
    case PeerState::kLinked: return "linked";
  }
  return "unknown";
}

struct PeerStats {
  ServerId server;
  PeerState state = PeerState::kWaiting;
  std::string address;          // of the other end of the link
  std::string last_error;       // why there is no link, or why the last one ended
  int64_t since_ms = 0;         // monotonic: linked, or without a link, since then
  int64_t heard_ms = 0;         // monotonic: last frame on the link
  uint64_t links = 0;           // made since start
  uint64_t bytes_received = 0;  // since start
  uint64_t bytes_sent = 0;
  size_t queued_bytes = 0;
  int64_t round_trip_us = 0;              // 0: unknown
  bool is_silent = false;                 // the link is still open, but has missed several pings
  LinkFault fault = LinkFault::kUnknown;  // This classifies `last_error`.
  std::string refusal;  // This explains a fault that is a refusal, without the address.
};

// Refused connections since start, of members and strangers.
struct RefusalStats {
  uint64_t count = 0;
  std::string last;  // names both ends and says what to do; empty: none so far
};

class PeerView {
 public:
  virtual ~PeerView() = default;
  // In the order of the configuration.
  [[nodiscard]] virtual std::vector<PeerStats> peers() const = 0;
  [[nodiscard]] virtual const RefusalStats& refusals() const = 0;
};

}  // namespace topod::loop
