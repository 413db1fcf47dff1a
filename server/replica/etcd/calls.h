// What clients of etcd's API call and what they are answered, as values. HTTP/2 and the framing of
// gRPC belong to the driver: what arrives here is the method and the message behind its header
// (proto/etcd.proto). Plain data.
#pragma once

#include <compare>
#include <cstdint>
#include <optional>
#include <string_view>

#include "proto/etcd_status.h"
#include "proto/ids.h"
#include "server/replica/client_bytes.h"

namespace topod::replica {

enum class EtcdMethod : uint8_t {
  kRange,
  kPut,
  kDeleteRange,
  kTxn,
  kWatch,
  kLeaseGrant,
  kLeaseRevoke,
  kLeaseKeepAlive,
  kLeaseTimeToLive,
  kLeaseLeases,
  kLock,
  kMemberList,
  kStatus,
  kAlarm,
  kHealth,  // of gRPC's own service, as probes ask it
  kHealthWatch,
  kNothing,  // a change that topod does not need, such as turning authentication off
  kMoveLeader,
  kEmptyList,  // of users or roles
  kSnapshot,   // one request and many responses; the client port serves those who may ask for it
  kCompact,
  kCampaign,
  kProclaim,
  kResign,
  kLeader,
  kObserve,
  kHistory,      // topod's own, and served like kSnapshot
  kRangeStream,  // one request and many responses
  kHeartbeats,   // topod's own, for `topoctl proxy`
  kDefragment,
};

// Clients enable features by this version, such as requests for the progress of watches.
inline constexpr std::string_view kEtcdVersion = "3.6.0";

// This HealthCheckRequest names the service "readyz". Unlike a plain check, it also fails while the
// server refuses writes that other members accept.
inline constexpr std::string_view kReadinessRequest = "\n\6readyz";

// These take any number of messages in either direction; the others one, and they answer with one
// and the end, or with the end alone.
[[nodiscard]] constexpr bool is_streaming(EtcdMethod method) {
  return method == EtcdMethod::kWatch || method == EtcdMethod::kLeaseKeepAlive ||
         method == EtcdMethod::kHealthWatch || method == EtcdMethod::kObserve ||
         method == EtcdMethod::kHeartbeats;
}

// A client that does not read such a stream must not hold up its other calls.
[[nodiscard]] constexpr bool may_stay_unread(std::optional<EtcdMethod> method) {
  return method == EtcdMethod::kWatch || method == EtcdMethod::kObserve ||
         method == EtcdMethod::kRangeStream;
}

// These put a key into a queue, and are answered when that key is the first.
[[nodiscard]] constexpr bool waits_in_queue(EtcdMethod method) {
  return method == EtcdMethod::kLock || method == EtcdMethod::kCampaign;
}

[[nodiscard]] constexpr bool is_download(EtcdMethod method) {
  return method == EtcdMethod::kSnapshot || method == EtcdMethod::kHistory;
}

// These may go on for ever, so nobody waits for their end.
[[nodiscard]] constexpr bool is_endless(EtcdMethod method) {
  return is_streaming(method) || waits_in_queue(method) || is_download(method) ||
         method == EtcdMethod::kRangeStream;
}

// One call. Streams are numbered within their connection, and no number is used twice.
struct EtcdStream {
  ConnectionId connection;
  int32_t stream = 0;
  auto operator<=>(const EtcdStream&) const = default;
};

// How a call ends.
using EtcdStatus = etcd::Status;

// The message goes out before the end. Nothing follows an end.
struct EtcdAnswer {
  EtcdStream stream;
  std::optional<ClientBytes> message;  // a serialized message, without the header of gRPC
  std::optional<EtcdStatus> end;
};

}  // namespace topod::replica
