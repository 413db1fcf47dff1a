// Options of the links between members; limits are explained in proto/limits.h. Times in
// milliseconds.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "proto/base/address.h"
#include "proto/ids.h"
#include "proto/limits.h"
#include "server/config/secret.h"
#include "server/config/tls_options.h"

namespace topod::net {

class PeerLink;

struct PeerMember {
  ServerId id;
  std::vector<HostPort> addresses;  // tried in their order; none: it dials
  bool has_left = false;            // it is not dialed or listed, and may still connect
  bool operator==(const PeerMember&) const = default;
};

// What members prove to each other that they know.
struct PeerSecrets {
  config::Secret own;   // empty: peers are not authenticated
  config::Secret next;  // believed as well, never used to prove anything; empty: none
  bool operator==(const PeerSecrets&) const = default;
};

// Whether links are inside TLS.
struct PeerTls {
  bool dials = false;         // asks for it
  bool accepts = false;       // gives it to those who ask
  bool accepts_plain = true;  // takes those who do not ask
  config::TlsOptions files;   // without a key store: a key that only the secret protects
};

struct PeerOptions {
  ServerId self;
  // Addresses to listen at; an empty host is every address of this machine, port 0 one that the
  // kernel picks.
  std::vector<HostPort> listen;
  std::string dial_from;  // local address of outgoing connections; empty: the kernel's choice
  std::vector<PeerMember> members;  // the others
  // Others are let in, too, if they have the secret; without one, nobody could tell them from
  // strangers.
  bool accepts_guests = false;
  PeerSecrets secrets;
  PeerTls tls;
  // Answers who knocks with a token; none: all are sent away.
  std::function<void(PeerLink& link, std::string_view request)> door;
  // Another member has shown that this process runs on a copy of a data directory.
  std::function<void(const std::string& why)> called_a_copy;
  InstanceId instance{};
  uint32_t feature_level = 0;
  uint64_t voters_hash = 0;  // of voters, weights and groups; 0: do not compare

  // A link without a frame for this long is closed.
  int64_t silence_max_ms = int64_t{limits::kSyncLimitTicks} * limits::kTickTimeMs;
  int64_t handshake_max_ms = limits::kPeerHandshakeMs;
  int64_t retry_min_ms = limits::kPeerRetryMinMs;
  int64_t retry_max_ms = limits::kPeerRetryMaxMs;
  size_t queue_bytes_max = limits::kPeerQueueBytes;
};

// An idle link is pinged this often.
inline constexpr int64_t kPeerPingMs = 250;
// A link that was heard this recently is not replaced by a new connection.
inline constexpr int64_t kPeerAnswersMs = 4 * kPeerPingMs;
// Time for resolving a name or connecting to an address before the next one is tried.
inline constexpr int64_t kPeerConnectMs = 1'000;
// A link that lasted this long is dialed again at once when it breaks.
inline constexpr int64_t kPeerWorkedMs = 1'000;
// Who knocks waits for a write of the ensemble, too.
inline constexpr int64_t kPeerJoinMs = 60'000;
// Accepted connections in their handshake; beyond this the oldest is closed, since members need
// only milliseconds.
inline constexpr size_t kPendingPeerHandshakesMax = 64;

}  // namespace topod::net
